package install

import (
	"strings"
	"testing"
)

// Apply must do exactly what the plan showed. If a host has changed since then, it must not be modified.
func TestHostChangedSinceThePlan(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	mustApply(t, fakeSession(t, h, inv, nil), mustPlan(t, fakeSession(t, h, inv, nil)))
	s := fakeSession(t, h, inv, nil)
	plan := mustPlan(t, s)
	must(t, s.checkUnchanged(t.Context(), plan))
	h.files["/etc/zkctl/zoo.cfg"].data += "tickTime=1\n"
	if err := s.checkUnchanged(t.Context(), plan); err == nil || !strings.Contains(err.Error(), "zoo.cfg") {
		t.Errorf("after somebody changed zoo.cfg: %v", err)
	}
}

// A server restarts if somebody started it with a changed zoo.cfg, but not if the file changed while it ran.
func TestRestartAfterEdit(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	mustApply(t, fakeSession(t, h, inv, nil), mustPlan(t, fakeSession(t, h, inv, nil)))
	h.files["/etc/zkctl/zoo.cfg"].data += "tickTime=1\n"
	for newer, restarts := range map[string]int{"": 0, "yes\n": 1} {
		h.newer = newer
		if p := mustPlan(t, fakeSession(t, h, inv, nil)); len(p.Hosts[0].Starts) != restarts || len(p.Hosts[0].Changes) == 0 {
			t.Errorf("server newer than its zoo.cfg: %q, the plan is %+v", newer, p.Hosts[0])
		}
	}
}

// A server restarts if somebody put another program on the host and started it with that, but not if the program was
// replaced while the server ran. If nobody can tell, it restarts.
func TestRestartAfterOtherProgram(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	first := fakeSession(t, h, inv, nil)
	mustApply(t, first, mustPlan(t, first))
	const binary = "/usr/local/bin/zkctl"
	installed := *h.files[binary]
	for name, c := range map[string]struct {
		file, runs string // the program on the host; output of driver.ProgramScript
		restarts   int
	}{
		"nothing happened":                     {installed.data, "installed\n", 0},
		"replaced and restarted":               {"other", "installed\n", 1},
		"replaced while the server ran":        {"other", first.opts.Binary.SHA256 + "  -\n", 0},
		"replaced, and unknown what runs":      {"other", "\n", 1},
		"restarted with another, and put back": {installed.data, strings.Repeat("0", 64) + "  -\n", 1},
		"installed anew with the same content": {installed.data, first.opts.Binary.SHA256 + "  -\n", 0},
	} {
		h.files[binary].data, h.program = c.file, c.runs
		p := mustPlan(t, fakeSession(t, h, inv, nil)).Hosts[0]
		if len(p.Starts) != c.restarts || (len(p.Changes) > 0) != (c.file == "other") {
			t.Errorf("%s: %+v", name, p)
		}
		if len(p.Starts) > 0 && !strings.Contains(p.Starts[0].What(), "it runs another zkctl, which was put on the host by hand") {
			t.Errorf("%s: the plan does not say why: %s", name, p.Starts[0].What())
		}
	}
}

// The directory of the log is created first, and with it the directory above.
func TestNestedDirectoryGetsItsOwner(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	inv.Paths.DataDir, inv.Paths.LogDir = "/srv/zk", "/srv/zk/log"
	applyAll(t, fakeSession(t, h, inv, nil))
	mustBeInstalled(t, fakeSession(t, h, inv, nil))
}
