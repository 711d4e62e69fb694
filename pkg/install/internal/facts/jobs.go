package facts

import (
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// This file fits the defaults of the purge and the backup to the hosts. A default never makes an installation fail.

// FitJobs gives the chosen servers those defaults for their jobs that they can have. It follows [Ensemble.ReadHosts].
func (es *Ensemble) FitJobs(how spec.Mode) {
	es.Hosts.Servers = slices.Clone(es.Hosts.Servers) // it may be Migrations.Plain
	for _, m := range es.Hosts.Connected() {
		m.Servers = slices.Clone(m.Servers)
		for i, v := range m.Servers {
			plain := lists.First(es.Migrations.Plain, func(o inventory.Server) bool { return o.Name == v.Name })
			v.Purge, v.Backup, v.Choices = plain.Purge, plain.Backup, plain.Choices
			v = es.fitJobs(m, v, how)
			m.Servers[i], es.Hosts.Servers[es.Hosts.Index(v.Name)] = v, v
		}
	}
}

// PinsOlderRelease reports whether the program on the hosts is from before the defaults, and is to stay.
func (es *Ensemble) PinsOlderRelease() bool { return es.withoutDefaults() && !es.Migrations.Open }

func (es *Ensemble) fitJobs(m *gather.Machine, v inventory.Server, how spec.Mode) inventory.Server {
	if es.withoutDefaults() {
		v = v.WithoutDefaults()
	}
	if !v.Backup.IsEnabled() || v.Choices.BackupDir != inventory.ByDefault {
		return v
	}
	optional := v.Choices.Backup == inventory.ByDefault
	if optional && es.AwaitsInstall(m, v, how, spec.BackupFiles) {
		v.Backup = inventory.Backup{}
		return v
	}
	dir, why := es.backupDir(m, v), whyNoCron(m, v)
	if dir != "" {
		v.Backup.Dir = dir
	} else if why == "" {
		why = "its account could not write to " + v.Backup.Dir + "; name a directory as backup.dir"
	}
	if optional && why != "" {
		v.Backup, v.Choices.NoBackup = inventory.Backup{}, why
	}
	return v
}

// AwaitsInstall reports whether a server has run without any of some files, which only zkctl install adds then.
func (es *Ensemble) AwaitsInstall(m *gather.Machine, v inventory.Server, how spec.Mode, files func(inventory.Server) []string) bool {
	was, renamed := m.Renamed[v.Name]
	if !renamed {
		was = m.Installed(v)
	}
	return !how.NewDefaults && es.Records[v.Name].Started != nil && !m.AnyExists(slices.Concat(files(was), files(v))...)
}

// whyNoCron returns why nothing could start a job of a server, or "".
func whyNoCron(m *gather.Machine, v inventory.Server) string {
	if m.Systemd(v) {
		return ""
	}
	if m.On().CronHook() == driver.HookNone {
		return "there is neither systemd nor cron; install cron"
	}
	if f := m.CronFault(v); f.Why != "" && !f.Stopped {
		return f.Why + "; " + f.Remedy
	}
	return ""
}

// backupDir returns the first default directory that a server can use, or "". It stays with the one that it has.
func (es *Ensemble) backupDir(m *gather.Machine, v inventory.Server) string {
	dirs := v.DefaultBackupDirs()
	if job, err := backupjob.Parse(m.Read(spec.BackupJobFile(v))); err == nil && slices.Index(dirs, job.Dir) > 0 {
		slices.Reverse(dirs)
	}
	return lists.First(dirs, func(dir string) (usable bool) {
		v.Backup.Dir = dir
		return m.Try(func() { usable = es.canBackUp(m, v) }) == nil && usable
	})
}

// canBackUp reports whether the account of a server can write to its backup.dir after an installation, without taking the
// directory from another server.
func (es *Ensemble) canBackUp(m *gather.Machine, v inventory.Server) bool {
	dir := v.Backup.Dir
	user, _ := m.Owner(v)
	sharing := lists.Filter(es.Hosts.ServersOn(m), func(o inventory.Server) bool { return slices.Contains(o.DefaultBackupDirs(), dir) })
	otherAccount := func(o inventory.Server) bool { return o.Service.User != v.Service.User }
	switch info := m.Stat(dir); {
	case m.PlaceOf(dir).ReadOnly || user != "" && !leadsTo(m, v, dir):
		return false
	case info == nil:
		return !otherAccount(sharing[0])
	case info.Target != "":
		return m.ResultAs(v, nil, "test", "-d", dir, "-a", "-w", dir).ExitCode == 0
	case user == "" || info.Owner == user:
		return info.Mode.IsDir()
	default:
		alone := !slices.ContainsFunc(sharing, otherAccount) && (len(m.Ensembles()) <= 1 || info.Owner == "root" || dir != v.DefaultBackupDirs()[0])
		return info.Mode.IsDir() && alone && m.MayTakeBackupDir(v, *info)
	}
}

// leadsTo reports whether the account of a server may enter the directory above dir. The account may not exist yet.
func leadsTo(m *gather.Machine, v inventory.Server, dir string) bool {
	user, group := m.Owner(v)
	info := m.Stat(path.Dir(dir))
	return info == nil || info.Target != "" || info.Mode.IsDir() && (info.Mode&0o001 != 0 || info.Owner == user || info.Group == group && info.Mode&0o010 != 0)
}
