package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

// colleague returns the desk with a copy of its inventory.
func (d *desk) colleague() *desk {
	other := *d
	other.file = filepath.Join(filepath.Dir(d.file), "old.yaml")
	must(d.t, os.WriteFile(other.file, testutil.ReadFile(d.t, d.file), 0o600))
	return &other
}

// recoverFirst loses the second and the third of three servers, and recovers with the first.
func (d *desk) recoverFirst(keys string) {
	d.t.Helper()
	d.run(0, "znode create /before x")
	d.server("stop", 2, 3)
	d.write(keys, "23")
	d.run(0, "recover --yes")
}

// writesReachRecovered checks that the commands of a colleague choose the recovered server.
func (d *desk) writesReachRecovered(old *desk) {
	d.t.Helper()
	for i := range 6 {
		says(d.t, old.run(0, fmt.Sprintf("znode create /w%d x", i)), "zk2 is not used", "zk3 is not used")
		d.run(0, fmt.Sprintf("znode get /w%d", i))
	}
	says(d.t, old.try("leader", "-i", old.file), "zk1 127.0.0.1")
	status := old.run(3, "status")
	says(d.t, status, "GIVEN UP", "1 of 3 servers serve")
	saysNot(d.t, status, "outside the ensemble", "no leader since")
}

func TestGivenUpServersStop(t *testing.T) {
	for name, keys := range map[string]string{
		"plain":          "",
		"TLS and logins": "tls: {managed: true}\n" + strings.Replace(deskLogins, "{superUser", "{servers: {password: {file: admin}}, superUser", 1),
		"not standalone": "  standaloneEnabled: false",
	} {
		t.Run(name, func(t *testing.T) {
			d := deskWithLogins(t, 3, keys)
			old := d.colleague()
			d.recoverFirst(keys)
			d.server("start", 2, 3)
			old.await("status", "zk2: given-up")
			old.await("status", "zk3: given-up")
			d.writesReachRecovered(old)
			says(t, old.run(3, "doctor"), "zk2: given-up", "inventory-outdated")
			saysNot(t, d.try("doctor", "-i", d.file), "given-up", "two-histories")

			saysNot(t, d.try("status", "-i", d.file), "foreign-server")
			old.run(0, "stop --only zk2 --yes")

			d.server("stop", 1, 3) // they need no second notice
			d.server("start", 2, 3)
			old.await("status", "zk3: given-up")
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
	says(t, d.try("recover", "--yes", "-i", d.file), "1 of 1 servers serve") // its exit status depends on the first notice
	d.await("status", "two-histories")
	says(t, d.try("restart", "--yes", "-i", d.file), "verify    every server serves\n")
	for _, port := range clientPorts {
		servers := fmt.Sprint("127.0.0.1:", port)
		d.exits(0, "znode", "set", "/before", "y", "--servers", servers)
		says(t, d.try("status", "--servers", servers), "two-histories")
	}
	says(t, old.try("doctor", "-i", old.file), "zk2: given-up", "serves the old data")
	d.server("stop", 1)
	says(t, old.run(0, "znode get /before"), "warning: zk2 reports two-histories")
}

// Servers of an earlier release know no notices.
func TestGivenUpServersOfEarlierRelease(t *testing.T) {
	d := installedDesk(t, 3, "")
	old, earlier := d.colleague(), ensemble.Released(t, "0a0c0bc3")
	d.recoverFirst("")
	for id := 2; id <= 3; id++ {
		testutil.Run(t, exec.Command(earlier, "server", "start", "--config", d.path(id, "conf/zoo.cfg")))
	}
	d.await("doctor", "its release does not know this notice")
	d.writesReachRecovered(old)

	file := d.path(1, "conf/zkctl-recovery.json") // now the notices go astray
	for _, p := range d.ports[1:] {
		must(t, os.WriteFile(file, []byte(strings.Replace(readText(t, file), fmt.Sprint(": ", p[2], ","), fmt.Sprint(": ", p[4], ","), 1)), 0o600))
	}
	d.run(0, "restart --yes")
	says(t, d.run(3, "doctor"), "zkctl recover has given up zk2, but it serves the old data")
	d.server("stop", 2, 3)
	saysNot(t, d.try("doctor", "-i", d.file), "two-histories")
}
