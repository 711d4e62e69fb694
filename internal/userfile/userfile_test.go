package userfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestCommit writes through links. test/recipes has files that are mounted.
func TestCommit(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("real/inner", 0o700), os.Symlink("real/inner", "dir"), os.Symlink("../file", "dir/link"), os.Symlink("loop", "loop"))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"the first text", "second"} {
		d, err := New("dir/link")
		if err != nil {
			t.Fatal(err)
		}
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
