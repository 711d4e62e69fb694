package driver

import (
	"context"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
)

// rootMayHaveRun reports whether root's crontab starts the server at boot. Earlier releases of zkctl started it there
// as root instead of the server's account. Only root can stop such a server, and its files belong to root.
func (z Zkctl) rootMayHaveRun() bool {
	user, _ := z.Host.Owner(z.Server)
	return user != "" && !z.Host.Systemd(z.Server) && z.Host.BootHook() == HookCrontab
}

// RootScript prints the user id of process $1.
const RootScript = `stat -c %u "/proc/$1" 2>/dev/null; :`

// RunsAsRoot reports whether root's crontab started a server as root although it has an account.
func (z Zkctl) RunsAsRoot(ctx context.Context, pid int) (bool, error) {
	if pid == 0 || !z.rootMayHaveRun() {
		return false, nil
	}
	out, err := z.Host.Output(ctx, "/bin/sh", "-c", RootScript, "sh", strconv.Itoa(pid))
	return strings.TrimSpace(out) == "0", err
}

// ChownFromRoot gives the server's account the files of a server that ran as root.
func (z Zkctl) ChownFromRoot(ctx context.Context) error {
	if !z.rootMayHaveRun() {
		return nil
	}
	user, group := z.Host.Owner(z.Server)
	return z.Host.Run(ctx, append([]string{"chown", "-R", user + ":" + group, z.Server.Paths.LogDir}, datadir.Of(z.Server)...)...)
}
