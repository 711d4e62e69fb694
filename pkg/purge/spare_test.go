package purge

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
)

// stocked returns a job with five snapshots, of which two are older than its KeepFor.
func stocked(t *testing.T) Job {
	t.Helper()
	j := Job{DataDir: t.TempDir(), Keep: 3, KeepFor: time.Hour}
	dir, old := filepath.Join(j.DataDir, versionDir), time.Now().Add(-2*time.Hour)
	testutil.Must(t, os.Mkdir(dir, 0o755))
	for name := range strings.FieldsSeq("log.1 snapshot.10 log.11 snapshot.20 log.22 snapshot.30 log.31 snapshot.40 log.41 snapshot.50 log.51") {
		file := testutil.WriteFile(t, filepath.Join(dir, name), "ZKSN....\x00\x00\x00\x01/", 0o600)
		if name == "snapshot.10" || name == "snapshot.20" {
			testutil.Must(t, os.Chtimes(file, old, old))
		}
	}
	return j
}

func TestStock(t *testing.T) {
	s, err := stocked(t).Stock(func(f File) bool { return f.Zxid != 0x50 })
	testutil.Must(t, err)
	got := fmt.Sprint(lists.Map(s.Spares, func(s Spare) string { return fmt.Sprint(s.Loss, lists.Map(s.files, File.Name)) }))
	if want := "[0 [log.1] 0 [snapshot.10] 2 [snapshot.20 log.11 log.22] 2 [snapshot.30 log.31]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGiveUp(t *testing.T) {
	j := stocked(t)
	s, err := j.Stock(func(File) bool { return true })
	testutil.Must(t, err)
	if s.Spares[2].Loss != LosesHistory {
		t.Errorf("the third spare has the loss %d", s.Spares[2].Loss)
	}
	damaged := j
	damaged.Check = func(string) error { return errors.New("wrong checksum") }
	r, err := damaged.GiveUp(t.Context(), s.Spares, true)
	if bad, is := errors.AsType[Rejected](err); !is || bad.Name() != "snapshot.50" || len(r.Removed) > 0 {
		t.Fatalf("with a damaged snapshot: removed %v: %v", r.Removed, err)
	}
	_, err = j.GiveUp(t.Context(), s.Spares, true)
	testutil.Must(t, err)
	if got := lists.Map(testutil.Glob(t, j.DataDir+"/version-2/*", 1), filepath.Base); fmt.Sprint(got) != "[log.51 snapshot.50]" {
		t.Errorf("%v are left", got)
	}
}
