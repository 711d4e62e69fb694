// Package preflight finds problems of the hosts before anything is changed. It reaches no host.
package preflight

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// An Outcome is the result of a check.
type Outcome string

// Pass means that all is well, and Warn that an installation works but has a problem. With Fail it would not work.
const (
	Pass Outcome = "pass"
	Warn Outcome = "warn"
	Fail Outcome = "fail"
)

// Finding has the fields of [install.Finding], which describes them.
type Finding struct {
	Host, Check    string
	Outcome        Outcome
	Detail, Remedy string
}

// hostCheck is one check of a machine. It only reads.
type hostCheck struct {
	name string
	look func(*inspector)
}

// The names of the checks that are also chosen one by one.
const (
	platformCheck, rightsCheck, managerCheck, scheduleCheck  = "platform", "rights", "service manager", "schedule"
	configCheck, openFilesCheck, directoriesCheck, diskCheck = "configuration", "open files", "directories", "disk"
	addressCheck, idsCheck, networkCheck                     = "address", "ids", "network"
	storageCheck, logoutCheck                                = "storage", "logout"
)

func checks() []hostCheck {
	return []hostCheck{
		{platformCheck, (*inspector).platform},
		{rightsCheck, (*inspector).rights},
		{rightsCheck, (*inspector).fapolicyd},
		{managerCheck, eachServer((*inspector).manager)},
		{logoutCheck, eachServer((*inspector).logout)},
		{scheduleCheck, eachServer((*inspector).schedule)},
		{configCheck, eachServer((*inspector).configuration)},
		{openFilesCheck, eachServer((*inspector).openFiles)},
		{idsCheck, eachServer((*inspector).ids)},
		{directoriesCheck, eachServer((*inspector).directories)},
		{storageCheck, eachServer((*inspector).storage)},
		{"certificates", eachServer((*inspector).certificates)},
		{"logins", (*inspector).logins},
		{"git", (*inspector).secretsInGit},
		{"files", eachServer((*inspector).files)},
		{diskCheck, (*inspector).disk},
		{"room to move", eachServer((*inspector).room)},
		{"ports", eachServer((*inspector).ports)},
		{"other ZooKeeper", (*inspector).foreign},
		{addressCheck, (*inspector).address},
		{networkCheck, (*inspector).reach},
		{"membership", (*inspector).membership},
		{"former servers", (*inspector).former},
	}
}

// eachServer returns a check that does the same for every server of the machine.
func eachServer(look func(*inspector, inventory.Server)) func(*inspector) {
	return func(i *inspector) {
		for _, v := range i.m.Servers {
			look(i, v)
		}
	}
}

// inspector collects the findings of one machine.
type inspector struct {
	plan.Inputs

	m     *gather.Machine
	check string
	out   []Finding

	commands map[int]string // by the index in out: what carries out the remedy on the host
}

func (i *inspector) find(host string, o Outcome, remedy, format string, args ...any) {
	i.out = append(i.out, Finding{Host: host, Check: i.check, Outcome: o, Detail: fmt.Sprintf(format, args...), Remedy: remedy})
}

// typed adds a command for root on the host to the remedy of the last finding.
func (i *inspector) typed(command string) {
	if command == "" {
		return
	}
	if i.commands == nil {
		i.commands = make(map[int]string)
	}
	i.commands[len(i.out)-1] = command
}

func (i *inspector) pass(host, format string, args ...any) { i.find(host, Pass, "", format, args...) }

func (i *inspector) platform() {
	f, b := i.m.Facts, i.m.Executable(i.Opts)
	about := fmt.Sprintf("%s/%s, %s", f.OS, f.Arch, cmp.Or(f.Distribution, "Linux "+f.Kernel))
	switch {
	case f.OS != "linux":
		i.find(i.m.Name, Fail, "use a Linux host", "%s: the server needs Linux", about)
	case b != nil && b.Arch != f.Arch:
		i.find(i.m.Name, Fail, spec.OtherArch, "%s, but the binary %s is for %s", about, b.Path, b.Arch)
	case b != nil && b.Dynamic:
		i.find(i.m.Name, Warn, "build with CGO_ENABLED=0", "%s; the binary needs the C library of the machine it was built on", about)
	default:
		i.pass(i.m.Name, "%s", about)
	}
}

// rights checks whether the login user can do what needs root.
func (i *inspector) rights() {
	f := i.m.Facts
	if f.UID == 0 {
		i.pass(i.m.Name, "root")
		return
	}
	for _, v := range i.m.Servers {
		var needs []string
		if v.Service.User != "" && v.Service.User != f.User {
			needs = append(needs, "run as "+v.Service.User)
		}
		if i.m.Systemd(v) {
			needs = append(needs, "install a systemd unit")
		}
		if *v.Service.Profile {
			needs = append(needs, "write "+spec.ProfileFile)
		}
		for _, w := range spec.PortsOf(v) {
			if w.Port < 1024 {
				needs = append(needs, fmt.Sprintf("open port %d", w.Port))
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

func (i *inspector) manager(v inventory.Server) {
	hook := i.m.On().BootHook()
	switch {
	case v.Service.Manager == inventory.ManagerSystemd && !i.m.Facts.Systemd:
		i.find(v.Name, Fail, "set service.manager: auto", "systemd does not run here (process 1 is %s)", cmp.Or(i.m.Facts.Init, "unknown"))
	case i.m.Systemd(v):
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

// keepFor warns if another purge deletes the history that purge.keepFor asks for.
func (i *inspector) keepFor(v inventory.Server) {
	if v.Purge.KeepFor == 0 {
		return
	}
	if other := otherPurge(i.m, v); other != "" {
		i.find(v.Name, Warn, "remove it, and let zkctl purge with purge.enabled: true", "%s deletes snapshots and logs regardless of purge.keepFor", other)
	}
}

func (i *inspector) schedule(v inventory.Server) {
	i.backupSchedule(v)
	i.keepFor(v)
	i.purgeSchedule(v)
}

func (i *inspector) purgeSchedule(v inventory.Server) {
	switch {
	case !*v.Purge.Enabled:
		i.pass(v.Name, "the purge is disabled")
	case !i.m.Systemd(v) && i.m.On().CronHook() == driver.HookNone:
		i.find(v.Name, Fail, "install cron there, or set purge.enabled: false and purge in another way",
			"there is neither systemd nor cron to run the purge, so old snapshots and logs would fill the disk")
	case i.cronFails(v, "the purge"):
	case v.Purge.KeepFor > 0:
		i.pass(v.Name, "purge %s, keeping %d snapshots and the history of %s", v.Purge.Schedule, v.Purge.Keep, v.Purge.KeepFor)
	default:
		i.pass(v.Name, "purge %s, keeping %d snapshots", v.Purge.Schedule, v.Purge.Keep)
	}
}

// cronFails warns if a job is left to a cron that would not run it, and reports whether that is so.
func (i *inspector) cronFails(v inventory.Server, job string) bool {
	if i.m.Systemd(v) {
		return false
	}
	f := i.m.CronFault(v)
	if f.Why != "" {
		i.find(v.Name, Warn, f.Remedy, "%s: %s may never run", f.Why, job)
		i.typed(f.Command)
	}
	return f.Why != ""
}

// openFiles compares a server's limit of open files with the one in the inventory. systemd and root can set any limit.
func (i *inspector) openFiles(v inventory.Server) {
	limit, want := i.m.Facts.MaxOpenFiles, int64(v.Service.MaxOpenFiles)
	if i.m.Systemd(v) || i.m.Facts.UID == 0 || limit < 0 || limit >= want {
		i.pass(v.Name, "%d", want)
		return
	}
	i.find(v.Name, Warn, "raise nofile of user "+i.m.Facts.User+" in /etc/security/limits.conf, or lower service.maxOpenFiles",
		"user %s can open %d files, not %d: a server needs one for each client", i.m.Facts.User, limit, want)
}

// clocks compares the machines' clocks with each other. The clock of this machine does not matter.
func clocks(fl *gather.Fleet) []Finding {
	if len(fl.Machines) < 2 {
		return nil
	}
	byClock := func(a, b *gather.Machine) int { return cmp.Compare(a.Facts.ClockAhead, b.Facts.ClockAhead) }
	first, last := slices.MinFunc(fl.Machines, byClock), slices.MaxFunc(fl.Machines, byClock)
	skew := last.Facts.ClockAhead - first.Facts.ClockAhead
	sure := skew - last.Facts.ClockError - first.Facts.ClockError
	f := Finding{Host: last.Name, Check: "clocks", Outcome: Pass, Detail: fmt.Sprintf("at most %s apart", skew.Round(time.Millisecond))}
	if sure > gather.SkewWarn {
		f.Outcome = Warn
		f.Detail = fmt.Sprintf("the clock of %s is %s ahead of %s, so times in logs and of znodes will differ", last.Name, skew.Round(time.Millisecond), first.Name)
		f.Remedy = "synchronize the hosts' clocks with NTP (chrony, systemd-timesyncd)"
	}
	return []Finding{f}
}

// configuration checks a server's zoo.cfg with the server's own parser.
func (i *inspector) configuration(v inventory.Server) {
	_, warnings, err := config.Parse(v.ConfigFile(), bytes.NewReader(i.ZooCfg(v, 0)))
	var faults config.Faults
	if !errors.As(err, &faults) {
		i.Fail(err)
	}
	for _, f := range faults[:min(len(faults), limit.Listed)] {
		i.find(v.Name, Fail, "under config of the inventory: "+f.Do, "%s: %s", cmp.Or(f.Key, f.File), f.Problem)
	}
	if more := len(faults) - limit.Listed; more > 0 {
		i.find(v.Name, Fail, "correct the first ones", "and %d more", more)
	}
	warnings = slices.DeleteFunc(warnings, func(w config.Warning) bool { return w.Key == "server" }) // the inventory's warnings cover the number of servers
	for _, w := range warnings {
		i.find(v.Name, Warn, w.Do, "%s: %s", cmp.Or(w.Key, w.File), w.Problem)
	}
	if len(faults)+len(warnings) == 0 {
		i.pass(v.Name, "the server accepts its zoo.cfg")
	}
}

// logins checks the secrets of the inventory. They are the same for all machines.
func (i *inspector) logins() {
	if i.m != i.Hosts.Machines[0] || !i.Hosts.Servers[0].Auth.IsSet() {
		return
	}
	err := i.Hosts.Try(func() { i.Hosts.Secrets(nil, nil) })
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			i.find("this machine", Fail, problem.Remedy(err), "%v", errors.Unwrap(err))
		}
		return
	}
	i.pass("this machine", "the secrets of auth can be used")
}

// secretsInGit warns of secret files on this machine that git tracks, or would add.
func (i *inspector) secretsInGit() {
	for _, file := range secretFiles(i.Hosts.Servers) {
		if i.m == i.Hosts.Machines[0] && i.Hosts.InGit(file) { // it is the same for all machines
			i.find("this machine", Warn, "add it to .gitignore; if it was committed unencrypted, replace the secret", "git does not ignore the secret %s", file)
		}
	}
}

// secretFiles returns the files with passwords and private keys that an inventory names on this machine.
func secretFiles(servers []inventory.Server) []string {
	var files []string
	for _, v := range servers {
		files = append(files, v.Auth.Kerberos.Keytab, v.Auth.Login.Keytab, v.TLS.KeyPasswordFile, v.TLS.Servers.KeyPasswordFile)
		files = append(files, cmp.Or(v.TLS.Key, v.TLS.Cert), cmp.Or(v.TLS.Servers.Key, v.TLS.Servers.Cert)) // the key may be in the certificate's file
		files = append(files, lists.Map(v.Secrets(), func(s inventory.Secret) string { return s.File })...)
		if v.TLS.IsManaged() {
			files = append(files, filepath.Join(v.TLS.AuthorityDir(), authority.KeyFile), filepath.Join(v.TLS.AuthorityDir(), authority.OperatorFile))
		}
	}
	slices.Sort(files)
	return slices.DeleteFunc(slices.Compact(files), func(file string) bool { return file == "" })
}

// backupSchedule checks that a host can run the backup of a server.
func (i *inspector) backupSchedule(v inventory.Server) {
	if !v.Backup.IsEnabled() {
		return
	}
	v = spec.ForBackup(v)
	b := v.Backup
	info := i.m.Stat(b.Dir)
	user, _ := i.m.Owner(v)
	switch {
	case !i.m.Systemd(v) && i.m.On().CronHook() == driver.HookNone:
		i.find(v.Name, Fail, "install cron there, or set backup.enabled: false for this host", "there is neither systemd nor cron to run the backup")
	case info != nil && !info.Mode.IsDir() && info.Target == "":
		i.find(v.Name, Fail, "choose a directory as backup.dir", "%s is a file", b.Dir)
	case i.cronFails(v, "the backup"):
	case info != nil && i.m.Facts.UID == 0 && i.m.PlaceOf(b.Dir).ReadOnly:
		i.find(v.Name, Warn, "mount it for writing, or choose another backup.dir", "%s is read-only, so the backups would fail", b.Dir)
	case info != nil && (user == "" || info.Owner != user && !i.m.MayTakeBackupDir(v, *info)) && i.m.ResultAs(v, nil, "test", "-w", b.Dir).ExitCode != 0:
		account := cmp.Or(user, i.m.Facts.User)
		i.find(v.Name, Warn, "run there as root: chown "+shellquote.Word(account)+" "+shellquote.Path(b.Dir)+"; or choose a new directory below it as backup.dir",
			"%s cannot write to %s, so the backups would fail", account, b.Dir)
	default:
		i.pass(v.Name, "backup %s to %s, keeping %d", b.Schedule, b.Dir, b.Keep)
	}
}

// otherPurge returns the name of a purge on the host of a server that does not know purge.keepFor, or "".
func otherPurge(m *gather.Machine, v inventory.Server) string {
	var in discover.Installation
	if !v.IsApache() || m.Try(func() { in = m.StoppedApache(v) }) != nil {
		return "" // the plan reports an error
	}
	if hours, _ := in.Autopurge(); hours > 0 {
		return "autopurge.purgeInterval in " + v.Apache.Config
	}
	if len(in.Cleanups) > 0 {
		return "a cleanup job on the host"
	}
	return ""
}

// Machine makes the checks with these names on a machine, or all if there are no names.
func Machine(in plan.Inputs, m *gather.Machine, names ...string) []Finding {
	i := &inspector{Inputs: in, m: m}
	for _, c := range checks() {
		if i.check = c.name; len(names) == 0 || slices.Contains(names, c.name) {
			m.During("check "+c.name, "", func() { c.look(i) })
		}
	}
	return i.out
}

// Migrant makes those checks of a machine that hold while the old server has the ports and the files.
func Migrant(in plan.Inputs, m *gather.Machine) []Finding {
	return Machine(in, m, platformCheck, rightsCheck, managerCheck, scheduleCheck, configCheck, openFilesCheck, directoriesCheck, storageCheck, diskCheck, addressCheck)
}

// All makes the checks of an installation. A machine that cannot be checked has no findings, and makes the pass fail.
func All(in plan.Inputs) (all []Finding) {
	var errs []error
	add := func(m *gather.Machine, look func(*inspector)) {
		i := &inspector{Inputs: in, m: m}
		err := m.Try(func() { look(i) })
		if errs = append(errs, err); err == nil {
			all = append(all, i.out...)
		}
	}
	for _, m := range in.Hosts.Machines {
		add(m, func(i *inspector) {
			own := *m
			switch own.Servers = spec.OfZkctl(m.Servers); len(own.Servers) {
			case 0: // Apache's servers need only the program and the purge
				i.out = Machine(in, m, platformCheck, scheduleCheck, storageCheck)
			case len(m.Servers):
				i.out = Machine(in, m)
			default:
				i.out = Machine(in, &own)
			}
		})
	}
	if !slices.ContainsFunc(in.Hosts.Servers, inventory.Server.IsApache) { // else the data of other installations are in use
		reported := make(map[*gather.Machine][]string)
		for _, m := range slices.Concat(in.Hosts.Machines, in.Hosts.Others) {
			add(m, func(i *inspector) { reported[m] = i.earlierData() })
		}
		for _, m := range in.Hosts.Machines {
			add(m, eachServer(func(i *inspector, v inventory.Server) {
				m.During("read the old installation on", v.Name, func() { i.takeOver(v, reported[m]) })
			}))
		}
	}
	in.Fail(errors.Join(errs...))
	return append(all, clocks(in.Hosts)...)
}

// Joining is [All] for one server that takes the place and the id of a former one. The other machines must reach it.
func Joining(in plan.Inputs, name string) []Finding {
	own := lists.Filter(All(in), func(f Finding) bool { return f.Host == name && f.Check != idsCheck })
	v := lists.First(in.Hosts.Servers, func(v inventory.Server) bool { return v.Name == name })
	return lists.Add(own, lists.Map(lists.Filter(in.Hosts.Reach().Blocks, func(b gather.Block) bool { return concerns(b, v) }), blocked)...)
}
