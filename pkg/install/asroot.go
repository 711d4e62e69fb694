package install

import (
	"context"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// rootMayHaveRun reports whether root's crontab starts the server at boot. Earlier releases of zkctl started it there
// as root instead of the server's account. Only root can stop such a server, and its files belong to root.
func (m *machine) rootMayHaveRun(v inventory.Server) bool {
	user, _ := m.owner(v)
	return user != "" && !m.systemd(v) && m.bootHookOf() == hookCrontab
}

// rootScript prints the user id of process $1.
const rootScript = `stat -c %u "/proc/$1" 2>/dev/null; :`

// runsAsRoot reports whether root's crontab started a server as root although it has an account.
func (m *machine) runsAsRoot(ctx context.Context, v inventory.Server, pid int) (bool, error) {
	if pid == 0 || !m.rootMayHaveRun(v) {
		return false, nil
	}
	out, err := m.output(ctx, "/bin/sh", "-c", rootScript, "sh", strconv.Itoa(pid))
	return strings.TrimSpace(out) == "0", err
}

// chownFromRoot gives the server's account the files of a server that ran as root.
func (c controller) chownFromRoot(ctx context.Context) error {
	if !c.m.rootMayHaveRun(c.v) {
		return nil
	}
	user, group := c.m.owner(c.v)
	for _, dir := range append(datadir.Of(c.v), c.v.Paths.LogDir) {
		if err := c.m.run(ctx, "chown", "-R", user+":"+group, dir); err != nil {
			return err
		}
	}
	return nil
}

// chownPurgeFiles gives the server's account the files that the purge of an earlier release wrote as root. The account
// could not write them otherwise.
func (p *planner) chownPurgeFiles(ctx context.Context, v inventory.Server) error {
	user, group := p.m.owner(v)
	if user == "" {
		return nil
	}
	for _, file := range []string{path.Join(v.Paths.LogDir, "purge.log"), path.Join(v.Paths.DataDir, "purge.lock")} {
		info, err := p.stat(ctx, file)
		if err != nil {
			return err
		}
		if info != nil && info.Owner == "root" {
			p.meta(v.Name, file, *info, transport.FileMeta{Mode: info.Mode.Perm(), Owner: user, Group: group})
		}
	}
	return nil
}

// crontabLine returns the line for the login user's crontab that runs a job as the server's account.
func (p *planner) crontabLine(v inventory.Server, job interface {
	CrontabLine() (string, error)
	RootCrontabLine() (string, error)
}) (string, error) {
	if user, _ := p.m.owner(v); user != "" {
		return job.RootCrontabLine()
	}
	return job.CrontabLine()
}
