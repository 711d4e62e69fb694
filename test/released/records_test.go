package released

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/givenup"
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

func TestReleasedRecovery(t *testing.T) {
	for _, file := range testutil.Glob(t, "testdata/files/*/operated/"+givenup.FileName, 1) {
		notices, err := givenup.ParseFile(testutil.ReadFile(t, file))
		must(t, err)
		same(t, "the notices", file, notices.Text())
	}
}

// TestReleasedRestartState reads what a release has passed on in a restart in place.
func TestReleasedRestartState(t *testing.T) {
	for _, file := range testutil.Glob(t, "testdata/files/*/operated/restart.state", 1) {
		state, err := inplace.Decode(bytes.NewReader(testutil.ReadFile(t, file)))
		must(t, err)
		text, err := json.Marshal(state)
		must(t, err)
		same(t, "the state", filepath.Join(filepath.Dir(file), "restart.json"), text)
	}
}
