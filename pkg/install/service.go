package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// service plans the systemd unit of a server, or its boot hook if the host has no systemd.
func (p *planner) service(ctx context.Context, v inventory.Server) error {
	return p.m.driver(v, p.m.systemd(v)).PlanService(ctx, serverPlan{p, v})
}

// serverPlan is the part of a machine's plan that a driver adds to. It implements [driver.Plan].
type serverPlan struct {
	p *planner
	v inventory.Server
}

func (s serverPlan) Add(what string, apply func(context.Context) error) {
	s.p.add(s.v.Name, what, apply)
}

func (s serverPlan) Write(ctx context.Context, file string, data []byte, mode fs.FileMode) (bool, error) {
	changes, err := s.p.file(ctx, s.v.Name, file, data, transport.FileMeta{Mode: mode})
	if file == driver.UnitFile(s.v.Service.Name+".service") {
		s.p.units[s.v.Name] = string(data)
	}
	s.p.reload = s.p.reload || changes && path.Dir(file) == driver.UnitDir
	return changes, err
}

func (s serverPlan) Remove(ctx context.Context, r driver.Removal) error {
	p := s.p
	gone, err := p.removeManaged(ctx, s.v.Name, r.File, r.After)
	if gone && r.Before != nil {
		p.out.Changes = slices.Insert(p.out.Changes, len(p.out.Changes)-1, Change{Server: s.v.Name, Step: p.step, What: r.First, apply: r.Before})
	}
	p.reload = p.reload || gone && path.Dir(r.File) == driver.UnitDir
	return err
}

func (s serverPlan) Crontab(ctx context.Context, words []string, line string) error {
	return s.p.crontab(ctx, s.v, words, line)
}

// purge plans the schedule of the purge: a systemd timer, or a line for cron.
func (p *planner) purge(ctx context.Context, v inventory.Server) error {
	if !*v.Purge.Enabled {
		return p.removePurge(ctx, v)
	}
	if v.IsApache() {
		var err error
		if v, err = forApachePurge(ctx, p.m.on(), v); err != nil {
			return err
		}
	}
	job, err := p.m.purgeJob(v)
	if err != nil {
		return err
	}
	if !p.m.systemd(v) && p.m.on().CronHook() == driver.HookCrontab {
		if err := cmp.Or(p.chownPurgeFiles(ctx, v), p.removeOtherPurge(ctx, v)); err != nil {
			return err
		}
	}
	return p.schedule(ctx, v, job.Name, purgeWords(v), job)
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
func (p *planner) schedule(ctx context.Context, v inventory.Server, name string, words []string, job scheduledJob) error {
	if p.m.systemd(v) {
		return p.timer(ctx, v, name, job)
	}
	switch p.m.on().CronHook() {
	case driver.HookCron:
		text, err := job.CronFile()
		if err != nil {
			return err
		}
		_, err = p.file(ctx, v.Name, driver.CronFile(name), text, transport.FileMeta{Mode: 0o644})
		return err
	case driver.HookCrontab:
		line, err := p.m.on().CrontabLine(v, job)
		if err != nil {
			return err
		}
		return p.crontab(ctx, v, words, line)
	}
	return nil // preflight reports it
}

func (p *planner) timer(ctx context.Context, v inventory.Server, unit string, job scheduledJob) error {
	service, err1 := job.Service()
	timer, err2 := job.Timer()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	name := unit + ".timer"
	changes1, err1 := p.file(ctx, v.Name, driver.UnitFile(unit+".service"), service, transport.FileMeta{Mode: 0o644})
	changes2, err2 := p.file(ctx, v.Name, driver.UnitFile(name), timer, transport.FileMeta{Mode: 0o644})
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	p.reload = p.reload || changes1 || changes2
	out, err := p.m.output(ctx, "systemctl", "show", "-p", "ActiveState", "-p", "UnitFileState", name)
	if err != nil {
		return err
	}
	if !changes2 && strings.Contains(out, "ActiveState=active") && strings.Contains(out, "UnitFileState=enabled") {
		return nil
	}
	p.add(v.Name, enableTimer+name, func(ctx context.Context) error {
		return errors.Join(p.m.run(ctx, "systemctl", "daemon-reload"), p.m.run(ctx, "systemctl", "enable", name), p.m.run(ctx, "systemctl", "restart", name))
	})
	return nil
}

// enableTimer begins the name of the change that starts a timer. It also lets systemd read the units again.
const enableTimer = "systemctl enable and restart "

// reloadSchedules plans a daemon-reload if the service of a timer changes, and the timer does not. systemd would otherwise go
// on running the former command, as the former account.
func (p *planner) reloadSchedules(_ context.Context, v inventory.Server) error {
	stale := false
	for _, c := range p.out.Changes {
		if c.Server == v.Name && (c.Step == "purge schedule" || c.Step == backupStep) {
			stale = strings.HasPrefix(c.What, "write "+driver.UnitDir) || stale && !strings.HasPrefix(c.What, enableTimer)
		}
	}
	if stale {
		p.add(v.Name, reloadUnits+" for the schedules", func(ctx context.Context) error { return p.m.run(ctx, "systemctl", "daemon-reload") })
	}
	return nil
}

// reloadUnits is the name of the change that lets systemd read the units again.
const reloadUnits = "systemctl daemon-reload"

// daemonReload plans a daemon-reload if units changed, in this run or in an interrupted one.
func (p *planner) daemonReload(ctx context.Context) error {
	if !p.m.facts.Systemd {
		return nil
	}
	for _, v := range p.m.servers {
		if !p.m.systemd(v) || p.reload {
			continue
		}
		out, err := p.m.output(ctx, "systemctl", "show", "-p", "NeedDaemonReload", v.Service.Name+".service")
		if err != nil {
			return err
		}
		p.reload = strings.Contains(out, "NeedDaemonReload=yes")
	}
	if p.reload {
		p.add("", reloadUnits, func(ctx context.Context) error { return p.m.run(ctx, "systemctl", "daemon-reload") })
	}
	return nil
}

// purgeWords returns the words that identify the line of the purge in a user's crontab.
func purgeWords(v inventory.Server) []string {
	return []string{" purge ", transport.Quote(ConfigOf(v))}
}

// removeOtherPurge plans the removal of the line for the engine that a server does not have.
func (p *planner) removeOtherPurge(ctx context.Context, v inventory.Server) error {
	if !v.Apache.IsSet() {
		return nil
	}
	v.Engine = engineOf(!v.IsApache())
	return p.crontab(ctx, v, purgeWords(v), "")
}

// removeFormerCrontab plans the removal of the lines for a zoo.cfg that the server leaves.
func (p *planner) removeFormerCrontab(ctx context.Context, v inventory.Server) error {
	var errs []error
	for _, was := range p.m.inFormerConfDirs(v) {
		errs = append(errs, p.crontab(ctx, v, driver.BootWords(was), ""), p.crontab(ctx, v, purgeWords(was), ""))
	}
	return errors.Join(errs...)
}

// crontab plans the login user's crontab, in which line becomes the only one with all these words. If line is empty,
// such lines are removed.
func (p *planner) crontab(ctx context.Context, v inventory.Server, words []string, line string) error {
	if p.m.facts.Tools["crontab"] == "" {
		return nil
	}
	before, err := p.m.output(ctx, "crontab", "-l")
	if err != nil {
		return err
	}
	if after := driver.WithLine(before, words, line); after == before {
		return nil
	}
	diff, added, removed := unifiedDiff(crontabOf+p.m.facts.User, before, driver.WithLine(before, words, line))
	p.add(v.Name, "change the crontab of "+fmt.Sprintf("%s (+%d -%d lines)", p.m.facts.User, added, removed), func(ctx context.Context) error {
		now, err := p.m.output(ctx, "crontab", "-l") // it may have changed since for another server on the host
		if err != nil {
			return err
		}
		_, err = p.m.host.Run(ctx, transport.Command{Argv: []string{"crontab", "-"}, Stdin: strings.NewReader(driver.WithLine(now, words, line))})
		return err
	})
	p.out.Changes[len(p.out.Changes)-1].Diff = diff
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
