package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestIdentity uses outdated and mistaken inventories, and hosts without their disks.
func TestIdentity(t *testing.T) {
	testutil.Long(t, "it needs a fourth host")
	t.Parallel()
	bootHosts(t, testbed.Systemd, 4).playBare(t, []scene{
		{name: "outdated inventory", run: outdatedInventory},
		{name: "second ensemble", run: secondEnsemble},
		{name: "wrong address", run: wrongAddress},
		{name: "disks not mounted", run: disksNotMounted},
	})
}

// file writes a file in the directory of the scene, and returns its path.
func (w *world) file(t *testing.T, name, text string) string {
	t.Helper()
	return testutil.WriteFile(t, filepath.Join(w.dir, name), text, 0o600)
}

// refused runs commands that must fail with a text, and that must not restart a server.
func (w *world) refused(t *testing.T, inv, text string, commands ...string) {
	t.Helper()
	before := w.pids(t)
	for _, command := range commands {
		says(t, w.exits(t, 1, append(strings.Fields(command), "-i", inv)...).stderr, text)
	}
	w.wantPIDs(t, before)
}

func outdatedInventory(t *testing.T, w *world) {
	const secret = "super:kept0out0of0the0record="
	h := w.hosts()
	text := inventorySpec{config: []string{"DigestAuthenticationProvider.superDigest: " + secret}}.text(h[:3])
	inv, old := w.file(t, "hosts.yaml", text), w.file(t, "old.yaml", text)
	w.ok(t, "install", "-i", inv, "--yes")
	wr := w.startWriterOn(t, h[:2])
	w.ok(t, "replace", h[2].Name, "--address", h[3].Addr.String(), "-i", inv, "--yes")
	w.ok(t, "leader", "move", h[2].Name, "-i", inv, "--yes")

	plan := w.exits(t, 1, "plan", "-i", old).stdout
	if !strings.HasPrefix(plan, "outdated inventory: it would undo revision 2, which root@") {
		t.Errorf("the plan begins with\n%s", plan)
	}
	says(t, plan, "zkctl replace "+h[2].Name)
	w.refused(t, old, "the inventory is outdated", "install -y", "start", "restart -y", "stop -y", "upgrade -y", "uninstall -y",
		"leader move -y", "tls enable -y", "reconfig -y", "remove -y "+h[0].Name, "rename -y "+h[0].Name+" other")
	says(t, w.ok(t, "purge", "-i", old).stderr, "the members of revision 2 are used")
	w.refused(t, old, "which still runs", "install -y --revert")
	found := w.exits(t, 3, "doctor", "-i", old).stdout
	says(t, found, "inventory-outdated", "zkctl inventory pull root@"+h[0].Addr.String())
	saysNot(t, found, "zkctl install -i", "zkctl start")
	wr.Progress(t)
	wr.checkOn(t, inv, []*testbed.Host{h[0], h[1], h[3]})

	pulled := w.ok(t, "inventory", "pull", "ops@"+h[3].Addr.String()).stdout
	saysNot(t, pulled+execIn(t, h[0], "cat /var/lib/zkctl-host/*"), "kept0out")
	cmd := w.command(t.Context(), "plan", "-i", w.file(t, "pulled.yaml", pulled))
	cmd.Env = append(cmd.Env, "ZKCTL_DIGESTAUTHENTICATIONPROVIDER_SUPERDIGEST="+secret)
	says(t, w.run(t, cmd, "plan with the pulled inventory").stdout, "nothing to do")

	plain := testutil.ReadFile(t, inv)
	w.ok(t, "tls", "enable", "-i", inv, "--yes")
	old = w.file(t, "old.yaml", string(plain))
	says(t, w.exits(t, 1, "plan", "-i", old).stdout, "revision 3", "TLS would be switched off")
	says(t, w.ok(t, "plan", "-i", old, "--revert").stdout, "revision 3", "restart")
}

func secondEnsemble(t *testing.T, w *world) {
	hosts := w.hosts()[:3]
	first := w.file(t, "first.yaml", inventorySpec{}.text(hosts))
	text := inventorySpec{extra: "ports: {client: 2182, quorum: 2889, election: 3889}\npaths: {baseDir: /var/lib/zkctl/second}"}.text(hosts)
	second := w.file(t, "second.yaml", strings.Replace(text, "name: e2e", "name: second", 1))
	w.ok(t, "install", "-i", first, "--yes")
	wr, pids := w.startWriterOn(t, hosts), w.pids(t)
	w.refused(t, w.file(t, "same-name.yaml", text), "also named e2e", "install -y", "uninstall -y")

	w.ok(t, "install", "-i", second, "--yes")
	for _, inv := range []string{first, second} {
		says(t, w.ok(t, "plan", "-i", inv).stdout, "nothing to do")
	}
	says(t, w.exits(t, 1, "inventory", "pull", "root@"+hosts[0].Addr.String()).stderr, "several ensembles")
	says(t, w.ok(t, "inventory", "pull", "root@"+hosts[0].Addr.String(), "--ensemble", "second").stdout, "client: 2182")
	w.ok(t, "stop", "-i", second, "--yes", "--only", hosts[0].Name)
	says(t, w.exits(t, 3, "doctor", "-i", second).stdout, "zkctl-second-"+hosts[0].Name)
	w.ok(t, "start", "-i", second)
	w.wantPIDs(t, pids)
	wr.checkOn(t, first, hosts)

	w.ok(t, "uninstall", "-i", first, "--yes")
	says(t, execIn(t, hosts[0], "cat /etc/profile.d/zkctl.sh"), "/var/lib/zkctl/second/conf")
	says(t, w.ok(t, "plan", "-i", second).stdout, "nothing to do")
	w.ok(t, "uninstall", "-i", second, "--yes", "--delete-data")
	w.ok(t, "uninstall", "-i", first, "--yes", "--delete-data")
	if left := execIn(t, hosts[0], "ls -d /var/lib/zkctl-host /etc/profile.d/zkctl.sh /etc/systemd/system/zkctl-* 2>/dev/null; :"); left != "" {
		t.Errorf("uninstall left %s", left)
	}
}

func wrongAddress(t *testing.T, w *world) {
	h := w.hosts()
	inventory := func(name string, a, b *testbed.Host) string {
		return w.file(t, name, fmt.Sprintf("ssh: {user: root}\nconfig: {tickTime: 500}\nhosts: [{name: zk1, address: %s}, {name: zk2, address: %s}]\n", a.Addr, b.Addr))
	}
	production, staging, mistaken := inventory("production.yaml", h[0], h[1]), inventory("staging.yaml", h[2], h[3]), inventory("mistaken.yaml", h[2], h[1])
	w.ok(t, "install", "-i", production, "--yes")
	w.ok(t, "install", "-i", staging, "--yes")
	w.ok(t, "backup", "-i", production, "--to", w.dir)
	backups := testutil.Glob(t, filepath.Join(w.dir, "*.tar.gz"), 0)
	w.ok(t, "backup", "-i", staging, "--to", w.dir, "--keep", "1")
	if _, err := os.Stat(backups[0]); err != nil {
		t.Fatalf("the backup of the other ensemble: %v", err)
	}
	w.refused(t, mistaken, "different ensembles", "restore -y "+backups[0], "uninstall -y", "uninstall -y --only zk2 --revert", "install -y", "stop -y", "purge", "backup --to .")
	says(t, w.zkctl(t, "doctor", "-i", mistaken).stdout, "inventory-mismatch")
}

func disksNotMounted(t *testing.T, w *world) {
	hosts := w.hosts()[:3]
	mount := func(hosts ...*testbed.Host) {
		for _, h := range hosts {
			execIn(t, h, "mkdir -p /var/lib/zkctl/disk /data && mount --bind /var/lib/zkctl/disk /data")
		}
	}
	mount(hosts...)
	inv := w.file(t, "hosts.yaml", inventorySpec{extra: "paths: {baseDir: /data/zk, binary: " + hostBinary + "}"}.text(hosts))
	w.ok(t, "install", "-i", inv, "--yes")
	kept := w.keep(t, hosts)
	w.ok(t, "stop", "-i", inv, "--yes")
	for _, h := range hosts {
		execIn(t, h, "umount /data")
	}
	w.refused(t, inv, "/data, which is not mounted", "install -y", "plan", "uninstall -y --delete-data")
	found := w.exits(t, 4, "doctor", "-i", inv).stdout
	says(t, found, "data-missing", "mount -a")
	saysNot(t, found, "zkctl install", "zkctl start")

	mount(hosts[:2]...)
	w.refused(t, inv, "/data, which is not mounted", "install -y")
	if left := execIn(t, hosts[2], "ls /data"); left != "" {
		t.Errorf("the root file system has %s in place of the disk", left)
	}
	mount(hosts[2])
	w.ok(t, "start", "-i", inv)
	kept.check(t, inv, hosts)
}
