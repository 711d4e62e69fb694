package inspect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

func TestCreateFromLiveFiles(t *testing.T) {
	dir := copied(t, "apache-3.9")
	version := filepath.Join(dir, "version-2")
	files := find(t, storage.KindOther, dir)
	testutil.Must(t, os.Remove(filepath.Join(version, "log.1")))
	flip(t, filepath.Join(version, "log.c"), 30)
	zxid := Zxid(0xb)
	made, err := Create(t.Context(), CreateOptions{Files: files, Zxid: &zxid, Dir: t.TempDir(), Live: true})
	if err != nil || made.Zxid != zxid || made.Replayed != 1 {
		t.Errorf("%+v, %v", made, err)
	}
}

// A leader that has written nothing reports the first zxid of its epoch, which no transaction has.
func TestCreateAtStartOfEpoch(t *testing.T) {
	files := find(t, storage.KindOther, copied(t, "apache-3.9"))
	all, err := Create(t.Context(), CreateOptions{Files: files, Dir: t.TempDir()})
	testutil.Must(t, err)
	zxid := Zxid(7 << 32)
	made, err := Create(t.Context(), CreateOptions{Files: files, Zxid: &zxid, Dir: t.TempDir()})
	if err != nil || made.Zxid != all.Zxid {
		t.Errorf("%+v instead of %+v, %v", made, all, err)
	}
}
