package operations

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
)

// TestFirstVersion upgrades an ensemble that a released version installed, goes
// back, operates it with that version, and upgrades it again. The inventory
// stays the same, and a client writes all the time.
func TestFirstVersion(t *testing.T) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	for i, commit := range ensemble.Releases() {
		t.Run(commit, func(t *testing.T) {
			if i < len(ensemble.Releases())-1 { // the sample has the last release; test/released has the files of all
				sample.Omit(t)
			}
			t.Parallel()
			upgradeFrom(t, commit)
		})
	}
}

func upgradeFrom(t *testing.T, commit string) {
	bin := ensemble.Released(t, commit)
	w := newWorld(t, 3)
	t.Cleanup(func() { w.report(t) })
	old := *w
	old.program = "/root/zkctl-" + commit
	harness.CopyIn(t, w.operator, bin, old.program, "755")
	harness.WriteFile(t, w.operator, strings.NewReader(members{voters: []int{1, 2, 3}}.text(w)), inventory, "600")
	old.ok(t, "install", "-i", inventory, "--yes")
	w.runs(t, commit, true)
	epoch := w.healthy(t).epoch(t)
	wr := w.newWriter(t)

	// step runs a command, after which the servers run the released version or today's.
	step := func(by *world, command string, released bool) {
		t.Helper()
		by.ok(t, command, "-i", inventory, "--yes")
		w.runs(t, commit, released)
		wr.Progress(t)
		w.has(t, wr, w.servers(), [2]int{})
		now := w.healthy(t).epoch(t)
		if now > epoch+1 {
			t.Errorf("%s %s: %d elections", by.program, command, now-epoch)
		}
		epoch = now
	}
	step(w, "upgrade", false)
	w.hasIdentity(t, epoch, commit)
	step(w, "install", false) // today's configuration
	step(w, "rollback", true)
	old.ok(t, "status", "-i", inventory)
	old.ok(t, "plan", "-i", inventory)
	step(&old, "restart", true)
	step(w, "upgrade", false)
	step(w, "install", false)
	for _, file := range []string{inventory, w.pull(t)} {
		if out := w.ok(t, "plan", "-i", file); !strings.Contains(out, "nothing to do") {
			t.Errorf("after the installation, the plan of %s has changes:\n%s", file, out)
		}
	}
}

// output returns the standard output of a zkctl that must succeed.
func (w *world) output(t *testing.T, args ...string) []byte {
	t.Helper()
	return testutil.Output(t, w.tb.SSH(t.Context(), "root", w.operator, append([]string{w.program}, args...)...))
}

// pull gets the inventory from a host, and returns its file on the operator's
// machine.
func (w *world) pull(t *testing.T) string {
	t.Helper()
	const file = "/root/pulled.yaml"
	harness.WriteFile(t, w.operator, bytes.NewReader(w.output(t, "inventory", "pull", "root@"+w.servers()[1].Addr.String())), file, "600")
	return file
}

// hasIdentity checks that the hosts have the inventory, and refuse that of
// another ensemble. An upgrade does not change the configuration, so a plan
// restarts no server only if the release wrote the same as today's version.
func (w *world) hasIdentity(t *testing.T, epoch int64, commit string) {
	t.Helper()
	plan := func(file string) string {
		var report struct{ Plan json.RawMessage }
		must(t, json.Unmarshal(w.output(t, "plan", "-i", file, "-o", "json"), &report))
		return string(report.Plan)
	}
	file := w.pull(t)
	if own, pulled := plan(inventory), plan(file); own != pulled || own == "" {
		t.Errorf("the plan of the inventory is\n%s\nand that of the one on the hosts\n%s", own, pulled)
	}
	pulled := testutil.JSON[install.Plan](t, []byte(plan(file)))
	want := map[string][]string{"bddf668": {"profile"}}[commit] // it exported ZOOCFG as a path
	for _, h := range pulled.Hosts {
		var steps []string
		for _, c := range h.Changes {
			steps = append(steps, c.Step)
		}
		if commit != ensemble.Releases()[0] && (len(h.Starts) > 0 || !slices.Equal(steps, want)) {
			t.Errorf("the plan of the inventory on the hosts does not have just the steps %q: %+v", want, h)
		}
	}

	const foreign = "/root/staging.yaml"
	harness.WriteFile(t, w.operator, strings.NewReader(strings.Replace(members{voters: []int{1}}.text(w), "name: operations", "name: staging", 1)), foreign, "600")
	for _, command := range []string{"uninstall", "stop"} {
		if code, out := w.zkctl(t, command, "-i", foreign, "--yes"); code != 1 || !strings.Contains(out, "operations") {
			t.Errorf("%s with the inventory of another ensemble: exit status %d\n%s", command, code, out)
		}
	}
	if now := w.status(t); now.Verdict != "healthy" || now.epoch(t) != epoch {
		t.Errorf("the inventory of another ensemble has disturbed this one: %+v", now)
	}
}

// runs checks whether all servers run the program of a commit.
func (w *world) runs(t *testing.T, commit string, want bool) {
	t.Helper()
	for _, h := range w.servers() {
		out := execIn(t, h, `"/proc/$(cat /var/lib/zkctl/zkdata/zookeeper_server.pid)/exe" version`)
		if strings.Contains(out, commit) != want {
			t.Errorf("%s runs %s; it should be %s: %v", h.Name, out, commit, want)
		}
	}
}
