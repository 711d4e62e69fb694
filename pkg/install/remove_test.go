package install

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/sample"
)

// runFakes installs n hosts in memory whose servers have written something. The first one leads.
func runFakes(t *testing.T, n int) fakes {
	t.Helper()
	f := installedFakes(t, n)
	for name, h := range f {
		h.write("5")
		h.mode = map[bool]string{true: fourletter.ModeLeader, false: fourletter.ModeFollower}[name == "zk1"]
	}
	return f
}

func planRemove(t *testing.T, f fakes, n int, name string) (*HostChange, error) {
	t.Helper()
	s := f.session(t, f.inventory(t, n), func(o *Options) { o.SkipUnreachable = true })
	c, err := s.PlanRemove(t.Context(), name, without(f.inventory(t, n), name), Credentials{})
	t.Cleanup(func() { c.Close() })
	return c, err
}

// A host that does not answer can be removed. The plan says what that means.
func TestRemoveHostThatIsAway(t *testing.T) {
	f := runFakes(t, 5)
	away := f["zk5"]
	delete(f, "zk5")
	delete(f, "zk4")
	before := away.state()
	c, err := planRemove(t, f, 5, "zk5")
	must(t, err)
	want := []string{"zk5 could not be reached: its server may still run, and must not be started again",
		"only zk1, zk2 and zk3 can vote during this change: clients wait for a moment at each restart",
		"afterwards, the ensemble survives the failure of 1 of its servers instead of 2",
		"zk4 could not be reached or changed, and keeps its former files: run zkctl install when it is back",
		"the password of the servers changes", "the change of the logins needs all hosts, and continues when zkctl install reaches them"}
	if !slices.Equal(c.Notes, want) {
		t.Errorf("notes: %q", c.Notes)
	}
	must(t, errOf(c.Apply(t.Context())))
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		if cfg := f[name].files["/etc/zkctl/zoo.cfg"].data; strings.Contains(cfg, "server.5") || !strings.Contains(cfg, "server.4") {
			t.Errorf("%s has\n%s", name, cfg)
		}
	}
	if away.state() != before {
		t.Error("the host that is away has changed")
	}
}

func TestRemoveIsRefused(t *testing.T) {
	f := runFakes(t, 3)
	f["zk2"].mode = ""
	f["zk2"].lose(t)
	_, err := planRemove(t, f, 3, "zk3")
	if err == nil || !strings.Contains(err.Error(), "2 of 3 voters must serve, and zk2 does not") || !strings.Contains(problem.Remedy(err), "start zk2 first") {
		t.Errorf("zk2 is empty: %v", err)
	}
	f = runFakes(t, 3)
	f["zk4"] = newFakeHost(t, "zk4", true)
	mustFail(t, errOf(planRemove(t, f, 4, "zk3")), "not installed yet: zk4")
}

// cutOff plans a change of hosts in memory that fail after n changes. It applies the plan, and reports whether all of it
// was done.
func cutOff(t *testing.T, f fakes, inv *inventory.Inventory, n int, plan func(*Session) (*HostChange, error)) bool {
	t.Helper()
	connect, _ := cutAfter(n, func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
		if v.SSH.Address == "new" {
			return f["new"], nil
		}
		return f.connect(ctx, v, name)
	})
	c, err := plan(f.session(t, inv, func(o *Options) { o.SkipUnreachable, o.Connect, o.Owner.PID = true, connect, gonePID-n }))
	defer func() { _ = c.Close() }()
	if err != nil {
		t.Fatalf("cut after %d changes: %v", n, err)
	}
	result, err := c.Apply(t.Context())
	if err != nil && !errors.Is(err, errCut) {
		t.Fatalf("cut after %d changes: %v", n, err)
	}
	all := 0
	for _, h := range result.Hosts {
		all += len(h.Done) + len(h.NotDone)
	}
	if all < c.Plan.Len() {
		t.Errorf("cut after %d changes: the result has %d of %d changes", n, all, c.Plan.Len())
	}
	return err == nil
}

// The removal and the replacement of a host can be interrupted after any change. The next run completes them.
func TestHostChangesInterrupted(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	for name, plan := range map[string]func(*Session) (*HostChange, error){
		"remove": func(s *Session) (*HostChange, error) {
			return s.PlanRemove(t.Context(), "zk3", without(s.opts.Inventory, "zk3"), Credentials{})
		},
		"replace": func(s *Session) (*HostChange, error) {
			return s.PlanReplace(t.Context(), "zk3", moved(s.opts.Inventory, "zk3"))
		},
	} {
		cut := 0
		for done := false; !done && !t.Failed(); cut += 5 {
			f := runFakes(t, 3)
			f["new"] = newFakeHost(t, "zk3", true)
			f["new"].mode = fourletter.ModeFollower // as soon as it runs
			for _, h := range f {
				h.knock = "refused"
			}
			inv := f.inventory(t, 3)
			done = cutOff(t, f, inv, cut, plan)
			if !cutOff(t, f, inv, 1000, plan) {
				t.Fatalf("%s was cut after %d changes, and then not completed", name, cut)
			}
			cfg := f["zk1"].files["/etc/zkctl/zoo.cfg"].data
			if f["zk3"].files["/etc/zkctl/zoo.cfg"] != nil || f["zk3"].running["zkctl-zk3.service"] || strings.Contains(cfg, "server.3=127.0.0.1") || strings.Contains(cfg, "server.3=") != (name == "replace") ||
				f["new"].running["zkctl-zk3.service"] != (name == "replace") {
				t.Errorf("%s, cut after %d changes: zk1 has\n%s\nzk3 has\n%s", name, cut, cfg, f["zk3"].state())
			}
		}
		if cut < 12 {
			t.Errorf("%s: only %d changes were cut", name, cut)
		}
	}
}
