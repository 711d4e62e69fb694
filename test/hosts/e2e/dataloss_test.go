package e2e

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// The scenes in this file repeat what operators do to an ensemble that holds
// znodes, and then count the znodes.

// kept is a set of znodes that were acknowledged.
type kept struct {
	w    *world
	root string
	n    int
}

// keep creates znodes through some of the servers.
func (w *world) keep(t *testing.T, hosts []*testbed.Host) *kept {
	t.Helper()
	conn, _ := w.Connect(t, hosts)
	defer conn.Close()
	k := &kept{w: w, root: "/kept", n: 50}
	k.create(t, conn, k.root)
	for i := range k.n {
		k.create(t, conn, fmt.Sprintf("%s/n%02d", k.root, i))
	}
	return k
}

func (k *kept) create(t *testing.T, conn *zk.Conn, path string) {
	t.Helper()
	eventually(t, "create "+path, func() error {
		_, err := conn.Create(path, nil, 0, zk.WorldACL(zk.PermAll))
		if errors.Is(err, zk.ErrNodeExists) { // an earlier attempt succeeded
			return nil
		}
		return err
	})
}

// check checks that the ensemble is healthy and every server has all znodes.
func (k *kept) check(t *testing.T, inv string, hosts []*testbed.Host) {
	t.Helper()
	k.w.Healthy(t, inv)
	for _, h := range hosts {
		k.on(t, h)
	}
}

// on checks that one server has all znodes.
func (k *kept) on(t *testing.T, h *testbed.Host) {
	t.Helper()
	conn, _ := k.w.Connect(t, []*testbed.Host{h})
	defer conn.Close()
	have := 0
	eventually(t, "an answer of "+h.Name, func() error {
		if _, err := conn.Sync("/"); err != nil {
			return err
		}
		names, _, err := conn.Children(k.root)
		if errors.Is(err, zk.ErrNoNode) {
			err = nil
		}
		have = len(names)
		return err
	})
	if have != k.n {
		t.Fatalf("%s has %d of %d acknowledged znodes", h.Name, have, k.n)
	}
}

// inventoryOf writes an inventory of some of the hosts and returns its path.
func (w *world) inventoryOf(t *testing.T, spec inventorySpec, hosts []*testbed.Host) string {
	t.Helper()
	return testutil.TempFile(t, "hosts.yaml", spec.text(hosts))
}

// growFromOne grows an ensemble from one server to three. The two new servers
// are empty, and they are a majority.
func growFromOne(t *testing.T, w *world) {
	w.bare(t)
	one, three := w.inventoryOf(t, inventorySpec{}, w.Servers[:1]), w.inventory(t, inventorySpec{})
	w.OK(t, "install", "-i", one, "--yes")
	k := w.keep(t, w.Servers[:1])
	r := w.Zkctl(t, "install", "-i", three, "--yes")
	says(t, r.Stdout, "h2 and h3", "start each server (it is empty: it copies the data from the ensemble before it votes)")
	k.check(t, three, w.Servers)
	if r.Code != 0 {
		t.Errorf("exit status %d\n%s", r.Code, r.All())
	}
	says(t, w.OK(t, "install", "-i", three, "--yes").Stdout, "nothing to do")
}

// emptiedBesideOneBehind: two servers have the last writes. The disk of one is
// emptied while the other is down, and the third lacks the writes. The emptied
// server and the third must not serve without the writes, whether zkctl or the
// boot of the host starts them.
func emptiedBesideOneBehind(t *testing.T, w *world) {
	inv := w.installed(t)
	h1, h2 := w.Servers[0], w.Servers[1]
	w.OK(t, "stop", "-i", inv, "--only", "h3", "--yes")
	k := w.keep(t, w.Servers[:2])
	w.OK(t, "stop", "-i", inv, "--only", "h1", "--only", "h2", "--yes")
	execIn(t, h2, "rm -rf /var/lib/zkctl/*/version-2")
	w.Zkctl(t, "start", "-i", inv, "--only", "h3", "--timeout", "1s") // it runs, but cannot serve alone

	r := w.Exits(t, 1, "install", "-i", inv, "--only", "h2", "--yes", "--timeout", "20s")
	says(t, r.Stderr, "h2 is empty", "there is only h3", "start h1 first")
	// This is what happens when h2 boots.
	execIn(t, h2, "/etc/init.d/zkctl-h2 start")
	for range 20 { // an election takes less time
		for _, s := range w.Status(t, inv).Servers {
			if s.State == "serving" {
				k.on(t, w.Named(t, s.Name)) // if it serves, it must have all data
			}
		}
	}

	w.OK(t, "start", "-i", inv, "--only", h1.Name) // as the error message advised
	w.Healthy(t, inv)                              // h2 copies the data
	w.OK(t, "install", "-i", inv, "--yes")
	k.check(t, inv, w.Servers)
}

// moveData changes the base directory in the inventory, which moves all data.
func moveData(t *testing.T, w *world) {
	w.installed(t)
	k := w.keep(t, w.Servers)
	defer w.each(t, func(h *testbed.Host) error {
		_, err := h.Exec(t.Context(), "sh", "-c", `for d in /proc/[0-9]*; do case $(readlink $d/exe) in /srv/zk/*) kill -9 ${d#/proc/} ;; esac; done; rm -rf /srv/zk; :`)
		return err
	})
	inv := w.inventory(t, inventorySpec{extra: "paths: {baseDir: /srv/zk}"})
	stop := w.downs(t)
	r := w.OK(t, "install", "-i", inv, "--yes")
	for _, down := range stop() {
		if strings.Contains(down, " ") {
			t.Errorf("down at once: %s", down)
		}
	}
	says(t, r.All(), "moving its snapshots from", "delete them when you no longer need them: rm -r")
	k.check(t, inv, w.Servers)
	says(t, w.OK(t, "install", "-i", inv, "--yes").Stdout, "nothing to do")
	w.OK(t, "uninstall", "-i", inv, "--delete-data", "--yes")
}

// keepIDs removes a server from the inventory while it keeps running, and
// empties the disk of another one. The emptied server must not get the ID of
// the removed one.
func keepIDs(t *testing.T, w *world) {
	w.bare(t)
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
	w.OK(t, "install", "-i", all, "--yes")
	removed := "zk1"
	if w.Healthy(t, all).Leader == removed {
		removed = "zk2"
	}
	k := w.keep(t, h)
	inv := write(removed)
	w.OK(t, "install", "-i", inv, "--yes")

	w.OK(t, "stop", "-i", inv, "--only", "zk4", "--yes")
	execIn(t, h[2], "rm -rf /var/lib/zkctl/four/zkdata /var/lib/zkctl/four/zkdatalog")
	w.OK(t, "install", "-i", inv, "--only", "zk4", "--yes")
	if id := execIn(t, h[2], "cat /var/lib/zkctl/four/zkdata/myid"); id != "4" {
		t.Errorf("zk4 has id %s", id)
	}
	k.check(t, inv, h[2:])
}

// adopt finds the data of a stopped server that was set up by hand, and serves
// this data with --take-over.
func adopt(t *testing.T, w *world) {
	w.bare(t)
	h := w.Servers[0]
	exe, err := os.Open(w.Program)
	must(t, err)
	defer exe.Close()
	_, err = h.ExecInput(t.Context(), exe, "sh", "-c", `mkdir -p /opt/zookeeper/bin /opt/zookeeper/conf /data/zookeeper && cat >/opt/zookeeper/bin/zkctl && chmod 755 /opt/zookeeper/bin/zkctl`)
	must(t, err)
	defer execIn(t, h, "rm -rf /opt/zookeeper /data/zookeeper")
	execIn(t, h, `printf 'tickTime=500\ndataDir=/data/zookeeper\nclientPort=2181\n' >/opt/zookeeper/conf/zoo.cfg && echo 7 >/data/zookeeper/myid
/opt/zookeeper/bin/zkctl server start --config /opt/zookeeper/conf/zoo.cfg`)
	k := w.keep(t, w.Servers[:1])
	execIn(t, h, "/opt/zookeeper/bin/zkctl server stop --config /opt/zookeeper/conf/zoo.cfg")

	inv := w.inventoryOf(t, inventorySpec{}, w.Servers[:1])
	for _, args := range [][]string{{"plan", "-i", inv}, {"install", "-i", inv, "--yes"}, {"install", "-i", inv, "--yes", "--take-over"}} {
		r := w.Exits(t, 1, args...)
		says(t, r.All(), "/data/zookeeper holds ZooKeeper data of a stopped server", "id 7", "/opt/zookeeper/conf/zoo.cfg",
			"id: 7, paths: {dataDir: /data/zookeeper, dataLogDir: /data/zookeeper}", "--take-over", "--ignore-data /data/zookeeper", "nothing was changed")
	}
	text := testutil.ReadFile(t, inv)
	must(t, os.WriteFile(inv, []byte(strings.Replace(string(text), "{name: h1,", "{id: 7, paths: {dataDir: /data/zookeeper, dataLogDir: /data/zookeeper}, name: h1,", 1)), 0o600))
	w.OK(t, "install", "-i", inv, "--yes", "--take-over")
	k.check(t, inv, w.Servers[:1])
	w.OK(t, "uninstall", "-i", inv, "--delete-data", "--yes")
}
