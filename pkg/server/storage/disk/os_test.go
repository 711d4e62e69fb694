package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestLockNamesItsHolder(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	first, err := OS{}.Lock(name)
	testutil.Must(t, err)
	if _, err := (OS{}).Lock(name); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), fmt.Sprintf("pid %d", os.Getpid())) {
		t.Fatalf("second lock: %v", err)
	}
	testutil.Must(t, first.Close())
	again, err := OS{}.Lock(name)
	testutil.Must(t, err)
	again.Close()
}

func TestWriteAtomic(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	testutil.Must(t, (OS{}).MkdirAll(dir, 0o755))
	name := filepath.Join(dir, "f")
	for _, text := range []string{"one", "2"} {
		testutil.Must(t, WriteAtomic(OS{}, name, []byte(text), 0o644))
		if b, err := ReadFile(OS{}, name, 10); err != nil || string(b) != text {
			t.Fatalf("%q %v", b, err)
		}
	}
	if _, err := ReadFile(OS{}, name, 0); err == nil {
		t.Fatal("a file longer than the limit was read")
	}
	infos, err := OS{}.ReadDir(dir)
	if err != nil || len(infos) != 1 || infos[0].Name != "f" || infos[0].Size != 1 {
		t.Fatal(infos, err)
	}
	if err := (OS{}).MkdirAll(filepath.Join(name, "x"), 0o755); err == nil {
		t.Fatal("made a directory below a file")
	}
}

func TestWriteAtomicLike(t *testing.T) {
	dir := t.TempDir()
	existing, name, directory := filepath.Join(dir, "existing"), filepath.Join(dir, "new"), filepath.Join(dir, "directory")
	const mode = fs.FileMode(0o664) // more than the usual umask lets a new file have
	testutil.Must(t, errors.Join(os.WriteFile(existing, nil, mode), os.Chmod(existing, mode), os.Mkdir(directory, 0o755)))
	testutil.Must(t, WriteAtomicLike(OS{}, name, []byte("text"), existing))
	if st, err := os.Stat(name); err != nil || st.Mode() != mode || st.Size() != 4 {
		t.Errorf("%v, %v", st, err)
	}
	if err := WriteAtomicLike(OS{}, name, nil, filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("with the mode of a missing file: %v", err)
	}
	if err := WriteAtomicLike(OS{}, directory, nil, existing); err == nil {
		t.Error("it replaced a directory")
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*.tmp")); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

func TestAllocateReadsAsZeros(t *testing.T) {
	f, err := OS{}.OpenFile(filepath.Join(t.TempDir(), "f"), os.O_RDWR|os.O_CREATE, 0o644)
	testutil.Must(t, err)
	defer f.Close()
	for _, size := range []int64{1 << 20, 5} { // it never shrinks
		testutil.Must(t, f.Allocate(size))
		if got, err := f.Size(); err != nil || got != 1<<20 {
			t.Fatal(got, err)
		}
	}
	b := []byte{1}
	if _, err := f.ReadAt(b, 1<<20-1); err != nil || b[0] != 0 {
		t.Fatal(b, err)
	}
	testutil.Must(t, f.Sync())
	if _, err := (OS{}).OpenFile("/nonexistent/f", os.O_RDONLY, 0); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}
