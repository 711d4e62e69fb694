package userfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestCommit writes through links. test/cli/recipes has files that are mounted.
func TestCommit(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("real/inner", 0o700), os.Symlink("real/inner", "dir"), os.Symlink("../file", "dir/link"), os.Symlink("loop", "loop"))
	testutil.Must(t, err)
	for _, text := range []string{"the first text", "second"} {
		d, err := New("dir/link")
		testutil.Must(t, err)
		_, err = d.WriteString(text)
		err = errors.Join(err, d.Commit(0o640))
		d.Discard()
		got, _ := os.ReadFile("real/file")
		if all, _ := filepath.Glob("real/*"); err != nil || string(got) != text || len(all) != 2 {
			t.Errorf("the file has %q, beside %v: %v", got, all, err)
		}
	}
	for _, name := range []string{"loop", "missing/file"} {
		if _, err := New(name); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

// TestCommitPrivate replaces a file that everybody can read. Under root, it also belongs to another user.
func TestCommitPrivate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	err := os.WriteFile(file, nil, 0o644)
	if os.Geteuid() == 0 {
		err = errors.Join(err, os.Chown(file, 1, 1))
	}
	d, failed := New(file)
	err = errors.Join(err, failed)
	testutil.Must(t, err)
	defer d.Discard()
	err = d.CommitPrivate()
	info, failed := os.Stat(file)
	err = errors.Join(err, failed)
	testutil.Must(t, err)
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != os.Geteuid() || info.Mode() != 0o600 {
		t.Errorf("the file has the mode %v and the owner %d", info.Mode(), owner)
	}
}
