package inspect

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// recoverMember starts a member on a disk, and calls change unless it is nil.
func recoverMember(t *testing.T, d *faultdisk.Disk, change func(*storage.Store) error) *storage.Recovered {
	t.Helper()
	o := onDisk(d)
	o.Member = true
	return recoverStore(t, o, change)
}

// After an interruption at any point, the server has all znodes, and never the later epoch with its former number. The next
// attempt completes the change.
func TestEveryCrashPointOfNewHistory(t *testing.T) {
	testutil.Repeating(t)
	const former, next = 5, 60_000_000
	for ops, done := 0, false; !done; ops++ {
		for seed := range uint64(3) {
			d := filled(t)
			before := recoverMember(t, d, func(s *storage.Store) error {
				return errors.Join(s.WriteEpochs(storage.Epochs{Accepted: 9, Current: 8}), s.KeepOrigin(storage.Origin{Database: former}))
			})
			d.StopAfter(ops)
			err := NewHistory(t.Context(), RestoreOptions{DataDir: "/data", LogDir: "/logs", FS: d}, next)
			if done = !d.Stopped(); done && err != nil {
				t.Fatal(err)
			}
			left := d.Crash(keeping(seed, uint64(ops)))
			r := recoverMember(t, left.Crash(faultdisk.All), nil)
			if r.EpochsErr != nil || r.Tree.NodeCount() != before.Tree.NodeCount() || r.Origin.Database == former && r.Epochs.Accepted != 9 {
				t.Fatalf("stopped after %d operations, seed %d: %+v", ops, seed, r)
			}
			again := left.Crash(faultdisk.All)
			if err := NewHistory(t.Context(), RestoreOptions{DataDir: "/data", LogDir: "/logs", FS: again}, next+1); err != nil {
				t.Fatalf("stopped after %d operations, seed %d: again: %v", ops, seed, err)
			}
			r = recoverMember(t, again.Crash(faultdisk.Nothing), nil)
			if r.LastZxid != (next+1)<<32|1 || r.Epochs.Current != next+1 || r.Origin.Database == former || !r.Origin.Alone || r.Tree.NodeCount() != before.Tree.NodeCount() {
				t.Fatalf("stopped after %d operations, seed %d, and done again: %+v", ops, seed, r)
			}
		}
	}
}
