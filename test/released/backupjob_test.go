package released

import (
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/backupjob"
)

// TestReleasedBackupJob reads scheduled backups and their records, and writes them without a loss.
func TestReleasedBackupJob(t *testing.T) {
	files, err := filepath.Glob("testdata/files/*/migrated/" + backupjob.FileName)
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		job, err := backupjob.Read(file)
		must(t, err)
		same(t, "the job", file, job.Text())
		job.Record = filepath.Join(filepath.Dir(file), "backup.json")
		same(t, "its record", job.Record, job.ReadRecord().Text())
	}
}
