package storage

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// These tests cover bugs of Apache ZooKeeper that no other test would find.
// docs/dev/design.md lists all such bugs.

// snapshot.trust.empty must not ignore the log (ZOOKEEPER-3056), and one start with it must be
// sufficient (ZOOKEEPER-3644, 3781).
func TestTrustEmptyIsForOneStart(t *testing.T) {
	d := faultdisk.New()
	testutil.Must(t, d.MkdirAll("/logs/version-2", 0o755))
	put(t, d, "/logs/version-2/log.7", javaLog(recs(7, 9), 50))
	if r, err := tryRecover(d.Crash(faultdisk.All)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "snapshot.trust.empty") {
		t.Fatalf("without the setting: %v %v", r, err)
	}
	d = d.Crash(faultdisk.All)
	o := testOptions(d)
	o.TrustEmpty = true
	_, r := mustOpen(t, o)
	wantZxids(t, r, 7, 8, 9)
	d = d.Crash(faultdisk.Nothing)
	_, r = mustOpen(t, testOptions(d))
	if wantZxids(t, r, 7, 8, 9); r.Snapshot.Zxid != 9 {
		t.Fatalf("started from %+v", r.Snapshot)
	}
}

// A disk error during a truncation must not be treated as its end. Nothing may be logged or
// acknowledged after an incomplete truncation, and the next start completes it (ZOOKEEPER-3701).
func TestTruncateWithFailingDisk(t *testing.T) {
	for n := 0; ; n++ {
		d, s, _ := withHistory(t)
		d.FailAt(d.Ops()+n, syscall.ENOSPC) // once; what follows it works again
		err := s.Truncate(5)
		if err == nil {
			if n == 0 {
				t.Fatal("no operation failed")
			}
			return
		}
		for _, after := range []error{err, s.Append(recs(6, 6)), s.Sync(), s.WriteEpochs(Epochs{1, 1})} {
			if !errors.Is(after, ErrFailed) || !errors.Is(after, syscall.ENOSPC) {
				t.Errorf("operation %d failed, after it: %v", n, after)
			}
		}
		_, r := mustOpen(t, testOptions(d.Crash(faultdisk.All)))
		if got := zxidsOf(r.Tree); r.LastZxid != 5 && r.LastZxid != 12 || int64(len(got)) != r.LastZxid {
			t.Errorf("operation %d failed: recovered 0x%x, the tree holds %x", n, r.LastZxid, got)
		}
	}
}

// A snapshot on a slow or blocked disk must delay neither the log nor the statistics
// (ZOOKEEPER-3531).
func TestStuckSnapshotHoldsUpNothing(t *testing.T) {
	s, _ := mustOpen(t, testOptions(faultdisk.New()))
	mustAppend(t, s, recs(1, 4)...)
	slow := &slowSnapshot{zxid: 4, started: make(chan bool), release: make(chan bool)}
	written, logged := make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := s.WriteSnapshot(slow, nil)
		written <- err
	}()
	<-slow.started
	go func() {
		_ = s.Stats()
		logged <- errors.Join(s.Append(recs(5, 9)), s.Sync(), s.Roll(), s.WriteEpochs(Epochs{1, 1}))
	}()
	select {
	case err := <-logged:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(10 * time.Second):
		close(slow.release)
		t.Fatal("the log waits for the snapshot")
	}
	close(slow.release)
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// A start syncs the log and records that in its mark. Later damage is therefore not mistaken for a
// torn tail, even if nothing was logged after the start.
func TestEveryByteOfRecoveredLogIsGuarded(t *testing.T) {
	testutil.Repeating(t)
	d, s, _ := emptyStore(t)
	mustAppend(t, s, recs(1, 4)...)
	d = d.Crash(faultdisk.Nothing)
	mustOpen(t, testOptions(d))
	base := d.Crash(faultdisk.Nothing)
	if r, err := tryRecover(fresh(base)); err != nil || r.LastZxid != 4 {
		t.Fatalf("without damage: %v %v", r, err)
	}
	whole := get(t, base, log1)
	for at := logHeaderSize; at < len(javaLog(recs(1, 4), 0)); at++ {
		d := damagedLog(t, base, whole, at)
		if r, err := tryRecover(d); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d: %v %v", at, r, err)
		}
		base = d
		put(t, base, log1, whole)
	}
}
