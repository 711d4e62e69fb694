package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

// writesReachRecovered checks that the commands of a colleague choose the recovered server.
func (d *desk) writesReachRecovered(old *desk) {
	d.t.Helper()
	for i := range 6 {
		says(d.t, old.run(0, fmt.Sprintf("znode create /w%d x", i)).All(), "zk2 is not used", "zk3 is not used")
		d.run(0, fmt.Sprintf("znode get /w%d", i))
	}
	says(d.t, old.try("leader"), "zk1 127.0.0.1")
	status := old.run(3, "status").All()
	says(d.t, status, "GIVEN UP", "1 of 3 servers serve")
	saysNot(d.t, status, "outside the ensemble", "no leader since")
}

func TestGivenUpServersStop(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]string{
		"plain":          "",
		"TLS and logins": "tls: {managed: true}\n" + strings.Replace(deskLogins, "{superUser", "{servers: {password: {file: admin}}, superUser", 1),
		"not standalone": "  standaloneEnabled: false",
	} {
		t.Run(name, func(t *testing.T) {
			d := installedDesk(t, 3, keys)
			old := d.colleague()
			d.run(0, "znode create /before x")
			d.recoverFirst(keys)
			d.server("start", 2, 3)
			old.await("status", "zk2: given-up", 1)
			old.await("status", "zk3: given-up", 1)
			d.writesReachRecovered(old)
			says(t, old.run(3, "doctor").All(), "zk2: given-up", "inventory-outdated")
			saysNot(t, d.try("doctor"), "given-up", "two-histories")

			saysNot(t, d.try("status"), "foreign-server")
			old.run(0, "stop --only zk2 --yes")

			d.server("stop", 1, 3) // they need no second notice
			d.server("start", 2, 3)
			old.await("status", "zk3: given-up", 1)
			old.run(4, "status")
		})
	}
}

// A copy of one host is recovered while the ensemble serves, and reaches it later.
func TestRehearsalStopsNoServer(t *testing.T) {
	d := installedDesk(t, 3, "")
	old := d.colleague()
	d.run(0, "znode create /before x")
	d.server("stop", 1)
	clientPorts := []int{d.ports[1][0], d.ports[2][0]}
	d.ports[1][0], d.ports[2][0] = d.ports[1][3], d.ports[2][3] // so recover does not see them serve
	d.write("", "23")
	says(t, d.try("recover --yes"), "1 of 1 servers serve") // its exit status depends on the first notice
	d.await("status", "two-histories", 1)
	says(t, d.try("restart --yes"), "verify    every server serves\n")
	for _, port := range clientPorts {
		servers := fmt.Sprint("127.0.0.1:", port)
		d.exits(0, "znode", "set", "/before", "y", "--servers", servers)
		says(t, d.zkctl().Run(t, "status", "--servers", servers).Out, "two-histories")
	}
	says(t, old.try("doctor"), "zk2: given-up", "serves the old data")
	d.server("stop", 1)
	says(t, old.run(0, "znode get /before").All(), "warning: zk2 reports two-histories")
}

// Servers of an earlier release know no notices.
func TestGivenUpServersOfEarlierRelease(t *testing.T) {
	d := installedDesk(t, 3, "")
	old, earlier := d.colleague(), ensemble.Released(t, "0a0c0bc3")
	d.run(0, "znode create /before x")
	d.recoverFirst("")
	for id := 2; id <= 3; id++ {
		testutil.Run(t, exec.Command(earlier, "server", "start", "--config", d.path(id, "conf/zoo.cfg")))
	}
	d.await("doctor", "its release does not know this notice", 1)
	d.writesReachRecovered(old)

	file := d.path(1, "conf/zkctl-recovery.json") // now the notices go astray
	for _, p := range d.ports[1:] {
		must(t, os.WriteFile(file, []byte(strings.Replace(readText(t, file), fmt.Sprint(": ", p[2], ","), fmt.Sprint(": ", p[4], ","), 1)), 0o600))
	}
	d.run(0, "restart --yes")
	says(t, d.run(3, "doctor").All(), "zkctl recover has given up zk2, but it serves the old data")
	d.server("stop", 2, 3)
	saysNot(t, d.try("doctor"), "two-histories")
}
