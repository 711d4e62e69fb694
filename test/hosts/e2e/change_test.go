package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// rollingChange changes a key of zoo.cfg while a client writes. The servers are
// restarted one after another, the leader last.
func rollingChange(t *testing.T, w *world) {
	inv := w.inv
	leader := w.Leader(t, inv)
	changed := w.inventory(t, inventorySpec{config: []string{"snapCount: 20000"}})

	// With --only, one server changes, and the others are not touched.
	followers, began := w.Others(leader), time.Now()
	w.OK(t, "install", "-i", changed, "--yes", "--only", followers[0].Name)
	if got := w.restarts(t, began, dataDir); !slices.Equal(got, []string{followers[0].Name}) {
		t.Errorf("--only %s has restarted %q", followers[0].Name, got)
	}
	w.Healthy(t, changed)

	began = time.Now()
	r := w.OK(t, "install", "-i", changed, "--yes")
	if got, want := w.restarts(t, began, dataDir), []string{followers[1].Name, leader.Name}; !slices.Equal(got, want) {
		t.Errorf("servers restarted in the order %q, want %q", got, want)
	}
	w.Healthy(t, changed)
	t.Logf("a rolling change of two servers took %v", r.Took.Round(time.Millisecond))
	for _, h := range w.Servers {
		says(t, execIn(t, h, "cat /etc/zkctl/zoo.cfg"), "snapCount=20000")
	}
	says(t, w.OK(t, "install", "-i", changed).Stdout, "nothing to do")
}

// upgradeBinary upgrades zkctl and goes back while a client writes. Each way
// takes one election, because the leader restarts last.
func upgradeBinary(t *testing.T, w *world) {
	inv := w.inv
	next := filepath.Join(w.Dir, "zkctl-next")
	must(t, cli.Build(next, "-buildvcs=false", "-ldflags", "-s -w -X main.version=v9.9.9 -X 'main.date=2099-01-01 00:00 UTC'"))
	w.replaceProgram(t, inv, "v9.9.9", "upgrade", "--binary", next)
	for _, h := range w.Servers {
		saysNot(t, execIn(t, h, hostBinary+".previous version"), "v9.9.9")
	}
	r := w.Exits(t, 1, "upgrade", "-i", inv, "--yes", "--binary", w.Program)
	says(t, r.All(), "nothing was changed", "is older than the installed v9.9.9 (2099-01-01 00:00 UTC)", "--allow-downgrade")
	w.replaceProgram(t, inv, "", "rollback")
	const undoes = "this undoes the rollback"
	says(t, w.OK(t, "plan", "-i", inv, "--binary", next).Stdout, undoes)
	// Only a plan that also has harmless steps repeats the others at its top.
	mixed := w.OK(t, "plan", "-i", w.inventory(t, inventorySpec{config: []string{"snapCount: 30000"}}), "--binary", next).Stdout
	first, _, _ := strings.Cut(mixed, "restart each")
	says(t, first, "careful", undoes)
	says(t, w.OK(t, "rollback", "-i", inv).Stdout, "nothing to do", "no host keeps an earlier version")
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.tidy(t)
}

// replaceProgram runs upgrade or rollback. It checks that the servers restart
// one after another, the leader last, that only one leader is elected, and that
// all servers run the version, or not v9.9.9 if it is "".
func (w *world) replaceProgram(t *testing.T, inv, version, command string, flags ...string) {
	t.Helper()
	leader, before := w.Leader(t, inv), w.Healthy(t, inv).Epoch()
	began := time.Now()
	r := w.OK(t, append([]string{command, "-i", inv, "--yes"}, flags...)...)
	down := w.restarts(t, began, dataDir)
	if len(down) != len(w.Servers) || down[len(down)-1] != leader.Name {
		t.Errorf("%s: the servers went down in the order %q, while %s led", command, down, leader.Name)
	}
	for _, s := range w.Healthy(t, inv).Servers {
		if s.Version == "" || strings.Contains(s.Version, "v9.9.9") != (version != "") {
			t.Errorf("%s: %s runs version %v", command, s.Name, s.Version)
		}
	}
	if after := w.Healthy(t, inv).Epoch(); after != before+1 {
		t.Errorf("%s: epoch %d before and %d after it", command, before, after)
	}
	t.Logf("%s of three servers took %v", command, r.Took.Round(time.Millisecond))
}

// midway causes a fault while an installation on bare hosts uploads the program to a host, whose link is slow. The run must
// fail. Once the fault has ended, another one finishes the installation.
func (w *world) midway(t *testing.T, h *testbed.Host, timeout string, fault func(zkctl *os.Process) error, check func(out string)) {
	t.Helper()
	inv := w.inventory(t, inventorySpec{})
	must(t, w.Shape(t.Context(), testbed.ControllerName, h.Name, testbed.Shape{Delay: 30 * time.Millisecond}))
	cmd := w.Command(t, fixture.Line("install", "-i", inv, "--yes", "--timeout", timeout)).Start(t)
	cmd.Until(t, "the upload", func() bool {
		return has(t, h, "ls /usr/local/bin/*zkctl* /usr/local/bin/.*zkctl* 2>/dev/null | grep .")
	})
	must(t, fault(cmd.Process))
	out := ends(t, cmd, 1)
	says(t, out, h.Name, "not done")
	check(out)
	harness.Repair(t, w.Testbed)
	w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.tidy(t)
}

// interrupted closes the terminal. Other scenes press Ctrl-C.
func interrupted(t *testing.T, w *world) {
	w.midway(t, w.Servers[2], "2m", func(zkctl *os.Process) error { return zkctl.Signal(syscall.SIGHUP) }, func(out string) {
		says(t, out, "h1", "h2", "interrupt", "run the command again")
	})
}

// diskFull fills the disk of one host, first before the installation and then during it. The first time, zkctl names the host
// before it changes anything.
func diskFull(t *testing.T, w *world) {
	h := w.Servers[1]
	must(t, h.FillDisk(t.Context(), "/var/lib"))
	says(t, w.Exits(t, 1, "install", "-i", w.inventory(t, inventorySpec{}), "--yes").All(), "h2", "free", "nothing was changed")
	execIn(t, w.Servers[0], "test ! -e "+hostBinary)
	must(t, h.FreeDisk(t.Context(), "/var/lib"))

	w.midway(t, h, "10s", func(zkctl *os.Process) error { // it pauses, or it might finish before the disk is full
		return errors.Join(zkctl.Signal(syscall.SIGSTOP), h.FillDisk(t.Context(), "/var/lib"), zkctl.Signal(syscall.SIGCONT))
	}, func(out string) { says(t, out, "no space left on device") })
}

// powerCutMidway cuts the power of a host. zkctl finishes the others.
func powerCutMidway(t *testing.T, w *world) {
	h := w.Servers[2]
	w.midway(t, h, "10s", func(*os.Process) error { return h.Kill(t.Context()) }, func(string) {
		harness.ExecAll(t, w.Others(h), "test -x "+hostBinary+" && test -f /etc/zkctl/zoo.cfg")
	})
}

// tidy checks that no partly written file is left on a host. A running server may be writing zkctl.served.tmp just now.
func (w *world) tidy(t *testing.T) {
	t.Helper()
	for _, h := range w.Servers {
		wantIn(t, h, "", `find /usr/local /etc /var/lib/zkctl -name '*.tmp*' ! -name zkctl.served.tmp -o -name '.zkctl.lock' -o -name '*.zkctl-*'`)
	}
}

// hostAway: one host does not answer. zkctl reports the others, and does what they allow.
func hostAway(t *testing.T, w *world) {
	must(t, w.Servers[1].Unplug(t.Context()))
	inv := w.inventory(t, inventorySpec{ssh: "user: root, connectTimeout: 3s"})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h1: connected", "h3: connected", "h2: connect: FAILED")
	says(t, r.All(), "try: ")
	execIn(t, w.Servers[0], "test ! -e /etc/zkctl")
	// With --only, the user can continue with the hosts that are available.
	r = w.Zkctl(t, "plan", "-i", inv, "--only", "h1")
	says(t, r.All(), "h2")
	must(t, w.Heal(t.Context()))

	w.SetUp().OK(t, "install", "-i", inv, "--yes")
	away := w.Others(w.Leader(t, inv))[0]
	must(t, away.Unplug(t.Context()))
	one, two := w.Others(away)[0].Name, w.Others(away)[1].Name
	w.Exits(t, 3, "stop", "-i", inv, "--only", one, "--yes")
	r = w.Exits(t, 3, "start", "-i", inv)
	says(t, r.All(), "start server "+one, away.Name+" could not be reached")
	r = w.Exits(t, 1, "restart", "-i", inv, "--yes")
	says(t, r.All(), "it would interrupt the service", "zkctl stop -i ", " --only "+one+" --only "+two)
	r = w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "to go on without "+away.Name, "--only "+one+" --only "+two)
	r = w.Exits(t, 3, "install", "-i", inv, "--yes", "--only", one, "--only", two)
	says(t, r.All(), "nothing to do", away.Name+" could not be reached")
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
}

// takePort starts a program that listens on the client port. /run/taker has its process ID.
const takePort = `python3 -c 'import socket,time
s=socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); s.bind(("0.0.0.0",2181)); s.listen()
open("/run/taken","w").close(); time.sleep(1000)' >/run/taker.log 2>&1 & echo $! >/run/taker
until [ -e /run/taken ]; do kill -0 $! || { cat /run/taker.log >&2; exit 1; }; sleep 0.1; done`

// portTaken: another program uses a port.
func portTaken(t *testing.T, w *world) {
	h := w.Servers[0]
	execIn(t, h, takePort)
	inv := w.inventory(t, inventorySpec{})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h1", "2181", "in use by process "+execIn(t, h, "cat /run/taker"), "python3", "nothing was changed")
}

// foreignData: the data directory contains files that zkctl did not create.
func foreignData(t *testing.T, w *world) {
	h := w.Servers[2]
	execIn(t, h, `mkdir -p /var/lib/zkctl/zkdata /etc/zkctl && echo precious >/var/lib/zkctl/zkdata/thesis.txt && echo 'dataDir=/x' >/etc/zkctl/zoo.cfg`)
	inv := w.inventory(t, inventorySpec{})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h3", "/var/lib/zkctl/zkdata is not empty: thesis.txt", "/etc/zkctl/zoo.cfg exists, and zkctl did not write it", "nothing was changed")
	wantIn(t, h, "precious\ndataDir=/x", `cat /var/lib/zkctl/zkdata/thesis.txt /etc/zkctl/zoo.cfg`)
}

// restarts returns the servers in the order of their starts since a time. None may have stopped or started while another was down.
func (w *world) restarts(t *testing.T, since time.Time, dir string) (order []string) {
	t.Helper()
	var all []events.Event
	for _, h := range w.Servers {
		for _, e := range events.Parse([]byte(execIn(t, h, `cat "$1/zkctl.events"`, dir) + "\n")) {
			if e.Text = h.Name; e.Time.After(since) && (e.Kind == events.Stop || e.Kind == events.Start) {
				all = append(all, e)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b events.Event) int { return a.Time.Compare(b.Time) })
	for i, e := range all {
		if i > 0 && all[i-1].Kind == events.Stop && all[i-1].Text != e.Text {
			t.Errorf("%s was still down at the %s of %s", all[i-1].Text, e.Kind, e.Text)
		}
		if e.Kind == events.Start {
			order = append(order, e.Text)
		}
	}
	return order
}
