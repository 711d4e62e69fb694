package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
)

// The scenes in this file repeat what operators do to an ensemble that holds
// znodes, and then count the znodes.

// emptiedBesideOneBehind: two servers have the last writes. The disk of one is
// emptied while the other is down, and the third lacks the writes. The emptied
// server and the third must not serve without the writes, whether zkctl or the
// boot of the host starts them.
func emptiedBesideOneBehind(t *testing.T, w *world) {
	inv := w.inv
	h1, h2 := w.Servers[0], w.Servers[1]
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h3", "--yes")
	k := w.keep(t, w.Servers[:2])
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h1", "--only", "h2", "--yes")
	execIn(t, h2, "rm -rf /var/lib/zkctl/*/version-2")
	w.Zkctl(t, "start", "-i", inv, "--only", "h3", "--timeout", "1s") // it runs, but cannot serve alone

	r := w.Exits(t, 1, "install", "-i", inv, "--only", "h2", "--yes", "--timeout", "20s")
	says(t, r.Stderr, "h2 is empty", "there is only h3", "start h1 first")
	// This is what happens when h2 boots.
	execIn(t, h2, "/etc/init.d/zkctl-h2 start")
	for range 20 { // an election takes less time
		for _, s := range w.Status(t, inv).Servers {
			if s.State == "serving" {
				w.Verify(t, k, w.Named(t, s.Name)) // if it serves, it must have all data
			}
		}
	}

	w.OK(t, "start", "-i", inv, "--only", h1.Name) // as the error message advised
	w.Healthy(t, inv)                              // h2 copies the data
	w.OK(t, "install", "-i", inv, "--yes")
	w.verify(t, k, inv)
}

// moveData changes the base directory in the inventory, which moves all data.
func moveData(t *testing.T, w *world) {
	k := w.keep(t, w.Servers)
	inv := w.inventory(t, inventorySpec{extra: "paths: {baseDir: /srv/zk}"})
	began := time.Now()
	r := w.OK(t, "install", "-i", inv, "--yes")
	if order := w.restarts(t, began, "/srv/zk/zkdata"); len(order) != len(w.Servers) {
		t.Errorf("servers restarted in the order %q", order)
	}
	says(t, r.All(), "moving its snapshots from", "delete them when you no longer need them: rm -r")
	w.verify(t, k, inv)
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
}

// keepIDs removes a server from the inventory while it keeps running, and
// empties the disk of another one. The emptied server must not get the ID of
// the removed one.
func keepIDs(t *testing.T, w *world) {
	h := w.Servers
	write := func(without string) string {
		text := "name: e2e\nssh: {user: root}\nconfig: {tickTime: 500, initLimit: 10, syncLimit: 10, admin.enableServer: false}\nhosts:\n"
		for _, line := range []string{
			fmt.Sprintf("{name: zk1, address: %s}", h[0].Addr), fmt.Sprintf("{name: zk2, address: %s}", h[1].Addr), fmt.Sprintf("{name: zk3, address: %s}", h[2].Addr),
			fmt.Sprintf("{name: zk4, address: %s, ports: {client: 2182, quorum: 2889, election: 3889}, paths: {baseDir: /var/lib/zkctl/four, binary: %s}}", h[2].Addr, hostBinary),
		} {
			if without == "" || !strings.Contains(line, without) {
				text += "  - " + line + "\n"
			}
		}
		return testutil.TempFile(t, "hosts.yaml", text)
	}
	all := write("")
	w.SetUp().OK(t, "install", "-i", all, "--yes")
	removed := "zk1"
	if w.Healthy(t, all).Leader == removed {
		removed = "zk2"
	}
	k := w.keep(t, h)
	inv := write(removed)
	w.OK(t, "install", "-i", inv, "--yes")

	w.SetUp().OK(t, "stop", "-i", inv, "--only", "zk4", "--yes")
	execIn(t, h[2], "rm -rf /var/lib/zkctl/four/zkdata /var/lib/zkctl/four/zkdatalog")
	w.OK(t, "install", "-i", inv, "--only", "zk4", "--yes")
	wantIn(t, h[2], "4", "cat /var/lib/zkctl/four/zkdata/myid")
	w.verify(t, k, inv, h[2:]...)
}

// adopt finds the data of a stopped server that was set up by hand, and serves
// this data with --take-over.
func adopt(t *testing.T, w *world) {
	h := w.Servers[0]
	harness.CopyIn(t, h, w.Program, "/opt/zookeeper/bin/zkctl", "755")
	execIn(t, h, `mkdir -p /opt/zookeeper/conf /data/zookeeper
printf 'tickTime=500\ndataDir=/data/zookeeper\nclientPort=2181\n' >/opt/zookeeper/conf/zoo.cfg && echo 7 >/data/zookeeper/myid
/opt/zookeeper/bin/zkctl server start --config /opt/zookeeper/conf/zoo.cfg`)
	k := w.keep(t, w.Servers)
	execIn(t, h, "/opt/zookeeper/bin/zkctl server stop --config /opt/zookeeper/conf/zoo.cfg")

	inv := w.inventory(t, inventorySpec{})
	for _, args := range [][]string{{"plan", "-i", inv}, {"install", "-i", inv, "--yes"}, {"install", "-i", inv, "--yes", "--take-over"}} {
		r := w.Exits(t, 1, args...)
		says(t, r.All(), "/data/zookeeper holds ZooKeeper data of a stopped server", "id 7", "/opt/zookeeper/conf/zoo.cfg",
			"id: 7, paths: {dataDir: /data/zookeeper, dataLogDir: /data/zookeeper}", "--take-over", "--ignore-data /data/zookeeper", "nothing was changed")
	}
	inv = w.inventory(t, inventorySpec{edits: []string{"{name: h1,", "{id: 7, paths: {dataDir: /data/zookeeper, dataLogDir: /data/zookeeper}, name: h1,"}})
	w.OK(t, "install", "-i", inv, "--yes", "--take-over")
	w.verify(t, k, inv)
}
