package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// An Outcome is the result of a check.
type Outcome string

// Pass means that all is well, and Warn that an installation works but has a problem. With Fail it would not work.
const (
	Pass Outcome = "pass"
	Warn Outcome = "warn"
	Fail Outcome = "fail"
)

// A Finding is one result of a check on one host.
type Finding struct {
	Host    string  `json:"host"` // the machine or server
	Check   string  `json:"check"`
	Outcome Outcome `json:"outcome"`
	Detail  string  `json:"detail"`           // the result
	Remedy  string  `json:"remedy,omitempty"` // what to do; empty if the check passed
}

// Limits of the checks.
const (
	diskFail, diskWarn     = 256 << 20, 2 << 30 // free bytes; a log file grows by 64 MiB at a time
	inodesFail, inodesWarn = 1000, 10000
	skewWarn               = 2 * time.Second
)

// hostCheck is one check of a machine. It only reads.
type hostCheck struct {
	name string
	look func(*inspector)
}

func checks() []hostCheck {
	return []hostCheck{
		{"platform", (*inspector).platform},
		{"rights", (*inspector).rights},
		{"service manager", (*inspector).manager},
		{"schedule", (*inspector).schedule},
		{"configuration", (*inspector).configuration},
		{"open files", (*inspector).openFiles},
		{"ids", (*inspector).ids},
		{"directories", (*inspector).directories},
		{"certificates", (*inspector).certificates},
		{authStep, (*inspector).logins},
		{"git", (*inspector).secretsInGit},
		{"files", (*inspector).files},
		{"disk", (*inspector).disk},
		{"room to move", (*inspector).room},
		{"ports", (*inspector).ports},
		{"other ZooKeeper", (*inspector).foreign},
		{"address", (*inspector).address},
		{"network", (*inspector).network},
		{"membership", (*inspector).membership},
		{"former servers", (*inspector).former},
	}
}

// inspector collects the findings of one machine.
type inspector struct {
	inputs

	m     *machine
	check string
	out   []Finding
}

func (i *inspector) find(host string, o Outcome, remedy, format string, args ...any) {
	i.out = append(i.out, Finding{Host: host, Check: i.check, Outcome: o, Detail: fmt.Sprintf(format, args...), Remedy: remedy})
}

func (i *inspector) pass(host, format string, args ...any) { i.find(host, Pass, "", format, args...) }

// Preflight checks every machine for problems that would prevent an installation. Findings are in inventory order. The
// error is not nil if a machine could not be checked. To get an error for findings with [Fail], use [FailedChecks].
func (s *Session) Preflight(ctx context.Context) (findings []Finding, err error) {
	if err := s.locks.checkLocked(ctx); err != nil {
		return nil, err
	}
	if _, err := s.gate.verdict(intent{}); err != nil {
		return nil, err
	}
	defer s.events.quietly(PhasePreflight, "", "check the hosts")()
	defer s.hosts.prefetch(ctx)()
	if err := cmp.Or(s.hosts.admitEngines(ctx, intent{mode: mode{withApache: true}}),
		s.hosts.decide(ctx, func() { checkBesideApache(s.inputs()) }, s.hosts.readTraits, s.state.readMembership, s.state.readHosts)); err != nil {
		return nil, err
	}
	if err = s.hosts.decide(ctx, func() { findings = inspectAll(s.inputs()) }); ctx.Err() != nil {
		return nil, cmp.Or(err, context.Cause(ctx))
	}
	for _, f := range findings {
		if f.Outcome != Pass {
			s.opts.Logger.Warn(f.Detail, "phase", PhasePreflight, "host", f.Host, "check", f.Check, "outcome", f.Outcome)
		}
	}
	return findings, err
}

// FailedChecks joins the findings with [Fail] to one error. It returns nil if there are none.
func FailedChecks(findings []Finding) error {
	var errs []error
	for _, f := range findings {
		if f.Outcome == Fail {
			errs = append(errs, &problem.Problem{Op: "check " + f.Check, On: f.Host, Err: errors.New(f.Detail), Do: f.Remedy})
		}
	}
	return errors.Join(errs...)
}

func (i *inspector) platform() {
	f, b := i.m.facts, i.m.executable(i.opts)
	about := fmt.Sprintf("%s/%s, %s", f.OS, f.Arch, cmp.Or(f.Distribution, "Linux "+f.Kernel))
	switch {
	case f.OS != "linux":
		i.find(i.m.name, Fail, "use a Linux host", "%s: the server needs Linux", about)
	case b != nil && b.Arch != f.Arch:
		i.find(i.m.name, Fail, otherArch, "%s, but the binary %s is for %s", about, b.Path, b.Arch)
	case b != nil && b.Dynamic:
		i.find(i.m.name, Warn, "build with CGO_ENABLED=0", "%s; the binary needs the C library of the machine it was built on", about)
	default:
		i.pass(i.m.name, "%s", about)
	}
}

// rights checks whether the login user can do what needs root.
func (i *inspector) rights() {
	f := i.m.facts
	if f.UID == 0 {
		i.pass(i.m.name, "root")
		return
	}
	for _, v := range i.m.servers {
		var needs []string
		if v.Service.User != "" && v.Service.User != f.User {
			needs = append(needs, "run as "+v.Service.User)
		}
		if i.m.systemd(v) {
			needs = append(needs, "install a systemd unit")
		}
		if *v.Service.Profile {
			needs = append(needs, "write "+profileFile)
		}
		for _, w := range portsOf(v) {
			if w.port < 1024 {
				needs = append(needs, fmt.Sprintf("open port %d", w.port))
			}
		}
		if len(needs) > 0 {
			i.find(v.Name, Fail, "log in as root or as a user with sudo (ssh.user, ssh.sudo), or set service.user, service.manager: builtin and service.profile: false",
				"user %s cannot %s", f.User, strings.Join(needs, ", "))
			continue
		}
		i.pass(v.Name, "user %s suffices", f.User)
	}
}

func (i *inspector) manager() {
	for _, v := range i.m.servers {
		hook := i.m.on().BootHook()
		switch {
		case v.Service.Manager == inventory.ManagerSystemd && !i.m.facts.Systemd:
			i.find(v.Name, Fail, "set service.manager: auto", "systemd does not run here (process 1 is %s)", cmp.Or(i.m.facts.Init, "unknown"))
		case i.m.systemd(v):
			i.pass(v.Name, "systemd")
		case *v.Service.AtBoot && hook == driver.HookNone:
			i.find(v.Name, Warn, "install cron, or start the server at boot in another way: zkctl server start --config "+v.ConfigFile(),
				"no systemd, init scripts or cron: nothing starts the server at boot")
		case *v.Service.AtBoot:
			i.pass(v.Name, "no systemd: zkctl's daemon, started at boot by %s", hook)
		default:
			i.pass(v.Name, "zkctl's daemon, not started at boot")
		}
	}
}

// keepFor warns if another purge deletes the history that purge.keepFor asks for.
func (i *inspector) keepFor(v inventory.Server) {
	if v.Purge.KeepFor == 0 {
		return
	}
	other := ""
	if hours, set := v.Config.Get("autopurge.purgeInterval"); set && hours != "0" {
		other = "autopurge.purgeInterval"
	} else if v.IsApache() {
		other = otherPurge(i.m, v)
	}
	if other != "" {
		i.find(v.Name, Warn, "remove it, and let zkctl purge with purge.enabled: true", "%s deletes snapshots and logs regardless of purge.keepFor", other)
	}
}

func (i *inspector) schedule() {
	for _, v := range i.m.servers {
		i.backupSchedule(v)
		i.keepFor(v)
		switch {
		case !*v.Purge.Enabled:
			i.pass(v.Name, "the purge is disabled")
		case !i.m.systemd(v) && i.m.on().CronHook() == driver.HookNone:
			i.find(v.Name, Fail, "install cron there, or set purge.enabled: false and purge in another way",
				"there is neither systemd nor cron to run the purge, so old snapshots and logs would fill the disk")
		case !i.m.systemd(v) && !i.cronRuns():
			i.find(v.Name, Warn, "install and start cron", "cron's directories exist, but no cron program was found: the purge may never run")
		case v.Purge.KeepFor > 0:
			i.pass(v.Name, "purge %s, keeping %d snapshots and the history of %s", v.Purge.Schedule, v.Purge.Keep, v.Purge.KeepFor)
		default:
			i.pass(v.Name, "purge %s, keeping %d snapshots", v.Purge.Schedule, v.Purge.Keep)
		}
	}
}

func (i *inspector) cronRuns() bool {
	return i.m.facts.Tools["cron"] != "" || i.m.facts.Tools["crond"] != ""
}

// openFiles compares a server's limit of open files with the one in the inventory. systemd and root can set any limit.
func (i *inspector) openFiles() {
	for _, v := range i.m.servers {
		limit, want := i.m.facts.MaxOpenFiles, int64(v.Service.MaxOpenFiles)
		if i.m.systemd(v) || i.m.facts.UID == 0 || limit < 0 || limit >= want {
			i.pass(v.Name, "%d", want)
			continue
		}
		i.find(v.Name, Warn, "raise nofile of user "+i.m.facts.User+" in /etc/security/limits.conf, or lower service.maxOpenFiles",
			"user %s can open %d files, not %d: a server needs one for each client", i.m.facts.User, limit, want)
	}
}

// clocks compares the machines' clocks with each other. The clock of this machine does not matter.
func (fl *fleet) clocks() []Finding {
	if len(fl.machines) < 2 {
		return nil
	}
	first, last := fl.machines[0], fl.machines[0]
	for _, m := range fl.machines {
		if m.facts.ClockAhead < first.facts.ClockAhead {
			first = m
		}
		if m.facts.ClockAhead > last.facts.ClockAhead {
			last = m
		}
	}
	skew := last.facts.ClockAhead - first.facts.ClockAhead
	sure := skew - last.facts.ClockError - first.facts.ClockError
	f := Finding{Host: last.name, Check: "clocks", Outcome: Pass, Detail: fmt.Sprintf("at most %s apart", skew.Round(time.Millisecond))}
	if sure > skewWarn {
		f.Outcome = Warn
		f.Detail = fmt.Sprintf("the clock of %s is %s ahead of %s, so times in logs and of znodes will differ", last.name, skew.Round(time.Millisecond), first.name)
		f.Remedy = "synchronize the hosts' clocks with NTP (chrony, systemd-timesyncd)"
	}
	return []Finding{f}
}

// inspectMachine makes the checks with these names on a machine, or all if there are no names.
func inspectMachine(in inputs, m *machine, names ...string) []Finding {
	i := &inspector{inputs: in, m: m}
	for _, c := range checks() {
		if i.check = c.name; len(names) == 0 || slices.Contains(names, c.name) {
			m.during("check "+c.name, "", func() { c.look(i) })
		}
	}
	return i.out
}

// inspectAll makes the checks of an installation. A machine that cannot be checked has no findings, and makes the pass fail.
func inspectAll(in inputs) (all []Finding) {
	var errs []error
	add := func(think func() []Finding) {
		var found []Finding
		err := in.hosts.try(func() { found = think() })
		if errs = append(errs, err); err == nil {
			all = append(all, found...)
		}
	}
	for _, m := range in.hosts.machines {
		add(func() []Finding {
			own := *m
			switch own.servers = ofZkctl(m.servers); len(own.servers) {
			case 0: // Apache's servers need only the program and the purge
				return inspectMachine(in, m, "platform", "schedule")
			case len(m.servers):
				return inspectMachine(in, m)
			}
			return inspectMachine(in, &own)
		})
	}
	if !slices.ContainsFunc(in.hosts.servers, inventory.Server.IsApache) { // else the data of other installations are in use
		old := &oldData{in, make(map[*machine][]string)}
		for _, m := range slices.Concat(in.hosts.machines, in.hosts.others) {
			add(func() []Finding { return old.earlierData(m) })
		}
		for _, m := range in.hosts.machines {
			add(func() []Finding { return old.takeOvers(m) })
		}
	}
	in.fail(errors.Join(errs...))
	return append(all, in.hosts.clocks()...)
}
