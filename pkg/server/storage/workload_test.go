package storage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// A workload is a run of a server that uses everything in this package: the first snapshot, both
// epochs, several log files, own snapshots and those of a leader, and truncations. It records what
// the server may rely on.
type workload struct {
	o       Options
	store   *Store
	tree    *tree.Tree
	acked   []Record // history that was acknowledged
	begun   []Record // the same, with what is under way
	instead []Record // what acked is being replaced by; nil when it is not
	epochs  Epochs   // that were written
	next    Epochs   // that are being written
	failed  error    // first error, also of what may fail without an end
}

// workloadOptions let a log file grow after a few records.
func workloadOptions(fsys disk.FS, c Compression) Options {
	o := testOptions(fsys)
	o.PreAllocKB, o.Compression = 1, c
	return o
}

// run continues until an error stops the server.
func (l *workload) run() error {
	var err error
	if l.store, err = Open(l.o); err != nil {
		return err
	}
	defer l.store.Close()
	steps := []func() error{
		l.recover,
		func() error { return l.promise(Epochs{1, 0}) },
		func() error { return l.promise(Epochs{1, 1}) },
		func() error { return l.append(recs(1, 3)) },
		func() error { return l.append(recs(4, 12)) },
		l.snapshot,
		func() error { return l.append(recs(13, 14)) },
		l.roll,
		func() error { return l.append(recs(15, 16)) },
		l.snapshot,
		func() error { return l.truncate(14) },
		func() error { return l.append(others(15, 15)) },
		l.snapshot,
		func() error { return l.append(others(16, 17)) },
		func() error { return l.truncate(13) },
		func() error { return l.promise(Epochs{2, 1}) },
		func() error { return l.install(append(recs(1, 13), others(14, 20)...)) },
		func() error { return l.promise(Epochs{2, 2}) },
		func() error { return l.append(others(21, 23)) },
		l.roll,
		func() error { return l.append(others(24, 24)) },
		func() error { return l.install(recs(1, 22)) },
		func() error { return l.promise(Epochs{13, 13}) },
		func() error { return l.append(recs(23, 25)) },
		func() error { return l.store.Close() },
	}
	for i, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return nil
}

// others returns transactions with the zxids of recs but other contents.
func others(first, last int64) []Record {
	var list []Record
	for z := first; z <= last; z++ {
		list = append(list, recSize(z, 20))
	}
	return list
}

func (l *workload) recover() error {
	r, err := l.store.Recover(context.Background())
	if err != nil {
		return err
	}
	if r.EpochsErr != nil { // the server would stop as a member of an ensemble
		return r.EpochsErr
	}
	l.tree = r.Tree
	return nil
}

func (l *workload) promise(e Epochs) error {
	l.next = e
	if err := l.store.WriteEpochs(e); err != nil {
		return err
	}
	l.epochs = e
	return nil
}

func (l *workload) append(list []Record) error {
	l.begun = slices.Concat(l.acked, list)
	if err := l.store.Append(list); err != nil {
		return err
	}
	if err := l.store.Sync(); err != nil {
		return err
	}
	l.acked = l.begun
	for _, r := range list {
		l.tree.Apply(mustDecode(r))
		l.tree.SetLastZxid(r.Zxid)
	}
	return nil
}

// snapshot writes a snapshot. It may fail, because the log is complete.
func (l *workload) snapshot() error {
	digest := l.tree.Digest()
	if _, err := l.store.WriteSnapshot(l.tree.Snapshot(), &digest); err != nil {
		l.failed = err
		if errors.Is(err, ErrFailed) {
			return err
		}
	}
	return l.roll()
}

func (l *workload) roll() error { return l.store.Roll() }

// truncate truncates the history to a zxid, like a follower at its leader's request.
func (l *workload) truncate(to int64) error {
	i := slices.IndexFunc(l.acked, func(r Record) bool { return r.Zxid == to })
	return l.replace(l.acked[:i+1:i+1], func() error { return l.store.Truncate(to) })
}

func (l *workload) install(history []Record) error {
	t := grown(history)
	digest := t.Digest()
	return l.replace(history, func() error { return l.store.Install(t.Snapshot(), &digest) })
}

func (l *workload) replace(history []Record, by func() error) error {
	l.instead = history
	if err := by(); err != nil {
		return err
	}
	l.acked, l.begun, l.instead = history, history, nil
	return l.recover()
}

// grown returns the tree after a history.
func grown(history []Record) *tree.Tree {
	t := tree.New(tree.Options{})
	for _, r := range history {
		t.Apply(mustDecode(r))
		t.SetLastZxid(r.Zxid)
	}
	return t
}

// check checks the result of a start.
func (l *workload) check(r *Recovered) error {
	if r.EpochsErr != nil {
		return r.EpochsErr
	}
	if e := r.Epochs; e.Accepted < l.epochs.Accepted || e.Current < l.epochs.Current ||
		e.Accepted > max(l.next.Accepted, l.epochs.Accepted) || e.Current > max(l.next.Current, l.epochs.Current) {
		return fmt.Errorf("epochs %+v, written %+v and begun %+v", e, l.epochs, l.next)
	}
	var may []string
	for n := len(l.acked); n <= len(l.begun); n++ {
		may = append(may, contents(l.begun[:n]))
	}
	if l.instead != nil {
		may = append(may, contents(l.instead))
	}
	if got := fmt.Sprintf("0x%x %x", r.LastZxid, r.Tree.Digest()); !slices.Contains(may, got) {
		return fmt.Errorf("found %s with %x, want one of %q", got, zxidsOf(r.Tree), may)
	}
	return nil
}

// contents identifies a history by its contents.
func contents(history []Record) string {
	last := int64(0)
	if len(history) > 0 {
		last = history[len(history)-1].Zxid
	}
	return fmt.Sprintf("0x%x %x", last, grown(history).Digest())
}

// again starts a server on a disk, adds a transaction, simulates a power failure and starts another
// server.
func (l *workload) again(d *faultdisk.Disk) error {
	o := l.o
	o.FS = d
	s, err := Open(o)
	if err != nil {
		return err
	}
	r, err := s.Recover(context.Background())
	if err != nil {
		return err
	}
	if err := l.check(r); err != nil {
		return err
	}
	next := rec(r.LastZxid + 1)
	if err := errors.Join(s.Append([]Record{next}), s.Sync()); err != nil {
		return fmt.Errorf("go on: %w", err)
	}
	r, err = tryRecover(d.Crash(faultdisk.Nothing))
	if err == nil && r.LastZxid != next.Zxid {
		err = fmt.Errorf("it has 0x%x", r.LastZxid)
	}
	if err != nil {
		return fmt.Errorf("went on to 0x%x; after that: %w", next.Zxid, err)
	}
	return nil
}

// afterwards starts servers on the disk in each state that the fault, or a power failure after it,
// can cause. None of them may find a problem.
func (l *workload) afterwards(d *faultdisk.Disk) error {
	for seed := range uint64(3) {
		if err := l.again(d.Crash(keeping(seed, uint64(d.Ops())))); err != nil {
			return fmt.Errorf("after a crash (%d): %w", seed, err)
		}
	}
	d.StopAfter(1 << 40) // the machine lives on
	d.Restart()
	if err := l.again(d); err != nil {
		return fmt.Errorf("when the process is started again: %w", err)
	}
	return nil
}

// named checks that an error has the operation and the file.
func named(err error, name string) error {
	if err == nil || !strings.Contains(err.Error(), name) {
		return fmt.Errorf("the error does not name %s: %w", name, err)
	}
	return nil
}

// TestEveryOperationFails makes each operation on the files fail, one at a time and in every way.
// No acknowledged transaction may be missing, no truncated one may reappear, and the next start
// must succeed.
func TestEveryOperationFails(t *testing.T) {
	testutil.Repeating(t)
	for _, c := range []struct {
		faultdisk.Fault
		Compression
		step int
	}{
		{faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.EffectNone}, Plain, 1},
		{faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.EffectHalf}, Plain, 3},
		{faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.EffectHalf}, Gzip, 5},
		{faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.EffectAll}, Plain, 2},
		{faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.EffectNone, Stays: true}, Plain, 3},
		{faultdisk.Fault{Err: syscall.ENOSPC, Effect: faultdisk.EffectHalf, Stays: true}, Plain, 2},
	} {
		t.Run(fmt.Sprintf("%v, effect %d, stays %t, snapshots %v", c.Err, c.Effect, c.Stays, c.Compression), func(t *testing.T) {
			t.Parallel()
			failEach(t, c.Fault, c.Compression, stride(c.step))
		})
	}
}

func failEach(t *testing.T, f faultdisk.Fault, c Compression, step int) {
	ops := map[string]int{}
	for n := step / 2; ; n += step {
		d := faultdisk.New()
		nth := d.FailNth(n, f)
		l := &workload{o: workloadOptions(nth, c)}
		err := l.run()
		op, name, hit := nth.Hit()
		if !hit {
			if err != nil || l.failed != nil {
				t.Fatalf("without a fault: %v, %v", err, l.failed)
			}
			t.Logf("up to %d operations: %v", n, ops)
			return
		}
		ops[op]++
		if first := errors.Join(l.failed, err); first != nil {
			if !errors.Is(first, f.Err) {
				t.Fatalf("operation %d, %v: %v", n, nth, first)
			}
			if err := named(first, name); err != nil && !f.Stays {
				t.Fatalf("operation %d, %v: %v", n, nth, err)
			}
		}
		if err := l.afterwards(d); err != nil {
			t.Fatalf("operation %d, %v, which said: %v\nhad %+v\n%v", n, nth, err, l.epochs, err)
		}
	}
}

// stride returns the distance between the tested cases. With -storage.every it is 1.
func stride(n int) int {
	switch {
	case *everyCase:
		return 1
	case testing.Short():
		return 8*n + 1
	}
	return sample.Or(2*n-1, n)
}

var everyCase = flag.Bool("storage.every", sample.All(), "try disks that are full after every single byte, and every fault of every operation")

// TestDiskFullAtEveryByte fills the disk at each position of the written data, and at some of the
// zeros between. After space is available again, the next start finds all acknowledged transactions.
func TestDiskFullAtEveryByte(t *testing.T) {
	testutil.Repeating(t)
	t.Parallel()
	var written []byte
	watched := &watchedFS{FS: faultdisk.New(), sync: func(string) {}}
	watched.write = func(_ string, b []byte, _ int64) { written = append(written, b...) }
	testutil.Must(t, (&workload{o: workloadOptions(watched, Plain)}).run())
	for n := 0; ; n += stride(41) {
		if !*everyCase && n%997 >= stride(41) && n < len(written) && zero(written[n:min(n+stride(41), len(written))]) {
			continue
		}
		d := faultdisk.New()
		d.Short(n, syscall.ENOSPC)
		l := &workload{o: workloadOptions(d, Plain)}
		err := l.run()
		if err == nil {
			t.Logf("%d bytes", n)
			return
		}
		if at := new(fs.PathError); !errors.Is(err, syscall.ENOSPC) || !errors.As(err, &at) || at.Path == "" {
			t.Fatalf("full after %d bytes: %v", n, err)
		}
		d.Short(0, nil)
		if err := l.afterwards(d); err != nil {
			t.Fatalf("full after %d bytes: %v", n, err)
		}
	}
}

// TestEveryCrashPoint simulates a power failure at each modifying operation. Sectors and
// names that were not synced may be lost.
func TestEveryCrashPoint(t *testing.T) {
	testutil.Repeating(t)
	t.Parallel()
	for n := 0; ; n++ {
		d := faultdisk.New()
		d.StopAfter(n)
		l := &workload{o: workloadOptions(d, Plain)}
		err := l.run()
		done := !d.Stopped()
		if done && err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(6) {
			if err := l.again(d.Crash(keeping(seed, uint64(n)))); err != nil {
				t.Fatalf("stopped after %d operations, crash %d: %v", n, seed, err)
			}
		}
		if done {
			return
		}
	}
}

// TestEveryOperationOfRecoverFails makes each operation of a start fail that has to repair
// something: a torn tail, or an interrupted truncation or installation.
func TestEveryOperationOfRecoverFails(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	t.Parallel()
	starts := 0
	for k := 0; ; k += stride(3) {
		crashed := faultdisk.New()
		crashed.StopAfter(k)
		l := &workload{o: workloadOptions(crashed, Plain)}
		_ = l.run() // stops at k
		done := !crashed.Stopped()
		for n, hit := k%7, true; hit; n += 7 {
			starts++
			d := crashed.Crash(keeping(uint64(k), uint64(k)))
			nth := d.FailNth(n, faultdisk.Fault{Err: syscall.EIO, Effect: faultdisk.Effect(n % 3)})
			r, err := tryRecover(nth)
			_, _, hit = nth.Hit()
			if err == nil {
				err = l.check(r)
			}
			if err != nil && !(hit && errors.Is(err, syscall.EIO)) {
				t.Fatalf("stopped after %d operations, then %d of the start, %v: %v", k, n, nth, err)
			}
			if err := l.afterwards(d); err != nil {
				t.Fatalf("stopped after %d operations, then %d of the start, %v: %v", k, n, nth, err)
			}
		}
		if done {
			t.Logf("%d starts", starts)
			return
		}
	}
}
