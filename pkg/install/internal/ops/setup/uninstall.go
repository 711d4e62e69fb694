package setup

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/memlimit"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// UninstallSteps returns the steps of a removal, in their order. Data is deleted only if deleteData is true.
func UninstallSteps(deleteData bool) []ops.Step {
	steps := []ops.Step{
		{Name: "former name", Plan: ops.EachServer(removeFormerName)},
		{Name: spec.TrialStep, Plan: ops.EachServer(service.RemoveTrial)},
		{Name: spec.PurgeStep, Plan: ops.EachServer(service.RemovePurge)},
		{Name: spec.BackupStep, Plan: ops.EachServer(service.RemoveBackup)},
		{Name: spec.StepStop, Plan: ops.EachServer(stopUnlessAhead)},
		{Name: spec.ServiceStep, Plan: ops.EachServer(service.RemoveService)},
		{Name: spec.SystemdStep, Plan: service.DaemonReload},
	}
	if deleteData {
		steps = append(steps, ops.Step{Name: "data", Plan: ops.EachServer(removeData)}, ops.Step{Name: spec.MigrationStep, Plan: ops.EachServer(RemoveMigration)})
	}
	return append(steps,
		ops.Step{Name: spec.ConfigurationStep, Plan: ops.EachServer(RemoveConfiguration)},
		ops.Step{Name: "profile", Plan: RemoveProfile},
		ops.Step{Name: spec.BinaryStep, Plan: removeBinary},
	)
}

// stopUnlessAhead plans the stop of a server, unless that is left to an earlier stage.
func stopUnlessAhead(p *ops.Planner, v inventory.Server) {
	if !p.Mode.Ahead {
		Stop(p, v)
	}
}

// removeData plans the removal of a server's data and logs, and of their directories if these are empty then.
func removeData(p *ops.Planner, v inventory.Server) {
	for _, d := range datadir.Of(v) {
		if !p.Machine.AnyExists(d) {
			continue
		}
		mark := p.Machine.Read(datadir.MarkFile(d))
		if string(mark) != string(datadir.Mark(v)) && !p.Machine.HasFormerMark(v, mark) {
			p.Note(v.Name, d+" is kept: it is not marked as this server's data")
			continue
		}
		p.Add(v.Name, "delete the data in "+d, action.Clear(v, d, isData)).Risk = spec.RiskLoss
	}
	if in, used := p.Gate.Identity.LogUser(v); used {
		p.Note(v.Name, v.Paths.LogDir+" is kept: ensemble "+in.Ensemble+" has logs there too")
		return
	}
	if !p.Machine.AnyExists(v.Paths.LogDir) {
		return
	}
	entries := p.Machine.List(v.Paths.LogDir)
	if len(entries) == 0 || slices.ContainsFunc(entries, func(e transport.FileInfo) bool { return isLog(e.Name) }) {
		p.Add(v.Name, "delete the logs in "+v.Paths.LogDir, action.Clear(v, v.Paths.LogDir, isLog)).Risk = spec.RiskLoss
	}
}

// isData reports whether a server or zkctl creates an entry of that name in a data directory. This includes the
// directories for replaced data.
func isData(name string) bool {
	switch name {
	case "version-2", "myid", "initialize", daemon.PIDFileName, daemon.ControlName, hosttoken.FileName, memlimit.AllowanceName, "zkctl.log", "zookeeper.out", serverevents.FileName, serverevents.OldName, "purge.lock", "zkctl.lock", ".zkctl.move", ".zkctl.source", spec.IDName, ".zkctl":
		return true
	}
	_, _, aside := replaced.Parse(name)
	return aside
}

func isLog(name string) bool {
	return strings.HasPrefix(name, "zookeeper") && strings.Contains(name, ".log") || strings.HasPrefix(name, "purge.log") || backupjob.IsOwn(name)
}

// RemoveConfiguration plans the removal of zoo.cfg and the record. The lock beside them stays until the end of the run.
// This is one of the last steps, because an
// interrupted removal needs these files to continue.
func RemoveConfiguration(p *ops.Planner, v inventory.Server) {
	ours := hostfile.WrittenByZkctl(p.Machine.Read(v.ConfigFile()))
	if !ours && !p.Machine.AnyExists(spec.RecordFile(v)) {
		return
	}
	names := []string{"zkctl.json", givenup.FileName, path.Base(v.ManagedTLSDir()), path.Base(spec.AuthDir(v))}
	if ours {
		names = append(names, "zoo.cfg")
	} else {
		p.Note(v.Name, v.ConfigFile()+" is kept: zkctl did not write it")
	}
	p.Add(v.Name, fmt.Sprintf("remove the configuration in %s", v.Paths.ConfDir), action.All(action.LeaveConfDir(v), action.Clear(v, v.Paths.ConfDir, func(name string) bool {
		return slices.Contains(names, name) || ours && spec.Reconfigures(v) && isMemberFile(name)
	})))
}

// RemoveProfile plans the removal of the profile, or hands it to another ensemble on the host.
func RemoveProfile(p *ops.Planner) {
	v := lists.First(p.Machine.Servers, func(v inventory.Server) bool { return *v.Service.Profile })
	if v.Name == "" || len(staying(p)) > 0 || !profileNames(p, v.Paths.ConfDir) {
		return
	}
	if in := lists.First(p.Gate.Neighbours(p.Machine), func(in gate.Installation) bool { return in.Profile }); in.Profile {
		writeProfile(p, in.ConfDir, in.Binary)
	} else {
		p.RemoveManaged("", spec.ProfileFile)
	}
}

// staying returns the servers on the machine that are not removed.
func staying(p *ops.Planner) []inventory.Server {
	return slices.DeleteFunc(p.Hosts.ServersOn(p.Machine), p.Hosts.Chosen)
}

// removeBinary plans the removal of zkctl, unless another server uses it.
func removeBinary(p *ops.Planner) {
	for _, dst := range p.Machine.ProgramPaths() {
		if !p.Machine.AnyExists(dst, spec.Previous(dst)) { // an interrupted upload may have left a temporary file
			p.Out.Files = append(p.Out.Files, dst, spec.Staged(dst))
			continue
		}
		if user := binaryUser(p, dst); user != "" {
			p.Note(p.Machine.Name, dst+" is kept: "+user+" uses it")
			continue
		}
		do := action.All(action.Remove(spec.Previous(dst)), action.Remove(dst), action.Unlabel(p.Machine, dst), action.Trust())
		if strings.Contains(path.Dir(dst), "zkctl") {
			do = action.All(do, action.RemoveEmpty(path.Dir(dst)))
		}
		p.Out.Files = append(p.Out.Files, dst, spec.Staged(dst))
		what := "remove " + dst
		if p.Machine.Fapolicyd(dst).Trusts {
			what += ", also from the trust of fapolicyd"
		}
		p.Add("", what, do)
	}
}

// UsersScript prints the command lines of the processes that run $1, and the files that start it.
const UsersScript = `b=$1; export b
ls -ln /proc/[0-9]*/exe 2>/dev/null | awk 'match($0, /\/proc\/[0-9]+\/exe -> /) && substr($0, RSTART+RLENGTH) == ENVIRON["b"] {split(substr($0, RSTART), p, "/"); print p[3]}' |
while read -r p; do tr '\0' ' ' <"/proc/$p/cmdline"; echo; done
grep -lsF -- "$b" /etc/systemd/system/*.service /etc/init.d/* /etc/cron.d/* 2>/dev/null; :`

// binaryUser returns a process or file that still uses the binary, or "" if there is none.
func binaryUser(p *ops.Planner, binary string) string {
	out := p.Machine.Output(transport.Script("look for users of the program", UsersScript, binary)...)
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if line != "" && !mine(p, line) {
			return line
		}
	}
	for _, in := range p.Gate.Neighbours(p.Machine) {
		if in.Binary == binary {
			return "ensemble " + in.Ensemble
		}
	}
	return lists.First(staying(p), func(o inventory.Server) bool { return o.Paths.Binary == binary }).Name
}

// mine reports whether a process or file belongs to the servers that are removed, or to a zkctl command such as this
// one.
func mine(p *ops.Planner, user string) bool {
	words := strings.Fields(user)
	if len(words) > 1 && words[1] != "server" || len(words) > 2 && words[2] == "backup" {
		return true // a zkctl command that is no server
	}
	return slices.ContainsFunc(p.Machine.Servers, func(v inventory.Server) bool {
		files := slices.Concat(p.Machine.Driver(v, p.Machine.Systemd(v)).Files(), spec.PurgeFiles(v), spec.BackupFiles(v))
		return slices.ContainsFunc(files, func(f string) bool { return slices.Contains(words, f) })
	})
}

// isMemberFile reports whether a server with reconfigEnabled writes a file of that name beside its zoo.cfg.
func isMemberFile(name string) bool {
	return name == "zoo.cfg.bak" || strings.HasPrefix(name, "zoo.cfg.dynamic.")
}
