package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// rollingChange changes a key of zoo.cfg while a client writes. The servers are
// restarted one after another, the leader last.
func rollingChange(t *testing.T, w *world) {
	inv := w.installed(t)
	leader := w.Leader(t, inv)
	changed := w.inventory(t, inventorySpec{config: []string{"snapCount: 20000"}})

	// With --only, one server changes, and the others are not touched.
	first := w.Others(leader)[0]
	before := w.pids(t)
	w.OK(t, "install", "-i", changed, "--yes", "--only", first.Name)
	for i, now := range strings.Fields(w.pids(t)) {
		if was := strings.Fields(before)[i]; (was != now) != (w.Servers[i] == first) {
			t.Errorf("--only %s: %s ran as process %s and now %s", first.Name, w.Servers[i].Name, was, now)
		}
	}
	w.Healthy(t, changed)

	wr := w.StartWriter(t)
	stop := w.restarts(t)
	r := w.OK(t, "install", "-i", changed, "--yes")
	wr.Progress(t)
	down := stop()
	want := w.Others(leader)[1].Name + "," + leader.Name
	if got := strings.Join(down, ","); got != want {
		t.Errorf("servers went down in the order %s, want %s", got, want)
	}
	w.verify(t, wr, changed)
	t.Logf("a rolling change of two servers took %v", r.Took.Round(time.Millisecond))
	for _, h := range w.Servers {
		says(t, execIn(t, h, "cat /etc/zkctl/zoo.cfg"), "snapCount=20000")
	}
	says(t, w.OK(t, "install", "-i", changed).Stdout, "nothing to do")
}

// upgradeBinary upgrades zkctl and goes back while a client writes. Each way
// takes one election, because the leader restarts last.
func upgradeBinary(t *testing.T, w *world) {
	inv := w.installed(t)
	next, old := w.build(t, "v9.9.9", "2099-01-01 00:00 UTC"), w.build(t, "v0.0.1", "2020-01-01 00:00 UTC")
	wr := w.StartWriter(t)
	w.replaceProgram(t, inv, "v9.9.9", "upgrade", "--binary", next)
	for _, h := range w.Servers {
		saysNot(t, execIn(t, h, hostBinary+".previous version"), "v9.9.9")
	}
	r := w.Exits(t, 1, "upgrade", "-i", inv, "--yes", "--binary", old)
	says(t, r.All(), "nothing was changed", "v0.0.1 (2020-01-01 00:00 UTC) is older than the installed v9.9.9", "--allow-downgrade")
	w.replaceProgram(t, inv, "", "rollback")
	w.verify(t, wr, inv)
	first, _, _ := strings.Cut(strings.TrimSpace(w.Zkctl(t, "plan", "-i", inv, "--binary", next).Stdout), "restart each")
	says(t, first, "careful", "this undoes the rollback")
	says(t, w.OK(t, "rollback", "-i", inv).Stdout, "nothing to do", "no host keeps an earlier version")
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.tidy(t)
}

// build returns the path of a zkctl with this version.
func (w *world) build(t *testing.T, version, date string) string {
	t.Helper()
	path := filepath.Join(w.Dir, "zkctl-"+version)
	must(t, cli.Build(path, "-buildvcs=false", "-ldflags", fmt.Sprintf("-s -w -X main.version=%s -X 'main.date=%s'", version, date)))
	return path
}

// replaceProgram runs upgrade or rollback. It checks that the servers restart
// one after another, the leader last, that only one leader is elected, and that
// all servers run the version, or not v9.9.9 if it is "".
func (w *world) replaceProgram(t *testing.T, inv, version, command string, flags ...string) {
	t.Helper()
	leader, before := w.Leader(t, inv), w.Healthy(t, inv).Epoch()
	stop := w.restarts(t)
	r := w.OK(t, append([]string{command, "-i", inv, "--yes"}, flags...)...)
	down := stop()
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

// uploadBegun succeeds on a host that has the program, or its temporary file.
const uploadBegun = "ls /usr/local/bin/*zkctl* /usr/local/bin/.*zkctl* 2>/dev/null | grep ."

// interrupted closes the terminal in the middle of an installation. Other scenes press Ctrl-C.
func interrupted(t *testing.T, w *world) {
	w.bare(t)
	inv := w.inventory(t, inventorySpec{})
	// With a slow link to h3, its upload still runs when the others are done.
	must(t, w.Shape(t.Context(), testbed.ControllerName, "h3", testbed.Shape{Delay: 30 * time.Millisecond}))
	cmd := w.Command(t, fixture.Line("install", "-i", inv, "--yes")).Start(t)
	go w.when(t, func() bool { return w.has(t, "h3", uploadBegun) }, func() { _ = cmd.Process.Signal(syscall.SIGHUP) })
	r := cmd.Wait(t)
	if r.Code != 1 {
		t.Errorf("exit status %d", r.Code)
	}
	says(t, r.All(), "h1", "h2", "h3", "not done", "interrupt", "run the command again")
	must(t, w.Heal(t.Context()))
	r = w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.tidy(t)
}

// tidy checks that no partly written file is left on a host.
func (w *world) tidy(t *testing.T) {
	t.Helper()
	for _, h := range w.Servers {
		if left := execIn(t, h, `find /usr/local /etc /var/lib/zkctl -name '*.tmp*' -o -name '.zkctl.lock' -o -name '*.zkctl-*'`); left != "" {
			t.Errorf("%s: left: %s", h.Name, left)
		}
	}
}

// has reports whether a shell command succeeds on a host.
func (w *world) has(t *testing.T, host, script string) bool {
	h := w.Servers[host[1]-'1']
	_, err := h.Exec(t.Context(), "sh", "-c", script)
	return err == nil
}

// when waits for a condition, then calls act.
func (w *world) when(t *testing.T, condition func() bool, act func()) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !condition() {
		select {
		case <-t.Context().Done():
			return
		case <-tick.C:
		}
	}
	act()
}

// diskFull fills the disk of one host, first before the installation and then
// during it. The first time, zkctl names the host before it changes anything;
// the second time, it names the host, and another run finishes the
// installation.
func diskFull(t *testing.T, w *world) {
	w.bare(t)
	inv := w.inventory(t, inventorySpec{})
	h := w.Servers[1]
	must(t, h.FillDisk(t.Context(), "/var/lib"))
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h2", "free", "nothing was changed")
	if w.has(t, "h1", "test -e "+hostBinary) {
		t.Error("h1 was changed although h2's disk is full")
	}
	must(t, h.FreeDisk(t.Context(), "/var/lib"))

	must(t, w.Shape(t.Context(), testbed.ControllerName, "h2", testbed.Shape{Delay: 30 * time.Millisecond}))
	cmd := w.Command(t, fixture.Line("install", "-i", inv, "--yes", "--timeout", "10s")).Start(t)
	filled := make(chan error, 1)
	go w.when(t, func() bool { return w.has(t, "h2", uploadBegun) }, func() {
		// zkctl pauses, or it might finish before the disk is full.
		filled <- errors.Join(cmd.Process.Signal(syscall.SIGSTOP), h.FillDisk(t.Context(), "/var/lib"), cmd.Process.Signal(syscall.SIGCONT))
	})
	r = cmd.Wait(t)
	must(t, <-filled)
	if r.Code != 1 {
		t.Errorf("exit status %d", r.Code)
	}
	says(t, r.All(), "h2", "no space left on device", "not done")
	must(t, h.FreeDisk(t.Context(), "/var/lib"))
	must(t, w.Heal(t.Context()))
	w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	w.tidy(t)
}

// powerCutMidway cuts the power of a host during an installation. zkctl names
// this host and finishes the others; a second run finishes the installation.
func powerCutMidway(t *testing.T, w *world) {
	w.bare(t)
	inv := w.inventory(t, inventorySpec{})
	h := w.Servers[2]
	must(t, w.Shape(t.Context(), testbed.ControllerName, "h3", testbed.Shape{Delay: 30 * time.Millisecond}))
	cmd := w.Command(t, fixture.Line("install", "-i", inv, "--yes", "--timeout", "20s")).Start(t)
	killed := make(chan error, 1)
	go w.when(t, func() bool { return w.has(t, "h3", uploadBegun) }, func() { killed <- h.Kill(t.Context()) })
	began := time.Now()
	r := cmd.Wait(t)
	must(t, <-killed)
	if r.Code != 1 {
		t.Errorf("exit status %d", r.Code)
	}
	says(t, r.All(), "h3", "not done")
	t.Logf("the loss of a host ended the run after %v", time.Since(began).Round(time.Millisecond))
	for _, h := range w.Servers[:2] {
		if !w.has(t, h.Name, "test -x "+hostBinary+" && test -f /etc/zkctl/zoo.cfg") {
			t.Errorf("%s was not finished", h.Name)
		}
	}
	must(t, w.Heal(t.Context()))
	must(t, h.Boot(t.Context()))
	w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	w.tidy(t)
}

// hostAway: one host does not answer. zkctl reports the others, and does what they allow.
func hostAway(t *testing.T, w *world) {
	w.bare(t)
	must(t, w.Servers[1].Unplug(t.Context()))
	inv := w.inventory(t, inventorySpec{ssh: "user: root, connectTimeout: 3s"})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h1: connected", "h3: connected", "h2: connect: FAILED")
	says(t, r.All(), "try: ")
	if w.has(t, "h1", "test -e /etc/zkctl") {
		t.Error("h1 was changed")
	}
	// With --only, the user can continue with the hosts that are available.
	r = w.Zkctl(t, "plan", "-i", inv, "--only", "h1")
	says(t, r.All(), "h2")
	must(t, w.Heal(t.Context()))

	w.OK(t, "install", "-i", inv, "--yes")
	w.Healthy(t, inv)
	away := w.Others(w.Leader(t, inv))[0]
	must(t, away.Unplug(t.Context()))
	one, two := w.Others(away)[0].Name, w.Others(away)[1].Name
	w.Exits(t, 3, "stop", "-i", inv, "--only", one, "--yes")
	r = w.Exits(t, 3, "start", "-i", inv)
	says(t, r.All(), "start server "+one, away.Name+" could not be reached")
	r = w.Exits(t, 1, "restart", "-i", inv, "--yes")
	says(t, r.All(), "it would interrupt the service", "zkctl stop --only "+one+" --only "+two)
	r = w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "to go on without "+away.Name, "--only "+one+" --only "+two)
	r = w.Exits(t, 3, "install", "-i", inv, "--yes", "--only", one, "--only", two)
	says(t, r.All(), "nothing to do", away.Name+" could not be reached")
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
}

// portTaken: another program uses a port.
func portTaken(t *testing.T, w *world) {
	w.bare(t)
	h := w.Servers[0]
	execIn(t, h, `python3 -c 'import socket,time
s=socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); s.bind(("0.0.0.0",2181)); s.listen()
open("/run/taken","w").close(); time.sleep(1000)' >/run/taker.log 2>&1 & echo $! >/run/taker`)
	defer execIn(t, h, `kill $(cat /run/taker); rm -f /run/taken`)
	eventually(t, "a listener on port 2181", func() error {
		_, err := h.Exec(t.Context(), "sh", "-c", "test -e /run/taken || { cat /run/taker.log >&2; false; }")
		return err
	})
	inv := w.inventory(t, inventorySpec{})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h1", "2181", "in use by process "+execIn(t, h, "cat /run/taker"), "python3", "nothing was changed")
}

// foreignData: the data directory contains files that zkctl did not create.
func foreignData(t *testing.T, w *world) {
	w.bare(t)
	h := w.Servers[2]
	execIn(t, h, `mkdir -p /var/lib/zkctl/zkdata /etc/zkctl && echo precious >/var/lib/zkctl/zkdata/thesis.txt && echo 'dataDir=/x' >/etc/zkctl/zoo.cfg`)
	inv := w.inventory(t, inventorySpec{})
	r := w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h3", "/var/lib/zkctl/zkdata is not empty: thesis.txt", "/etc/zkctl/zoo.cfg exists, and zkctl did not write it", "nothing was changed")
	if got := execIn(t, h, `cat /var/lib/zkctl/zkdata/thesis.txt /etc/zkctl/zoo.cfg`); got != "precious\ndataDir=/x" {
		t.Errorf("the files are now %q", got)
	}
	w.bare(t)
	// An ID that contradicts the inventory is never overwritten silently.
	w.installed(t)
	swapped := w.inventory(t, inventorySpec{})
	text := testutil.ReadFile(t, swapped)
	must(t, os.WriteFile(swapped, []byte(strings.ReplaceAll(string(text), "{name: h3,", "{id: 7, name: h3,")), 0o600))
	r = w.Zkctl(t, "install", "-i", swapped, "--yes")
	if r.Code == 0 {
		t.Errorf("another id is taken without a word:\n%s", r.All())
	}
	says(t, r.All(), "h3", fmt.Sprint(7))
}
