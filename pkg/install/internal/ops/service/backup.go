package service

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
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

// backupLimit is the time that systemd gives a backup, apart from its copy command.
const backupLimit = 6 * time.Hour

// Backup plans the scheduled backup of a server: its directory, its job, and a timer or a line for cron.
func Backup(p *ops.Planner, v inventory.Server) {
	if p.Fail(v.Need("backup", "secrets.backup")) {
		return
	}
	if removeFormerBackups(p, v); !v.Backup.IsEnabled() {
		if why := v.Choices.NoBackup; why != "" {
			p.Note(v.Name, "warning: no backup is scheduled, because "+why+", or set backup.enabled: false")
		}
		RemoveBackup(p, v)
		return
	}
	noteDefault(p, v)
	v = spec.ForBackup(v)
	b := v.Backup
	calendar, cron := times(p, b.Schedule)
	job := backupjob.Job{
		Ensemble: v.Ensemble, EnsembleID: p.Gate.ID, Server: v.Name, ID: v.ID, Config: spec.ConfigOf(v), Record: backupRecord(p, v),
		Cron: cron, Stagger: backupjob.Duration(b.Stagger), Dir: b.Dir, Keep: b.Keep, KeepFor: backupjob.Duration(b.KeepFor), CopyTimeout: backupjob.Duration(b.CopyTimeout),
	}
	job.DataDir, job.DataLogDir = relativeData(p, v)
	backupDir(p, v)
	moveBackupRecord(p, v)
	backupJob(p, v, job)
	log := path.Join(v.Paths.LogDir, backupjob.LogName)
	files := templates.Backup{
		Name: spec.BackupName(v), Description: "Backup of ZooKeeper server " + v.Name + " (zkctl)", Binary: v.Paths.Binary, JobFile: spec.BackupJobFile(v),
		User: v.Service.User, Group: v.Service.Group, OnCalendar: calendar, Cron: cron, Timeout: backupLimit + time.Duration(b.CopyTimeout),
		LogFile: log, Dir: b.Dir, DataDir: v.Paths.DataDir, DataLogDir: v.Paths.DataLogDir, Systemd: p.Machine.SystemdVersion(), Links: driver.Links(p.Machine.Output),
	}
	if files.MakesUp = !p.State.PinsOlderRelease(); files.MakesUp && p.Machine.Systemd(v) {
		missedUnit(p, v, files)
		dropIn(p, v, files)
	} else {
		removeExtraUnits(p, v)
	}
	schedule(p, driver.Job{What: "the backup", Server: v, Log: log, Optional: v.Choices.Backup == inventory.ByDefault}, spec.BackupName(v), spec.BackupWords(v), files)
}

// missedUnit plans the unit that makes up for a missed backup at boot. For cron, that is a line beside the one of the schedule.
func missedUnit(p *ops.Planner, v inventory.Server, files templates.Backup) {
	name := spec.MissedBackupUnit(v)
	p.Reload = p.Render(v.Name, driver.UnitFile(name), files.MissedService) || p.Reload
	if strings.TrimSpace(p.Machine.Output("systemctl", "is-enabled", name)) != "enabled" {
		p.Add(v.Name, "systemctl enable "+name, action.Run("systemctl", "enable", name)).Found = name + " is not enabled"
	}
}

// dropIn lets a server give up old backups that are on the disk of its data. It counts from the server's next start, and causes none.
func dropIn(p *ops.Planner, v inventory.Server, files templates.Backup) {
	if p.State.AwaitsInstall(p.Machine, v, p.Mode, func(v inventory.Server) []string { return []string{spec.BackupDropIn(v)} }) {
		return // the backups are made without it
	}
	file, text := spec.BackupDropIn(v), files.ServerDropIn()
	disk := p.Machine.PlaceOf(v.Backup.Dir).Mount
	shares := slices.ContainsFunc(datadir.Of(v), func(dir string) bool { return p.Machine.PlaceOf(dir).Mount == disk })
	if text == nil || v.IsApache() || !shares && !bytes.Equal(p.Machine.Read(file), text) { // a new mount alone is no drift
		removeDropIn(p, v)
		return
	}
	if !p.Machine.AnyExists(path.Dir(file)) {
		p.Directory(v, path.Dir(file), transport.FileMeta{Mode: 0o755})
	}
	p.Reload = p.File(v.Name, file, text, transport.FileMeta{Mode: 0o644}) || p.Reload
}

// removeExtraUnits plans the removal of what [missedUnit] and [dropIn] write.
func removeExtraUnits(p *ops.Planner, v inventory.Server) {
	if p.Machine.Facts.Systemd {
		serverPlan{p, v}.Remove(p.Machine.On().UnitRemoval(spec.MissedBackupUnit(v)))
		removeDropIn(p, v)
	}
}

func removeDropIn(p *ops.Planner, v inventory.Server) {
	file := spec.BackupDropIn(v)
	switch dir := path.Dir(file); {
	case p.Machine.AnyExists(file):
		p.Reload = p.RemoveManaged(v.Name, file, action.RemoveEmpty(dir)) || p.Reload
	case p.Machine.AnyExists(dir) && len(p.Machine.List(dir)) == 0: // after an interruption
		p.Add(v.Name, "remove "+dir, action.RemoveEmpty(dir))
	}
}

// noteDefault says so if an installed server gets a backup that its inventory does not name.
func noteDefault(p *ops.Planner, v inventory.Server) {
	if v.Choices.Backup == inventory.ByDefault && p.State.Found[v.Name].Conf.File != "" && installedJob(p, v).Dir != v.Backup.Dir {
		p.Note(v.Name, "by default, it gets a daily backup in "+v.Backup.Dir+"; backup.enabled: false turns that off")
	}
}

// installedJob returns the job that a server has on its host, or the zero value.
func installedJob(p *ops.Planner, v inventory.Server) backupjob.Job {
	job, err := backupjob.Parse(p.Machine.Read(spec.BackupJobFile(p.Machine.Installed(v))))
	if err != nil {
		return backupjob.Job{}
	}
	return job
}

// leaveBackupDir returns what removes the default directory of the backups, if it is empty and no other server may use it.
func leaveBackupDir(p *ops.Planner, v inventory.Server) action.Action {
	dir := installedJob(p, v).Dir
	stays := func(o inventory.Server) bool {
		return o.Name != v.Name && o.Backup.Dir == dir && (!p.Hosts.Chosen(o) || !v.Backup.IsEnabled())
	}
	if !slices.Contains(v.DefaultBackupDirs(), dir) || v.Backup.IsEnabled() && v.Choices.BackupDir != inventory.ByDefault ||
		slices.ContainsFunc(p.Hosts.ServersOn(p.Machine), stays) || v.Paths.BaseDir == "" && len(p.Gate.Neighbours(p.Machine)) > 0 {
		return action.All()
	}
	if slices.ContainsFunc(p.Machine.List(dir), func(e transport.FileInfo) bool { return strings.HasSuffix(e.Name, ".tar.gz") }) {
		p.Note(v.Name, "the backups in "+dir+" are kept")
	}
	return action.Tidy(dir)
}

func backupRecord(p *ops.Planner, v inventory.Server) string {
	return path.Join(v.Paths.LogDir, backupjob.RecordName(p.Gate.ID))
}

// moveBackupRecord plans the move of the record, if the installed job has it elsewhere: with other paths, or another engine.
func moveBackupRecord(p *ops.Planner, v inventory.Server) {
	was, invalid := backupjob.Parse(p.Machine.Read(spec.BackupJobFile(v)))
	to := backupRecord(p, v)
	if invalid != nil || was.Record == to || path.Base(was.Record) != path.Base(to) { // the server's account can write the job
		return
	}
	p.Add(v.Name, "move the record of the backups to "+to, action.Afresh(func(m *gather.Machine) action.Action {
		if text := m.Read(was.Record); text != nil {
			return action.All(action.Write(to, backupjob.ParseRecord(text).Text(), m.MetaFor(v, 0o644)), removeBackupRecord(was.Record))
		}
		return removeBackupRecord(was.Record)
	}))
}

func removeBackupRecord(file string) action.Action {
	return action.All(action.Remove(file), action.Remove(backupjob.LockOf(file)))
}

// handOverScript gives the directory $1, and the backups of the ensemble $2 in it, from the user $3 to the account $4.
const handOverScript = `find -H "$1" -maxdepth 1 -user "$3" \( -path "$1" -o -type f -name "$2-*.tar.gz" \) -exec chown -h "$4" {} +`

// backupDir plans the directory of the backups. One that exists may be shared, so it keeps its mode.
func backupDir(p *ops.Planner, v inventory.Server) {
	dir := v.Backup.Dir
	user, group := p.Machine.Owner(v)
	if info := p.Machine.Stat(dir); info == nil && p.Find(plan.CreatesDir, dir) == nil {
		p.Directory(v, dir, p.Machine.MetaFor(v, 0o700))
	} else if info != nil && user != "" && info.Owner != user && p.Machine.MayTakeBackupDir(v, *info) {
		p.Add(v.Name, fmt.Sprintf("hand %s and the backups in it to %s:%s", dir, user, group), action.Run(transport.Script("hand over the backups", handOverScript, dir, v.Ensemble, info.Owner, user+":"+group)...))
	}
}

// backupJob plans the files of the job. They belong to the account of the backup: root runs a job as the owner of its file.
func backupJob(p *ops.Planner, v inventory.Server, job backupjob.Job) {
	if dir := v.Paths.ConfDir; v.IsApache() && (!p.Machine.AnyExists(dir) || p.Machine.LockDirs.Has(dir)) { // no other step creates it
		p.Directory(v, dir, transport.FileMeta{Mode: 0o755})
	}
	if v.Backup.Copy != "" && p.File(v.Name, spec.BackupCopyFile(v), backupjob.CopyScript(v.Backup.Copy), p.Machine.MetaFor(v, 0o600)) {
		p.Last().Diff = "" // any word of the command may be a secret
	}
	if p.File(v.Name, spec.BackupJobFile(v), job.Text(), p.Machine.MetaFor(v, 0o644)); v.Backup.Copy == "" {
		p.RemoveManaged(v.Name, spec.BackupCopyFile(v))
	}
}

// removeBackupSchedule plans the removal of what starts the backup of a server.
func removeBackupSchedule(p *ops.Planner, v inventory.Server) {
	if p.Machine.AnyExists(spec.BackupFiles(v)...) || !p.Machine.Systemd(v) && p.Machine.On().CronHook() == driver.HookCrontab {
		unschedule(p, v, spec.BackupName(v), spec.BackupWords(v))
		removeExtraUnits(p, v)
	}
}

// RemoveBackup plans the removal of the scheduled backup of a server. The backups stay.
func RemoveBackup(p *ops.Planner, v inventory.Server) {
	removeBackupSchedule(p, v)
	after := []action.Action{leaveBackupDir(p, v)}
	for _, dir := range []string{v.Paths.LogDir, v.Apache.DataDir} {
		if dir != "" {
			after = append(after, removeBackupRecord(path.Join(dir, backupjob.RecordName(p.Gate.ID))))
		}
	}
	if v.IsApache() {
		after = append(after, action.LeaveConfDir(v), action.RemoveEmpty(v.Paths.ConfDir))
	}
	removeBackupJob(p, v, after...)
}

// removeBackupJob plans the removal of the files of a job. The changes in after follow it.
func removeBackupJob(p *ops.Planner, v inventory.Server, after ...action.Action) {
	if p.Machine.AnyExists(spec.BackupJobFile(v), spec.BackupCopyFile(v)) {
		p.RemoveManaged(v.Name, spec.BackupCopyFile(v))
		p.RemoveManaged(v.Name, spec.BackupJobFile(v), after...)
	}
}

// removeFormerBackups plans the removal of the jobs in the directories of zoo.cfg that the server leaves.
func removeFormerBackups(p *ops.Planner, v inventory.Server) {
	done := []string{v.Paths.ConfDir}
	for _, was := range append(p.Machine.InFormerConfDirs(v), p.Machine.Installed(v)) {
		if slices.Contains(done, was.Paths.ConfDir) {
			continue
		}
		done, was.Name = append(done, was.Paths.ConfDir), v.Name
		crontab(p, v, spec.BackupWords(was), "")
		removeBackupJob(p, was)
	}
}

// NoteBackupsEnd says so if a program that replaces the installed one cannot run the scheduled backups.
func NoteBackupsEnd(p *ops.Planner, dst, program string) {
	for _, v := range p.Machine.Servers {
		// Releases without the command fail, or show the help of zkctl server.
		if v.Paths.Binary == dst && p.Machine.AnyExists(spec.BackupJobFile(v)) && !strings.Contains(p.Machine.Output(program, "server", "backup", "--help"), "--scheduled") {
			p.Note(v.Name, "the earlier zkctl makes no scheduled backups, and its server reports none; they resume after the next upgrade. Use zkctl backup until then")
		}
	}
}
