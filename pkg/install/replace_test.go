package install

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// moved returns an inventory in which a host has a new machine.
func moved(inv *inventory.Inventory, name string) *inventory.Inventory {
	out := *inv
	out.Hosts = slices.Clone(inv.Hosts)
	at := slices.IndexFunc(out.Hosts, func(h inventory.Host) bool { return h.Name == name })
	out.Hosts[at].Address, out.Hosts[at].SSH.Address, out.Hosts[at].ID = "127.0.0.9", "new", 0
	return &out
}

func planReplace(t *testing.T, f fakes, before, after *inventory.Inventory, name string) (*HostChange, error) {
	t.Helper()
	s := f.session(t, before, func(o *Options) {
		o.SkipUnreachable = true
		o.Connect = func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
			if v.SSH.Address == "new" {
				return f["new"], nil
			}
			return f.connect(ctx, v, name)
		}
	})
	c, err := s.PlanReplace(t.Context(), name, after)
	t.Cleanup(func() { c.Close() })
	return c, err
}

// A server gets a new machine. Its former one is uninstalled if it answers. The hosts are in memory.
func TestReplaceMachine(t *testing.T) {
	for _, away := range []bool{false, true} {
		f := runFakes(t, 3)
		f["new"] = newFakeHost(t, "zk2", true)
		f["new"].knock, f["new"].mode = "refused", fourletter.ModeFollower // as soon as it runs
		before := f.inventory(t, 3)
		old := f["zk2"]
		if away {
			delete(f, "zk2")
		}
		c, err := planReplace(t, f, before, moved(before, "zk2"), "zk2")
		must(t, err)
		if said := slices.ContainsFunc(c.Notes, func(n string) bool { return strings.Contains(n, "its id 2 goes to the new one") }); said != away {
			t.Errorf("away %v: notes %q", away, c.Notes)
		}
		if steps := lines(c.Plan); (steps[0] == "stop server zk2") == away || strings.Count(strings.Join(steps, "\n"), "stop server zk2") > 1 ||
			!slices.Contains(steps, "start server zk2 (it is empty: it copies the data from the ensemble before it votes)") {
			t.Errorf("away %v: %q", away, steps)
		}
		must(t, errOf(c.Apply(t.Context())))
		if id := f["new"].files[fakeData+"/myid"].data; id != "2\n" {
			t.Errorf("the new machine has id %q", id)
		}
		for _, name := range []string{"zk1", "zk3", "new"} {
			if cfg := f[name].files["/etc/zkctl/zoo.cfg"].data; !strings.Contains(cfg, "server.2=127.0.0.9:21:22") {
				t.Errorf("%s has\n%s", name, cfg)
			}
		}
		if gone := old.files["/etc/zkctl/zoo.cfg"] == nil && !old.running["zkctl-zk2.service"]; gone == away || old.files["/var/lib/zkctl/zkdatalog/version-2/log.5"] == nil {
			t.Errorf("away %v: the former machine has\n%s", away, old.state())
		}
	}
}

// The other hosts must reach the new machine. What they cannot reach of each other does not concern it.
func TestReplaceMachineBehindFirewall(t *testing.T) {
	f := runFakes(t, 3)
	f["new"] = newFakeHost(t, "zk2", true)
	f["new"].knock, f["zk1"].knock = "refused", "No route to host"
	c, err := planReplace(t, f, f.inventory(t, 3), moved(f.inventory(t, 3), "zk2"), "zk2")
	if err == nil || !strings.Contains(err.Error(), "port 21 of zk2 (127.0.0.9) is not reachable") || strings.Contains(err.Error(), "of zk3") {
		t.Errorf("got %v", err)
	}
	before := f["zk1"].state()
	if _, err := c.Apply(t.Context()); err == nil || f["zk1"].state() != before {
		t.Errorf("the refused change was applied: %v", err)
	}
}

// A server gets a new disk in its machine.
func TestReplaceDisk(t *testing.T) {
	f := runFakes(t, 3)
	inv := f.inventory(t, 3)
	c, err := planReplace(t, f, inv, inv, "zk2")
	if err != nil || !c.Plan.Empty() || len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "server rejoin") {
		t.Errorf("it serves with its data: %v, plan %q, notes %q", err, lines(c.Plan), c.Notes)
	}
	f["zk2"].knock, f["zk2"].mode = "refused", ""
	_, err = planReplace(t, f, inv, inv, "zk2")
	if err == nil || !strings.Contains(err.Error(), "it still has its data in "+fakeData) || !strings.Contains(problem.Remedy(err), "server rejoin") {
		t.Errorf("with its data: %v", err)
	}
	f["zk2"] = newFakeHost(t, "zk2", true)
	f["zk2"].knock = "refused"
	if c, err = planReplace(t, f, inv, inv, "zk2"); err != nil {
		t.Fatal(err)
	}
	f["zk2"].mode = fourletter.ModeFollower // as soon as it runs
	if len(c.Plan.Hosts) != 1 || !c.Plan.Hosts[0].Starts[0].Empty {
		t.Errorf("the plan is %q", lines(c.Plan))
	}
	must(t, errOf(c.Apply(t.Context())))
	f["zk3"].mode = ""
	f["zk3"].lose(t)
	f["zk2"] = newFakeHost(t, "zk2", true)
	mustFail(t, errOf(planReplace(t, f, inv, inv, "zk2")), "2 of 3 voters must serve, and zk3 does not")
	delete(f, "zk2")
	if _, err := planReplace(t, f, inv, inv, "zk2"); err == nil || !strings.Contains(problem.Remedy(err), "--address") {
		t.Errorf("without its machine: %v", err)
	}
}

// Hosts that were deleted from the inventory by hand may still run.
func TestFormerServerStillRuns(t *testing.T) {
	f := runFakes(t, 3)
	for _, knock := range []string{"open", "refused"} {
		f["zk1"].knock = knock
		s := f.session(t, f.inventory(t, 2), nil)
		must(t, errOf(s.look(t.Context(), nil)))
		out, err := s.preflightOnly(t, 0, "former servers")
		must(t, err)
		if found := len(out) == 1 && out[0].Detail == "server 3 at 127.0.0.1:31 is not in the inventory any more, and still runs"; found != (knock == "open") {
			t.Errorf("%s: %+v", knock, out)
		}
	}
}
