package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

const inv = "hosts.yaml"

var (
	must       = harness.Must
	execIn     = harness.Exec
	eventually = fixture.Eventually
)

// place says where the files of a server are.
type place struct {
	config, data, txns, logFile string
	unit                        func(*testbed.Host) string
}

// world is an ensemble on hosts, and the operator's machine. The hosts boot when the first case needs them.
type world struct {
	*fixture.Fixture // of the present case
	place

	owner    *testing.T      // the hosts last as long as this test
	size     int             // the number of servers
	only     []*testbed.Host // doctor gets their addresses instead of the inventory
	sound    bool            // there is an ensemble, and the last fault has left nothing behind
	apache   bool            // the servers are Apache's
	release  string          // their exact version, unless it is Debian's
	observer bool            // the last server is an observer
}

func newWorld(t *testing.T, servers int) *world {
	return &world{owner: t, size: servers, place: place{
		config: "/etc/zkctl/zoo.cfg", data: "/var/lib/zkctl/zkdata", txns: "/var/lib/zkctl/zkdatalog", logFile: "/var/log/zkctl/zookeeper.log",
		unit: func(h *testbed.Host) string { return "zkctl-" + h.Name },
	}}
}

// begin begins a case.
func (w *world) begin(t *testing.T) {
	t.Helper()
	if w.Fixture == nil {
		testbed.Need(t)
		tb, err := testbed.New(t.Context(), testbed.Options{
			Hosts: w.size + 1, Flavour: testbed.Systemd, Dir: w.owner.TempDir(), BootTimeout: fixture.Patience, DiskSize: 4 << 30,
		})
		must(t, err)
		w.owner.Cleanup(func() { must(w.owner, tb.Close()) })
		if w.Fixture = fixture.On(t, tb).WithOperator(t); w.release != "" {
			w.copyRelease(t)
		}
	}
	w.Fixture, w.only = w.Scene(t), nil
}

// inventory writes hosts.yaml on the operator's machine. extra has further lines, by the name of a host, or "" for the top level
// and "config" for the settings of all servers.
func (w *world) inventory(t *testing.T, extra map[string]string) {
	t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "name: findings\nssh: {user: root}\n%s\nconfig:\n", extra[""])
	for _, line := range []string{"tickTime: 500", "initLimit: 20", "syncLimit: 10", "snapCount: 100", extra["config"]} {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	b.WriteString("hosts:\n")
	for i, h := range w.Servers {
		keys := extra[h.Name]
		if w.observer && i == len(w.Servers)-1 {
			keys += ", role: observer"
		}
		fmt.Fprintf(&b, "  - {name: %s, address: %s%s}\n", h.Name, h.Addr, keys)
	}
	w.Write(t, inv, b.String())
}

// doctor examines the ensemble.
func (w *world) doctor(t *testing.T) fixture.Diagnosis {
	t.Helper()
	if w.only != nil {
		return w.Doctor(t, "--servers", strings.Join(hostclient.Addresses(w.only), ","))
	}
	return w.Doctor(t, "-i", inv)
}

// noFindings waits until doctor finds nothing, or only that the faults of the last hour have made a server flap.
func (w *world) noFindings(t *testing.T) (flaps bool) {
	t.Helper()
	eventually(t, "no finding", func() error {
		d := w.doctor(t)
		if len(d.Findings) == 0 && strings.Contains(fmt.Sprint(d.Notes), "and 128 writes") { // Apache also counts false digest mismatches
			t.Log(d.Notes)
			w.Fill(t, 128, 10, w.Servers...)
		}
		flaps = len(d.Findings) > 0 && !slices.ContainsFunc(d.Findings, func(f fixture.Finding) bool { return f.Code != doctor.Flapping })
		if !flaps && (d.Status != 0 || len(d.Findings) > 0) || len(d.Notes) > 0 {
			return fmt.Errorf("exit status %d\n%s%v", d.Status, d.Text(), d.Notes)
		}
		return nil
	})
	return flaps
}

// renew installs a new ensemble. The unit "other" is the program that has taken a port.
func (w *world) renew(t *testing.T) {
	t.Helper()
	harness.ExecAll(t, w.Servers, `(systemctl kill -s KILL zookeeper other; systemctl stop zookeeper other) 2>/dev/null
rm -rf /etc/zookeeper /var/lib/zookeeper /var/log/zookeeper`)
	if w.Wipe(t, w.Servers...); w.apache {
		w.installApache(t)
	} else {
		w.inventory(t, nil)
		w.OK(t, "install", "-i", inv, "--yes")
	}
	w.noFindings(t)
	w.Fill(t, 250, 100, w.Servers...)
}
