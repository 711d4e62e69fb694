package inspect

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

const newHistory = 77

// restoreSnapshotOn replaces the history on a disk by snapshot 4 of that disk.
func restoreSnapshotOn(t *testing.T, d *faultdisk.Disk, snapshot []byte) error {
	t.Helper()
	const from = "/data/in/snapshot.4"
	if err := d.MkdirAll("/data/in", 0o755); err != nil {
		return err
	}
	_ = d.Remove(from) // from an interrupted attempt
	f, err := d.OpenFile(from, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(snapshot, 0)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	_, err = RestoreSnapshot(t.Context(), RestoreOptions{DataDir: "/data", LogDir: "/logs", Member: true, FS: d}, from, "a backup", newHistory)
	return err
}

// After an interruption at any point, a member starts with the former history or with the snapshot and its number, or does
// not start. The next attempt completes the restore.
func TestEveryCrashPointOfRestoreSnapshot(t *testing.T) {
	testutil.Repeating(t)
	member := func() *faultdisk.Disk {
		d := filled(t)
		s, _ := stored.Recover(t, onDisk(d))
		defer s.Close()
		testutil.Must(t, errors.Join(s.WriteEpochs(storage.Epochs{Accepted: 9, Current: 8}), s.KeepOrigin(storage.Origin{Database: 5})))
		return d
	}
	first := member()
	f, err := first.OpenFile("/data/version-2/snapshot.4", os.O_RDONLY, 0)
	testutil.Must(t, err)
	size, err := f.Size()
	testutil.Must(t, err)
	snapshot := make([]byte, size)
	_, err = f.ReadAt(snapshot, 0)
	testutil.Must(t, err)
	state := func(d *faultdisk.Disk) string {
		o := onDisk(d)
		o.Member = true
		s, r := stored.Recover(t, o)
		defer s.Close()
		if r.EpochsErr != nil {
			return "does not start"
		}
		return fmt.Sprintf("0x%x of %d, epochs %v", r.LastZxid, r.Origin.Database, r.Epochs)
	}
	const former, restored = "0xc of 5, epochs {9 8}", "0x4 of 77, epochs {9 0}"
	seen := map[string]int{}
	for ops, done := 0, false; !done; ops++ {
		for seed := range uint64(3) {
			d := member()
			d.StopAfter(ops)
			if err := restoreSnapshotOn(t, d, snapshot); (err == nil) == d.Stopped() {
				t.Fatalf("stopped after %d operations: %v", ops, err)
			}
			done = !d.Stopped()
			left := d.Crash(keeping(seed, uint64(ops)))
			after, again := left.Crash(faultdisk.All), left.Crash(faultdisk.All)
			got := state(after)
			if seen[got]++; got != former && got != restored && got != "does not start" || done && got != restored {
				t.Fatalf("stopped after %d operations, seed %d: %s", ops, seed, got)
			}
			if err := restoreSnapshotOn(t, again, snapshot); err != nil {
				t.Fatalf("stopped after %d operations, seed %d: again: %v", ops, seed, err)
			}
			if got := state(again.Crash(faultdisk.Nothing)); got != restored {
				t.Fatalf("stopped after %d operations, seed %d, and done again: %s", ops, seed, got)
			}
		}
	}
	if len(seen) != 3 {
		t.Errorf("seen: %v", seen)
	}
}
