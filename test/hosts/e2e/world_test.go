package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// These are the paths that zkctl uses on a host.
const (
	hostBinary = "/usr/local/bin/zkctl"
	confDir    = "/etc/zkctl"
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
}

// boot boots the hosts of a test and removes them when the test ends.
func boot(t *testing.T, flavour testbed.Flavour) *world {
	t.Helper()
	return bootHosts(t, flavour, 3)
}

func bootHosts(t *testing.T, flavour testbed.Flavour, n int) *world {
	t.Helper()
	sampled(t)
	return newWorld(t, flavour, n)
}

func newWorld(t *testing.T, flavour testbed.Flavour, n int) *world {
	t.Helper()
	return &world{*fixture.Boot(t, testbed.Options{Hosts: n, Flavour: flavour, DiskSize: 4 << 30, NoSync: true}), flavour}
}

// scene returns the world for one scene.
func (w *world) scene(t *testing.T) *world { return &world{*w.Scene(t), w.flavour} }

// degraded waits until a command reports a quorum beside a silent host. The time limit is short, so a server that runs may
// miss it too.
func (w *world) degraded(t *testing.T, command, inv string) (r fixture.Result) {
	t.Helper()
	eventually(t, "a degraded ensemble", func() error {
		if r = w.Zkctl(t, command, "-i", inv, "--timeout", "1s"); r.Code == 4 {
			return errors.New(r.All())
		}
		return nil
	})
	if r.Code != 3 {
		t.Fatalf("zkctl %s: exit status %d, want 3\n%s", command, r.Code, r.All())
	}
	return r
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
	var pids []string
	for _, h := range w.Servers {
		pids = append(pids, serverRun(t, h))
	}
	return strings.Join(pids, " ")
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
	return testutil.TempFile(t, "hosts.yaml", spec.text(w.Servers))
}

// inventorySpec describes how an inventory differs from the default one.
type inventorySpec struct {
	ssh    string   // keys of ssh, in one line; "user: root" if empty
	config []string // further keys of config
	extra  string   // YAML for the top level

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

// bare removes everything that zkctl installs from the hosts, without using
// zkctl.
func (w *world) bare(t *testing.T) {
	t.Helper()
	w.Wipe(t, w.Servers...)
}

// each calls do for all hosts concurrently.
func (w *world) each(t *testing.T, do func(*testbed.Host) error) {
	t.Helper()
	harness.Each(t, w.Servers, do)
}

// installed makes sure that the hosts run a healthy ensemble, and returns its
// inventory.
func (w *world) installed(t *testing.T) string {
	t.Helper()
	return w.installedWith(t, inventorySpec{})
}

// installedWith is installed for another inventory.
func (w *world) installedWith(t *testing.T, spec inventorySpec) string {
	t.Helper()
	inv := w.inventory(t, spec)
	w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	return inv
}

// succeeds runs zkctl, and returns its output as an error if it fails.
func (w *world) succeeds(t *testing.T, args ...string) error {
	t.Helper()
	if r := w.Zkctl(t, args...); r.Code != 0 {
		return errors.New(r.All())
	}
	return nil
}
