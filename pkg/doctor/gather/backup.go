package gather

import (
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/backupjob"
)

// backupJob returns the path of the file that describes the scheduled backup of the server.
func (p Place) backupJob() string {
	if p.server != nil {
		return path.Join(p.server.Paths.ConfDir, backupjob.FileName)
	}
	return path.Join(path.Dir(p.Config), backupjob.FileName)
}

// readBackup parses the time and the text of the job, and its record. zone is that of the host.
func (r *reading) readBackup(job, record string, p Place, zone *time.Location) {
	if v := p.server; v != nil {
		r.BackupWanted, r.BackupBinary = v.Backup.IsEnabled(), v.Paths.Binary
	}
	first, text, _ := strings.Cut(job, "\n")
	seconds, err := strconv.ParseInt(first, 10, 64)
	if err != nil {
		return
	}
	written := time.Unix(seconds, 0).In(zone)
	switch j, err := backupjob.Parse([]byte(text)); {
	case err != nil:
		r.Backup = backupjob.Unreadable(p.backupJob(), written, err)
	case record == "denied": // the server knows it
		r.BackupWanted = false
	default:
		r.Backup = j.State(p.backupJob(), written, backupjob.ParseRecord([]byte(record)))
	}
}
