package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// stayers has a client on each host, and returns a function that reports how often they have lost a connection since its last call.
func (w *world) stayers(t *testing.T) (lost func() int32) {
	t.Helper()
	var n atomic.Int32
	var conns []*zk.Conn
	for _, h := range w.Servers {
		conn, events := w.Connect(t, []*testbed.Host{h})
		conns = append(conns, conn)
		go func() {
			had := false
			for e := range events {
				if had && e.State == zk.StateDisconnected {
					n.Add(1)
				}
				had = e.State == zk.StateHasSession
			}
		}()
	}
	lost = func() int32 {
		for _, conn := range conns {
			eventually(t, "an answer", func() error { _, _, err := conn.Exists("/"); return err })
		}
		return n.Swap(0)
	}
	lost()
	return lost
}

// keepConnections restarts servers in place, and makes them fail there.
func keepConnections(t *testing.T, w *world) {
	patient := []string{"minSessionTimeout: 30000", "maxSessionTimeout: 30000"} // a busy machine may take seconds to start a program
	inv := w.installedWith(t, inventorySpec{config: patient})
	processes := func() []string { return lists.Map(w.Servers, func(h *testbed.Host) string { return serverPID(t, h) }) }
	lost, pids := w.stayers(t), processes()
	says(t, w.OK(t, "restart", "-i", inv, "--yes").Stdout, "clients will stay connected")
	patient = append(patient, "snapCount: 5000")
	inv = w.installedWith(t, inventorySpec{config: patient})
	if lost() != 0 || !slices.Equal(processes(), pids) {
		t.Error("a restart or a setting has closed connections")
	}
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	says(t, w.OK(t, "events", "-i", inv).Stdout, "connected through the restart", "restart in place")
	says(t, w.OK(t, "restart", "-i", inv, "--dry-run", "--reboot").Stdout, "will have to reconnect, possibly more than once: the host reboots")

	h := w.Others(w.Leader(t, inv))[0]
	says(t, w.OK(t, "restart", "-i", inv, "--yes", "--only", h.Name, "--close-connections").Stdout, "--close-connections asks for that")
	if lost() == 0 || slices.Equal(processes(), pids) {
		t.Error("--close-connections has kept the process or its connections")
	}
	if strings.Contains(execIn(t, h, "cat /proc/1/comm"), "systemd") {
		appliesDropIn(t, w, inv, h)
	}

	// The server refuses this in place, and then fails with it.
	taken := append(patient, "metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider", "metricsProvider.httpHost: 192.0.2.1")
	says(t, w.Exits(t, 1, "install", "-i", w.inventory(t, inventorySpec{config: taken}), "--yes").All(), "its clients must reconnect", "its former files were put back")
	w.Healthy(t, inv)
	w.OK(t, "install", "-i", w.inventory(t, inventorySpec{}), "--yes", "--revert")
}

// appliesDropIn checks that a restart gives a server a drop-in, and that the next one is in place again.
// Then the server dies after the switch.
func appliesDropIn(t *testing.T, w *world, inv string, h *testbed.Host) {
	unit := "zkctl-" + h.Name + ".service"
	dir := "/etc/systemd/system/" + unit + ".d"
	execIn(t, h, fmt.Sprintf(`mkdir %s && printf '[Service]\nEnvironment=MARK=1\n' >%[1]s/mark.conf && systemctl daemon-reload`, dir))
	defer execIn(t, h, "rm -r "+dir+" && systemctl daemon-reload && systemctl restart "+unit)
	restart := []string{"restart", "-i", inv, "--yes", "--only", h.Name}
	says(t, w.OK(t, restart...).Stdout, "the unit has changed")
	pid := serverPID(t, h)
	saysNot(t, w.OK(t, restart...).All(), "reconnect,", "must reconnect")
	says(t, execIn(t, h, "tr '\\0' '\\n' </proc/"+pid+"/environ; systemctl show -p MainPID -p SubState "+unit), "MARK=1", "MainPID="+pid, "SubState=running")

	execIn(t, h, fmt.Sprintf(`echo Environment=%s=load >>%s/mark.conf && systemctl daemon-reload && systemctl restart %s`, tuning.KillVariable, dir, unit))
	w.Healthy(t, inv)
	cmd := w.Command(t, fixture.Line(restart...)).Start(t)
	w.CountFault()
	r := cmd.Wait(t)
	if says(t, r.All(), "it is stopped and started", "has ended"); r.Code != 0 {
		t.Errorf("exit status %d", r.Code)
	}
}
