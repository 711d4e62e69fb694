package install

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// service plans the systemd unit of a server, or its boot hook if the host has no systemd.
func (p *planner) service(v inventory.Server) {
	p.fail(p.m.driver(v, p.m.systemd(v)).PlanService(serverPlan{p, v}))
}

// serverPlan is the part of a machine's plan that a driver adds to. It implements [driver.Plan].
type serverPlan struct {
	p *planner
	v inventory.Server
}

func (s serverPlan) Write(file string, data []byte, mode fs.FileMode) bool {
	changes := s.p.file(s.v.Name, file, data, transport.FileMeta{Mode: mode})
	if file == driver.UnitFile(s.v.Service.Name+".service") {
		s.p.units[s.v.Name] = string(data)
	}
	s.p.reload = s.p.reload || changes && path.Dir(file) == driver.UnitDir
	return changes
}

func (s serverPlan) Output(argv ...string) string { return s.p.m.output(argv...) }

func (s serverPlan) Run(argv ...string) { s.p.add(s.v.Name, strings.Join(argv, " "), doRun(argv...)) }

func (s serverPlan) Remove(r driver.Removal) {
	p, after := s.p, doAll()
	if r.After != nil {
		after = doCall(r.After)
	}
	gone := p.removeManaged(s.v.Name, r.File, after)
	if gone && r.Before != nil {
		p.out.Changes = slices.Insert(p.out.Changes, len(p.out.Changes)-1, Change{Server: s.v.Name, Step: p.step, What: r.First, apply: doCall(r.Before)})
	}
	p.reload = p.reload || gone && path.Dir(r.File) == driver.UnitDir
}

func (s serverPlan) Crontab(words []string, line string) { s.p.crontab(s.v, words, line) }

// purge plans the schedule of the purge: a systemd timer, or a line for cron.
func (p *planner) purge(v inventory.Server) {
	if !*v.Purge.Enabled {
		p.removePurge(v)
		return
	}
	if v.IsApache() {
		var err error
		v, err = forApachePurge(p.m.stoppedApache(v), v)
		p.fail(err)
	}
	if other := v; !p.m.systemd(v) && p.m.on().CronHook() == driver.HookCrontab {
		p.chownPurgeFiles(v)
		if other.Engine = engineOf(!v.IsApache()); v.Apache.IsSet() { // the line for the engine that it does not have
			p.crontab(other, purgeWords(other), "")
		}
	}
	calendar, cron := p.times(v.Purge.Schedule)
	p.schedule(v, purgeName(v), purgeWords(v), templates.Purge{
		Name: purgeName(v), Description: "Purge of ZooKeeper server " + v.Name + " (zkctl)",
		Binary: v.Paths.Binary, ConfigFile: ConfigOf(v), Keep: v.Purge.Keep, User: v.Service.User, Group: v.Service.Group,
		Writable: slices.Compact(append(datadir.Of(v), v.Paths.LogDir)), OnCalendar: calendar, Cron: cron, RandomDelay: time.Duration(v.Purge.RandomDelay),
		LogFile: path.Join(v.Paths.LogDir, "purge.log"), KeepFor: time.Duration(v.Purge.KeepFor),
	})
}

// times returns a schedule for systemd and for cron.
func (p *planner) times(s inventory.Schedule) (calendar, cron string) {
	calendar, err1 := s.OnCalendar()
	cron, err2 := s.Cron()
	p.fail(cmp.Or(err1, err2))
	return calendar, cron
}

// render plans a file from a template, and reports whether its content changes.
func (p *planner) render(server, file string, template func() ([]byte, error)) bool {
	text, err := template()
	return !p.fail(err) && p.file(server, file, text, transport.FileMeta{Mode: 0o644})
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
func (p *planner) schedule(v inventory.Server, name string, words []string, job scheduledJob) {
	switch hook := p.m.on().CronHook(); { // preflight reports a host without any
	case p.m.systemd(v):
		p.timer(v, name, job)
	case hook == driver.HookCron:
		p.render(v.Name, driver.CronFile(name), job.CronFile)
	case hook == driver.HookCrontab:
		line, err := p.m.on().CrontabLine(v, job)
		p.fail(err)
		p.crontab(v, words, line)
	}
}

func (p *planner) timer(v inventory.Server, unit string, job scheduledJob) {
	name := unit + ".timer"
	newService, newTimer := p.render(v.Name, driver.UnitFile(unit+".service"), job.Service), p.render(v.Name, driver.UnitFile(name), job.Timer)
	p.reload = p.reload || newService || newTimer
	out := p.m.output("systemctl", "show", "-p", "ActiveState", "-p", "UnitFileState", name)
	if newTimer || !strings.Contains(out, "ActiveState=active") || !strings.Contains(out, "UnitFileState=enabled") {
		p.add(v.Name, "systemctl enable and restart "+name,
			doAll(doRun("systemctl", "daemon-reload"), doRun("systemctl", "enable", name), doRun("systemctl", "restart", name))).is(restartsTimer, name)
	}
}

// reloadSchedules plans a daemon-reload if the service of a timer changes, and the timer does not. systemd would otherwise go
// on running the former command, as the former account.
func (p *planner) reloadSchedules(v inventory.Server) {
	stale := false
	for _, c := range p.out.Changes {
		if c.Server == v.Name && (c.Step == "purge schedule" || c.Step == backupStep) {
			stale = c.kind == writesFile && path.Dir(c.target) == driver.UnitDir || stale && c.kind != restartsTimer
		}
	}
	if stale {
		p.add(v.Name, reloadUnits+" for the schedules", doRun("systemctl", "daemon-reload"))
	}
}

// reloadUnits is the name of the change that lets systemd read the units again.
const reloadUnits = "systemctl daemon-reload"

// daemonReload plans a daemon-reload if units changed, in this run or in an interrupted one.
func (p *planner) daemonReload() {
	if !p.m.facts.Systemd {
		return
	}
	for _, v := range p.m.servers {
		if !p.m.systemd(v) || p.reload {
			continue
		}
		out := p.m.output("systemctl", "show", "-p", "NeedDaemonReload", v.Service.Name+".service")
		p.reload = strings.Contains(out, "NeedDaemonReload=yes")
	}
	if p.reload {
		p.add("", reloadUnits, doRun("systemctl", "daemon-reload"))
	}
}

// purgeWords returns the words that identify the line of the purge in a user's crontab.
func purgeWords(v inventory.Server) []string {
	return []string{" purge ", transport.Quote(ConfigOf(v))}
}

// removeFormerCrontab plans the removal of the lines for a zoo.cfg that the server leaves.
func (p *planner) removeFormerCrontab(v inventory.Server) {
	for _, was := range p.m.inFormerConfDirs(v) {
		p.crontab(v, driver.BootWords(was), "")
		p.crontab(v, purgeWords(was), "")
	}
}

// crontab plans the login user's crontab, in which line becomes the only one with all these words. If line is empty,
// such lines are removed.
func (p *planner) crontab(v inventory.Server, words []string, line string) {
	if p.m.facts.Tools["crontab"] == "" {
		return
	}
	before, user := p.m.output("crontab", "-l"), p.m.facts.User
	if diff, added, removed := unifiedDiff(crontabOf+user, before, driver.WithLine(before, words, line)); diff != "" {
		p.add(v.Name, fmt.Sprintf("change the crontab of %s (+%d -%d lines)", user, added, removed), doCrontab(words, line)).is(editsCrontab, user).Diff = diff
	}
}

// chownPurgeFiles gives the server's account the files that the purge of an earlier release wrote as root. The account
// could not write them otherwise.
func (p *planner) chownPurgeFiles(v inventory.Server) {
	if user, _ := p.m.owner(v); user == "" {
		return
	}
	for _, file := range []string{path.Join(v.Paths.LogDir, "purge.log"), path.Join(v.Paths.DataDir, "purge.lock")} {
		if info := p.m.stat(file); info != nil && info.Owner == "root" {
			p.meta(v.Name, file, p.m.metaFor(v, info.Mode.Perm()))
		}
	}
}
