package install

import (
	"slices"
	"strings"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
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
