package memory

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

const (
	mib     = 1 << 20
	writers = 64 // each has one request of up to 900 kB on its way
)

// A filler writes groups of znodes, each group in one request.
type filler struct {
	*client.Client
	t    *testing.T
	size int // of a value

	mu     sync.Mutex
	groups []string
}

func newFiller(t *testing.T, address string, size int) *filler {
	t.Helper()
	return &filler{Client: zkclient.Open(t, client.Config{Servers: []string{address}}), t: t, size: size}
}

func (f *filler) perGroup() int { return min(900_000/f.size, 1000) }

// bytes returns about the memory that the znodes need.
func (f *filler) bytes() int64 { return int64(len(f.groups) * f.perGroup() * (f.size + 100)) }

func (f *filler) write(group string, op func(path string) client.Op) error {
	ops := make([]client.Op, f.perGroup())
	for i := range ops {
		ops[i] = op(fmt.Sprint(group, "-", i))
	}
	_, err := f.Multi(f.t.Context(), ops...)
	return err
}

// inParallel calls f for each writer.
func inParallel(t *testing.T, f func(writer int) error) {
	t.Helper()
	var wg sync.WaitGroup
	failures := make([]error, writers)
	for w := range writers {
		wg.Go(func() { failures[w] = f(w) })
	}
	wg.Wait()
	if i := slices.IndexFunc(failures, func(err error) bool { return err != nil }); i >= 0 {
		t.Fatal(failures[i])
	}
}

// fill creates znodes as fast as it can, until they are refused or need most bytes.
func (f *filler) fill(most int64) {
	data, before := make([]byte, f.size), len(f.groups)
	inParallel(f.t, func(writer int) error {
		for n, more := 0, true; more; n++ {
			group := fmt.Sprintf("/%d-%d-%d", before, writer, n)
			switch err := f.write(group, func(path string) client.Op { return client.CreateOp(path, data) }); {
			case errors.Is(err, proto.ErrSystem):
				return nil
			case err != nil:
				return err
			}
			f.mu.Lock()
			f.groups = append(f.groups, group)
			more = f.bytes() < most
			f.mu.Unlock()
		}
		return nil
	})
}

// change applies an operation to all znodes.
func (f *filler) change(op func(path string) client.Op) {
	inParallel(f.t, func(writer int) (err error) {
		for i := writer; i < len(f.groups) && err == nil; i += writers {
			err = f.write(f.groups[i], op)
		}
		return err
	})
}

func (f *filler) overwrite() {
	data := make([]byte, f.size)
	f.change(func(path string) client.Op { return client.SetOp(path, data, client.AnyVersion) })
}

// start starts servers that write snapshots all the time. The last one has a role and a limit. The followers of such a
// leader have that limit too, because they decide how many requests it gets.
func start(t *testing.T, role string, limit int64) (e *ensemble.Ensemble, last int) {
	t.Helper()
	if last = 3; role == "alone" {
		last = 1
	}
	launchers := map[int]ensemble.Launcher{}
	for sid := 1; sid <= last; sid++ {
		if sid == last || role == "leader" {
			launchers[sid] = newGroup(t, limit).launcher(t)
		}
	}
	e = ensemble.Start(t, ensemble.Options{
		Servers: last, Direct: true, Launch: func(sid int) ensemble.Launcher { return launchers[sid] },
		Config: ensemble.Steady(map[string]string{"snapCount": "100", "forceSnapshotSync": "true", "autopurge.purgeInterval": "1s"}),
	})
	if role != "alone" {
		e.MoveLeader(map[string]int{"leader": last, "follower": 1}[role])
	}
	return e, last
}

func TestSweep(t *testing.T) {
	for i, limit := range []int64{128 * mib, 256 * mib, 512 * mib, 1024 * mib} {
		for j, size := range []int{100, 10_000, 900_000} {
			for k, role := range []string{"alone", "leader", "follower"} {
				t.Run(fmt.Sprintf("%dMiB/%dB/%s", limit/mib, size, role), func(t *testing.T) {
					if sample.Case(t, limit == 128*mib && size == 10_000 && role == "leader"); sample.All() {
						sample.Rotate(t, i+j+k, 3)
					}
					fillUp(t, limit, size, role)
				})
			}
		}
	}
}

func fillUp(t *testing.T, limit int64, size int, role string) {
	t.Helper()
	e, last := start(t, role, limit)
	f := newFiller(t, e.Addr(1), size)
	f.fill(limit)
	t.Logf("refused at %d MiB", f.bytes()/mib)
	if f.bytes() < max(limit/6, limit/3-32*mib) || f.bytes() > limit/2 {
		t.Errorf("the tree has %d MiB, want nearly half of what the process leaves", f.bytes()/mib)
	}
	f.overwrite()
	f.overwrite()
	e.WaitLevel()
	for sid := 1; sid <= last; sid++ {
		if e.PID(sid) == 0 {
			t.Fatalf("server %d has ended", sid)
		}
	}
	e.Stop(last) // it loads its tree, and then gets a second one from its leader
	if role != "alone" {
		e.WaitLeader(last)
		testutil.Must(t, newFiller(t, e.Addr(1), size).Close())
	}
	e.RestartAll()
	checkServes(t, e.Addr(last), f)
}

// checkServes opens a session on a full server, reads, deletes, and then creates again.
func checkServes(t *testing.T, address string, full *filler) {
	t.Helper()
	f := newFiller(t, address, full.size)
	f.groups = full.groups[:len(full.groups)/2]
	_, _, err := f.Get(t.Context(), f.groups[0]+"-0")
	testutil.Must(t, err)
	f.change(func(path string) client.Op { return client.DeleteOp(path, client.AnyVersion) })
	ensemble.Eventually(t, "a create after the deletes", func() bool { _, err := f.Create(t.Context(), "/again", nil); return err == nil })
}

// A tree that fits only once may grow a little after an upgrade, but not again after each restart.
func TestUpgradeOfALargeTree(t *testing.T) {
	const limit = 512 * mib
	launch, limited := ensemble.Zkctl(t), newGroup(t, limit).launcher(t)
	e := ensemble.Start(t, ensemble.Options{Config: ensemble.Steady(nil), Launch: func(int) ensemble.Launcher {
		return func(config string) *exec.Cmd { return launch(config) }
	}})
	f := newFiller(t, e.Addr(1), 100_000)
	f.fill(limit / 2)
	launch = limited
	var sizes []int64
	for range 2 {
		e.Stop(1)
		e.RestartAll()
		sizes = append(sizes, f.bytes()/mib)
		f.Client = newFiller(t, e.Addr(1), f.size).Client
		f.fill(limit)
	}
	if now := f.bytes() / mib; sizes[1] < sizes[0]+sizes[0]/8 || now > sizes[1]+2 {
		t.Errorf("the tree has %d MiB before the upgrade, %d after it, and %d after a restart", sizes[0], sizes[1], now)
	}
}
