package install

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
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
func (p *planner) backup(v inventory.Server) {
	if p.fail(v.Need("backup", "secrets.backup")) {
		return
	}
	if p.removeFormerBackups(v); !v.Backup.IsEnabled() {
		p.removeBackup(v)
		return
	}
	v = forBackup(v)
	b := v.Backup
	calendar, cron := p.times(b.Schedule)
	job := backupjob.Job{
		Ensemble: v.Ensemble, EnsembleID: p.gate.id, Server: v.Name, ID: v.ID, Config: ConfigOf(v), Record: p.backupRecord(v),
		Cron: cron, Stagger: backupjob.Duration(b.Stagger), Dir: b.Dir, Keep: b.Keep, KeepFor: backupjob.Duration(b.KeepFor), CopyTimeout: backupjob.Duration(b.CopyTimeout),
	}
	p.backupDir(v)
	p.moveBackupRecord(v)
	p.backupJob(v, job)
	p.schedule(v, backupName(v), backupWords(v), templates.Backup{
		Name: backupName(v), Description: "Backup of ZooKeeper server " + v.Name + " (zkctl)", Binary: v.Paths.Binary, JobFile: backupJobFile(v),
		User: v.Service.User, Group: v.Service.Group, OnCalendar: calendar, Cron: cron, Timeout: backupLimit + time.Duration(b.CopyTimeout),
		LogFile: path.Join(v.Paths.LogDir, backupjob.LogName),
	})
}

func (p *planner) backupRecord(v inventory.Server) string {
	return path.Join(v.Paths.LogDir, backupjob.RecordName(p.gate.id))
}

// moveBackupRecord plans the move of the record, if the installed job has it elsewhere: with other paths, or another engine.
func (p *planner) moveBackupRecord(v inventory.Server) {
	was, invalid := backupjob.Parse(p.m.read(backupJobFile(v)))
	to := p.backupRecord(v)
	if invalid != nil || was.Record == to || path.Base(was.Record) != path.Base(to) { // the server's account can write the job
		return
	}
	p.add(v.Name, "move the record of the backups to "+to, doAfresh(func(m *machine) applier {
		if text := m.read(was.Record); text != nil {
			return doAll(doWrite(to, backupjob.ParseRecord(text).Text(), m.metaFor(v, 0o644)), removeBackupRecord(was.Record))
		}
		return removeBackupRecord(was.Record)
	}))
}

func removeBackupRecord(file string) applier {
	return doAll(doRemove(file), doRemove(backupjob.LockOf(file)))
}

// handOverScript gives the directory $1, and the backups of the ensemble $2 in it, from the user $3 to the account $4.
const handOverScript = `find -H "$1" -maxdepth 1 -user "$3" \( -path "$1" -o -type f -name "$2-*.tar.gz" \) -exec chown -h "$4" {} +`

// backupDir plans the directory of the backups. One that exists may be shared, so it keeps its mode.
func (p *planner) backupDir(v inventory.Server) {
	dir := v.Backup.Dir
	user, group := p.m.owner(v)
	if info := p.m.stat(dir); info == nil && p.find(createsDir, dir) == nil {
		p.directory(v, dir, p.m.metaFor(v, 0o700))
	} else if info != nil && user != "" && info.Owner != user && p.m.mayTakeBackupDir(v, *info) {
		p.add(v.Name, fmt.Sprintf("hand %s and the backups in it to %s:%s", dir, user, group), doRun(shell(handOverScript, dir, v.Ensemble, info.Owner, user+":"+group)...))
	}
}

// mayTakeBackupDir reports whether the directory of the backups may get another owner: it belongs to the former account of
// the backup, or root has made it for the first installation. Later, an empty one is likely a disk that is not mounted.
func (m *machine) mayTakeBackupDir(v inventory.Server, info transport.FileInfo) bool {
	if job := m.stat(backupJobFile(v)); job != nil {
		return info.Target == "" && job.Owner == info.Owner
	}
	empty := false
	err := m.try(func() {
		empty = !slices.ContainsFunc(m.list(v.Backup.Dir), func(e transport.FileInfo) bool { return e.Name != "lost+found" })
	})
	return err == nil && empty && info.Target == "" && info.Owner == "root" && info.Mode.Perm()&0o022 == 0
}

// backupJob plans the files of the job. They belong to the account of the backup: root runs a job as the owner of its file.
func (p *planner) backupJob(v inventory.Server, job backupjob.Job) {
	if dir := v.Paths.ConfDir; v.IsApache() && (!p.m.anyExists(dir) || p.m.lockDirs.Has(dir)) { // no other step creates it
		p.directory(v, dir, transport.FileMeta{Mode: 0o755})
	}
	if v.Backup.Copy != "" && p.file(v.Name, backupCopyFile(v), backupjob.CopyScript(v.Backup.Copy), p.m.metaFor(v, 0o600)) {
		p.last().Diff = "" // any word of the command may be a secret
	}
	if p.file(v.Name, backupJobFile(v), job.Text(), p.m.metaFor(v, 0o644)); v.Backup.Copy == "" {
		p.removeManaged(v.Name, backupCopyFile(v))
	}
}

// removeBackupSchedule plans the removal of what starts the backup of a server.
func (p *planner) removeBackupSchedule(v inventory.Server) {
	if p.m.anyExists(backupFiles(v)...) || !p.m.systemd(v) && p.m.on().CronHook() == driver.HookCrontab {
		p.unschedule(v, backupName(v), backupWords(v))
	}
}

// removeBackup plans the removal of the scheduled backup of a server. The backups stay.
func (p *planner) removeBackup(v inventory.Server) {
	p.removeBackupSchedule(v)
	var after []applier
	for _, dir := range []string{v.Paths.LogDir, v.Apache.DataDir} {
		if dir != "" {
			after = append(after, removeBackupRecord(path.Join(dir, backupjob.RecordName(p.gate.id))))
		}
	}
	if v.IsApache() {
		after = append(after, doLeaveConfDir(v), doRemoveEmpty(v.Paths.ConfDir))
	}
	p.removeBackupJob(v, after...)
}

// removeBackupJob plans the removal of the files of a job. The changes in after follow it.
func (p *planner) removeBackupJob(v inventory.Server, after ...applier) {
	if p.m.anyExists(backupJobFile(v), backupCopyFile(v)) {
		p.removeManaged(v.Name, backupCopyFile(v))
		p.removeManaged(v.Name, backupJobFile(v), after...)
	}
}

// removeFormerBackups plans the removal of the jobs in the directories of zoo.cfg that the server leaves.
func (p *planner) removeFormerBackups(v inventory.Server) {
	done := []string{v.Paths.ConfDir}
	for _, was := range append(p.m.inFormerConfDirs(v), p.m.installed(v)) {
		if slices.Contains(done, was.Paths.ConfDir) {
			continue
		}
		done, was.Name = append(done, was.Paths.ConfDir), v.Name
		p.crontab(v, backupWords(was), "")
		p.removeBackupJob(was)
	}
}

// noteBackupsEnd says so if a program that replaces the installed one cannot run the scheduled backups.
func (p *planner) noteBackupsEnd(dst, program string) {
	for _, v := range p.m.servers {
		// Releases without the command fail, or show the help of zkctl server.
		if v.Paths.Binary == dst && p.m.anyExists(backupJobFile(v)) && !strings.Contains(p.m.output(program, "server", "backup", "--help"), "--scheduled") {
			p.note(v.Name, "the earlier zkctl makes no scheduled backups, and its server reports none; they resume after the next upgrade. Use zkctl backup until then")
		}
	}
}

// backupSchedule checks that a host can run the backup of a server.
func (i *inspector) backupSchedule(v inventory.Server) {
	if !v.Backup.IsEnabled() {
		return
	}
	v = forBackup(v)
	b := v.Backup
	info := i.m.stat(b.Dir)
	user, _ := i.m.owner(v)
	switch {
	case !i.m.systemd(v) && i.m.on().CronHook() == driver.HookNone:
		i.find(v.Name, Fail, "install cron there, or set backup.enabled: false for this host", "there is neither systemd nor cron to run the backup")
	case info != nil && !info.Mode.IsDir() && info.Target == "":
		i.find(v.Name, Fail, "choose a directory as backup.dir", "%s is a file", b.Dir)
	case !i.m.systemd(v) && !i.cronRuns():
		i.find(v.Name, Warn, "install and start cron", "cron's directories exist, but no cron program was found: the backup may never run")
	case info != nil && (user == "" || info.Owner != user && !i.m.mayTakeBackupDir(v, *info)) && i.m.resultAs(v, nil, "test", "-w", b.Dir).ExitCode != 0:
		account := cmp.Or(user, i.m.facts.User)
		i.find(v.Name, Warn, "run there as root: chown "+quote.Word(account)+" "+quote.Path(b.Dir)+"; or choose a new directory below it as backup.dir",
			"%s cannot write to %s, so the backups would fail", account, b.Dir)
	default:
		i.pass(v.Name, "backup %s to %s, keeping %d", b.Schedule, b.Dir, b.Keep)
	}
}
