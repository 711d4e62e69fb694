package operations

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestFirstVersion upgrades an ensemble that a released version installed, goes
// back, operates it with that version, and upgrades it again. The inventory
// stays the same, and a client writes all the time.
func TestFirstVersion(t *testing.T) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	older := len(ensemble.Releases()) - 1
	for i, commit := range ensemble.Releases() {
		t.Run(commit, func(t *testing.T) {
			sample.Long(t) // for each commit, test/released reads the files of all releases, and test/server/restart runs the last one
			if i < older {
				sample.Rotate(t, i, older)
			}
			t.Parallel()
			upgradeFrom(t, commit, flavour(i < older))
		})
	}
}

func upgradeFrom(t *testing.T, commit string, init testbed.Flavour) {
	bin := ensemble.Released(t, commit)
	f := fixture.Boot(t, hostsFor(3, init)).WithOperator(t).Case(t)
	old := *f
	old.Program = "/root/zkctl-" + commit
	harness.CopyIn(t, f.Operator, bin, old.Program, "755")
	f.Write(t, inventory, members{voters: []int{1, 2, 3}, early: slices.Contains(ensemble.Releases()[:2], commit)}.text(f))
	old.SetUp().Expect(t, 0, line("install --yes"))
	runs(t, &old)
	epoch := f.Healthy(t, inventory).Epoch()
	writer := f.StartWriter(t) // what one version has written, all later ones must keep

	// step runs a command of one version, after which the servers run another one, or the same.
	// Each rolling restart may need an election.
	step := func(by *fixture.Fixture, command string, rolls int64, then *fixture.Fixture) {
		t.Helper()
		by.Expect(t, 0, line(command+" --yes"))
		runs(t, then)
		writer.Progress(t)
		now := f.Healthy(t, inventory).Epoch()
		if now > epoch+rolls {
			t.Errorf("%s %s: %d elections", by.Program, command, now-epoch)
		}
		epoch = now
	}
	step(f, "upgrade", 1, f)
	hasIdentity(t, f, epoch, commit)
	wantClosed(t, f, false)
	step(f, "install", 3, f) // today's defaults
	wantClosed(t, f, true)
	step(f, "rollback", 1, &old)
	old.Expect(t, 0, line("status"))
	if slices.Index(ensemble.Releases(), commit) >= 2 { // the first two do not manage logins
		old.Expect(t, 1, line("install --yes"), "use-zkctl-0.7.0-or-newer")
	} else {
		old.Expect(t, 0, line("plan"))
	}
	step(&old, "restart", 1, &old)
	wantClosed(t, f, true)
	step(f, "upgrade", 1, f)
	step(f, "install", 1, f)
	f.Verify(t, writer)
	for _, file := range []string{inventory, pull(t, f)} {
		f.Expect(t, 0, "zkctl plan -i "+file, "nothing to do")
	}
}

// wantClosed checks whether the servers refuse one that is no member.
func wantClosed(t *testing.T, f *fixture.Fixture, closed bool) {
	t.Helper()
	if slices.ContainsFunc(f.Servers, func(h *testbed.Host) bool { return f.AdmitsStranger(t.Context(), h) }) == closed {
		t.Errorf("the servers refuse a stranger: %v, want %v", !closed, closed)
	}
}

// pull gets the inventory from a host, and returns its file on the operator's machine.
func pull(t *testing.T, f *fixture.Fixture) string {
	t.Helper()
	return f.Write(t, "pulled.yaml", f.OK(t, "inventory", "pull", "root@"+f.Servers[1].Addr.String()).Stdout)
}

// hasIdentity checks that the hosts have the inventory, and refuse that of
// another ensemble. An upgrade does not change the configuration, so a plan
// has just today's defaults left to do.
func hasIdentity(t *testing.T, f *fixture.Fixture, epoch int64, commit string) {
	t.Helper()
	plan := func(file string) string {
		var report struct{ Plan json.RawMessage }
		harness.Must(t, json.Unmarshal([]byte(f.OK(t, "plan", "-i", file, "-o", "json").Stdout), &report))
		return string(report.Plan)
	}
	file := pull(t, f)
	if own, pulled := plan(inventory), plan(file); own != pulled || own == "" {
		t.Errorf("the plan of the inventory is\n%s\nand that of the one on the hosts\n%s", own, pulled)
	}
	pulled := testutil.JSON[install.Plan](t, []byte(plan(file)))
	want := []string{"logins", "configuration"}
	if commit == "bddf668" { // it exported ZOOCFG as a path, and its inventory has no keepFor
		want = append(want, "profile", "purge schedule")
	}
	want = append(want, "backup schedule", "trial")
	for _, h := range pulled.Hosts {
		var steps []string
		for _, c := range h.Changes {
			steps = append(steps, c.Step)
		}
		if commit != ensemble.Releases()[0] && !slices.Equal(slices.Compact(steps), want) {
			t.Errorf("the plan of the inventory on the hosts does not have just the steps %q: %+v", want, h)
		}
	}

	foreign := f.Write(t, "staging.yaml", strings.Replace(members{voters: []int{1}}.text(f), "name: operations", "name: staging", 1))
	for _, command := range []string{"uninstall", "stop"} {
		f.Expect(t, 1, "zkctl "+command+" --yes -i "+foreign, "operations")
	}
	if now := f.Status(t, inventory); now.Verdict != "healthy" || now.Epoch() != epoch {
		t.Errorf("the inventory of another ensemble has disturbed this one: %+v", now)
	}
}

// runs checks that all servers run the program of an operator.
func runs(t *testing.T, f *fixture.Fixture) {
	t.Helper()
	want := harness.Exec(t, f.Operator, "cksum <$1", f.Program)
	for _, h := range f.Servers {
		if harness.Exec(t, h, "cksum </proc/$(cat /var/lib/zkctl/zkdata/zookeeper_server.pid)/exe") != want {
			t.Errorf("%s does not run %s", h.Name, f.Program)
		}
	}
}
