package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
)

// operator returns a session that locks the hosts before its first plan, like the commands of zkctl that change hosts.
func operator(t *testing.T, inv *inventory.Inventory, user string, change func(*Options)) *Session {
	t.Helper()
	return session(t, inv, func(o *Options) {
		o.Binary, o.Timeout = smallBinary(t, "a program"), time.Second
		o.Lock, o.Owner, o.Command = true, Owner{User: user, Host: user + "-laptop", PID: 7}, "zkctl restart"
		if change != nil {
			change(o)
		}
	})
}

// clock lets the time of a session jump.
func clock(s *Session) (jump func(time.Duration)) {
	var ahead atomic.Int64
	s.events.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	return func(d time.Duration) { ahead.Add(int64(d)) }
}

// A second operator is refused while the first one reads the plan. The message has all that the second one needs to know.
func TestLockWhileReadingThePlan(t *testing.T) {
	dir := t.TempDir()
	inv := localInventory(t, dir, 2, freePorts(t, 6), "")
	alice := operator(t, inv, "alice", nil)
	bob := operator(t, inv, "bob", func(o *Options) { o.Only = []string{"zk2"} })
	plan := mustPlan(t, alice)
	if unlocked := mustPlan(t, session(t, inv, func(o *Options) { o.Binary = smallBinary(t, "a program") })); len(lines(unlocked)) != len(lines(plan))-2 {
		t.Errorf("with the lock the plan is\n%s\nand beside it\n%s", lines(plan), lines(unlocked)) // the lock's directories exist
	}
	_, checked := bob.Preflight(t.Context())
	_, planned := bob.Plan(t.Context())
	for _, err := range []error{checked, planned} {
		if !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "alice@alice-laptop") || !strings.Contains(err.Error(), "runs zkctl restart") {
			t.Errorf("the second operator gets %v", err)
		}
	}
	must(t, alice.Close()) // the answer was no
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left after the release: %v %v", left, err)
	}
	if _, err := bob.Plan(t.Context()); err != nil {
		t.Errorf("after the release: %v", err)
	}
}

// Locks written by commit 82bbaf7 count, and that version finds the fields that it knows.
func TestLocksOfEarlierVersions(t *testing.T) {
	inv := localInventory(t, t.TempDir(), 1, freePorts(t, 3), "")
	s := operator(t, inv, "alice", nil)
	file := lock.File(s.Servers()[0])
	must(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(`{"user":"bob","host":"desk","pid":7,"since":"2026-01-02T03:04:05Z"}`+"\n"), 0o644)))
	if _, err := s.Plan(t.Context()); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "bob@desk, process 7, since ") {
		t.Errorf("beside an earlier version: %v", err)
	}
	old := time.Now().Add(-2 * lock.Stale)
	must(t, os.Chtimes(file, old, old))
	mustPlan(t, s)
	text, err := os.ReadFile(file)
	var known struct {
		User, Host string
		PID        int
		Since      time.Time
	}
	if err := errors.Join(err, json.Unmarshal(text, &known)); err != nil || filepath.Base(file) != ".zkctl.lock" || known.User != "alice" || known.Host != "alice-laptop" || known.PID != 7 || known.Since.IsZero() {
		t.Errorf("%v: the lock is %s", err, text)
	}
}

// Of several runs that find an expired lock at the same time, exactly one gets it.
func TestExpiredLockHasOneHeir(t *testing.T) {
	inv := localInventory(t, t.TempDir(), 1, freePorts(t, 3), "")
	var all []*Session
	for i := range 4 {
		all = append(all, operator(t, inv, fmt.Sprintf("user%d", i), nil))
	}
	dead := operator(t, inv, "dead", nil)
	for range 3 {
		mustPlan(t, dead)
		old := time.Now().Add(-2 * lock.Stale)
		for _, file := range dead.locks.LockHosts()[0].Files() {
			must(t, os.Chtimes(file, old, old))
		}
		var wg sync.WaitGroup
		var heirs atomic.Int32
		for _, s := range all {
			wg.Go(func() {
				if err := s.locks.LockAll(t.Context()); err == nil && s.locks.Held.Check(t.Context(), s.hosts.Machines[0].Name) == nil {
					heirs.Add(1)
				} else if !errors.Is(err, ErrLocked) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if heirs.Load() != 1 {
			t.Fatalf("%d runs have the lock", heirs.Load())
		}
		for _, s := range all {
			s.locks.UnlockAll(t.Context())
		}
		dead.locks.UnlockAll(t.Context())
		if _, err := os.Stat(lock.File(dead.Servers()[0])); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("the lock stays: %v", err)
		}
	}
}

// The lock of a process that has ended on the same machine is taken over at once, and any lock with BreakLock.
func TestTakeOverLock(t *testing.T) {
	inv := localInventory(t, t.TempDir(), 1, freePorts(t, 3), "")
	gone := operator(t, inv, "gone", func(o *Options) { o.Owner = Owner{User: "gone", Host: "here", PID: gonePID} })
	mustPlan(t, gone)
	after := session(t, inv, func(o *Options) { o.Binary, o.Lock = smallBinary(t, "a program"), true })
	jump := clock(after)
	mustPlan(t, after)
	jump(2 * lock.Stale)
	if err := after.locks.Held.Check(t.Context(), after.hosts.Machines[0].Name); err != nil {
		t.Errorf("the lock is still there, and: %v", err)
	}
	breaks := operator(t, inv, "bob", func(o *Options) { o.BreakLock = true })
	mustPlan(t, breaks)
	jump(2 * lock.Stale)
	if err := after.locks.Held.Check(t.Context(), after.hosts.Machines[0].Name); !errors.Is(err, ErrLockLost) || !strings.Contains(err.Error(), "bob@bob-laptop") {
		t.Errorf("the lock belongs to another run, and: %v", err)
	}
	gone.locks.UnlockAll(t.Context()) // must not remove the lock of another run
	if _, err := os.Stat(lock.File(breaks.Servers()[0])); err != nil {
		t.Error(err)
	}
}

// without returns the hosts without those to which connections fail.
func (f fakes) without(away ...string) fakes {
	left := maps.Clone(f)
	for _, name := range away {
		delete(left, name)
	}
	return left
}

// Two runs on different hosts exclude each other, even if each cannot reach one host. Without most of the hosts, a run
// cannot stop a server of an ensemble that serves.
func TestLockOfTheEnsemble(t *testing.T) {
	hosts := newFakes(t, 3)
	inv := hosts.inventory(t, 3)
	on := func(name string, away ...string) func(*Options) {
		return func(o *Options) { o.Only, o.Connect = []string{name}, hosts.without(away...).connect }
	}
	applyAll(t, hosts.session(t, inv, nil))
	for _, h := range hosts {
		h.mode = "follower"
	}
	alice, bob := operator(t, inv, "alice", on("zk1", "zk2")), operator(t, inv, "bob", on("zk2", "zk1"))
	must(t, errOf(alice.PlanAction(t.Context(), StopServers)))
	if _, err := bob.PlanAction(t.Context(), StopServers); !errors.Is(err, ErrLocked) {
		t.Errorf("two runs on different hosts: %v", err)
	}
	alice.Close()
	carol := operator(t, inv, "carol", on("zk3", "zk1", "zk2"))
	plan := mustPlanAction(t, carol, StopServers)
	mustFail(t, errOf(carol.Apply(t.Context(), plan)), "zk1, zk2 could not be locked")
	hosts["zk3"].mode = "" // the ensemble does not serve any more, so there is nothing to protect
	plan = mustPlanAction(t, carol, StopServers)
	mustApply(t, carol, plan)
}

// After an interruption of more than a minute, another run may have the lock. The first one must notice before its next
// change on any host.
func TestLostLock(t *testing.T) {
	hosts := newFakes(t, 3)
	var alice *Session
	var jump func(time.Duration)
	changes, other := 0, false
	watch := &events{hook: func(e Event) {
		if e.Phase != PhaseApply || e.Kind != Begin || other {
			return
		}
		if changes++; changes == 5 { // the connection is interrupted, and another run takes over
			jump(2 * lock.Stale)
			other = true
			for _, h := range hosts {
				h.mu.Lock()
				h.files["/etc/zkctl/.zkctl.lock"].data = `{"user":"bob","host":"desk","pid":7,"since":"2026-01-02T03:04:05Z","run":"BBB"}`
				h.commands = nil
				h.mu.Unlock()
			}
		}
	}}
	alice = operator(t, hosts.inventory(t, 3), "alice", func(o *Options) { o.Connect, o.Reporter, o.Parallel = hosts.connect, watch, 1 })
	jump = clock(alice)
	plan := mustPlan(t, alice)
	jump(2 * lock.Stale) // without another run, an interruption does no harm
	result, err := alice.Apply(t.Context(), plan)
	if !errors.Is(err, ErrLockLost) || !strings.Contains(err.Error(), "bob@desk") {
		t.Errorf("after the loss of the lock: %v", err)
	}
	done := 0
	for _, h := range result.Hosts {
		done += len(h.Done)
	}
	if done != 4 {
		t.Errorf("%d changes were made, not 4", done)
	}
	alice.Close()
	for name, h := range hosts {
		if h.running["zkctl-"+name+".service"] || h.files["/etc/zkctl/.zkctl.lock"] == nil {
			t.Errorf("%s was changed: %q", name, h.commands)
		}
	}
}

// A run that loses its locks after its last change must not write the records, which belong to the other run by then.
func TestLostLockLeavesRecords(t *testing.T) {
	hosts := newFakes(t, 3)
	alice := operator(t, hosts.inventory(t, 3), "alice", func(o *Options) { o.Connect = hosts.connect })
	jump := clock(alice)
	mustPlan(t, alice)
	file, before := "/var/lib/zkctl-host/"+alice.EnsembleID()+".json", ""
	err := alice.recorded(t.Context(), "a long change", func(context.Context) error {
		jump(2 * lock.Stale)
		h := hosts["zk1"]
		h.mu.Lock()
		defer h.mu.Unlock()
		h.files["/etc/zkctl/.zkctl.lock"].data, before = `{"user":"bob","run":"BBB"}`, h.files[file].data
		return nil
	})
	if !errors.Is(err, ErrLockLost) {
		t.Errorf("after the loss of the lock: %v", err)
	}
	if after := hosts["zk1"].files[file].data; after != before {
		t.Errorf("the record changed from\n%s\nto\n%s", before, after)
	}
}

// Facts from before the lock do not count, because another run may have changed the hosts since.
func TestLockDiscardsKeptFacts(t *testing.T) {
	hosts := newFakes(t, 3)
	inv := hosts.inventory(t, 3)
	first := hosts.session(t, inv, nil)
	mustApply(t, first, mustPlan(t, first))
	s := hosts.session(t, inv, func(o *Options) { o.KeepFacts = true })
	mustPlan(t, s)
	delete(hosts["zk1"].files, "/etc/profile.d/zkctl.sh")
	if !mustPlan(t, s).Empty() {
		t.Fatal("the facts were not kept")
	}
	s.opts.Lock = true
	if mustPlan(t, s).Empty() {
		t.Error("the plan under the lock does not write the missing file")
	}
}
