package install

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// When a voter becomes an observer, only the change of the leader may interrupt the clients. The others need its vote until
// they have restarted, also if an earlier run was interrupted and the server has restarted since, or is down.
func TestVoterBecomesObserver(t *testing.T) {
	need.Integration(t)
	testutil.Repeating(t)
	for _, tc := range []struct {
		name, leaves string
		of           int // how many voters there are; the last one leads
		interrupted  bool
		action       Action   // after an interrupted run
		on           []string // these servers; nil for all
	}{
		{name: "the leader", leaves: "zk4", of: 4},
		{name: "a follower", leaves: "zk1", of: 4},
		{name: "the leader of two", leaves: "zk2", of: 2}, // the other one cannot lead before
		{name: "a follower that restarts meanwhile", leaves: "zk1", of: 4, interrupted: true, action: RestartServers, on: []string{"zk1"}},
		{name: "a follower that is down meanwhile", leaves: "zk1", of: 4, interrupted: true, action: StopServers, on: []string{"zk1"}},
		{name: "a follower, and all are down meanwhile", leaves: "zk1", of: 4, interrupted: true, action: StopServers},
	} {
		t.Run(tc.name, func(t *testing.T) {
			sample.Omit(t)
			dir, ports, config := t.TempDir(), freePorts(t, 3*tc.of), "  standaloneEnabled: \"false\"\n"
			before, after := localInventory(t, dir, tc.of, ports, config), localInventory(t, dir, tc.of, ports, config)
			after.Hosts[slices.IndexFunc(after.Hosts, func(h inventory.Host) bool { return h.Name == tc.leaves })].Role = inventory.Observer
			uninstallAtEnd(t, before)
			install(t, before, nil)
			if tc.of > 2 && roleOf(t, before, "zk3") == fourletter.ModeLeader { // three were a quorum before zk4 had started
				s := session(t, before, only("zk3"))
				plan := mustPlanAction(t, s, RestartServers)
				mustApply(t, s, plan)
			}
			if last := before.Hosts[tc.of-1].Name; roleOf(t, before, last) != fourletter.ModeLeader {
				t.Fatalf("%s does not lead", last)
			}
			was := epochOf(t, before, "/before")
			if tc.interrupted {
				interruptRestarts(t, after)
				s := session(t, after, only(tc.on...))
				plan := mustPlanAction(t, s, tc.action)
				mustApply(t, s, plan)
			}
			install(t, after, nil)
			if role := roleOf(t, after, tc.leaves); role != fourletter.ModeObserver {
				t.Errorf("%s is a %s", tc.leaves, role)
			}
			most := uint32(1)
			if tc.of == 2 { // each restart ends the quorum, and the two may elect a leader between the restarts
				most = 2
			}
			if elections := epochOf(t, after, "/after") - was; elections < 1 || elections > most {
				t.Errorf("%d new leaders, want 1 to %d", elections, most)
			}
			mustBeInstalled(t, session(t, after, nil))
		})
	}
}

// epochOf creates a znode and returns the epoch in which that was.
func epochOf(t *testing.T, inv *inventory.Inventory, path string) uint32 {
	t.Helper()
	must(t, createZnode(t, serverOf(t, inv, "zk2"), path))
	var epoch uint32
	for _, m := range session(t, inv, nil).Status(t.Context()).Members {
		epoch = max(epoch, m.Zxid.Epoch())
	}
	return epoch
}

// interruptRestarts installs an inventory, and loses the connections before the first restart.
func interruptRestarts(t *testing.T, inv *inventory.Inventory) {
	t.Helper()
	connect, cutIn := cutAfter(1000, Connector{}.Connect)
	var once sync.Once
	reporter := &events{hook: func(e Event) {
		if e.Phase == PhaseStart {
			once.Do(func() { cutIn(0) })
		}
	}}
	s := session(t, inv, func(o *Options) { o.Connect, o.Reporter, o.Owner.PID = connect, reporter, gonePID })
	if _, err := s.Apply(t.Context(), mustPlan(t, s)); !errors.Is(err, errCut) {
		t.Fatalf("it was not cut: %v", err)
	}
}
