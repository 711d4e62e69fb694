// Package service plans what starts a server, its purge and its backups: units, timers, init scripts and jobs for cron.
package service

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// Service plans the systemd unit of a server, or its boot hook if the host has no systemd.
func Service(p *ops.Planner, v inventory.Server) {
	p.Fail(p.Machine.Driver(v, p.Machine.Systemd(v)).PlanService(serverPlan{p, v}))
}

// serverPlan is the part of a machine's plan that a driver adds to. It implements [driver.Plan].
type serverPlan struct {
	p *ops.Planner
	v inventory.Server
}

func (s serverPlan) Write(file string, data []byte, mode fs.FileMode) bool {
	if file == driver.CronFile(s.v.Service.Name) {
		return cronFile(s.p, s.v, file, data)
	}
	changes := s.p.File(s.v.Name, file, data, transport.FileMeta{Mode: mode})
	if file == driver.UnitFile(s.v.Service.Name+".service") {
		s.p.Units[s.v.Name] = string(data)
	}
	s.p.Reload = s.p.Reload || changes && path.Dir(file) == driver.UnitDir
	return changes
}

func (s serverPlan) Output(argv ...string) string { return s.p.Machine.Output(argv...) }

func (s serverPlan) Run(argv ...string) {
	c := s.p.Add(s.v.Name, strings.Join(argv, " "), action.Run(argv...))
	if *s.v.Service.AtBoot {
		c.Found = s.v.Service.Name + " is not enabled"
	}
}

func (s serverPlan) Remove(r driver.Removal) {
	p, after := s.p, action.All()
	if r.After != nil {
		after = action.Call(r.After)
	}
	gone := p.RemoveManaged(s.v.Name, r.File, after)
	if gone && r.Before != nil {
		p.Out.Changes = slices.Insert(p.Out.Changes, len(p.Out.Changes)-1, plan.Change{Server: s.v.Name, Step: p.Step, What: r.First, Apply: action.Call(r.Before)})
	}
	p.Reload = p.Reload || gone && path.Dir(r.File) == driver.UnitDir
}

func (s serverPlan) Crontab(words []string, line string) { crontab(s.p, s.v, words, line) }

func (s serverPlan) Try(j driver.Job) { s.p.Jobs[s.v.Name] = append(s.p.Jobs[s.v.Name], j) }

// Purge plans the schedule of the purge: a systemd timer, or a line for cron.
func Purge(p *ops.Planner, v inventory.Server) {
	noteDefaultHistory(p, v)
	if purgeNote(p, v); !*v.Purge.Enabled {
		removePurgeSchedule(p, v)
		return
	}
	dataDir, logDir := relativeData(p, v)
	if v.IsApache() {
		var err error
		v, err = gather.ForApachePurge(p.Machine.StoppedApache(v), v)
		p.Fail(err)
	}
	if other := v; !p.Machine.Systemd(v) && p.Machine.On().CronHook() == driver.HookCrontab {
		chownPurgeFiles(p, v)
		if other.Engine = spec.EngineOf(!v.IsApache()); v.Apache.IsSet() { // the line for the engine that it does not have
			crontab(p, other, spec.PurgeWords(other), "")
		}
	}
	calendar, cron := times(p, v.Purge.Schedule)
	log := path.Join(v.Paths.LogDir, "purge.log")
	schedule(p, driver.Job{What: "the purge", Server: v, Log: log}, spec.PurgeName(v), spec.PurgeWords(v), templates.Purge{
		Name: spec.PurgeName(v), Description: "Purge of ZooKeeper server " + v.Name + " (zkctl)",
		Binary: v.Paths.Binary, ConfigFile: spec.ConfigOf(v), Keep: v.Purge.Keep, User: v.Service.User, Group: v.Service.Group,
		Writable: slices.Compact(append(datadir.Of(v), v.Paths.LogDir)), OnCalendar: calendar, Cron: cron, RandomDelay: time.Duration(v.Purge.RandomDelay),
		DataDir: dataDir, DataLogDir: logDir, LogFile: log, KeepFor: time.Duration(v.Purge.KeepFor), Systemd: p.Machine.SystemdVersion(), Links: driver.Links(p.Machine.Output),
	})
}

// noteDefaultHistory says so if the purge of an installed server begins to keep a history that its inventory does not name.
func noteDefaultHistory(p *ops.Planner, v inventory.Server) {
	if v.Choices.KeepFor != inventory.ByDefault || v.Purge.KeepFor == 0 || p.State.Found[v.Name].Conf.File == "" || p.Machine.Renamed[v.Name].Name != "" {
		return
	}
	texts := lists.Map(spec.PurgeFiles(p.Machine.Installed(v)), func(file string) string { return string(p.Machine.Read(file)) })
	if !p.Machine.Systemd(v) && p.Machine.On().CronHook() == driver.HookCrontab {
		texts = append(texts, p.Machine.Output("crontab", "-l"))
	}
	if templates.KeepForOfPurge(strings.Join(texts, "\n")) != time.Duration(v.Purge.KeepFor) {
		p.Note(v.Name, "by default, its purge keeps the history of "+v.Purge.KeepFor.String()+" for an undo; purge.keepFor: 0 turns that off")
	}
}

// purgeNote plans the file that tells a server what to keep, if it cannot read that in a schedule: there is none, or it is in
// the crontab of root.
func purgeNote(p *ops.Planner, v inventory.Server) {
	for _, was := range p.Machine.InFormerConfDirs(v) {
		p.RemoveManaged(v.Name, spec.PurgeNoteFile(was))
	}
	job := templates.Purge{Binary: v.Paths.Binary, ConfigFile: v.ConfigFile(), KeepFor: time.Duration(v.Purge.KeepFor)}
	if user, _ := p.Machine.Owner(v); *v.Purge.Enabled && user != "" && !p.Machine.Systemd(v) && p.Machine.On().CronHook() == driver.HookCrontab {
		job.Keep = v.Purge.Keep
	}
	if !v.IsApache() && !p.State.PinsOlderRelease() && (job.Keep > 0 || !*v.Purge.Enabled && job.KeepFor > 0) {
		p.File(v.Name, spec.PurgeNoteFile(v), job.Note(), transport.FileMeta{Mode: 0o644})
	} else {
		removePurgeNote(p, v)
	}
}

func removePurgeNote(p *ops.Planner, v inventory.Server) {
	if p.Machine.AnyExists(spec.PurgeNoteFile(v)) {
		p.RemoveManaged(v.Name, spec.PurgeNoteFile(v))
	}
}

// relativeData is [gather.RelativeData] for a server of either engine.
func relativeData(p *ops.Planner, v inventory.Server) (dataDir, logDir string) {
	if !v.IsApache() {
		return "", ""
	}
	return gather.RelativeData(p.Machine.StoppedApache(v), v)
}

// times returns a schedule for systemd and for cron.
func times(p *ops.Planner, s inventory.Schedule) (calendar, cron string) {
	calendar, err1 := s.OnCalendar()
	cron, err2 := s.Cron()
	p.Fail(cmp.Or(err1, err2))
	return calendar, cron
}

// A scheduledJob renders the files that run a command on a schedule.
type scheduledJob interface {
	Service() ([]byte, error)
	Timer() ([]byte, error)
	CronFile() ([]byte, error)
	CrontabLine() (string, error)
	RootCrontabLine() (string, error)
}

// schedule plans a systemd timer or a file for cron with a name, or else the line of a user's crontab that has the words.
func schedule(p *ops.Planner, j driver.Job, name string, words []string, job scheduledJob) {
	v := j.Server
	switch j.Hook = p.Machine.On().CronHook(); {
	case p.Machine.Systemd(v):
		j.Unit = name
		timer(p, v, name, job)
	case j.Hook == driver.HookCron:
		text, err := job.CronFile()
		p.Fail(err)
		cronFile(p, v, driver.CronFile(name), text)
		line, _ := job.CrontabLine() // it has the same faults
		j.Command = driver.CronCommand(line)
	case j.Hook == driver.HookCrontab:
		line, err := p.Machine.On().CrontabLine(v, job)
		p.Fail(err)
		crontab(p, v, words, line)
		j.Command = driver.CronCommand(line)
	default:
		return // preflight reports it
	}
	serverPlan{p, v}.Try(j)
}

// cronFile plans a file in /etc/cron.d, and reports whether its content changes. cron ignores one that is not root's, or that others
// can write. The crond of Red Hat runs nothing for an account whose home directory is missing, as that of our own account is.
func cronFile(p *ops.Planner, v inventory.Server, file string, text []byte) bool {
	if p.Machine.Facts.Tools["crond"] != "" && p.Machine.Output(transport.Script("look for the home directory", driver.HomeScript, cmp.Or(v.Service.User, "root"))...) == "" {
		text = bytes.Replace(text, []byte("\nPATH="), []byte("\nHOME=/\nPATH="), 1)
	}
	return p.File(v.Name, file, text, transport.FileMeta{Mode: 0o644, Owner: "root", Group: "root"})
}

func timer(p *ops.Planner, v inventory.Server, unit string, job scheduledJob) {
	name := unit + ".timer"
	newService, newTimer := p.Render(v.Name, driver.UnitFile(unit+".service"), job.Service), p.Render(v.Name, driver.UnitFile(name), job.Timer)
	p.Reload = p.Reload || newService || newTimer
	out := p.Machine.Output("systemctl", "show", "-p", "ActiveState", "-p", "UnitFileState", name)
	if newTimer || !strings.Contains(out, "ActiveState=active") || !strings.Contains(out, "UnitFileState=enabled") {
		p.Add(v.Name, "systemctl enable and restart "+name, // enable includes a daemon-reload
			action.All(action.Run("systemctl", "enable", name), action.Run("systemctl", "restart", name))).Is(plan.RestartsTimer, name)
		if !strings.Contains(out, "UnitFileState=enabled") {
			p.Last().Found = name + " is not enabled"
		} else if !strings.Contains(out, "ActiveState=active") {
			p.Last().Found = name + " is stopped"
		}
	}
}

// ReloadSchedules plans a daemon-reload if the service of a timer changes, and the timer does not. systemd would otherwise go
// on running the former command, as the former account.
func ReloadSchedules(p *ops.Planner, v inventory.Server) {
	stale := false
	for _, c := range p.Out.Changes {
		if c.Server == v.Name && (c.Step == spec.PurgeStep || c.Step == spec.BackupStep) {
			stale = c.Kind == plan.WritesFile && path.Dir(c.Target) == driver.UnitDir || stale && c.Kind != plan.RestartsTimer
		}
	}
	if stale {
		p.Add(v.Name, "systemctl daemon-reload for the schedules", action.Run("systemctl", "daemon-reload"))
	}
}

// DaemonReload plans a daemon-reload if units changed, in this run or in an interrupted one.
func DaemonReload(p *ops.Planner) {
	if !p.Machine.Facts.Systemd {
		return
	}
	for _, v := range p.Machine.Servers {
		if unit := v.Service.Name + ".service"; p.Machine.Systemd(v) && !p.Reload {
			p.Reload = strings.Contains(p.Machine.Output("systemctl", "show", "-p", "NeedDaemonReload", unit), "NeedDaemonReload=yes") &&
				!hostfact.ReloadIsForOthers(p.Machine.Output, unit)
		}
	}
	if p.Reload {
		p.Add("", "systemctl daemon-reload", action.Run("systemctl", "daemon-reload")).Is(plan.ReloadsUnits, "")
	}
}

// RemoveFormerCrontab plans the removal of the lines for a zoo.cfg that the server leaves.
func RemoveFormerCrontab(p *ops.Planner, v inventory.Server) {
	for _, was := range p.Machine.InFormerConfDirs(v) {
		crontab(p, v, driver.BootWords(was), "")
		crontab(p, v, spec.PurgeWords(was), "")
	}
}

// crontab plans the login user's crontab, in which line becomes the only one with all these words. If line is empty,
// such lines are removed.
func crontab(p *ops.Planner, v inventory.Server, words []string, line string) {
	if p.Machine.Facts.Tools["crontab"] == "" {
		return
	}
	before, user := p.Machine.Output("crontab", "-l"), p.Machine.Facts.User
	if diff, added, removed := plan.UnifiedDiff(plan.CrontabOf+user, before, driver.WithLine(before, words, line)); diff != "" {
		p.Add(v.Name, fmt.Sprintf("change the crontab of %s (+%d -%d lines)", user, added, removed), action.Crontab(words, line)).Is(plan.EditsCrontab, user).Diff = diff
		if removed == 0 {
			p.Last().Found = "the crontab of " + user + " has no line for it"
		}
	}
}

// chownPurgeFiles gives the server's account the files that the purge of an earlier release wrote as root. The account
// could not write them otherwise.
func chownPurgeFiles(p *ops.Planner, v inventory.Server) {
	if user, _ := p.Machine.Owner(v); user == "" {
		return
	}
	for _, file := range []string{path.Join(v.Paths.LogDir, "purge.log"), path.Join(v.Paths.DataDir, "purge.lock")} {
		if info := p.Machine.Stat(file); info != nil && info.Owner == "root" {
			p.Meta(v.Name, file, p.Machine.MetaFor(v, info.Mode.Perm()))
		}
	}
}

// RemoveService plans the removal of what starts a server.
func RemoveService(p *ops.Planner, v inventory.Server) {
	p.Machine.Driver(v, p.Machine.Systemd(v)).PlanRemoval(serverPlan{p, v})
}

// RemovePurge plans the removal of the schedule of the purge.
func RemovePurge(p *ops.Planner, v inventory.Server) {
	removePurgeSchedule(p, v)
	removePurgeNote(p, v)
}

func removePurgeSchedule(p *ops.Planner, v inventory.Server) {
	unschedule(p, v, spec.PurgeName(v), spec.PurgeWords(v))
}

// unschedule plans the removal of all that [schedule] may have written.
func unschedule(p *ops.Planner, v inventory.Server, name string, words []string) {
	own := serverPlan{p, v}
	if p.Machine.Facts.Systemd {
		own.Remove(p.Machine.On().UnitRemoval(name + ".timer"))
		own.Remove(driver.Removal{File: driver.UnitFile(name + ".service")})
	}
	own.Remove(driver.Removal{File: driver.CronFile(name)})
	own.Crontab(words, "")
}

// RemoveNamed plans the removal of all that has the name of a server's service.
func RemoveNamed(p *ops.Planner, v inventory.Server) {
	removePurgeSchedule(p, v)
	removeBackupSchedule(p, v)
	RemoveService(p, v)
}
