package install

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
)

// otherConfDir returns an inventory that names other directories for zoo.cfg.
func otherConfDir(inv *inventory.Inventory, dir string) *inventory.Inventory {
	out := *inv
	out.Paths.ConfDir = filepath.Join(dir, "{name}", "elsewhere")
	return &out
}

// Two inventories that name different directories for the zoo.cfg of the same servers exclude each other.
func TestLockWithAnotherConfDir(t *testing.T) {
	dir := t.TempDir()
	inv := localInventory(t, dir, 2, freePorts(t, 6), "")
	alice, bob := operator(t, inv, "alice", nil), operator(t, otherConfDir(inv, dir), "bob", nil)
	mustPlan(t, alice)
	if _, err := bob.Plan(t.Context()); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "alice@alice-laptop") {
		t.Errorf("the second operator gets %v", err)
	}
	if _, err := os.Stat(lock.File(alice.Servers()[1])); err != nil {
		t.Errorf("the lock that earlier versions know: %v", err)
	}
	must(t, alice.Close())
	mustPlan(t, bob)
	breaks := operator(t, inv, "carol", func(o *Options) { o.BreakLock = true })
	mustPlan(t, breaks)
	bob.locks.Held.Confirm(t.Context())
	if err := bob.locks.Held.Check(t.Context(), bob.hosts.Machines[0].Name); !errors.Is(err, ErrLockLost) || !strings.Contains(err.Error(), "carol@") {
		t.Errorf("after another run took the locks: %v", err)
	}
	bob.Close()
	breaks.Close()
	for _, file := range alice.locks.LockHosts()[0].Files() {
		if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s stays: %v", file, err)
		}
	}
}

// Of several runs that start at the same time, exactly one gets the locks, whatever directories their inventories name.
func TestLocksHaveOneWinner(t *testing.T) {
	dir := t.TempDir()
	inv := localInventory(t, dir, 3, freePorts(t, 9), "")
	var all []*Session
	for i, user := range []string{"a", "b", "c", "d"} {
		all = append(all, operator(t, []*inventory.Inventory{inv, otherConfDir(inv, dir)}[i%2], user, nil))
	}
	for range 5 {
		var wg sync.WaitGroup
		var winners atomic.Int32
		var tried sync.WaitGroup
		tried.Add(len(all))
		for _, s := range all {
			wg.Go(func() {
				err := s.locks.LockAll(t.Context())
				tried.Done()
				tried.Wait() // the winner keeps its locks until all have tried
				if err == nil {
					winners.Add(1)
					s.locks.UnlockAll(t.Context())
				} else if !errors.Is(err, ErrLocked) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if winners.Load() != 1 {
			t.Fatalf("%d runs got the locks", winners.Load())
		}
	}
}
