package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// patient returns settings that give a busy machine the seconds that it may take to start a program.
func patient(more ...string) inventorySpec {
	return inventorySpec{config: append(more, "minSessionTimeout: 30000", "maxSessionTimeout: 30000")}
}

// keepConnections restarts servers in place, and makes them fail there.
func keepConnections(t *testing.T, w *world) {
	inv := w.install(t, patient())
	processes := func() []string { return lists.Map(w.Servers, func(h *testbed.Host) string { return serverPID(t, h) }) }
	pids := processes()
	const stay = "clients will stay connected" // the fixture holds zkctl to that
	r := w.OK(t, "restart", "-i", inv, "--yes")
	says(t, r.Stdout, stay)
	saysNot(t, r.All(), "have to reconnect")
	inv = w.inventory(t, patient("snapCount: 5000"))
	r = w.OK(t, "install", "-i", inv, "--yes")
	says(t, r.Stdout, stay)
	saysNot(t, r.All(), "have to reconnect")
	if !slices.Equal(processes(), pids) {
		t.Error("a restart or a setting has replaced a process")
	}
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	says(t, w.OK(t, "events", "-i", inv).Stdout, "connected through the restart", "restart in place")

	h := w.Others(w.Leader(t, inv))[0]
	wr := w.StartWriter(t, h)
	says(t, w.OK(t, "restart", "-i", inv, "--dry-run", "--reboot").Stdout, "will have to reconnect, possibly more than once: the host reboots")
	says(t, w.OK(t, "restart", "-i", inv, "--yes", "--only", h.Name, "--close-connections").Stdout, "--close-connections asks for that")
	if wr.Close(); wr.Report().Dropped == 0 || slices.Equal(processes(), pids) {
		t.Error("--close-connections has kept the process or its connections")
	}

	// The server refuses this in place, and then fails with it.
	taken := patient("snapCount: 5000", "metricsProvider.className: org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider", "metricsProvider.httpHost: 192.0.2.1")
	says(t, w.Exits(t, 1, "install", "-i", w.inventory(t, taken), "--yes").All(), "its clients must reconnect", "its former files were put back")
	w.Healthy(t, inv)
}

// appliesDropIns checks that a restart gives a server a drop-in, a credential and a group, and that the next one is in place again.
// Then the server dies after the switch.
func appliesDropIns(t *testing.T, w *world) {
	inv, h := w.install(t, patient()), w.Servers[0]
	unit := "zkctl-" + h.Name + ".service"
	dir := "/etc/systemd/system/" + unit + ".d"
	execIn(t, h, fmt.Sprintf(`mkdir -p %s && printf '[Service]\nEnvironment=MARK=1\n' >%[1]s/mark.conf && systemctl daemon-reload`, dir))
	restart := []string{"restart", "-i", inv, "--yes"}
	says(t, w.OK(t, restart...).Stdout, "the unit has changed")
	pid := serverPID(t, h)
	saysNot(t, w.OK(t, restart...).All(), "reconnect,", "must reconnect")
	says(t, execIn(t, h, "tr '\\0' '\\n' </proc/"+pid+"/environ; systemctl show -p MainPID -p SubState "+unit), "MARK=1", "MainPID="+pid, "SubState=running")

	reload := "cd /etc/systemd/system && %s && systemctl daemon-reload"
	for _, c := range []struct{ change, look, want string }{
		{fmt.Sprintf(reload, `mkdir zkctl-.service.d && printf '[Service]\nEnvironment=ALL=1\n' >zkctl-.service.d/all.conf`), "cat environ", "ALL=1"},
		{fmt.Sprintf(reload, "rm -r zkctl-.service.d && echo old >/etc/secret && echo LoadCredential=secret:/etc/secret >>"+dir+"/mark.conf"), "cat root/run/credentials/" + unit + "/secret", "old"},
		{"echo new >/etc/secret", "cat root/run/credentials/" + unit + "/secret", "new"},
		{"groupadd -g 4242 certs && usermod -aG certs $(systemctl show -P User " + unit + ")", "grep ^Groups: status", "4242"},
	} {
		execIn(t, h, c.change)
		w.OK(t, restart...)
		says(t, execIn(t, h, "cd /proc/"+serverPID(t, h)+" && "+c.look), c.want)
	}

	execIn(t, h, fmt.Sprintf(`echo Environment=%s=load >>%s/mark.conf && systemctl daemon-reload && systemctl restart %s`, tuning.KillVariable, dir, unit))
	w.Healthy(t, inv)
	cmd := w.Command(t, fixture.Line(restart...)).Start(t)
	w.CountFault()
	says(t, ends(t, cmd, 0), "it is stopped and started", "has ended")
}
