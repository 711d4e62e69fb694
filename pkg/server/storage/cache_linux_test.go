package storage

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// cachedBytes returns how much of a file is in the page cache.
func cachedBytes(t *testing.T, path string) int {
	t.Helper()
	f, err := os.Open(path)
	testutil.Must(t, err)
	defer f.Close()
	st, err := f.Stat()
	testutil.Must(t, err)
	mapped, err := unix.Mmap(int(f.Fd()), 0, int(st.Size()), unix.PROT_READ, unix.MAP_SHARED)
	testutil.Must(t, err)
	pages := make([]byte, (len(mapped)-1)/os.Getpagesize()+1)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	testutil.Must(t, unix.Munmap(mapped))
	n := 0
	for _, page := range pages {
		n += int(page&1) * os.Getpagesize()
	}
	return n
}

// dropsPages reports whether the file system of dir has a page cache that can be dropped. tmpfs has none.
func dropsPages(t *testing.T, dir string) bool {
	t.Helper()
	path := filepath.Join(dir, "probe")
	testutil.Must(t, disk.WriteAtomic(disk.OS{}, path, make([]byte, pageSize), 0o600))
	f, err := disk.OS{}.OpenFile(path, os.O_RDONLY, 0)
	testutil.Must(t, err)
	defer f.Close()
	disk.DropCache(f, 0, 0)
	return cachedBytes(t, path) == 0
}

func TestFilesDoNotFillThePageCache(t *testing.T) {
	if !dropsPages(t, t.TempDir()) {
		t.Skip("the temporary directory is in memory")
	}
	s, r := mustOpen(t, Options{DataDir: t.TempDir(), PreAllocKB: 65536, ForceSync: true})
	const size, batch = 8 << 10, 128
	for s.LogSize() < 4*cacheStep {
		var records []Record
		for i := range int64(batch) {
			records = append(records, recSize(s.LastZxid()+1+i, size))
		}
		mustAppend(t, s, records...)
		apply(t, r.Tree, records...)
	}
	log := s.seg.path
	if n := cachedBytes(t, log); n > 3*cacheStep {
		t.Errorf("%d bytes of the current log are cached", n)
	}
	testutil.Must(t, s.Roll())
	for _, path := range []string{log, snapshotOf(t, s, r.Tree).Path} {
		if n := cachedBytes(t, path); n > cacheStep {
			t.Errorf("%d bytes of %s are cached", n, filepath.Base(path))
		}
	}
}
