package disk

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// TestAllocateOnASmallDisk uses ext4, where a failed fallocate keeps the blocks that it has taken.
func TestAllocateOnASmallDisk(t *testing.T) {
	need.Root(t)
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	testutil.Run(t, exec.Command(need.Program(t, "mkfs.ext4", "e2fsprogs"), "-q", "-m", "0", image, "32M"))
	testutil.Run(t, exec.Command("mount", "-o", "loop", image, dir))
	defer func() { testutil.Must(t, unix.Unmount(dir, 0)) }()
	f, err := OS{}.OpenFile(filepath.Join(dir, "log"), os.O_RDWR|os.O_CREATE, 0o644)
	testutil.Must(t, err)
	defer func() { testutil.Must(t, f.Close()) }()
	_, err = f.WriteAt([]byte("data"), 0)
	testutil.Must(t, err)

	free := func() int64 {
		var st unix.Statfs_t
		testutil.Must(t, f.Sync())
		testutil.Must(t, unix.Statfs(dir, &st))
		return int64(st.Bavail) * st.Bsize
	}
	const mib = 1 << 20
	for _, step := range []struct {
		name         string
		size, taking int64 // in MiB
	}{
		{"it fits", 16, 16},
		{"only the added part has to fit", 20, 4},
		{"it does not fit", 84, 0},
	} {
		before := free()
		testutil.Must(t, f.Allocate(step.size*mib))
		size, err := f.Size()
		testutil.Must(t, err)
		if taken := (before - free() + mib/2) / mib; size != step.size*mib || taken != step.taking {
			t.Errorf("%s: the file has %d MiB and took %d more from the disk, want %d and %d", step.name, size/mib, taken, step.size, step.taking)
		}
	}
	if got := testutil.ReadFile(t, filepath.Join(dir, "log"))[:4]; string(got) != "data" {
		t.Errorf("the file begins with %q", got)
	}
}
