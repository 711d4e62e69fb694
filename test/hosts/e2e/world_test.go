package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// These are the paths that zkctl uses on a host.
const (
	hostBinary = "/usr/local/bin/zkctl"
	dataDir    = "/var/lib/zkctl/zkdata"
	logDir     = "/var/log/zkctl"
	pidFile    = dataDir + "/zookeeper_server.pid"
)

// patience limits the time for anything that should happen soon.
const patience = 90 * time.Second

var (
	must       = harness.Must
	execIn     = harness.Exec
	says       = testutil.Contains
	saysNot    = testutil.Lacks
	eventually = harness.Within(patience)
)

// world is the fixture, with what the scenes of this package add to it.
type world struct {
	fixture.Fixture
	flavour testbed.Flavour
	inv     string // the inventory of a scene that begins with an installed ensemble
}

// boot begins a case that runs beside other cases. hosts is as in a [scene].
func boot(t *testing.T, flavour testbed.Flavour, hosts int) *world {
	t.Helper()
	sampled(t)
	t.Parallel()
	return newWorld(t, flavour, hosts)
}

func newWorld(t *testing.T, flavour testbed.Flavour, hosts int) *world {
	t.Helper()
	o := testbed.Options{Hosts: cmp.Or(hosts, 3), Flavour: flavour, DiskSize: 4 << 30, NoSync: true}
	if hosts != installed {
		return &world{Fixture: *fixture.Boot(t, o).Case(t), flavour: flavour}
	}
	f := fixture.Prepared(t, "installed", o, func(f *fixture.Fixture) {
		(&world{Fixture: *f}).install(t, inventorySpec{})
		// Otherwise each copy would begin with the record of a crash.
		harness.ExecAll(t, f.Servers, `s=zkctl-$(hostname); if [ -d /run/systemd/system ]; then systemctl stop $s; else /etc/init.d/$s stop; fi`)
	})
	w := &world{Fixture: *f.Case(t), flavour: flavour}
	w.inv = w.inventory(t, inventorySpec{})
	w.Healthy(t, w.inv)
	return w
}

// sometimes returns a fixture that checks the promises for one in three names. It is for long rows of operations, each of which
// another case checks in every run.
func (w *world) sometimes(name string) *fixture.Fixture {
	if sample.Full() || sample.OneIn(3, name) {
		return &w.Fixture
	}
	return w.SetUp()
}

// await repeats zkctl until its result is as wanted.
func (w *world) await(t *testing.T, what string, wanted func(fixture.Result) bool, args ...string) (r fixture.Result) {
	t.Helper()
	eventually(t, what, func() error {
		if r = w.Zkctl(t, args...); !wanted(r) {
			return fmt.Errorf("exit status %d:\n%s", r.Code, r.All())
		}
		return nil
	})
	return r
}

// awaitText repeats zkctl until it prints a text.
func (w *world) awaitText(t *testing.T, text string, args ...string) {
	t.Helper()
	w.await(t, text, func(r fixture.Result) bool { return strings.Contains(r.All(), text) }, args...)
}

// awaitExit repeats zkctl until it exits with a status.
func (w *world) awaitExit(t *testing.T, code int, args ...string) {
	t.Helper()
	w.await(t, fmt.Sprint("the exit status ", code), func(r fixture.Result) bool { return r.Code == code }, args...)
}

// awaitIn repeats a script on a host until it succeeds.
func awaitIn(t *testing.T, h *testbed.Host, script string) {
	t.Helper()
	eventually(t, h.Name+": "+script, func() error {
		_, err := h.Exec(t.Context(), "sh", "-c", script)
		return err
	})
}

// wantIn checks the output of a script on a host.
func wantIn(t *testing.T, h *testbed.Host, want, script string, args ...string) {
	t.Helper()
	if got := execIn(t, h, script, args...); got != want {
		t.Errorf("%s prints %q, want %q: %s", h.Name, got, want, script)
	}
}

// onEach returns the outputs of a script on all hosts.
func (w *world) onEach(t *testing.T, script string, args ...string) []string {
	t.Helper()
	return lists.Map(w.Servers, func(h *testbed.Host) string { return execIn(t, h, script, args...) })
}

// has reports whether a script succeeds on a host.
func has(t *testing.T, h *testbed.Host, script string) bool {
	_, err := h.Exec(t.Context(), "sh", "-c", script)
	return err == nil
}

// degraded waits until a command reports a quorum beside a silent host. The time limit is short, so a server that runs may
// miss it too.
func (w *world) degraded(t *testing.T, command, inv string) fixture.Result {
	t.Helper()
	r := w.await(t, "a quorum", func(r fixture.Result) bool { return r.Code != 4 }, command, "-i", inv, "--timeout", "1s")
	if r.Code != 3 {
		t.Fatalf("zkctl %s: exit status %d, want 3\n%s", command, r.Code, r.All())
	}
	return r
}

// ends waits for a command, which must exit with a status, and returns its output.
func ends(t *testing.T, cmd *fixture.Cmd, code int) string {
	t.Helper()
	if r := cmd.Wait(t); r.Code != code {
		t.Fatalf("exit status %d, want %d\n%s", r.Code, code, cmd.Text())
	}
	return cmd.Text()
}

// serverPID returns the process ID of a host's server, or "" if none runs.
func serverPID(t *testing.T, h *testbed.Host) string {
	t.Helper()
	return execIn(t, h, `p=$(cat "$1" 2>/dev/null) && [ -d "/proc/$p" ] && echo "$p"; :`, pidFile)
}

// lastStart returns when the server of a host last started, also in place.
func lastStart(t *testing.T, h *testbed.Host) time.Time {
	t.Helper()
	var e events.Event
	must(t, json.Unmarshal([]byte(execIn(t, h, `grep '"kind":"start"' "$1/zkctl.events" | tail -n 1`, dataDir)), &e))
	return e.Time
}

// serverRun returns a word that changes with each restart of a host's server, or "" if none runs.
func serverRun(t *testing.T, h *testbed.Host) string {
	t.Helper()
	pid := serverPID(t, h)
	if pid == "" {
		return ""
	}
	return pid + "@" + lastStart(t, h).Format(time.RFC3339Nano)
}

// pids returns the serverRun of each host.
func (w *world) pids(t *testing.T) string {
	t.Helper()
	return strings.Join(lists.Map(w.Servers, func(h *testbed.Host) string { return serverRun(t, h) }), " ")
}

// wantPIDs checks that no server has restarted since pids returned before.
func (w *world) wantPIDs(t *testing.T, before string) {
	t.Helper()
	if now := w.pids(t); now != before {
		t.Errorf("servers have restarted: the processes were %q, and are %q", before, now)
	}
}

// inventory writes an inventory of the hosts and returns its path.
func (w *world) inventory(t *testing.T, spec inventorySpec) string {
	t.Helper()
	if spec.hosts == nil {
		spec.hosts = w.Servers
	}
	return testutil.TempFile(t, "hosts.yaml", strings.NewReplacer(spec.edits...).Replace(spec.text(spec.hosts)))
}

// inventorySpec describes how an inventory differs from the default one.
type inventorySpec struct {
	ssh    string   // keys of ssh, in one line; "user: root" if empty
	config []string // further keys of config
	extra  string   // YAML for the top level

	hosts []*testbed.Host // nil for all
	edits []string        // pairs of old and new text

	// fastFailover is for scenes that silence a server. In the others, a stall of a busy machine must not cause an election.
	fastFailover bool
}

func (s inventorySpec) text(hosts []*testbed.Host) string {
	if s.ssh == "" {
		s.ssh = "user: root"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "name: e2e\nssh: {%s}\nconfig:\n", s.ssh)
	// With short ticks, a server that is cut off is dropped after 5 s.
	for _, line := range append([]string{"tickTime: 500", "initLimit: 10", "syncLimit: 10"}, s.config...) {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	if !s.fastFailover {
		b.WriteString("  fastFailover: false\n")
	}
	if !strings.Contains(s.extra, "purge:") {
		b.WriteString("purge: {keepFor: 48h}\n") // as zkctl init writes it
	}
	fmt.Fprintf(&b, "%s\nhosts:\n", s.extra)
	for _, h := range hosts {
		fmt.Fprintf(&b, "  - {name: %s, address: %s}\n", h.Name, h.Addr)
	}
	return b.String()
}

// install sets a case up with a healthy ensemble, and returns its inventory.
func (w *world) install(t *testing.T, spec inventorySpec) string {
	t.Helper()
	inv := w.inventory(t, spec)
	w.SetUp().OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	return inv
}

// anotherBuild returns the path of a zkctl that differs only by the word "next" at its end.
func anotherBuild(t *testing.T) string {
	t.Helper()
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), "zkctl"), readText(t, ensemble.Binary(t))+"next", 0o755)
}

// endsWithTable checks that an output ends with the status of a leader and two followers.
func endsWithTable(t *testing.T, out string) {
	t.Helper()
	table := out[strings.LastIndex(out, "HOST"):]
	if strings.Count(table, "serving") != 3 || strings.Count(table, "leader*") != 1 || strings.Count(table, "follower") != 2 {
		t.Errorf("it does not end with the status of a leader and two followers:\n%s", table)
	}
}

func readText(t *testing.T, file string) string {
	t.Helper()
	return string(testutil.ReadFile(t, file))
}

// withEnv returns a world whose commands have these variables.
func (w *world) withEnv(env ...string) *world {
	s := *w
	s.Env = env
	return &s
}
