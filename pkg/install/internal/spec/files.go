package spec

import (
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/templates"
)

// FilesOf returns the files and directories that a plan reads for a server.
func FilesOf(v inventory.Server) []string {
	files := []string{v.Paths.ConfDir, v.ConfigFile(), RecordFile(v), UntriedFile(v), AuthDir(v), v.ManagedTLSDir(), v.Paths.LogDir, datamove.NoteFile(v), migrate.File(v), ProfileFile, driver.InitFile(v.Service.Name)}
	for _, dir := range datadir.Of(v) {
		files = append(files, dir, datadir.MarkFile(dir), path.Join(dir, "version-2"))
		files = append(files, path.Join(dir, "myid"), path.Join(dir, IDName), path.Join(dir, "initialize"))
	}
	if a := v.Apache; a.IsSet() {
		files = append(files, a.Config, path.Join(a.DataDir, "myid"), path.Join(a.DataDir, "version-2"), path.Join(a.DataLogDir, "version-2"))
	}
	if v.TLS.ByZkctl() { // but not the key
		files = append(files, path.Join(v.ManagedTLSDir(), authority.ServerCertFile), path.Join(v.ManagedTLSDir(), authority.CertFile))
	}
	for _, name := range []string{"version-2/zkctl.format", "version-2/zkctl.origin", "version-2/currentEpoch"} {
		files = append(files, path.Join(v.Paths.DataDir, name))
	}
	return slices.Concat(files, scheduleFiles(v.Service.Name), PurgeFiles(v), BackupFiles(v), []string{BackupDropIn(v), path.Dir(BackupDropIn(v))})
}

// RecordFile returns the file that says with which files a server was started.
func RecordFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, clientaddr.RecordName) }

// UntriedFile returns the file that exists from a change of a server's jobs until they have passed their trial.
func UntriedFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, "zkctl.untried") }

// IDName is the file in a data directory that has the id of its ensemble. The mark beside it cannot have the id,
// because earlier releases compare the whole mark.
const IDName = givenup.IDName

// RecoveryFile returns the file that names the servers which recoveries have given up.
func RecoveryFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, givenup.FileName) }

// InitializeFile is the file that allows a server without data to vote. Apache ZooKeeper uses the same file for new
// ensembles.
func InitializeFile(v inventory.Server) string { return path.Join(v.Paths.DataDir, "initialize") }

// AuthDir returns the directory of a server's files for logins.
func AuthDir(v inventory.Server) string { return path.Join(v.Paths.ConfDir, authplan.DirName) }

// AuthGuard returns the path of [authplan.GuardName].
func AuthGuard(v inventory.Server) string { return path.Join(AuthDir(v), authplan.GuardName) }

// StoreOf returns the key store of a server with managed TLS.
func StoreOf(v inventory.Server) string { return path.Join(v.ManagedTLSDir(), authority.StoreFile) }

// IsManagedFile reports whether zkctl creates a file that zoo.cfg names.
func IsManagedFile(v inventory.Server, file string) bool {
	return v.TLS.ByZkctl() && path.Dir(file) == v.ManagedTLSDir()
}

// ProfileFile sets PATH and ZooKeeper's variables for every user of a host.
const ProfileFile = "/etc/profile.d/zkctl.sh"

// Previous returns the path of the replaced binary.
func Previous(binary string) string { return binary + ".previous" }

// Staged returns the path to which a new program is uploaded before it replaces the one at dst.
func Staged(dst string) string {
	return path.Join(path.Dir(dst), "."+path.Base(dst)+transport.TemporaryTag+"new")
}

// PurgeName returns the name of the purge's unit, timer and cron file.
func PurgeName(v inventory.Server) string { return v.Service.Name + "-purge" }

// BackupName returns the name of the backup's unit, timer and cron file.
func BackupName(v inventory.Server) string { return v.Service.Name + "-backup" }

// MissedBackupUnit returns the unit that makes up for a missed backup.
func MissedBackupUnit(v inventory.Server) string { return BackupName(v) + "-missed.service" }

// BackupDropIn returns the file that lets the unit of a server delete backups.
func BackupDropIn(v inventory.Server) string {
	return driver.UnitFile(v.Service.Name + ".service.d/" + backupjob.DropInName)
}

// PurgeNoteFile returns the path of [templates.PurgeNoteName].
func PurgeNoteFile(v inventory.Server) string {
	return path.Join(v.Paths.ConfDir, templates.PurgeNoteName)
}

// BackupJobFile returns the file with the settings of the scheduled backup.
func BackupJobFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, backupjob.FileName) }

// BackupCopyFile returns the script that copies a backup elsewhere.
func BackupCopyFile(v inventory.Server) string { return path.Join(v.Paths.ConfDir, backupjob.CopyName) }

// ServiceFiles returns the files that start a server or its purge, of which a host has only some.
func ServiceFiles(service string) []string {
	return []string{driver.UnitFile(service + ".service"), driver.InitFile(service), driver.CronFile(service), driver.UnitFile(service + "-purge.service"), driver.CronFile(service + "-purge")}
}

// scheduleFiles returns the files that may start a scheduled job.
func scheduleFiles(name string) []string {
	return []string{driver.UnitFile(name + ".service"), driver.UnitFile(name + ".timer"), driver.CronFile(name)}
}

// PurgeFiles returns the files that may start or describe the purge of a server.
func PurgeFiles(v inventory.Server) []string {
	return append(scheduleFiles(PurgeName(v)), PurgeNoteFile(v))
}

// BackupFiles returns the files that may start or describe the backup of a server.
func BackupFiles(v inventory.Server) []string {
	return append(scheduleFiles(BackupName(v)), driver.UnitFile(MissedBackupUnit(v)), BackupJobFile(v), BackupCopyFile(v))
}

// PurgeWords returns the words that identify the line of the purge in a user's crontab.
func PurgeWords(v inventory.Server) []string {
	return []string{" purge ", transport.Quote(ConfigOf(v))}
}

// BackupWords returns the words that identify the line of the backup in a user's crontab.
func BackupWords(v inventory.Server) []string {
	return []string{" server backup ", transport.Quote(BackupJobFile(v))}
}

// ConfigOf returns the configuration file of the engine that a server has.
func ConfigOf(v inventory.Server) string {
	if v.IsApache() {
		return v.Apache.Config
	}
	return v.ConfigFile()
}

// FilesRead returns the files that a server reads because keys in its zoo.cfg name them.
func FilesRead(v inventory.Server) []inventory.Setting {
	var files []inventory.Setting
	for _, c := range v.Config {
		ofTLS := strings.HasPrefix(c.Key, "ssl.") && (strings.HasSuffix(c.Key, "Store.location") || strings.HasSuffix(c.Key, ".passwordPath"))
		if (ofTLS || c.Key == "java.security.auth.login.config" || c.Key == "java.security.krb5.conf") && c.Value != "" && !IsManagedFile(v, c.Value) {
			files = append(files, inventory.Setting{Key: c.Key, Value: path.Join("/", c.Value)}) // services start in /
		}
	}
	return files
}

// AuditFile returns the path of a server's audit log, or "" if the log has no file of its own.
func AuditFile(v inventory.Server) string {
	file := v.Config.Value("auditlog.file")
	switch {
	case !v.Config.Is("audit.enable", "true") || file == "":
		return ""
	case path.IsAbs(file):
		return path.Clean(file)
	}
	return path.Join(v.Paths.DataLogDir, file)
}

// AuditDir returns the directory of the audit log. It returns "" if there is no audit log, or if the log is below one
// of others: the server writes to these anyway.
func AuditDir(v inventory.Server, others []string) string {
	file := AuditFile(v)
	if file == "" || slices.ContainsFunc(others, func(d string) bool { return strings.HasPrefix(file, strings.TrimSuffix(d, "/")+"/") }) {
		return ""
	}
	return path.Dir(file)
}

// Writable returns the directories that a server writes to.
func Writable(v inventory.Server) []string {
	dirs := append(datadir.Of(v), v.Paths.LogDir)
	if Reconfigures(v) {
		dirs = append(dirs, path.Dir(v.ConfigFile()))
	}
	if dir := AuditDir(v, dirs); dir != "" {
		dirs = append(dirs, dir)
	}
	return dirs
}

// WorkPrefix begins the names of temporary directories in a data directory.
const WorkPrefix = ".zkctl-copy-"

// NameIn returns the server in the mark of a data directory if the mark is one of the same ensemble.
func NameIn(mark []byte, v inventory.Server) string {
	for line := range strings.Lines(string(mark)) {
		name, ok := strings.CutPrefix(strings.TrimSpace(line), "server=")
		other := v
		if other.Name = name; ok && name != v.Name && string(datadir.Mark(other)) == string(mark) {
			return name
		}
	}
	return ""
}
