package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/testbed"
)

// statusWords runs the commands that an on-call operator uses.
func statusWords(t *testing.T, w *world) {
	inv := w.inv
	leader := w.Leader(t, inv)
	r := w.OK(t, "status", "-i", inv)
	for _, h := range w.Servers {
		says(t, r.Stdout, h.Name, h.Addr.String())
	}
	says(t, r.Stdout, "leader", "follower")
	servers := hostclient.Addresses(w.Servers)
	w.OK(t, "status", "--servers", strings.Join(servers, ","))

	says(t, w.OK(t, "leader", "-i", inv).Stdout, leader.Name, leader.Addr.String()+":2181")
	says(t, w.OK(t, "leader", "--servers", strings.Join(servers, ",")).Stdout, leader.Addr.String()+":2181")

	r = w.OK(t, "4lw", "-i", inv, "srvr")
	says(t, r.Stdout, "Zookeeper version:", "Mode: leader", "Mode: follower")
	if r = w.OK(t, "4lw", "--servers", servers[0], "ruok"); strings.TrimSpace(r.Stdout) != "imok" {
		t.Errorf("ruok: %q", r.Stdout)
	}
	says(t, w.OK(t, "4lw", "-i", inv, "mntr").Stdout, "zk_server_state\tleader", "zk_synced_followers\t2")
	w.checkWatches(t, inv)
	w.checkDegraded(t, inv)
}

// checkWatches lists a watch. The default whitelist hides it, so zkctl asks the AdminServers over SSH.
func (w *world) checkWatches(t *testing.T, inv string) {
	t.Helper()
	conn, _ := w.Connect(t, w.Servers)
	defer conn.Close()
	_, _, _, err := conn.ChildrenW("/zookeeper")
	must(t, err)
	says(t, w.OK(t, "watches", "-i", inv, "/zookeeper").Stdout, fmt.Sprintf("0x%x", conn.SessionID()), "children")
}

// checkDegraded disconnects servers and checks the output of status and leader.
func (w *world) checkDegraded(t *testing.T, inv string) {
	t.Helper()
	follower := w.Others(w.Leader(t, inv))[0]
	must(t, follower.Unplug(t.Context()))
	r := w.degraded(t, "status", inv)
	says(t, r.Stdout, follower.Name, "unreachable")
	w.degraded(t, "leader", inv)
	must(t, w.Others(follower)[1].Unplug(t.Context()))
	w.awaitExit(t, 4, "status", "-i", inv, "--timeout", "1s")
	w.Exits(t, 4, "leader", "-i", inv, "--timeout", "1s")
	w.Exits(t, 1, "4lw", "--timeout", "1s", "-i", inv, "ruok")
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
	w.Exits(t, 2, "status", "--no-such-flag")
	w.Exits(t, 2, "statsu")
}

// purgeAndSchedule creates old files and purges them by hand, by the schedule
// itself and from the controller.
func purgeAndSchedule(t *testing.T, w *world) {
	// With snapCount 100, a snapshot is due after 200 transactions.
	inv := w.inventory(t, inventorySpec{config: []string{"snapCount: 100"}, extra: `purge: {keep: 3, keepFor: 0, schedule: "03:30"}`})
	history := w.inventory(t, inventorySpec{config: []string{"snapCount: 100"}, extra: `purge: {keep: 3, schedule: "03:30"}`}) // it keeps 48 hours by default
	w.SetUp().OK(t, "install", "-i", history, "--yes")
	w.Healthy(t, inv)
	w.makeSnapshots(t, w.Servers[:1], 5)

	h := w.Servers[0]
	w.runSchedule(t, h)
	w.OK(t, "purge", "-i", history)
	execIn(t, h, ". /etc/profile.d/zkctl.sh && zkctl purge && cp /etc/zkctl/zoo.cfg /tmp/copy.cfg && zkctl purge --config /tmp/copy.cfg")
	if n := snapshots(t, h); n <= 5 {
		t.Errorf("%d snapshots are left in spite of keepFor", n)
	}
	w.SetUp().OK(t, "install", "-i", inv, "--yes")
	one := *w
	one.Servers = w.Servers[:1]
	untouched := one.untouched(t)
	r := w.OK(t, "purge", "-i", inv, "--dry-run")
	says(t, r.All(), "h1", "h2", "h3", "would purge", "iB ") // the size has a unit
	says(t, execIn(t, h, hostBinary+" purge --config /etc/zkctl/zoo.cfg --dry-run"), "/version-2/snapshot.", "bytes")
	untouched("purge --dry-run")
	w.runSchedule(t, h)
	awaitIn(t, h, `[ $(ls `+dataDir+`/version-2/snapshot.* | wc -l) = 3 ]`)
	w.OK(t, "purge", "-i", inv, "--keep", "3")
	for _, h := range w.Servers {
		if n := snapshots(t, h); n != 3 {
			t.Errorf("%s: %d snapshots after the purge", h.Name, n)
		}
	}
	w.Exits(t, 2, "purge", "-i", inv, "--keep", "2")
	w.purgeWhileDiskFills(t, h)
	w.survivesPurge(t, inv)
}

// purgeWhileDiskFills leaves a tenth of a host's disk free. The server must find the schedule that install has written,
// and keep as many snapshots as that.
func (w *world) purgeWhileDiskFills(t *testing.T, h *testbed.Host) {
	t.Helper()
	const versions, filler = "/var/lib/zkctl/zkdata/version-2", "/var/lib/filler"
	before := strings.Fields(execIn(t, h, "echo "+versions+"/snapshot.*"))
	execIn(t, h, `set -- $(df -B1 --output=used,avail /var/lib | tail -n 1); fallocate -l $(($2 - ($1 + $2) / 10)) `+filler)
	defer execIn(t, h, "rm "+filler)
	conn, _ := w.Connect(t, w.Servers)
	defer conn.Close()
	eventually(t, "a purge ahead of the schedule", func() error {
		for range 50 {
			_, err := conn.Set("/p000000", nil, -1)
			must(t, err)
		}
		now := strings.Fields(execIn(t, h, "echo "+versions+"/snapshot.*"))
		if len(now) < 3 {
			t.Fatalf("only %v are left", now)
		}
		if slices.ContainsFunc(before, func(old string) bool { return slices.Contains(now, old) }) {
			return fmt.Errorf("snapshots %v, before %v", now, before)
		}
		return nil
	})
}

func snapshots(t *testing.T, h *testbed.Host) int {
	t.Helper()
	n, err := strconv.Atoi(execIn(t, h, `ls /var/lib/zkctl/zkdata/version-2/snapshot.* 2>/dev/null | wc -l`))
	must(t, err)
	return n
}

// runSchedule runs the purge of a host in the same way as its schedule does.
func (w *world) runSchedule(t *testing.T, h *testbed.Host) {
	t.Helper()
	if w.flavour == testbed.Systemd {
		says(t, execIn(t, h, "systemctl list-timers --no-pager"), "zkctl-"+h.Name+"-purge.timer", "03:3")
		execIn(t, h, "systemctl start zkctl-"+h.Name+"-purge.service")
		return
	}
	// The line in the crontab has minute, hour, day, month, weekday, user and
	// command.
	line := execIn(t, h, `grep ^30 /etc/cron.d/zkctl-$1-purge`, h.Name)
	f := strings.SplitN(line, " ", 7)
	if len(f) != 7 || f[1] != "3" {
		t.Fatalf("cron's line is %q", line)
	}
	execIn(t, h, `cd / && exec runuser -u "$1" -- /bin/sh -c "$2"`, f[5], f[6])
	// Check that cron is running and accepts the file.
	execIn(t, h, `f=/etc/cron.d/zkctl-$1-purge; stat -c '%U %a' $f | grep -q '^root 644$' && pgrep -x cron`, h.Name)
}

// survivesPurge restarts a server with the files that the purge left.
func (w *world) survivesPurge(t *testing.T, inv string) {
	t.Helper()
	h := w.Others(w.Leader(t, inv))[0]
	w.SetUp().OK(t, "restart", "-i", inv, "--only", h.Name, "--yes")
	w.Healthy(t, inv)
	w.OK(t, "znode", "stat", "/p000000", "--servers", h.Addr.String())
}

// loginProfile logs in to a host and uses zkctl there.
func (w *world) loginProfile(t *testing.T) {
	t.Helper()
	h := w.Servers[1]
	for _, words := range []string{"zkctl version", "zkctl server status", "zkctl status --servers 127.0.0.1", "ls $ZOOCFGDIR/$ZOOCFG"} {
		r := w.Sh(t, shellquote.Words("ssh", "-F", w.SSHConfig(), testbed.SudoUser+"@"+h.Name, "bash -lc '"+words+"'"))
		if r.Code != 0 && (r.Code != 3 || !strings.HasPrefix(words, "zkctl status")) {
			t.Errorf("%s at a login: exit status %d\n%s", words, r.Code, r.All())
		}
	}
}

// hasOneLog checks that the server of a host has exactly one log.
func hasOneLog(t *testing.T, h *testbed.Host) {
	t.Helper()
	says(t, execIn(t, h, `cat /var/log/zkctl/zookeeper.log`), "level=INFO")
	wantIn(t, h, "zookeeper", `stat -c %U /var/log/zkctl/zookeeper.log`)
	execIn(t, h, "test ! -e "+dataDir+"/zkctl.log")
}

// makeSnapshots writes until each of some servers has more than n snapshots.
func (w *world) makeSnapshots(t *testing.T, hosts []*testbed.Host, n int) {
	t.Helper()
	conn, _ := w.Connect(t, w.Servers)
	defer conn.Close()
	for i := 0; slices.ContainsFunc(hosts, func(h *testbed.Host) bool { return snapshots(t, h) <= n }); i++ {
		gozk.Create(t, conn, fmt.Sprintf("/p%06d", i), "", 0)
	}
}
