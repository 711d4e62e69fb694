package install

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// ids returns the ids in a session by server name.
func ids(s *Session) map[string]int {
	out := make(map[string]int)
	for _, v := range s.Servers() {
		out[v.Name] = v.ID
	}
	return out
}

// A server keeps its id even if its myid file is lost. No new server gets the id of a removed server, which may still
// run.
func TestIDsStay(t *testing.T) {
	f := newFakes(t, 5)
	open := func(inv *inventory.Inventory, change func(*Options)) *Session {
		t.Helper()
		return f.session(t, inv, change)
	}
	first := fakeHosts(t, "name: zk1", "name: zk2", "name: zk3", "name: zk4")
	s := open(first, nil)
	applyAll(t, s)
	for name, h := range f {
		if name != "zk5" {
			h.write("5")
		}
	}

	f["zk1"].mode, f["zk3"].mode = "leader", "follower"

	// zk2 is not in the inventory any more but still runs. zk4 has lost its disk, and zk5 is new.
	f["zk4"].lose(t)
	later := fakeHosts(t, "name: zk5", "name: zk4", "name: zk1", "name: zk3")
	want := map[string]int{"zk1": 1, "zk3": 3, "zk4": 4, "zk5": 5}
	s = open(later, nil)
	if got := ids(s); !maps.Equal(got, want) {
		t.Fatalf("ids %v, want %v", got, want)
	}
	plan := mustPlan(t, s)
	f["zk4"].mode, f["zk5"].mode = "follower", "follower" // as soon as they are started
	mustApply(t, s, plan)

	// No zoo.cfg lists zk2 any more. Its id must still be reserved, even while hosts are unreachable.
	for _, h := range f {
		if text := h.files["/etc/zkctl/zoo.cfg"].data; h.name != "zk2" && strings.Contains(text, "server.2=") {
			t.Errorf("%s lists zk2 still:\n%s", h.name, text)
		}
	}
	f["zk5"].lose(t)
	f["zk6"] = newFakeHost(t, "zk6", true)
	more := fakeHosts(t, "name: zk6", "name: zk5", "name: zk4", "name: zk1", "name: zk3")
	want["zk6"] = 6
	if got := ids(open(more, nil)); !maps.Equal(got, want) {
		t.Errorf("ids %v, want %v", got, want)
	}
	delete(f, "zk4")
	if got := ids(open(more, only("zk6"))); !maps.Equal(got, want) {
		t.Errorf("with zk4 away: ids %v, want %v", got, want)
	}
}

// The error for conflicting ids names both sources.
func TestIDConflicts(t *testing.T) {
	f := installedFakes(t, 3)
	f["zk3"].lose(t)
	s := f.session(t, fakeHosts(t, "name: zk1", "name: zk2", "id: 7, name: zk3"), nil)
	_, err := s.Plan(t.Context())
	if err == nil || !strings.Contains(err.Error(), "7 according to the inventory, but 3 according to server.3 in /etc/zkctl/zoo.cfg on zk1") || !strings.Contains(problem.Remedy(err), "id: 3") {
		t.Errorf("another id for zk3: %v", err)
	}
	conf := f["zk2"].files[path.Join("/etc/zkctl", "zoo.cfg")]
	conf.data = strings.Replace(conf.data, "server.3=", "server.9=", 1)
	_, err = Open(t.Context(), Options{Inventory: fakeHosts(t, "name: zk1", "name: zk2", "name: zk3"), Connect: f.connect})
	mustFail(t, err, "3 according to server.3 in /etc/zkctl/zoo.cfg on zk1, but 9 according to server.9 in /etc/zkctl/zoo.cfg on zk2")
}

// If a new server has the id of a replaced server that may still run, the checks report it.
func TestIDOfReplacedServer(t *testing.T) {
	f := newFakes(t, 4)
	installFakes(t, f, 3)
	s := f.session(t, fakeHosts(t, "id: 1, name: zk1", "id: 2, name: zk2", "id: 3, name: zk4"), nil)
	for _, tc := range []struct {
		answer  string
		outcome Outcome
	}{{"open", Fail}, {"refused", Warn}} {
		f["zk4"].knock = tc.answer
		out, err := s.preflightOnly(t, 2, "ids")
		must(t, err)
		if !slices.ContainsFunc(out, func(f Finding) bool { return f.Outcome == tc.outcome && strings.Contains(f.Detail, "127.0.0.1:31") }) {
			t.Errorf("%s: %+v", tc.answer, out)
		}
	}
}
