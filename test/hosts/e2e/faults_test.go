package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/testbed"
)

// killLeader kills the leader's process while a client writes.
func killLeader(t *testing.T, w *world) {
	inv := w.installed(t)
	wr := w.StartWriter(t)
	old := w.Leader(t, inv)
	pid := serverPID(t, old)
	execIn(t, old, "kill -9 $1", pid)
	if w.flavour == testbed.Systemd {
		began := time.Now()
		w.newLeader(t, inv, old)
		wr.Progress(t)
		w.comesBack(t, old, pid)
		t.Logf("systemd had the killed server back after %v", time.Since(began).Round(time.Millisecond))
	} else {
		began := time.Now()
		w.newLeader(t, inv, old)
		t.Logf("another server led after %v, as status saw it", time.Since(began).Round(time.Millisecond))
		wr.Progress(t)
		says(t, w.Exits(t, 3, "status", "-i", inv).Stdout, old.Name, "unreachable")
		w.OK(t, "start", "-i", inv)
		w.comesBack(t, old, pid)
	}
	w.verify(t, wr, inv)
}

// comesBack waits until a host's server runs as a process other than pid.
func (w *world) comesBack(t *testing.T, h *testbed.Host, pid string) {
	t.Helper()
	eventually(t, h.Name+"'s server back", func() error {
		if now := serverPID(t, h); now == "" || now == pid {
			return fmt.Errorf("process %q, and %q before", now, pid)
		}
		return nil
	})
}

// isolate cuts a host off from the other hosts, but not from the controller.
func (w *world) isolate(t *testing.T, h *testbed.Host) {
	t.Helper()
	for _, o := range w.Others(h) {
		must(t, w.Cut(t.Context(), h.Name, o.Name))
	}
}

// cutFollower cuts a follower off while a client writes, and then restores the
// network.
func cutFollower(t *testing.T, w *world) {
	inv := w.installedWith(t, inventorySpec{fastFailover: true})
	wr := w.StartWriter(t)
	h := w.Others(w.Leader(t, inv))[0]
	w.isolate(t, h)
	eventually(t, h.Name+" to stop serving", func() error {
		r := w.Status(t, inv)
		for _, s := range r.Servers {
			if s.Name == h.Name && s.State != "serving" && r.Verdict == "degraded" {
				return nil
			}
		}
		return fmt.Errorf("%+v", r)
	})
	wr.Progress(t)
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
	w.verify(t, wr, inv)
}

// cutLeader cuts the leader off: first in both directions, then only its
// outgoing traffic, then only its incoming traffic.
func cutLeader(t *testing.T, w *world) {
	inv := w.installedWith(t, inventorySpec{fastFailover: true})
	wr := w.StartWriter(t)
	old := w.Leader(t, inv)
	w.isolate(t, old)
	w.newLeader(t, inv, old)
	wr.Progress(t)
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
	wr.Progress(t)

	for _, out := range []bool{true, false} {
		old = w.Leader(t, inv)
		for _, o := range w.Others(old) {
			from, to := old.Name, o.Name
			if !out {
				from, to = to, from
			}
			must(t, w.CutOneWay(t.Context(), from, to))
		}
		began := time.Now()
		w.newLeader(t, inv, old)
		wr.Progress(t)
		t.Logf("one way (out: %v): another leader and writes go on after %v", out, time.Since(began).Round(time.Millisecond))
		must(t, w.Heal(t.Context()))
		w.Healthy(t, inv)
		wr.Progress(t)
	}
	w.verify(t, wr, inv)
}

// powerCut cuts the power of the leader's host and boots it, then does the same
// with all hosts.
func powerCut(t *testing.T, w *world) {
	inv := w.installedWith(t, inventorySpec{fastFailover: true})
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

	w.each(t, func(h *testbed.Host) error { return h.Kill(t.Context()) })
	w.Exits(t, 4, "status", "-i", inv, "--timeout", "1s")
	w.each(t, func(h *testbed.Host) error { return h.Boot(t.Context()) })
	w.Healthy(t, inv)
	w.verify(t, wr, inv) // all acknowledged writes are still there
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}

// rebootLeader reboots the leader's host cleanly.
func rebootLeader(t *testing.T, w *world) {
	inv := w.installed(t)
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
	if got := execIn(t, old, `stat -c %U /proc/$(cat $1)`, pidFile); got != "zookeeper" {
		t.Errorf("after the reboot the server runs as %q", got)
	}
	w.openFiles(t, old)
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}

// hungServer suspends a server's process, and systemd's watchdog replaces it.
func hungServer(t *testing.T, w *world) {
	inv := w.installed(t)
	h := w.Others(w.Leader(t, inv))[0]
	t.Logf("WatchdogSec and TimeoutStopSec are %s", execIn(t, h, `systemctl show -p WatchdogUSec -p TimeoutStopUSec --value zkctl-$1 | tr '\n' ' '`, h.Name))
	// Repeat it with shorter timeouts.
	execIn(t, h, `mkdir /etc/systemd/system/zkctl-$1.service.d && cd /etc/systemd/system/zkctl-$1.service.d &&
printf '[Service]\nWatchdogSec=2s\nTimeoutStopSec=2s\nRestartSec=1s\n' >quick.conf && systemctl daemon-reload && systemctl restart zkctl-$1`, h.Name)
	w.Healthy(t, inv)
	pid := serverPID(t, h)
	execIn(t, h, "kill -STOP $1", pid)
	began := time.Now()
	w.comesBack(t, h, pid)
	t.Logf("the watchdog had a hung server back after %v", time.Since(began).Round(time.Millisecond))
	w.Healthy(t, inv)
	execIn(t, h, `rm -r /etc/systemd/system/zkctl-$1.service.d && systemctl daemon-reload`, h.Name)
	w.OK(t, "install", "-i", inv, "--yes")
}

// downs records which servers are down at the same time, until stop is called.
func (w *world) downs(t *testing.T) (stop func() []string) {
	t.Helper()
	seen := make(chan []string, 1)
	end := make(chan struct{})
	go func() {
		var all []string
		for {
			select {
			case <-end:
				seen <- all
				return
			default:
			}
			var down []string
			var last *testbed.Host
			for _, h := range w.Servers {
				if w.listens(t, h) {
					continue
				}
				if last != nil && w.listens(t, last) { // it has come back between the two looks
					down = down[:len(down)-1]
				}
				down, last = append(down, h.Name), h
			}
			if text := strings.Join(down, " "); text != "" && (len(all) == 0 || all[len(all)-1] != text) {
				all = append(all, text)
			}
		}
	}()
	return func() []string { close(end); return <-seen }
}

// restarts records which servers restart until stop is called, which returns them in their order. They must go down one
// after another, and once each. The order is that of their starts, because downs can miss a short restart.
func (w *world) restarts(t *testing.T) (stop func() []string) {
	t.Helper()
	before, downs := w.startTimes(t), w.downs(t)
	return func() (order []string) {
		t.Helper()
		seen, after := downs(), w.startTimes(t)
		for name, start := range after {
			if start != before[name] {
				order = append(order, name)
			}
		}
		slices.SortFunc(order, func(a, b string) int { return cmp.Compare(after[a], after[b]) })
		missed := func(name string) bool { return !slices.Contains(seen, name) }
		if !slices.Equal(seen, slices.DeleteFunc(slices.Clone(order), missed)) {
			t.Errorf("the servers went down as %q, and started in the order %q", seen, order)
		}
		return order
	}
}

// startTimes returns when the server of each host started, by the clock that all hosts share.
func (w *world) startTimes(t *testing.T) map[string]int64 {
	t.Helper()
	times := make(map[string]int64)
	for _, h := range w.Servers {
		times[h.Name] = lastStart(t, h).UnixNano()
	}
	return times
}

// listens reports whether a server accepts client connections.
func (w *world) listens(t *testing.T, h *testbed.Host) bool {
	conn, err := w.Controller().Dial(t.Context(), "tcp", h.Addr.String()+":2181")
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
