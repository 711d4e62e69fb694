package released

import (
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/testutil"
)

// TestReleasedBackupJob reads scheduled backups and their records, and writes them without a loss.
func TestReleasedBackupJob(t *testing.T) {
	files := testutil.Glob(t, "testdata/files/*/migrated/"+backupjob.FileName, 1)
	for _, file := range files {
		job, err := backupjob.Read(file)
		must(t, err)
		same(t, "the job", file, job.Text())
		job.Record = filepath.Join(filepath.Dir(file), "backup.json")
		same(t, "its record", job.Record, job.ReadRecord().Text())
	}
}
