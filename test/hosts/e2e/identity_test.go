package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestIdentity uses outdated and mistaken inventories, and hosts without their disks.
func TestIdentity(t *testing.T) {
	t.Parallel()
	play(t, testbed.Systemd, scene{"second ensemble", secondEnsemble, installed}, scene{"disks not mounted", disksNotMounted, 3})
	play(t, testbed.Plain, scene{"outdated inventory", outdatedInventory, 4}, scene{"wrong address", wrongAddress, 4})
}

// refused runs commands that must fail with a text, and that must not restart a server.
func (w *world) refused(t *testing.T, inv, text string, commands ...string) {
	t.Helper()
	before := w.pids(t)
	for _, command := range commands {
		says(t, w.Exits(t, 1, append(strings.Fields(command), "-i", inv)...).Stderr, text)
	}
	w.wantPIDs(t, before)
}

func outdatedInventory(t *testing.T, w *world) {
	const secret = "super:kept0out0of0the0record="
	h := w.Servers
	text := inventorySpec{config: []string{"DigestAuthenticationProvider.superDigest: " + secret}}.text(h[:3])
	inv, old := w.Write(t, "hosts.yaml", text), w.Write(t, "old.yaml", text)
	w.SetUp().OK(t, "install", "-i", inv, "--yes")
	wr := w.StartWriter(t, h[:2]...)
	w.OK(t, "replace", h[2].Name, "--address", h[3].Addr.String(), "-i", inv, "--yes")
	w.SetUp().OK(t, "leader", "move", h[2].Name, "-i", inv, "--yes")

	plan := w.Exits(t, 1, "plan", "-i", old).Stdout
	if !strings.HasPrefix(plan, "outdated inventory: it would undo revision 2, which root@") {
		t.Errorf("the plan begins with\n%s", plan)
	}
	says(t, plan, "zkctl replace "+h[2].Name)
	w.refused(t, old, "the inventory is outdated", "install -y", "start", "restart -y", "stop -y", "upgrade -y", "uninstall -y",
		"leader move -y", "tls enable -y", "reconfig -y", "remove -y "+h[0].Name, "rename -y "+h[0].Name+" other")
	says(t, w.OK(t, "purge", "-i", old).Stderr, "the members of revision 2 are used")
	w.refused(t, old, "which still runs", "install -y --revert")
	found := w.Exits(t, 3, "doctor", "-i", old).Stdout
	says(t, found, "inventory-outdated", "zkctl inventory pull root@"+h[0].Addr.String())
	saysNot(t, found, "zkctl install -i", "zkctl start")
	wr.Progress(t)
	w.verify(t, wr, inv, h[0], h[1], h[3])

	pulled := w.OK(t, "inventory", "pull", "ops@"+h[3].Addr.String()).Stdout
	saysNot(t, pulled+execIn(t, h[0], "cat /var/lib/zkctl-host/*"), "kept0out")
	withSecret := w.withEnv("ZKCTL_DIGESTAUTHENTICATIONPROVIDER_SUPERDIGEST=" + secret)
	says(t, withSecret.OK(t, "plan", "-i", w.Write(t, "pulled.yaml", pulled)).Stdout, "nothing to do")

	plain := testutil.ReadFile(t, inv)
	w.SetUp().OK(t, "tls", "enable", "-i", inv, "--yes")
	old = w.Write(t, "old.yaml", string(plain))
	says(t, w.Exits(t, 1, "plan", "-i", old).Stdout, "revision 3", "TLS would be switched off")
	says(t, w.OK(t, "plan", "-i", old, "--revert").Stdout, "revision 3", "restart")
}

func secondEnsemble(t *testing.T, w *world) {
	hosts, first := w.Servers, w.inv
	text := inventorySpec{extra: "ports: {client: 2182, quorum: 2889, election: 3889}\npaths: {baseDir: /var/lib/zkctl/second}"}.text(hosts)
	second := w.Write(t, "second.yaml", strings.Replace(text, "name: e2e", "name: second", 1))
	wr, pids := w.StartWriter(t, hosts...), w.pids(t)
	w.refused(t, w.Write(t, "same-name.yaml", text), "also named e2e", "install -y", "uninstall -y")

	w.OK(t, "install", "-i", second, "--yes")
	for _, inv := range []string{first, second} {
		says(t, w.OK(t, "plan", "-i", inv).Stdout, "nothing to do")
	}
	says(t, w.Exits(t, 1, "inventory", "pull", "root@"+hosts[0].Addr.String()).Stderr, "several ensembles")
	says(t, w.OK(t, "inventory", "pull", "root@"+hosts[0].Addr.String(), "--ensemble", "second").Stdout, "client: 2182")
	w.SetUp().OK(t, "stop", "-i", second, "--yes", "--only", hosts[0].Name)
	says(t, w.Exits(t, 3, "doctor", "-i", second).Stdout, "zkctl-second-"+hosts[0].Name)
	says(t, w.Exits(t, 1, "restart", "-i", first, "--yes", "--reboot", "--only", hosts[1].Name, "--timeout", "3s").All(), "ensemble second needs this host")
	w.SetUp().OK(t, "start", "-i", second)
	w.wantPIDs(t, pids)
	w.verify(t, wr, first, hosts...)

	w.OK(t, "restart", "-i", first, "--yes", "--reboot", "--only", hosts[1].Name)
	w.OK(t, "uninstall", "-i", first, "--yes")
	says(t, execIn(t, hosts[0], "cat /etc/profile.d/zkctl.sh"), "/var/lib/zkctl/second/conf")
	says(t, w.OK(t, "plan", "-i", second).Stdout, "nothing to do")
	w.OK(t, "uninstall", "-i", second, "--yes", "--delete-data")
	w.SetUp().OK(t, "uninstall", "-i", first, "--yes", "--delete-data")
	wantIn(t, hosts[0], "", "ls -d /var/lib/zkctl-host /etc/profile.d/zkctl.sh /etc/systemd/system/zkctl-* 2>/dev/null; :")
}

func wrongAddress(t *testing.T, w *world) {
	h := w.Servers
	inventory := func(name string, a, b *testbed.Host) string {
		return w.Write(t, name, fmt.Sprintf("ssh: {user: root}\nconfig: {tickTime: 500}\nhosts: [{name: zk1, address: %s}, {name: zk2, address: %s}]\n", a.Addr, b.Addr))
	}
	production, staging, mistaken := inventory("production.yaml", h[0], h[1]), inventory("staging.yaml", h[2], h[3]), inventory("mistaken.yaml", h[2], h[1])
	w.SetUp().OK(t, "install", "-i", production, "--yes")
	w.SetUp().OK(t, "install", "-i", staging, "--yes")
	w.OK(t, "backup", "-i", production, "--to", w.Dir)
	backups := testutil.Glob(t, filepath.Join(w.Dir, "*.tar.gz"), 0)
	w.OK(t, "backup", "-i", staging, "--to", w.Dir, "--keep", "1")
	if _, err := os.Stat(backups[0]); err != nil {
		t.Fatalf("the backup of the other ensemble: %v", err)
	}
	w.refused(t, mistaken, "different ensembles", "restore -y "+backups[0], "uninstall -y", "uninstall -y --only zk2 --revert", "install -y", "stop -y", "purge", "backup --to .")
	says(t, w.Zkctl(t, "doctor", "-i", mistaken).Stdout, "inventory-mismatch")
}

func disksNotMounted(t *testing.T, w *world) {
	hosts := w.Servers
	const mount = "mkdir -p /var/lib/zkctl/disk /data && mount --bind /var/lib/zkctl/disk /data"
	harness.ExecAll(t, hosts, mount)
	inv := w.install(t, inventorySpec{extra: "paths: {baseDir: /data/zk, binary: " + hostBinary + "}"})
	kept := w.keep(t, hosts)
	w.SetUp().OK(t, "stop", "-i", inv, "--yes")
	harness.ExecAll(t, hosts, "umount /data")
	w.refused(t, inv, "/data, which is not mounted", "install -y", "plan", "uninstall -y --delete-data")
	found := w.Exits(t, 4, "doctor", "-i", inv).Stdout
	says(t, found, "data-missing", "mount -a")
	saysNot(t, found, "zkctl install", "zkctl start")

	harness.ExecAll(t, hosts[:2], mount)
	w.refused(t, inv, "/data, which is not mounted", "install -y")
	wantIn(t, hosts[2], "", "ls /data")
	execIn(t, hosts[2], mount)
	w.OK(t, "start", "-i", inv)
	w.verify(t, kept, inv, hosts...)
}
