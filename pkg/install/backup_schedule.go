package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// backupStep is the name of the step that schedules the backups.
const backupStep = "backup schedule"

// backupLimit is the time that systemd gives a backup, apart from its copy command.
const backupLimit = 6 * time.Hour

// backupName returns the name of the backup's unit, timer and cron file.
func backupName(v inventory.Server) string { return v.Service.Name + "-backup" }

func backupJobFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, backupjob.FileName) }

func backupCopyFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, backupjob.CopyName) }

// backupWords returns the words that identify the line of the backup in a user's crontab.
func backupWords(v inventory.Server) []string {
	return []string{" server backup ", transport.Quote(backupJobFile(v))}
}

// backupFiles returns the files that may start or describe the backup of a server.
func backupFiles(v inventory.Server) []string {
	return append(scheduleFiles(backupName(v)), backupJobFile(v), backupCopyFile(v))
}

// forBackup returns a server with the account of its backup, and with the directory of the record as its LogDir.
func forBackup(v inventory.Server) inventory.Server {
	if v.IsApache() {
		v = driver.AsApache(v)
		v.Paths.LogDir = v.Paths.DataDir // the account can write there
	}
	return v
}

// backup plans the scheduled backup of a server: its directory, its job, and a timer or a line for cron.
func (p *planner) backup(ctx context.Context, v inventory.Server) error {
	if err := cmp.Or(v.Need("backup", "secrets.backup"), p.removeFormerBackups(ctx, v)); err != nil {
		return err
	}
	if !v.Backup.IsEnabled() {
		return p.removeBackup(ctx, v)
	}
	v = forBackup(v)
	b := v.Backup
	calendar, err1 := b.Schedule.OnCalendar()
	cron, err2 := b.Schedule.Cron()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	job := backupjob.Job{
		Ensemble: v.Ensemble, EnsembleID: p.gate.id, Server: v.Name, ID: v.ID, Config: ConfigOf(v), Record: p.backupRecord(v),
		Cron: cron, Stagger: backupjob.Duration(b.Stagger), Dir: b.Dir, Keep: b.Keep, KeepFor: backupjob.Duration(b.KeepFor), CopyTimeout: backupjob.Duration(b.CopyTimeout),
	}
	if err := cmp.Or(p.backupDir(ctx, v), p.moveBackupRecord(ctx, v), p.backupJob(ctx, v, job)); err != nil {
		return err
	}
	return p.schedule(ctx, v, backupName(v), backupWords(v), templates.Backup{
		Name: backupName(v), Description: "Backup of ZooKeeper server " + v.Name + " (zkctl)", Binary: v.Paths.Binary, JobFile: backupJobFile(v),
		User: v.Service.User, Group: v.Service.Group, OnCalendar: calendar, Cron: cron, Timeout: backupLimit + time.Duration(b.CopyTimeout),
		LogFile: path.Join(v.Paths.LogDir, backupjob.LogName),
	})
}

func (p *planner) backupRecord(v inventory.Server) string {
	return path.Join(v.Paths.LogDir, backupjob.RecordName(p.gate.id))
}

// moveBackupRecord plans the move of the record, if the installed job has it elsewhere: with other paths, or another engine.
func (p *planner) moveBackupRecord(ctx context.Context, v inventory.Server) error {
	text, err := hostfile.Read(ctx, p.m.host, backupJobFile(v))
	if err != nil {
		return err
	}
	was, invalid := backupjob.Parse(text)
	to := p.backupRecord(v)
	if invalid != nil || was.Record == to || path.Base(was.Record) != path.Base(to) { // the server's account can write the job
		return nil
	}
	user, group := p.m.owner(v)
	p.add(v.Name, "move the record of the backups to "+to, func(ctx context.Context) error {
		text, err := hostfile.Read(ctx, p.m.host, was.Record)
		if err == nil && text != nil {
			err = p.m.host.WriteFile(ctx, to, backupjob.ParseRecord(text).Text(), transport.FileMeta{Mode: 0o644, Owner: user, Group: group})
		}
		if err != nil {
			return err
		}
		return p.m.removeBackupRecord(ctx, was.Record)
	})
	return nil
}

func (m *machine) removeBackupRecord(ctx context.Context, record string) error {
	return errors.Join(hostfile.Remove(ctx, m.host, record), hostfile.Remove(ctx, m.host, backupjob.LockOf(record)))
}

// handOverScript gives the directory $1, and the backups of the ensemble $2 in it, from the user $3 to the account $4.
const handOverScript = `find -H "$1" -maxdepth 1 -user "$3" \( -path "$1" -o -type f -name "$2-*.tar.gz" \) -exec chown -h "$4" {} +`

// backupDir plans the directory of the backups. One that exists may be shared, so it keeps its mode.
func (p *planner) backupDir(ctx context.Context, v inventory.Server) error {
	dir := v.Backup.Dir
	user, group := p.m.owner(v)
	switch info, err := p.stat(ctx, dir); {
	case err != nil:
		return err
	case info == nil:
		meta := transport.FileMeta{Mode: 0o700, Owner: user, Group: group}
		if what := fmt.Sprintf("create directory %s (mode %04o%s)", dir, meta.Mode, ownedBy(meta)); !p.planned(what) {
			p.add(v.Name, what, func(ctx context.Context) error { return p.m.host.MkdirAll(ctx, dir, meta) })
		}
	case user != "" && info.Owner != user && p.m.mayTakeBackupDir(ctx, v, *info):
		p.add(v.Name, fmt.Sprintf("hand %s and the backups in it to %s:%s", dir, user, group), func(ctx context.Context) error {
			return p.m.run(ctx, "/bin/sh", "-c", handOverScript, "sh", dir, v.Ensemble, info.Owner, user+":"+group)
		})
	}
	return nil
}

// mayTakeBackupDir reports whether the directory of the backups may get another owner: it belongs to the former account of
// the backup, or root has made it for the first installation. Later, an empty one is likely a disk that is not mounted.
func (m *machine) mayTakeBackupDir(ctx context.Context, v inventory.Server, info transport.FileInfo) bool {
	switch job, err := hostfile.Stat(ctx, m.host, backupJobFile(v)); {
	case err != nil || info.Target != "":
		return false
	case job != nil:
		return job.Owner == info.Owner
	}
	entries, err := m.host.ReadDir(ctx, v.Backup.Dir)
	return err == nil && info.Owner == "root" && info.Mode.Perm()&0o022 == 0 &&
		!slices.ContainsFunc(entries, func(e transport.FileInfo) bool { return e.Name != "lost+found" })
}

// backupJob plans the files of the job. They belong to the account of the backup: root runs a job as the owner of its file.
func (p *planner) backupJob(ctx context.Context, v inventory.Server, job backupjob.Job) error {
	if v.IsApache() { // no other step creates it
		info, err := p.stat(ctx, v.Paths.ConfDir)
		if err == nil && (info == nil || p.m.lockDirs.Has(v.Paths.ConfDir)) {
			err = p.directory(ctx, v, v.Paths.ConfDir, transport.FileMeta{Mode: 0o755})
		}
		if err != nil {
			return err
		}
	}
	user, group := p.m.owner(v)
	if v.Backup.Copy != "" {
		changes, err := p.file(ctx, v.Name, backupCopyFile(v), backupjob.CopyScript(v.Backup.Copy), transport.FileMeta{Mode: 0o600, Owner: user, Group: group})
		if err != nil {
			return err
		}
		if changes { // any word of the command may be a secret
			p.out.Changes[len(p.out.Changes)-1].Diff = ""
		}
	}
	if _, err := p.file(ctx, v.Name, backupJobFile(v), job.Text(), transport.FileMeta{Mode: 0o644, Owner: user, Group: group}); err != nil || v.Backup.Copy != "" {
		return err
	}
	_, err := p.removeManaged(ctx, v.Name, backupCopyFile(v), nil)
	return err
}

// removeBackupSchedule plans the removal of what starts the backup of a server.
func (p *planner) removeBackupSchedule(ctx context.Context, v inventory.Server) error {
	found, err := p.m.anyExists(ctx, backupFiles(v)...)
	if err != nil || !found && (p.m.systemd(v) || p.m.on().CronHook() != driver.HookCrontab) {
		return err
	}
	return p.unschedule(ctx, v, backupName(v), backupWords(v))
}

// removeBackup plans the removal of the scheduled backup of a server. The backups stay.
func (p *planner) removeBackup(ctx context.Context, v inventory.Server) error {
	if err := p.removeBackupSchedule(ctx, v); err != nil {
		return err
	}
	return p.removeBackupJob(ctx, v, func(ctx context.Context) error {
		var errs []error
		for _, dir := range []string{v.Paths.LogDir, v.Apache.DataDir} {
			if record := path.Join(dir, backupjob.RecordName(p.gate.id)); dir != "" {
				errs = append(errs, p.m.removeBackupRecord(ctx, record))
			}
		}
		if v.IsApache() {
			p.m.lockDirs.Add(v, "")
			errs = append(errs, p.m.removeEmpty(ctx, v.Paths.ConfDir))
		}
		return errors.Join(errs...)
	})
}

// removeBackupJob plans the removal of the files of a job, and calls after when they are gone.
func (p *planner) removeBackupJob(ctx context.Context, v inventory.Server, after func(context.Context) error) error {
	if found, err := p.m.anyExists(ctx, backupJobFile(v), backupCopyFile(v)); err != nil || !found {
		return err
	}
	_, err1 := p.removeManaged(ctx, v.Name, backupCopyFile(v), nil)
	_, err2 := p.removeManaged(ctx, v.Name, backupJobFile(v), after)
	return cmp.Or(err1, err2)
}

// removeFormerBackups plans the removal of the jobs in the directories of zoo.cfg that the server leaves.
func (p *planner) removeFormerBackups(ctx context.Context, v inventory.Server) error {
	done := []string{v.Paths.ConfDir}
	for _, was := range append(p.m.inFormerConfDirs(v), p.m.installed(v)) {
		if slices.Contains(done, was.Paths.ConfDir) {
			continue
		}
		done, was.Name = append(done, was.Paths.ConfDir), v.Name
		if err := cmp.Or(p.crontab(ctx, v, backupWords(was), ""), p.removeBackupJob(ctx, was, nil)); err != nil {
			return err
		}
	}
	return nil
}

// noteBackupsEnd says so if a program that replaces the installed one cannot run the scheduled backups.
func (p *planner) noteBackupsEnd(ctx context.Context, dst, program string) {
	for _, v := range p.m.servers {
		if found, _ := p.m.anyExists(ctx, backupJobFile(v)); !found || v.Paths.Binary != dst {
			continue
		}
		// Releases without the command fail, or show the help of zkctl server.
		if out, _ := p.m.output(ctx, program, "server", "backup", "--help"); !strings.Contains(out, "--scheduled") {
			p.events.report(Event{Phase: PhasePlan, Host: v.Name, Kind: Note,
				What: "the earlier zkctl makes no scheduled backups, and its server reports none; they resume after the next upgrade. Use zkctl backup until then"})
		}
	}
}

// backupSchedule checks that a host can run the backup of a server.
func (i *inspector) backupSchedule(ctx context.Context, v inventory.Server) error {
	if !v.Backup.IsEnabled() {
		return nil
	}
	v = forBackup(v)
	b := v.Backup
	info, err := hostfile.Stat(ctx, i.m.host, b.Dir)
	if err != nil {
		return err
	}
	user, _ := i.m.owner(v)
	switch {
	case !i.m.systemd(v) && i.m.on().CronHook() == driver.HookNone:
		i.find(v.Name, Fail, "install cron there, or set backup.enabled: false for this host", "there is neither systemd nor cron to run the backup")
	case info != nil && !info.Mode.IsDir() && info.Target == "":
		i.find(v.Name, Fail, "choose a directory as backup.dir", "%s is a file", b.Dir)
	case !i.m.systemd(v) && !i.cronRuns():
		i.find(v.Name, Warn, "install and start cron", "cron's directories exist, but no cron program was found: the backup may never run")
	case info != nil && (user == "" || info.Owner != user && !i.m.mayTakeBackupDir(ctx, v, *info)) && i.m.run(ctx, i.m.as(v, []string{"test", "-w", b.Dir})...) != nil:
		account := cmp.Or(user, i.m.facts.User)
		i.find(v.Name, Warn, "run there as root: chown "+quote.Word(account)+" "+quote.Path(b.Dir)+"; or choose a new directory below it as backup.dir",
			"%s cannot write to %s, so the backups would fail", account, b.Dir)
	default:
		i.pass(v.Name, "backup %s to %s, keeping %d", b.Schedule, b.Dir, b.Keep)
	}
	return nil
}
