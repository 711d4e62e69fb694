package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// stop plans the stop of a server that runs.
func (p *planner) stop(v inventory.Server) {
	if st := p.m.process(v); st.PID != 0 {
		p.add(v.Name, "stop server "+v.Name, doStop(v, st.Managed)).Risk = RiskDisruption
		p.out.stops = append(p.out.stops, v.Name)
	}
}

func (p *planner) removePurge(v inventory.Server) {
	p.unschedule(v, purgeName(v), purgeWords(v))
}

// unschedule plans the removal of all that [planner.schedule] may have written.
func (p *planner) unschedule(v inventory.Server, name string, words []string) {
	var removals []driver.Removal
	if p.m.facts.Systemd {
		removals = []driver.Removal{p.m.on().UnitRemoval(name + ".timer"), {File: driver.UnitFile(name + ".service")}}
	}
	for _, r := range append(removals, driver.Removal{File: driver.CronFile(name)}) {
		(serverPlan{p, v}).Remove(r)
	}
	p.crontab(v, words, "")
}

// removeService plans the removal of what starts a server.
func (p *planner) removeService(v inventory.Server) {
	p.m.driver(v, p.m.systemd(v)).PlanRemoval(serverPlan{p, v})
}

// removeData plans the removal of a server's data and logs, and of their directories if these are empty then.
func (p *planner) removeData(v inventory.Server) {
	for _, d := range datadir.Of(v) {
		if !p.m.anyExists(d) {
			continue
		}
		mark := p.m.read(datadir.MarkFile(d))
		if string(mark) != string(datadir.Mark(v)) && !p.m.hasFormerMark(v, mark) {
			p.note(v.Name, d+" is kept: it is not marked as this server's data")
			continue
		}
		p.add(v.Name, "delete the data in "+d, doClear(v, d, isData)).Risk = RiskLoss
	}
	if in, used := p.gate.identity.LogUser(v); used {
		p.note(v.Name, v.Paths.LogDir+" is kept: ensemble "+in.Ensemble+" has logs there too")
		return
	}
	if !p.m.anyExists(v.Paths.LogDir) {
		return
	}
	entries := p.m.list(v.Paths.LogDir)
	if len(entries) == 0 || slices.ContainsFunc(entries, func(e transport.FileInfo) bool { return isLog(e.Name) }) {
		p.add(v.Name, "delete the logs in "+v.Paths.LogDir, doClear(v, v.Paths.LogDir, isLog)).Risk = RiskLoss
	}
}

// isData reports whether a server or zkctl creates an entry of that name in a data directory. This includes the
// directories for replaced data.
func isData(name string) bool {
	switch name {
	case "version-2", "myid", "initialize", daemon.PIDFileName, daemon.ControlName, "zkctl.log", "zookeeper.out", serverevents.FileName, serverevents.OldName, "purge.lock", "zkctl.lock", ".zkctl.move", ".zkctl.source", idName, ".zkctl":
		return true
	}
	_, _, aside := replaced.Parse(name)
	return aside
}

func isLog(name string) bool {
	return strings.HasPrefix(name, "zookeeper") && strings.Contains(name, ".log") || strings.HasPrefix(name, "purge.log") || backupjob.IsOwn(name)
}

// clear removes the entries of dir for which ours is true. Then it removes dir and the server's base directory if they
// are empty.
func (m *machine) clear(ctx context.Context, v inventory.Server, dir string, ours func(name string) bool) error {
	entries, err := m.host.ReadDir(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b transport.FileInfo) int { // the mark last
		return b2i(a.Name == ".zkctl") - b2i(b.Name == ".zkctl")
	})
	for _, e := range entries {
		if ours(e.Name) || transport.IsTemporary(e.Name) {
			if err := m.host.RemoveAll(ctx, path.Join(dir, e.Name)); err != nil {
				return err
			}
		}
	}
	return m.removeFolders(ctx, v, dir)
}

// removeFolders removes dir and the server's base directory if they are empty.
func (m *machine) removeFolders(ctx context.Context, v inventory.Server, dir string) error {
	if err := m.removeEmpty(ctx, dir); err != nil || v.Paths.BaseDir == "" {
		return err
	}
	return m.removeEmpty(ctx, v.Paths.BaseDir)
}

// removeEmpty removes a directory if it is empty. It does the same with the directories above, as long as their path
// contains zkctl.
func (m *machine) removeEmpty(ctx context.Context, dir string) error {
	for d := dir; d == dir || strings.Contains(d, "zkctl"); d = path.Dir(d) {
		if err := m.host.Remove(ctx, d); err != nil && !errors.Is(err, fs.ErrNotExist) {
			if errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.EBUSY) || strings.Contains(err.Error(), "not empty") {
				return nil
			}
			return err
		}
	}
	return nil
}

// removeConfiguration plans the removal of zoo.cfg and the record. The lock beside them stays until the end of the run.
// This is one of the last steps, because an
// interrupted removal needs these files to continue.
func (p *planner) removeConfiguration(v inventory.Server) {
	ours := hostfile.WrittenByZkctl(p.m.read(v.ConfigFile()))
	if !ours && !p.m.anyExists(recordFile(v)) {
		return
	}
	names := []string{"zkctl.json", path.Base(v.ManagedTLSDir()), path.Base(authDir(v))}
	if ours {
		names = append(names, "zoo.cfg")
	} else {
		p.note(v.Name, v.ConfigFile()+" is kept: zkctl did not write it")
	}
	p.add(v.Name, fmt.Sprintf("remove the configuration in %s", v.Paths.ConfDir), doAll(doLeaveConfDir(v), doClear(v, v.Paths.ConfDir, func(name string) bool {
		return slices.Contains(names, name) || ours && reconfigures(v) && isMemberFile(name)
	})))
}

func (p *planner) removeProfile() {
	for _, v := range p.m.servers {
		if !*v.Service.Profile || p.sharesMachine(v) {
			continue
		}
		text := p.m.read(profileFile)
		if !strings.Contains(string(text), v.Paths.ConfDir+"/zoo.cfg") {
			return // it belongs to another ensemble
		}
		for _, in := range p.gate.neighbours(p.m) {
			if in.Profile {
				p.writeProfile([]inventory.Paths{{Binary: in.Binary, ConfDir: in.ConfDir}})
				return
			}
		}
		p.removeManaged("", profileFile)
		return
	}
}

// sharesMachine reports whether a server that is not removed runs on the same machine.
func (p *planner) sharesMachine(v inventory.Server) bool {
	return slices.ContainsFunc(p.hosts.servers, func(o inventory.Server) bool {
		return o.Machine() == v.Machine() && !p.hosts.chosen(o)
	})
}

// removeBinary plans the removal of zkctl, unless another server uses it.
func (p *planner) removeBinary() {
	for _, dst := range p.m.programPaths() {
		if !p.m.anyExists(dst, previous(dst)) { // an interrupted upload may have left a temporary file
			p.out.files = append(p.out.files, dst, staged(dst))
			continue
		}
		if user := p.binaryUser(dst); user != "" {
			p.note(p.m.name, dst+" is kept: "+user+" uses it")
			continue
		}
		do := doAll(doRemove(previous(dst)), doRemove(dst), doUnlabel(p.m, dst))
		if strings.Contains(path.Dir(dst), "zkctl") {
			do = doAll(do, doRemoveEmpty(path.Dir(dst)))
		}
		p.out.files = append(p.out.files, dst, staged(dst))
		p.add("", "remove "+dst, do)
	}
}

// usersScript prints the command lines of the processes that run $1, and the files that start it.
const usersScript = `b=$1; export b
ls -ln /proc/[0-9]*/exe 2>/dev/null | awk 'match($0, /\/proc\/[0-9]+\/exe -> /) && substr($0, RSTART+RLENGTH) == ENVIRON["b"] {split(substr($0, RSTART), p, "/"); print p[3]}' |
while read -r p; do tr '\0' ' ' <"/proc/$p/cmdline"; echo; done
grep -lsF -- "$b" /etc/systemd/system/*.service /etc/init.d/* /etc/cron.d/* 2>/dev/null; :`

// binaryUser returns a process or file that still uses the binary, or "" if there is none.
func (p *planner) binaryUser(binary string) string {
	out := p.m.script(usersScript, binary)
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if line != "" && !p.mine(line) {
			return line
		}
	}
	for _, in := range p.gate.neighbours(p.m) {
		if in.Binary == binary {
			return "ensemble " + in.Ensemble
		}
	}
	for _, o := range p.hosts.servers {
		if o.Paths.Binary == binary && p.sharesMachine(o) && !p.hosts.chosen(o) && o.Machine() == p.m.servers[0].Machine() {
			return o.Name
		}
	}
	return ""
}

// mine reports whether a process or file belongs to the servers that are removed, or to a zkctl command such as this
// one.
func (p *planner) mine(user string) bool {
	words := strings.Fields(user)
	if len(words) > 1 && words[1] != "server" || len(words) > 2 && words[2] == "backup" {
		return true // a zkctl command that is no server
	}
	return slices.ContainsFunc(p.m.servers, func(v inventory.Server) bool {
		files := slices.Concat(p.m.driver(v, p.m.systemd(v)).Files(), purgeFiles(v), backupFiles(v))
		return slices.ContainsFunc(files, func(f string) bool { return slices.Contains(words, f) })
	})
}
