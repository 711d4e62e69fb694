package operators

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// A layout says where the two ensembles are. prod is on the first three hosts.
type layout struct {
	prod, staging settings
	offset        int // index of the first host of staging

	mu      sync.Mutex
	dir     string         // for saved
	adopted *sheet         // what zkctl adopt has printed for prod; nil if zkctl has installed it
	saved   *testbed.Saved // the hosts after the installation, which all seeds with this layout start from
}

// usual has the default ports and directories.
func usual(name, hostPrefix string, listenAll bool) settings {
	return settings{name: name, hostPrefix: hostPrefix, dir: "zkctl", binary: "/usr/local/bin/zkctl", listenAll: listenAll}
}

// second has other ports and directories.
func second(hostPrefix, binary string, listenAll bool) settings {
	return settings{name: "staging", hostPrefix: hostPrefix, dir: "second", binary: "/usr/local/bin/" + binary, portOffset: 10, listenAll: listenAll}
}

func layouts() []*layout {
	return []*layout{
		{prod: usual("", "zk", true), staging: usual("", "zk", true), offset: 3},
		{prod: usual("", "zk", false), staging: usual("", "st", false), offset: 3},
		{prod: usual("app", "zk", false), staging: usual("app", "zk", true), offset: 3},
		{prod: usual("prod", "zk", true), staging: usual("staging", "zk", false), offset: 3},
		{prod: usual("prod", "zk", true), staging: second("zk", "zkctl", true), offset: 0},
		{prod: usual("", "zk", false), staging: second("st", "zkctl", true), offset: 0},
		{prod: usual("", "zk", true), staging: second("zk", "zkctl-second", false), offset: 1},
		{prod: usual("prod", "zk", false), staging: second("st", "zkctl", false), offset: 1},
		{prod: usual("prod", "zk", false), staging: second("zk", "zkctl", true), offset: 2},
		{prod: usual("prod", "zk", true), staging: second("st", "zkctl-second", true), offset: 2},
	}
}

// setUp boots hosts on which both ensembles are installed.
func (w *world) setUp() {
	choices := w.tools.layouts
	if w.adopted() {
		choices = w.tools.adopted
	}
	if w.secured() {
		choices = w.tools.secured
	}
	l := pick(w, choices)
	// ssh does not look for its files in $HOME.
	w.write("bin/ssh", "#!/bin/sh\nexec /usr/bin/ssh -F ~/.ssh/config -o BatchMode=yes -o ConnectTimeout=3 \"$@\"\n")
	must(w.t, os.Chmod(filepath.Join(w.dir, "bin/ssh"), 0o755))
	must(w.t, os.Mkdir(filepath.Join(w.dir, backupDir), 0o755))
	w.boot(l, w.installed(l))
	for _, c := range w.clusters {
		w.tell("%s has the inventory %s", c.label, c.current().oneLine())
	}
	w.awaitWhole(w.clusters[:]...)
}

// awaitWhole waits until all members serve.
func (w *world) awaitWhole(clusters ...*cluster) {
	deadline := time.Now().Add(fixture.Patience)
	for w.check(clusters...); slices.ContainsFunc(clusters, func(c *cluster) bool { return !c.view.whole }); w.check(clusters...) {
		if time.Now().After(deadline) {
			w.fail("the ensembles do not serve after their hosts have booted")
		}
	}
}

// installed returns the disks of a layout. The first seed that needs them installs the ensembles.
func (w *world) installed(l *layout) *testbed.Saved {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.saved != nil {
		w.copySecrets(l.dir, w.dir)
		return l.saved
	}
	w.createSecrets()
	w.boot(l, nil)
	order := w.clusters
	if w.adopted() { // install refuses a host with the data of Apache ZooKeeper
		slices.Reverse(order[:])
	}
	for _, c := range order {
		w.each(w.members(c), func(h *host) error { return w.provide(c, h) })
		if c.apache != "" {
			l.adopted = w.adopt(c)
			c.versions[0] = l.adopted
		}
		if r := w.zkctl(c, c.current(), "install"); r.outcome != done {
			w.fail("%s cannot be installed from %s", c.label, c.current().oneLine())
		}
	}
	for _, wr := range slices.Concat(w.clusters[0].writers, w.clusters[1].writers) {
		wr.loop.Load().Leave()
	}
	w.copySecrets(w.dir, l.dir)
	var err error
	l.saved, err = w.fixture.Save(w.t.Context(), l.dir)
	must(w.t, errors.Join(err, w.fixture.Close()))
	w.fixture.Servers = nil // they have no logs to print
	return l.saved
}

// boot makes the testbed, and starts the writers.
func (w *world) boot(l *layout, from *testbed.Saved) {
	const spares = 3
	w.fixture = fixture.Boot(w.t, testbed.Options{
		Hosts: l.offset + 3 + spares, Spare: spares, From: from, Prepare: w.tools.prepare,
		Dir: diskDir(w.t), DiskSize: 8 << 30, NoSync: true,
	}).Case(w.t)
	w.fixture.Dir, w.fixture.Log = w.dir, &w.log
	w.hosts, w.twins = nil, l.prod.dir == l.staging.dir
	for i, h := range w.fixture.Hosts() {
		w.hosts = append(w.hosts, &host{Host: h, index: i, used: h.On()})
	}
	w.clusters = [2]*cluster{{label: "prod", settings: l.prod}, {label: "staging", settings: l.staging}}
	for i, c := range w.clusters {
		c.ledger = newLedger()
		c.versions = []*sheet{w.firstSheet(c, w.hosts[i*l.offset:][:3])}
	}
	if l.adopted != nil {
		w.clusters[0].versions[0] = l.adopted
	}
	w.startWriters()
}

// provide puts the operator's zkctl on a host that has none, as a package would. An upload over SSH takes more CPU time than
// most commands, so only upgrades and some installations make one.
func (w *world) provide(c *cluster, h *host) error {
	root, err := h.Root()
	if err != nil {
		return err
	}
	if _, err := os.Stat(root + c.binary); err == nil {
		return nil
	}
	return os.WriteFile(root+c.binary, w.tools.programs[w.release], 0o755)
}
