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
)

// TestFirstVersion upgrades an ensemble that a released version installed, goes
// back, operates it with that version, and upgrades it again. The inventory
// stays the same, and a client writes all the time.
func TestFirstVersion(t *testing.T) {
	testutil.Long(t, "boots hosts")
	t.Parallel()
	for _, commit := range ensemble.Releases() {
		t.Run(commit, func(t *testing.T) {
			sample.Long(t) // for each commit, test/released reads the files of all releases, and test/server/restart runs the last one
			t.Parallel()
			upgradeFrom(t, commit)
		})
	}
}

func upgradeFrom(t *testing.T, commit string) {
	bin := ensemble.Released(t, commit)
	f := boot(t, 3)
	old := *f
	old.Program = "/root/zkctl-" + commit
	harness.CopyIn(t, f.Operator, bin, old.Program, "755")
	f.Write(t, inventory, members{voters: []int{1, 2, 3}, early: slices.Contains(ensemble.Releases()[:2], commit)}.text(f))
	old.Expect(t, 0, line("install --yes"))
	runs(t, &old)
	epoch := f.Healthy(t, inventory).Epoch()
	writer := f.StartWriter(t) // what one version has written, all later ones must keep

	// step runs a command of one version, after which the servers run another one, or the same.
	step := func(by *fixture.Fixture, command string, then *fixture.Fixture) {
		t.Helper()
		by.Expect(t, 0, line(command+" --yes"))
		runs(t, then)
		writer.Progress(t)
		now := f.Healthy(t, inventory).Epoch()
		if now > epoch+1 {
			t.Errorf("%s %s: %d elections", by.Program, command, now-epoch)
		}
		epoch = now
	}
	step(f, "upgrade", f)
	hasIdentity(t, f, epoch, commit)
	step(f, "install", f) // today's configuration
	step(f, "rollback", &old)
	old.Expect(t, 0, line("status"))
	old.Expect(t, 0, line("plan"))
	step(&old, "restart", &old)
	step(f, "upgrade", f)
	step(f, "install", f)
	f.Verify(t, writer)
	for _, file := range []string{inventory, pull(t, f)} {
		f.Expect(t, 0, "zkctl plan -i "+file, "nothing to do")
	}
}

// pull gets the inventory from a host, and returns its file on the operator's machine.
func pull(t *testing.T, f *fixture.Fixture) string {
	t.Helper()
	return f.Write(t, "pulled.yaml", f.OK(t, "inventory", "pull", "root@"+f.Servers[1].Addr.String()).Stdout)
}

// hasIdentity checks that the hosts have the inventory, and refuse that of
// another ensemble. An upgrade does not change the configuration, so a plan
// restarts no server only if the release wrote the same as today's version.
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
