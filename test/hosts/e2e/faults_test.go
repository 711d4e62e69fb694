package e2e

import (
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// killLeader kills the leader's process while a client writes.
func killLeader(t *testing.T, w *world) {
	inv := w.inv
	wr := w.StartWriter(t)
	old := w.Leader(t, inv)
	pid := serverPID(t, old)
	execIn(t, old, "kill -9 $1", pid)
	began := time.Now()
	w.newLeader(t, inv, old)
	t.Logf("another server led after %v, as status saw it", time.Since(began).Round(time.Millisecond))
	wr.Progress(t)
	if w.flavour == testbed.Plain { // systemd starts it by itself
		says(t, w.Exits(t, 3, "status", "-i", inv).Stdout, old.Name, "unreachable")
		w.OK(t, "start", "-i", inv)
	}
	w.comesBack(t, old, pid)
	t.Logf("the killed server was back after %v", time.Since(began).Round(time.Millisecond))
	w.verify(t, wr, inv)
}

// comesBack waits until a host's server runs as a process other than pid.
func (w *world) comesBack(t *testing.T, h *testbed.Host, pid string) {
	t.Helper()
	awaitIn(t, h, `p=$(cat `+pidFile+`) && [ -d "/proc/${p:?}" ] && [ "$p" != `+pid+` ]`)
}

// isolate cuts what a host sends to the other hosts, what it gets from them, or both. The controller still reaches it.
func (w *world) isolate(t *testing.T, h *testbed.Host, out, in bool) {
	t.Helper()
	for _, o := range w.Others(h) {
		if out {
			must(t, w.CutOneWay(t.Context(), h.Name, o.Name))
		}
		if in {
			must(t, w.CutOneWay(t.Context(), o.Name, h.Name))
		}
	}
}

// cutOff cuts a follower off while a client writes. Then it cuts the leader off: first in both directions, then only its outgoing
// traffic, then only its incoming traffic.
func cutOff(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{fastFailover: true})
	wr := w.StartWriter(t)
	h := w.Others(w.Leader(t, inv))[0]
	w.isolate(t, h, true, true)
	w.AwaitStatus(t, inv, h.Name+" to stop serving", func(s fixture.Status) bool { return s.Verdict == "degraded" && !s.Serves(h.Name) })
	wr.Progress(t)
	must(t, w.Heal(t.Context()))
	for _, c := range []struct{ out, in bool }{{true, true}, {true, false}, {false, true}} {
		old := w.Leader(t, inv)
		w.isolate(t, old, c.out, c.in)
		began := time.Now()
		w.newLeader(t, inv, old)
		wr.Progress(t)
		t.Logf("cut %+v: another leader and writes go on after %v", c, time.Since(began).Round(time.Millisecond))
		must(t, w.Heal(t.Context()))
		w.Healthy(t, inv)
		wr.Progress(t)
	}
	w.verify(t, wr, inv)
}

// powerCut cuts the power of the leader's host and boots it, then does the same
// with all hosts.
func powerCut(t *testing.T, w *world) {
	inv := w.install(t, inventorySpec{fastFailover: true})
	wr := w.StartWriter(t)
	h := w.Leader(t, inv)
	must(t, h.Kill(t.Context()))
	w.newLeader(t, inv, h)
	wr.Progress(t)
	w.degraded(t, "status", inv)
	must(t, h.Boot(t.Context()))
	w.Healthy(t, inv)
	wr.Progress(t)
	w.verify(t, wr, inv)
	wr.Close()

	harness.Each(t, w.Servers, func(h *testbed.Host) error { return h.Kill(t.Context()) })
	w.Exits(t, 4, "status", "-i", inv, "--timeout", "1s")
	harness.Each(t, w.Servers, func(h *testbed.Host) error { return h.Boot(t.Context()) })
	w.verify(t, wr, inv) // all acknowledged writes are still there
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}

// rebootLeader reboots the leader's host cleanly.
func rebootLeader(t *testing.T, w *world) {
	inv := w.inv
	wr := w.StartWriter(t)
	old := w.Leader(t, inv)
	must(t, old.Reboot(t.Context()))
	w.Healthy(t, inv)
	wr.Progress(t)
	w.verify(t, wr, inv)
	// The server runs the same way as after install: same account, log and
	// limits.
	if w.flavour == testbed.Plain {
		says(t, execIn(t, old, `tr '\0' ' ' </proc/$(cat $1)/cmdline`, pidFile), "--log-file /var/log/zkctl/zookeeper.log")
	}
	accountAndLimit(t, old)
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}

// hungServer suspends a server's process, and systemd's watchdog replaces it.
func hungServer(t *testing.T, w *world) {
	inv := w.inv
	h := w.Others(w.Leader(t, inv))[0]
	t.Logf("WatchdogSec and TimeoutStopSec are %s", execIn(t, h, `systemctl show -p WatchdogUSec -p TimeoutStopUSec --value zkctl-$1 | tr '\n' ' '`, h.Name))
	// Repeat it with shorter timeouts.
	execIn(t, h, `mkdir -p /etc/systemd/system/zkctl-$1.service.d && cd /etc/systemd/system/zkctl-$1.service.d &&
printf '[Service]\nWatchdogSec=2s\nTimeoutStopSec=2s\nRestartSec=1s\n' >quick.conf && systemctl daemon-reload && systemctl restart zkctl-$1`, h.Name)
	w.Healthy(t, inv)
	pid := serverPID(t, h)
	execIn(t, h, "kill -STOP $1", pid)
	began := time.Now()
	w.comesBack(t, h, pid)
	t.Logf("the watchdog had a hung server back after %v", time.Since(began).Round(time.Millisecond))
	w.Healthy(t, inv)
}
