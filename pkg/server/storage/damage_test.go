package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func mustDecode(r Record) *txn.Txn {
	x, err := txn.Decode(r.Data)
	if err != nil {
		panic(err)
	}
	return x
}

func put(t testing.TB, fsys disk.FS, path string, b []byte) {
	t.Helper()
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	testutil.Must(t, err)
}

// damagedLog returns a copy of a disk whose first log is whole but for one bit.
func damagedLog(t *testing.T, base *faultdisk.Disk, whole []byte, at int) *faultdisk.Disk {
	t.Helper()
	d, b := base.Crash(faultdisk.All), slices.Clone(whole)
	b[at] ^= 0x10
	put(t, d, log1, b)
	return d
}

func get(t testing.TB, fsys disk.FS, path string) []byte {
	t.Helper()
	b, err := disk.ReadFile(fsys, path, 1<<30)
	testutil.Must(t, err)
	return b
}

// slowSnapshot writes its contents when the test tells it to.
type slowSnapshot struct {
	zxid             int64
	started, release chan bool
}

func (s *slowSnapshot) Zxid() int64 { return s.zxid }

func (s *slowSnapshot) WriteTo(w io.Writer) (int64, error) {
	close(s.started)
	<-s.release
	return treeAt(s.zxid).Snapshot().WriteTo(w)
}

const (
	log1  = "/logs/version-2/log.1"
	snap4 = "/data/version-2/snapshot.4"
	snap8 = "/data/version-2/snapshot.8"
)

// tryRecover opens a Store and recovers.
func tryRecover(fsys disk.FS) (*Recovered, error) {
	s, err := Open(testOptions(fsys))
	if err != nil {
		return nil, err
	}
	return s.Recover(context.Background())
}

// javaLog returns a log file like Apache's, without a mark.
func javaLog(records []Record, padding int) []byte {
	b := logHeader(mark{})
	for _, r := range records {
		b = appendRecord(b, r.Data)
	}
	return append(b, make([]byte, padding)...)
}

func TestEveryByteOfLogIsGuarded(t *testing.T) {
	testutil.Repeating(t)
	base := faultdisk.New()
	s, _ := mustOpen(t, testOptions(base))
	for z := int64(1); z <= 4; z++ {
		mustAppend(t, s, rec(z))
	}
	whole := get(t, base, log1)
	end := int(s.seg.pos)
	for at := range end {
		if at >= 4 && at < logHeaderSize {
			continue // the version and the mark are not part of the contents
		}
		d := damagedLog(t, base, whole, at)
		r, err := tryRecover(d)
		switch {
		case err != nil && !errors.Is(err, ErrCorrupt):
			t.Fatalf("byte %d: %v", at, err)
		case err == nil:
			t.Fatalf("byte %d: recovered 0x%x %q", at, r.LastZxid, r.Warnings)
		}
		base = d
		put(t, base, log1, whole)
	}
}

// A crash may undo the mark that follows a sync. Damage in the last batch then looks like a torn
// write, but earlier damage does not.
func TestDamageInLastBatch(t *testing.T) {
	base := faultdisk.New()
	s, _ := mustOpen(t, testOptions(base))
	mustAppend(t, s, recs(1, 2)...)
	mustAppend(t, s, recs(3, 4)...)
	base = base.Crash(faultdisk.Nothing)
	whole := get(t, base, log1)
	batch := int(s.seg.pos) - len(appendRecord(appendRecord(nil, rec(3).Data), rec(4).Data))
	for at := logHeaderSize; at < int(s.seg.pos); at++ {
		d := damagedLog(t, base, whole, at)
		r, err := tryRecover(d)
		if at < batch && !errors.Is(err, ErrCorrupt) || at >= batch && (err != nil || r.LastZxid < 2 || r.LastZxid > 3 || len(r.Warnings) == 0) {
			t.Fatalf("byte %d: %v %v", at, r, err)
		}
		base = d
		put(t, base, log1, whole)
	}
}

// A log file that is not the newest has no torn tail. Missing records at its end could go
// unnoticed, because a later epoch can follow any transaction. The simulation of ensembles found
// this bug (seed 8492).
func TestEveryByteOfOlderLogIsGuarded(t *testing.T) {
	testutil.Repeating(t)
	for name, again := range map[string]func(*testing.T, *faultdisk.Disk, *Store) (*faultdisk.Disk, *Store){
		"rolled": func(t *testing.T, d *faultdisk.Disk, s *Store) (*faultdisk.Disk, *Store) {
			testutil.Must(t, s.Roll())
			return d, s
		},
		"recovered": func(t *testing.T, d *faultdisk.Disk, _ *Store) (*faultdisk.Disk, *Store) {
			d = d.Crash(faultdisk.Nothing)
			s, _ := mustOpen(t, testOptions(d))
			return d, s
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, s, _ := emptyStore(t)
			mustAppend(t, s, recs(1, 4)...)
			d, s = again(t, d, s)
			mustAppend(t, s, rec(1<<32|1))
			base := d.Crash(faultdisk.Nothing)
			whole := get(t, base, log1)
			for at := logHeaderSize; at < len(javaLog(recs(1, 4), 0)); at++ {
				d := damagedLog(t, base, whole, at)
				if r, err := tryRecover(d); !errors.Is(err, ErrCorrupt) {
					t.Fatalf("byte %d: %v %v", at, r, err)
				}
				base = d
				put(t, base, log1, whole)
			}
		})
	}
}

func TestEveryByteOfSnapshotIsGuarded(t *testing.T) {
	testutil.Repeating(t)
	d, s, _ := emptyStore(t)
	tr := treeAt(4)
	tr.SetLastZxid(4)
	snapshotOf(t, s, tr)
	whole := get(t, d, snap4)
	for at := range whole {
		b := append([]byte(nil), whole...)
		b[at] ^= 0x10
		put(t, d, snap4, b)
		if err := verifySnapshot(d, snap4); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
	for n := range whole {
		put(t, d, snap4, whole[:n])
		if err := verifySnapshot(d, snap4); !errors.Is(err, ErrCorrupt) && n != len(whole)-digestSize-lastSize-2*sealSize && n != len(whole)-lastSize-sealSize {
			t.Fatalf("cut to %d bytes: %v", n, err)
		}
	}
}

func TestDamage(t *testing.T) {
	flip := func(b []byte, at int) []byte { b[at] ^= 0xff; return b }
	second := logHeaderSize + len(appendRecord(nil, rec(1).Data)) // offset of a record
	for _, c := range []struct {
		name  string
		files map[string][]byte
		want  int64  // last zxid
		err   string // part of it
	}{
		{name: "java log with preallocated space", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 500)}, want: 3},
		{name: "java log, torn end", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 0)[:300]}, want: 2},
		{name: "java log, damage in the middle", files: map[string][]byte{"log.1": flip(javaLog(recs(1, 3), 500), second+40)}, err: "a valid record, 0x3, follows at offset"},
		{name: "java log, length lost in the middle", files: map[string][]byte{"log.1": append(append(javaLog(recs(1, 1), 0), make([]byte, 64)...), javaLog(recs(1, 3), 0)[second:]...)}, err: "a valid record, 0x2, follows"},
		{name: "java logs, torn end between", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 0)[:300], "log.3": javaLog(recs(3, 4), 9)}, want: 4},
		{name: "java logs, torn end and a gap", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 0)[:300], "log.4": javaLog(recs(4, 4), 9)}, err: "log.4 goes on with 0x4 after 0x2"},
		{name: "damage with later files", files: map[string][]byte{"log.1": flip(javaLog(recs(1, 1), 9), 50), "log.2": javaLog(recs(2, 4), 9)}, err: "newer log files follow"},
		{name: "newest file empty", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.4": nil}, want: 3},
		{name: "newest file of zeros", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.4": make([]byte, 99)}, want: 3},
		{name: "newest file with only a header, torn file before it", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 0)[:300], "log.3": javaLog(nil, 99)}, want: 2},
		{name: "newest file empty, after a gap", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.6": nil}, err: "goes on with 0x6 after 0x3"},
		{name: "empty file between", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.2": nil, "log.4": javaLog(recs(4, 4), 9)}, want: 4},
		{name: "not a log", files: map[string][]byte{"log.1": []byte("this file is no log, but has its name")}, err: "header is not that of a log"},
		{name: "repeated records", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.2": javaLog(recs(2, 5), 9)}, want: 5},
		{name: "repeated, but different", files: map[string][]byte{"log.1": javaLog(recs(1, 3), 9), "log.2": javaLog([]Record{recSize(2, 3)}, 9)}, err: "goes back to 0x2"},
		{name: "log without its start", files: map[string][]byte{"log.7": javaLog(recs(7, 8), 9)}, err: "has no snapshot, but"},
		{name: "only an unreadable snapshot", files: map[string][]byte{"snapshot.0": nil}, err: "no snapshot in /data/version-2 can be read"},
		{name: "unreadable snapshot, whole log", files: map[string][]byte{"snapshot.2": nil, "log.1": javaLog(recs(1, 3), 9)}, err: "no snapshot in"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := faultdisk.New()
			s, err := Open(testOptions(d))
			testutil.Must(t, err)
			for name, b := range c.files {
				dir := s.logDir
				if kind, _ := ParseName(name); kind == KindSnapshot {
					dir = s.snapDir
				}
				put(t, d, dir+"/"+name, b)
			}
			r, err := s.Recover(context.Background())
			if c.err != "" {
				if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), c.err) {
					t.Fatalf("error %v, want %q", err, c.err)
				}
				return
			}
			if err != nil || r.LastZxid != c.want || int64(len(zxidsOf(r.Tree))) != c.want {
				t.Fatalf("%+v %v", r, err)
			}
			mustAppend(t, s, rec(c.want+1))
			_, r = mustOpen(t, testOptions(d.Crash(faultdisk.Nothing)))
			if r.LastZxid != c.want+1 {
				t.Fatalf("went on, then recovered 0x%x", r.LastZxid)
			}
		})
	}
}

func TestInvalidSnapshotsAreSkippedOnlyWithWholeLog(t *testing.T) {
	d, _, _ := withHistory(t)
	put(t, d, snap8, get(t, d, snap8)[:200])
	d = d.Crash(faultdisk.All)
	r, err := tryRecover(d)
	if err != nil || r.LastZxid != 12 || r.Snapshot.Zxid != 4 || len(r.Warnings) != 1 {
		t.Fatal(r, err)
	}
	// Without the logs up to the damaged snapshot, an older snapshot would lose acknowledged
	// transactions.
	d = d.Crash(faultdisk.All)
	for _, name := range []string{"log.7", "log.a"} {
		testutil.Must(t, d.Remove("/logs/version-2/"+name))
	}
	if r, err := tryRecover(d); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "would be lost") {
		t.Fatal(r, err)
	}
}

// A snapshot from the leader contains transactions that no log has here. The log after it may seem
// to continue an older snapshot, because a later epoch can follow any transaction. The simulation
// of ensembles found this bug (seed 1687).
func TestSkippedSnapshotFromLeader(t *testing.T) {
	d, _, _ := withHistory(t)
	const first = 2<<32 | 1
	put(t, d, "/data/version-2/snapshot.100000001", get(t, d, snap8)[:200])
	put(t, d, "/logs/version-2/log.200000001", javaLog(recs(first, first+2), 9))
	d = d.Crash(faultdisk.All)
	if r, err := tryRecover(d); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "/data/version-2/snapshot.100000001: ") {
		t.Fatal(r, err)
	}
	// A snapshot whose zxid has the counter 0 contains no transaction of its epoch, so a start may
	// skip it.
	put(t, d, "/data/version-2/snapshot.100000000", get(t, d, snap8)[:200])
	testutil.Must(t, d.Remove("/data/version-2/snapshot.100000001"))
	if r, err := tryRecover(d.Crash(faultdisk.All)); err != nil || r.LastZxid != first+2 || r.Snapshot.Zxid != 8 {
		t.Fatal(r, err)
	}
}

func TestLogThatStartsAfterSnapshotIsRefused(t *testing.T) {
	d, _, _ := withHistory(t)
	for _, name := range []string{"/logs/version-2/log.1", "/logs/version-2/log.7"} {
		testutil.Must(t, d.Remove(name))
	}
	if _, err := tryRecover(d.Crash(faultdisk.All)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "log.a goes on with 0xa after 0x8") {
		t.Fatal(err)
	}
}

func TestFailedSyncStopsAcknowledging(t *testing.T) {
	d, s, _ := emptyStore(t)
	mustAppend(t, s, recs(1, 2)...)
	d.Fail("sync", "log.*", syscall.EIO)
	testutil.Must(t, s.Append(recs(3, 4)))
	if err := s.Sync(); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	d.Fail("sync", "", nil)
	for _, err := range []error{s.Sync(), s.Append(recs(5, 5)), s.Roll(), s.Truncate(1), s.WriteEpochs(Epochs{1, 1})} {
		if !errors.Is(err, ErrFailed) || !errors.Is(err, syscall.EIO) {
			t.Fatalf("after a failed sync: %v", err)
		}
	}
	// The next process can still read the records from the page cache, although they never reached
	// the disk. Recover must write them again before they count.
	d.Restart()
	_, r := mustOpen(t, testOptions(d))
	_, r2 := mustOpen(t, testOptions(d.Crash(faultdisk.Nothing)))
	if r.LastZxid != r2.LastZxid {
		t.Fatalf("recovered 0x%x, and 0x%x after a power failure", r.LastZxid, r2.LastZxid)
	}
}

func TestFullDisk(t *testing.T) {
	for room := 0; room < 40; room++ {
		d, s, r := emptyStore(t)
		mustAppend(t, s, recs(1, 4)...)
		apply(t, r.Tree, recs(1, 4)...)
		d.Limit(d.Used() + room*faultdisk.Sector)
		digest := r.Tree.Digest()
		_, err := s.WriteSnapshot(r.Tree.Snapshot(), &digest)
		if err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		if hasFile(t, s, "/data/version-2", "snapshot.4") != (err == nil) || hasFile(t, s, "/data/version-2", "partial.snapshot.4") {
			t.Fatalf("room for %d sectors, error %v", room, err)
		}
		var acked int64 = 4
		for z := int64(5); z < 600; z += 10 {
			if err = s.Append(recs(z, z+9)); err == nil {
				err = s.Sync()
			}
			if err != nil {
				break
			}
			acked = z + 9
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		after := d.Crash(faultdisk.All)
		after.Limit(0)
		r2, err := tryRecover(after)
		if err != nil || r2.LastZxid < acked {
			t.Fatalf("room for %d sectors: acknowledged 0x%x, %+v %v", room, acked, r2, err)
		}
	}
}

func TestLayout(t *testing.T) {
	d, s, _ := emptyStore(t)
	if _, err := Open(testOptions(d)); !errors.Is(err, disk.ErrLocked) || !strings.Contains(err.Error(), fmt.Sprint(os.Getpid())) {
		t.Fatal(err)
	}
	testutil.Must(t, s.Close())
	o := testOptions(d)
	o.DataDir, o.LogDir = "/logs", "/data"
	if _, err := Open(o); !errors.Is(err, ErrLayout) || !strings.Contains(err.Error(), "snapshot.0") {
		t.Fatal(err)
	}
	o = Options{DataDir: "/none", FS: d, NoMakeDirs: true}
	if _, err := Open(o); !errors.Is(err, ErrLayout) {
		t.Fatal(err)
	}
}

func TestNoAutoCreate(t *testing.T) {
	d := faultdisk.New()
	o := testOptions(d)
	o.NoAutoCreate = true
	s, r := mustOpen(t, o)
	if r.LastZxid != -1 || len(r.Warnings) != 1 {
		t.Fatalf("%+v", r)
	}
	put(t, d, "/data/initialize", nil)
	r, err := s.Recover(context.Background())
	if err != nil || r.LastZxid != 0 || hasFile(t, s, "/data", "initialize") || !hasFile(t, s, "/data/version-2", "snapshot.0") {
		t.Fatal(r, err)
	}
}
