package inspect

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

func TestCreatedSnapshotIsPrivate(t *testing.T) {
	files := find(t, storage.KindOther, copied(t, "apache-3.9"))
	me, server := os.Geteuid(), os.Geteuid()
	if me == 0 {
		server = 4321
	}
	for _, c := range []struct {
		dir           string
		dirMode, want fs.FileMode
		owner         int
	}{
		{"out", 0o777, 0o600, me},
		{storage.VersionDir, 0o755, 0o600, server},
		{storage.VersionDir, 0o770, 0o640, server},
	} {
		dir := filepath.Join(t.TempDir(), c.dir)
		testutil.Must(t, os.Mkdir(dir, 0o700))
		testutil.Must(t, os.Chmod(dir, c.dirMode))
		testutil.Must(t, os.Chown(dir, server, -1))
		made, err := Create(t.Context(), CreateOptions{Files: files, Dir: dir})
		testutil.Must(t, err)
		info, err := os.Stat(made.File)
		testutil.Must(t, err)
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); info.Mode() != c.want || owner != c.owner {
			t.Errorf("in %s with mode %v: got %v of user %d, want %v of %d", c.dir, c.dirMode, info.Mode(), owner, c.want, c.owner)
		}
	}
}

func TestCreateDoesNotWriteIntoAFormerFile(t *testing.T) {
	o := CreateOptions{Files: find(t, storage.KindOther, copied(t, "apache-3.9")), Dir: t.TempDir()}
	made, err := Create(t.Context(), o)
	testutil.Must(t, err)
	testutil.Must(t, os.Remove(made.File))
	readable := testutil.TempFile(t, "readable", "")
	testutil.Must(t, os.Link(readable, filepath.Join(o.Dir, "partial."+filepath.Base(made.File))))
	_, err = Create(t.Context(), o)
	testutil.Must(t, err)
	testutil.WantEntries(t, o.Dir, 1)
	if n := len(testutil.ReadFile(t, readable)); n > 0 {
		t.Errorf("the former file has got %d bytes", n)
	}
}
