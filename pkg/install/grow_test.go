package install

import (
	"errors"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

const neverStandalone = "  standaloneEnabled: false\n"

// With standaloneEnabled=false, a single server leads an ensemble. New servers follow it before they can vote.
func TestOnlyMemberGrows(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	for name, tc := range map[string]struct {
		to      int
		stopped bool
	}{"to two": {2, false}, "to three": {3, false}, "to five": {5, false}, "while it is down": {3, true}} {
		t.Run(name, func(t *testing.T) {
			sample.Case(t, t.Name() == "TestOnlyMemberGrows/to_three")
			dir, ports := t.TempDir(), freePorts(t, 3*tc.to)
			one, all := localInventory(t, dir, 1, ports, neverStandalone), localInventory(t, dir, tc.to, ports, neverStandalone)
			uninstallAtEnd(t, all)
			install(t, one, nil)
			must(t, createZnode(t, serverOf(t, one, "zk1"), "/kept"))
			if tc.stopped {
				onHost(t, serverOf(t, one, "zk1"), "stop")
			}
			install(t, all, nil)
			for _, v := range session(t, all, nil).Servers() {
				mustHaveZnode(t, v, "/kept", "after the growth")
			}
		})
	}
}

// The last of two members serves alone. The other one can return, and gets the later writes.
func TestOnlyMemberRemains(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	two := localInventory(t, t.TempDir(), 2, freePorts(t, 6), neverStandalone)
	one := without(two, "zk2")
	uninstallAtEnd(t, two)
	install(t, two, nil)
	must(t, createZnode(t, serverOf(t, two, "zk2"), "/kept"))
	c, err := session(t, two, nil).PlanRemove(t.Context(), "zk2", one, Credentials{})
	mustChange(t, c, err)
	mustHaveZnode(t, serverOf(t, one, "zk1"), "/kept", "after the removal")
	s := session(t, one, nil)
	mustBeInstalled(t, s, "after the removal")
	must(t, s.Close())
	must(t, createZnode(t, serverOf(t, one, "zk1"), "/later"))
	install(t, two, revert)
	mustHaveZnode(t, serverOf(t, two, "zk2"), "/later", "after its return")
}

// With observers, one of two voters must become an observer before it leaves.
func TestOnlyVoterRemains(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	dir, ports := t.TempDir(), freePorts(t, 9)
	before, after := localInventory(t, dir, 3, ports, neverStandalone), localInventory(t, dir, 3, ports, neverStandalone)
	before.Hosts[2].Role, after.Hosts[2].Role, after.Hosts[1].Role = inventory.Observer, inventory.Observer, inventory.Observer
	uninstallAtEnd(t, after)
	install(t, before, nil)
	must(t, createZnode(t, serverOf(t, before, "zk2"), "/kept"))
	s := session(t, before, nil)
	mustFail(t, errOf(s.PlanRemove(t.Context(), "zk2", without(before, "zk2"), Credentials{})), "zk1 needs its vote")
	must(t, s.Close())
	install(t, after, nil)
	c, err := session(t, after, nil).PlanRemove(t.Context(), "zk2", without(after, "zk2"), Credentials{})
	mustChange(t, c, err)
	mustHaveZnode(t, serverOf(t, after, "zk3"), "/kept", "after the removal")
}

// onHost runs a command of zkctl server, of which the installer knows nothing.
func onHost(t *testing.T, v inventory.Server, command string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), v.Paths.Binary, "server", command, "--config", v.ConfigFile()).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v: %s", command, v.Name, err, out)
	}
}

// A standalone server grows to an ensemble of three, shrinks to one and grows again. No acknowledged data may be lost.
func TestGrowAndShrink(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	dir, ports := t.TempDir(), freePorts(t, 9)
	three := localInventory(t, dir, 3, ports, "")
	two, one := without(three, "zk3"), without(without(three, "zk3"), "zk2")
	uninstallAtEnd(t, three)
	written := []string{}
	for _, step := range []struct {
		name string
		inv  *inventory.Inventory
		gone string // name of the server to remove first, with its data
	}{{"/one", one, ""}, {"/three", three, ""}, {"/two", two, "zk3"}, {"/one-again", one, "zk2"}, {"/three-again", three, ""}} {
		if step.gone != "" {
			s := session(t, three, func(o *Options) { o.Only, o.Revert = []string{step.gone}, true })
			plan, err := s.PlanUninstall(t.Context(), true)
			if err != nil {
				t.Fatalf("%s: %v", step.name, err)
			}
			mustApply(t, s, plan)
		}
		install(t, step.inv, revert)
		servers := session(t, step.inv, nil).Servers()
		if err := createZnode(t, servers[0], step.name); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		written = append(written, step.name)
		for _, v := range servers {
			for _, path := range written {
				mustHaveZnode(t, v, path, step.name)
			}
		}
	}
}

func mustBeHealthy(t *testing.T, inv *inventory.Inventory) {
	t.Helper()
	if e := session(t, inv, nil).Status(t.Context()); e.Verdict != fourletter.Healthy {
		t.Errorf("the ensemble is %s: %s", e.Verdict, e.Reasons)
	}
}

// This replaces one host with another. While the old server still runs and leads, that is refused.
func TestReplaceHost(t *testing.T) {
	sample.Omit(t)
	dir, ports := t.TempDir(), freePorts(t, 12)
	four := localInventory(t, dir, 4, ports, "")
	three := without(four, "zk4")
	uninstallAtEnd(t, four)
	install(t, three, nil)
	must(t, createZnode(t, serverOf(t, three, "zk1"), "/kept"))
	leader := ""
	for _, v := range session(t, three, nil).Servers() {
		if roleOf(t, three, v.Name) == fourletter.ModeLeader {
			leader = v.Name
		}
	}
	next := without(four, leader)
	_, err := session(t, next, nil).Plan(t.Context())
	var unsafe *UnsafeError
	if !errors.As(err, &unsafe) || !strings.Contains(err.Error(), "seems to lead") {
		t.Fatalf("%s leads, and is not in the inventory: %v", leader, err)
	}
	s := session(t, three, only(leader))
	stop, err := s.PlanUninstall(t.Context(), false)
	must(t, err)
	mustApply(t, s, stop)
	install(t, next, nil)
	mustBeHealthy(t, next)
	for _, v := range session(t, next, nil).Servers() {
		mustHaveZnode(t, v, "/kept")
		if v.Name == "zk4" && v.ID != 4 {
			t.Errorf("zk4 has id %d, which was %s's", v.ID, leader)
		}
	}
}

// An interruption before the standalone server restarts, or while it is down, must not lose its data. The next run completes
// the change.
func TestGrowthInterrupted(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	// The cut is when the starts of the new servers were recorded but not made, or when they have started: after the zoo.cfg
	// of the first server was written, after it stopped, or after its record was written. With reboot, it then starts by itself,
	// and the servers in down stop later. With changed, the next run has another setting, so it restarts the new servers too.
	for name, tc := range map[string]struct {
		cut     int
		reboot  bool
		down    []string
		config  string
		changed bool
	}{
		"starts recorded":       {cut: 2},
		"zoo.cfg written":       {cut: 5},
		"stopped":               {cut: 6},
		"record written":        {cut: 7},
		"rebooted":              {cut: 5, reboot: true},
		"rebooted and down":     {cut: 5, reboot: true, down: []string{"zk1"}},
		"rebooted and all down": {cut: 5, reboot: true, down: []string{"zk1", "zk2", "zk3"}},
		"only member runs":      {cut: 5, config: neverStandalone},
		"only member stopped":   {cut: 5, config: neverStandalone, down: []string{"zk1"}},
		"setting changed":       {cut: 5, changed: true},
		"only member changed":   {cut: 5, config: neverStandalone, changed: true},
	} {
		t.Run(name, func(t *testing.T) {
			sample.Omit(t)
			dir, ports := t.TempDir(), freePorts(t, 9)
			three := localInventory(t, dir, 3, ports, tc.config)
			one := without(without(three, "zk3"), "zk2")
			uninstallAtEnd(t, three)
			install(t, one, nil)
			must(t, createZnode(t, serverOf(t, one, "zk1"), "/kept"))
			connect, cutIn := cutAfter(1000, Connector{}.Connect)
			var starts sync.Once
			begun := &events{hook: func(e Event) {
				if e.Phase == PhaseStart {
					starts.Do(func() { cutIn(tc.cut) })
				}
			}}
			s := session(t, three, func(o *Options) { o.Connect, o.Reporter, o.Owner.PID = connect, begun, gonePID })
			if _, err := s.Apply(t.Context(), mustPlan(t, s)); !errors.Is(err, errCut) {
				t.Fatalf("it was not cut: %v", err)
			}
			if st := new(fourletter.Client).Status(t.Context(), spec.LocalEndpoint(serverOf(t, one, "zk1"))); (st.State == fourletter.Serving) != (tc.cut <= 5) {
				t.Errorf("cut after %d changes of the starts: zk1 is %v", tc.cut, st.State)
			}
			if tc.reboot {
				onHost(t, serverOf(t, three, "zk1"), "restart")
				if role := roleOf(t, three, "zk1"); role != fourletter.ModeLeader {
					t.Fatalf("zk1 is %s after its reboot", role)
				}
				roleOf(t, three, "zk2")
				roleOf(t, three, "zk3")
			}
			written := []string{"/kept"}
			for _, name := range tc.down {
				onHost(t, serverOf(t, three, name), "stop")
				if tc.reboot && name == "zk1" { // the others then have more than zk1
					roleOf(t, three, "zk2")
					must(t, createZnode(t, serverOf(t, three, "zk2"), "/later"))
					written = append(written, "/later")
				}
			}
			if tc.changed {
				three = localInventory(t, dir, 3, ports, tc.config+"  snapCount: 20000\n")
			}
			install(t, three, nil)
			for _, v := range session(t, three, nil).Servers() {
				for _, path := range written {
					mustHaveZnode(t, v, path, "after the growth")
				}
			}
		})
	}
}
