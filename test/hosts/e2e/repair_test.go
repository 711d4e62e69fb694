package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
)

// An operator without the applications' passwords recovers. The lost hosts return, and join only without their old data.
func TestRepairAfterHostsReturn(t *testing.T) {
	d := installedDesk(t, 3, deskLogins)
	d.run(0, "znode create /before x")
	d.server("stop", 2, 3)
	d.write(deskLogins, "23")
	must(t, os.Remove(d.beside("app")))
	must(t, os.WriteFile(d.path(1, "zkdata/.zkctl.source"), nil, 0o644)) // as an interrupted recovery leaves it
	d.await("doctor", "zkctl recover has not finished", 1)
	d.run(0, "recover --yes")
	d.run(0, "znode create /after x")

	d.server("start", 2, 3)
	d.write(deskLogins, "")
	writePasswords(t, d.file, "1", "app")
	says(t, d.run(1, "install --yes --revert --only zk1").All(), "were given up", "zkctl stop -i ", "hosts.yaml --revert --only zk2 --only zk3", "rejoin --force --yes")
	says(t, d.run(0, "install --yes --revert").All(), "the data of zk2 were given up", "set the data of zk3 aside")
	for id := 2; id <= 3; id++ {
		testutil.GlobOne(t, d.path(id, "zkdata/damaged-*"))
	}
	for _, p := range d.ports {
		says(t, d.exits(0, "znode", "ls", "/", "--servers", fmt.Sprint("127.0.0.1:", p[0])).All(), "before", "after")
	}
}

// The lost hosts return and get a later revision than that of the recovery, so the old inventory looks current.
func TestReturnedHostsWithLaterRevision(t *testing.T) {
	d := installedDesk(t, 3, "")
	d.recoverFirst("")
	d.server("stop", 1)
	d.write("  maxClientCnxns: 70", "1")
	d.run(3, "install --yes --revert --only zk2,zk3") // on one machine, they see the record of zk1
	d.server("start", 1)
	d.write("  maxClientCnxns: 70", "")
	d.await("doctor", "keep the data of zk1", 1)
	says(t, d.run(0, "backup --to "+t.TempDir()).All(), "zk1: make a snapshot")
	says(t, d.run(0, "install --yes --revert").All(), "the data of zk2 were given up")
	says(t, d.run(0, "znode get /after").All(), "kept")
}

// Hosts that were lost before the first write have no transaction, but could still outvote the recovered server.
func TestHostsReturnWithoutWrites(t *testing.T) {
	const keys = "tls: {managed: true}"
	d := installedDesk(t, 3, keys)
	d.recoverFirst(keys)
	d.server("start", 2, 3)
	d.write(keys, "")
	says(t, d.run(0, "install --yes --revert").All(), "the data of zk2 were given up", "3 of 3 servers serve")
	says(t, d.run(0, "znode get /after").All(), "kept")
}

// The lost hosts have their own member list, in which they are a quorum.
func TestHostsReturnWithReconfig(t *testing.T) {
	t.Parallel()
	for name, alone := range map[string]string{"standalone": "true", "leader": "false"} {
		t.Run(name, func(t *testing.T) {
			keys := "  reconfigEnabled: true\n  standaloneEnabled: " + alone + "\n" + deskLogins
			d := installedDesk(t, 3, keys)
			d.recoverFirst(keys)
			d.server("start", 2, 3)
			d.write(keys, "")
			says(t, d.run(1, "install --yes").All(), "--revert")
			says(t, d.run(0, "install --yes --revert").All(), "the data of zk2 were given up")
			d.run(0, "reconfig --yes")
			d.server("stop", 1)
			d.await("znode get /after", "kept", 1)
		})
	}
}

// The file from which a host was removed may get it again. A copy with the same text is outdated.
func TestRemovedHostIsAddedAgain(t *testing.T) {
	d := installedDesk(t, 2, "")
	stale := d.colleague()
	d.run(0, "znode create /before x")
	d.run(0, "remove zk2 --yes")
	d.run(0, "znode create /after x")
	says(t, stale.run(1, "install --yes").All(), "would be a member again", "--revert")
	d.write("", "")
	saysNot(t, d.run(0, "install --yes").All(), "outdated")
	says(t, d.exits(0, "znode", "ls", "/", "--servers", d.address(2)).All(), "before", "after")
}

func TestRepairRevertedMachines(t *testing.T) {
	d := installedDesk(t, 3, "")
	d.run(0, "znode create /a kept")
	inEach := func(id int, script string) {
		must(t, exec.Command("sh", "-ec", `cd "$0"; `+script, d.path(id, "")).Run())
	}
	for id := 1; id <= 3; id++ {
		d.server("stop", id)
		inEach(id, "mkdir copy; cp -a zkdata zkdatalog copy")
		d.run(0, "start")
	}
	d.server("stop", 1, 2, 3)
	for id := 1; id <= 3; id++ {
		inEach(id, "rm -r zkdata zkdatalog; mv copy/* .")
	}
	d.server("start", 3, 2, 1)
	for _, text := range []string{"zk1: kept-out", "zk2: kept-out", "zkctl recover"} {
		d.await("doctor", text, 1)
	}
	d.run(0, "recover --yes")
	says(t, d.run(0, "znode get /a").All(), "kept")
}

func TestFormerPasswords(t *testing.T) {
	d := installedDesk(t, 1, deskLogins)
	asApp := func(code int, version, line string) {
		t.Helper()
		file := testutil.TempFile(t, "login", "digest:app:"+passwordOf("app", version))
		d.exits(code, append(strings.Fields(line), "--auth-file", file, "--servers", d.address(1))...)
	}
	asApp(0, "1", "znode create /app x auth::cdrwa")
	writePasswords(t, d.file, "2", "app")
	says(t, d.run(0, "install --yes").All(), "the password of app changes")
	asApp(0, "2", "znode set /app y")
	asApp(6, "1", "znode set /app z")
	d.await("logs", "user=app", 1)
	saysNot(t, d.run(0, "logs").All(), hush)

	writePasswords(t, d.file, "1", "app")
	says(t, d.run(1, "install --yes").All(), "a former password of app", "--revert")
	d.run(0, "install --yes --revert")
	says(t, d.run(0, "install").All(), "nothing to do")
	asApp(0, "1", "znode set /app z")
}

func TestSecretsStayOutOfGit(t *testing.T) {
	d := newDesk(t, 1)
	git := func(args ...string) string {
		return string(testutil.Output(t, exec.Command(need.Program(t, "git", "git"), append([]string{"-C", filepath.Dir(d.file)}, args...)...)))
	}
	git("init")
	d.write("tls: {managed: true}\n"+deskLogins, "")
	writePasswords(t, d.file, "1", "admin", "app")
	says(t, d.run(0, "install --yes").All(), "git does not ignore the secret")
	git("add", "-A")
	if got := git("ls-files"); got != "admin\napp\nhosts.yaml\n" {
		t.Errorf("git has staged:\n%s", got)
	}
}

func TestClosingThePlainPort(t *testing.T) {
	d := installedDesk(t, 1, "tls: {managed: true}")
	plain := gozk.Client{Timeout: sessionTimeout}.Dial(t, d.address(1))
	eventually(t, "a read", func() error { _, _, err := plain.Get("/"); return err })
	d.write("tls: {managed: true}\nports: {secureOnly: true}", "")
	says(t, d.run(1, "install --yes").All(), "it does not use TLS", "--allow-lockout")
	plain.Close()
	d.run(0, "install --yes")
}

func TestStopWithWeights(t *testing.T) {
	d := installedDesk(t, 3, "  group.1: '1:2:3'\n  weight.3: 0")
	says(t, d.run(0, "stop --only zk1 --dry-run").All(), "does not serve after this plan")
	saysNot(t, d.run(0, "stop --only zk3 --dry-run").All(), "does not serve")
	says(t, d.run(0, "restart --dry-run").All(), "does not serve during the restart of zk1")
}

// withKeytab writes an inventory whose servers log in to each other with Kerberos.
func (d *desk) withKeytab(k *kdc.KDC, keytab string) {
	d.write(fmt.Sprintf("auth: {servers: {kerberos: true}, kerberos: {principal: 'zookeeper/{address}@ZK.TEST', keytab: %s, config: %s}}", keytab, k.Config), "")
}

func TestNewKeytabs(t *testing.T) {
	d, k := newDesk(t, 3), kdc.Start(t, kdc.Options{})
	keytab := k.Keytab("zookeeper/127.0.0.1")
	d.withKeytab(k, keytab)
	d.run(0, "install --yes")
	k.Admin("ktadd", "-k", keytab, "zookeeper/127.0.0.1")
	says(t, d.run(0, "install --yes").All(), "add the new keys")
	says(t, d.run(0, "install").All(), "nothing to do")
}

// The jobs of cron have a copy of the inventory that lacks a new member.
func TestRoutineJobsFollowMembers(t *testing.T) {
	d := newDesk(t, 2)
	all := d.ports
	inventory := func(servers int) { d.ports = all[:servers]; d.write("tls: {managed: true}", "") }
	for servers := 1; servers <= 2; servers++ {
		inventory(servers)
		d.run(0, "install --yes")
	}
	inventory(1)
	const warning = "warning: the inventory is outdated, so the members of revision 2 are used"
	says(t, d.run(0, "purge").All(), warning, "zk2")
	says(t, d.run(0, "backup --to "+t.TempDir()).All(), warning)
	says(t, d.run(0, "tls rotate --due --yes").All(), warning)
	says(t, d.run(1, "install --yes").All(), "it would undo a change of members")
	inventory(2)
	says(t, d.run(0, "install").All(), "nothing to do")
}

func TestDoctorAfterPartialRuns(t *testing.T) {
	d := installedDesk(t, 3, deskLogins)
	writePasswords(t, d.file, "2", "app")
	d.run(0, "install --yes --only zk3")
	found := d.run(3, "doctor").All()
	says(t, found, "logins-differ", "the password of app on zk1")
	saysNot(t, found, hush)
	d.run(0, "install --yes")

	d.run(0, "restart --yes --only zk1")
	saysNot(t, d.try("doctor"), "logins-differ", "run-unfinished")
	logs := testutil.Glob(t, d.path(1, "*/changes.log"), 0)
	must(t, exec.Command("sed", append([]string{"-i", "$d"}, logs...)...).Run()) // a run that is killed writes no end
	says(t, d.run(3, "doctor").All(), "run-unfinished", "zkctl restart")
}

// The older release has no logins with addauth.
func TestRollbackLocksNobodyOut(t *testing.T) {
	d := newDesk(t, 1)
	d.write("", "")
	must(t, os.WriteFile(d.file, []byte(strings.Replace(readText(t, d.file), "  fastFailover: false\n", "", 1)), 0o600))
	older := d.zkctl()
	older.Path = ensemble.Released(t, "bddf668")
	older.Exits(t, 0, "install", "--yes", "-i", d.file)
	d.run(0, "upgrade --yes")
	d.write(deskLogins, "")
	writePasswords(t, d.file, "1", "admin", "app")
	d.run(0, "install --yes")
	app := gozk.Client{Timeout: sessionTimeout}.Dial(t, d.address(1))
	must(t, app.AddAuth("digest", []byte("app:"+passwordOf("app", "1"))))

	says(t, d.run(1, "rollback --yes").All(), "it logs in with addauth", "--allow-lockout")
	says(t, d.run(0, "plan").All(), "nothing to do")
	says(t, d.run(0, "rollback --yes --allow-lockout").All(), "the older zkctl ignores these keys")
}

func TestStandaloneIgnoresLeaderServes(t *testing.T) {
	installedDesk(t, 1, "  leaderServes: 'no'").run(0, "znode create /a --timeout 20s")
}
