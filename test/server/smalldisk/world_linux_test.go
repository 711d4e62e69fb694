package smalldisk

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

const (
	mib   = 1 << 20
	small = 1000    // bytes of a value
	large = 900_000 // likewise
)

// mount returns a new file system of a kind, tmpfs, overlay or ext4, with so many bytes free.
func mount(t *testing.T, kind string, free int64) string {
	t.Helper()
	need.Root(t)
	dir := t.TempDir()
	switch kind {
	case "tmpfs":
		testutil.Must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", free)))
	case "overlay": // its files report another device than its directories
		below := mount(t, "ext4", free+mib)
		testutil.Must(t, errors.Join(os.Mkdir(below+"/upper", 0o755), os.Mkdir(below+"/work", 0o755)))
		testutil.Must(t, syscall.Mount("overlay", dir, "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work,xino=off", t.TempDir(), below)))
	default:
		image := testutil.TempFile(t, "image", "")
		testutil.Must(t, os.Truncate(image, free+free/4+32*mib))
		testutil.Run(t, exec.Command(need.Program(t, "mkfs.ext4", "e2fsprogs"), "-q", "-m0", "-b4096", "-Elazy_journal_init=1", image))
		testutil.Run(t, exec.Command("mount", "-o", "loop", image, dir))
	}
	t.Cleanup(func() { testutil.Must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	fill(t, dir, free)
	return dir
}

func freeSpace(t *testing.T, dir string) int64 {
	t.Helper()
	var st syscall.Statfs_t
	testutil.Must(t, syscall.Statfs(dir, &st))
	return int64(st.Bavail) * int64(st.Bsize)
}

// fill does what another program might: it takes all but so many bytes of a file system.
func fill(t *testing.T, dir string, leave int64) {
	t.Helper()
	if n := freeSpace(t, dir) - leave; n > 0 {
		f, err := os.CreateTemp(dir, "other")
		testutil.Must(t, err)
		testutil.Must(t, errors.Join(syscall.Fallocate(int(f.Fd()), 0, 0, n), f.Close()))
	}
}

// A disks has the file systems for dataDir and dataLogDir of a server. With "" a directory stays on the large disk.
type disks struct{ data, log string }

func oneDisk(t *testing.T, kind string, free int64) disks {
	t.Helper()
	dir := mount(t, kind, free)
	return disks{dir, dir}
}

// start starts a server for each entry, with a purge and the default sizes of preallocation and snapshots.
func start(t *testing.T, more map[string]string, servers ...disks) *ensemble.Ensemble {
	t.Helper()
	config := ensemble.Steady(map[string]string{"autopurge.purgeInterval": "24", "preAllocSize": "65536", "maxSessionTimeout": "120000", "syncLimit": "100"})
	maps.Copy(config, more)
	e := ensemble.Start(t, ensemble.Options{Servers: len(servers), Config: config, Idle: true})
	for i, d := range servers {
		for name, disk := range map[string]string{"zkdata": d.data, "zkdatalog": d.log} {
			if from := filepath.Join(e.Dir(i+1), name); disk != "" {
				testutil.Must(t, os.CopyFS(filepath.Join(disk, name), os.DirFS(from)))
				testutil.Must(t, errors.Join(os.RemoveAll(from), os.Symlink(filepath.Join(disk, name), from)))
			}
		}
	}
	e.RestartAll()
	e.WaitAll()
	return e
}

func open(t *testing.T, address string) *client.Client {
	t.Helper()
	return zkclient.Visit(t, client.Config{Servers: []string{address}, Timeout: 2 * time.Minute})
}

// A load overwrites a set of znodes, and knows their versions.
type load struct {
	value    []byte
	together int // writes in one transaction
	versions []int32
}

// newLoad creates about so many bytes of znodes, at least one.
func newLoad(t *testing.T, c *client.Client, tree int64, value, together int) *load {
	t.Helper()
	const perZnode = 90
	l := &load{value: make([]byte, value), together: together}
	_, _ = rand.NewChaCha8([32]byte{}).Read(l.value) // it never fails
	l.versions = make([]int32, max(tree/int64((value+perZnode)*together), 1))
	l.each(t, c, len(l.versions), func(path string) client.Op { return client.CreateOp(path, l.value) })
	return l
}

func (l *load) path(group, i int) string { return fmt.Sprintf("/%d-%d", group, i) }

// each sends n transactions, each for the next group of znodes, with many of them in flight. All must succeed.
func (l *load) each(t *testing.T, c *client.Client, n int, op func(path string) client.Op) {
	t.Helper()
	const writers = 32
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for at := w; at < n && ctx.Err() == nil; at += writers {
				var ops []client.Op
				for i := range l.together {
					ops = append(ops, op(l.path(at%len(l.versions), i)))
				}
				if _, err := c.Multi(ctx, ops...); err != nil {
					cancel(fmt.Errorf("transaction %d of %d: %w", at, n, err))
				}
			}
		})
	}
	wg.Wait()
	testutil.Must(t, context.Cause(ctx))
}

// overwrite writes about so many bytes.
func (l *load) overwrite(t *testing.T, c *client.Client, bytes int64) {
	t.Helper()
	n := int(bytes / int64(len(l.value)*l.together))
	l.each(t, c, n, func(path string) client.Op { return client.SetOp(path, l.value, client.AnyVersion) })
	for at := range n {
		l.versions[at%len(l.versions)]++
	}
}

// survives kills all servers, which must all have kept running. Afterwards each must have every write.
func (l *load) survives(t *testing.T, e *ensemble.Ensemble) {
	t.Helper()
	e.WaitAll()
	e.WaitLevel()
	e.KillAll()
	e.RestartAll()
	e.WaitAll()
	for _, address := range e.Addrs() {
		c := open(t, address)
		for group := 0; group < len(l.versions); group += 1 + len(l.versions)/200 {
			st, err := c.Stat(t.Context(), l.path(group, 0))
			if err != nil || st.Version != l.versions[group] {
				t.Fatalf("%s: %s has version %d, want %d: %v", address, l.path(group, 0), st.Version, l.versions[group], err)
			}
		}
	}
	for sid := 1; sid <= e.Len(); sid++ {
		testutil.Lacks(t, e.Log(sid), "no space left")
	}
}
