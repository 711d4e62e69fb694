package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
)

// A desk is an ensemble on this machine whose inventory a test rewrites.
type desk struct {
	t         *testing.T
	try       func(args ...string) string // runs zkctl, whatever its exit status
	exits     func(code int, args ...string) string
	dir, file string
	ports     [][]int // of each server: client, quorum, election, secure client, and one on which nothing listens
}

func newDesk(t *testing.T, servers int) *desk {
	need.Integration(t)
	user := newLocalUser(t)
	d := &desk{t: t, dir: user.home, file: filepath.Join(t.TempDir(), "hosts.yaml")}
	d.exits = func(code int, args ...string) string { t.Helper(); return user.exits(t, code, args...).All() }
	d.try = func(args ...string) string {
		env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.dir}
		return cli.Zkctl{Path: filepath.Join(d.dir, "bin/zkctl"), Env: env, Timeout: time.Minute}.Try(t, args...).Out
	}
	for i := range servers {
		d.ports = append(d.ports, freeport.Many(t, 5))
		t.Cleanup(func() { d.try("server", "stop", "--config", d.path(i+1, "conf/zoo.cfg")) })
	}
	return d
}

// installedDesk is newDesk after an installation with some keys in the inventory.
func installedDesk(t *testing.T, servers int, keys string) *desk {
	t.Helper()
	d := newDesk(t, servers)
	d.write(keys, "")
	d.run(0, "install --yes")
	return d
}

// deskWithLogins is installedDesk with the first passwords of admin and app.
func deskWithLogins(t *testing.T, servers int, keys string) *desk {
	t.Helper()
	d := newDesk(t, servers)
	d.write(keys, "")
	writePasswords(t, d.file, "1", "admin", "app")
	d.run(0, "install --yes")
	return d
}

func (d *desk) path(id int, name string) string {
	return filepath.Join(d.dir, fmt.Sprint("zk", id), name)
}

// write writes the inventory with more keys. The hosts whose ids are in away cannot be reached.
func (d *desk) write(keys, away string) {
	text := "name: desk\nconnection: local\npaths: {baseDir: '" + d.dir + "/{name}', binary: " + d.dir + "/bin/zkctl}\npurge: {enabled: false}\n" +
		"config:\n  preAllocSize: 64\n  fastFailover: false\n  admin.enableServer: false\n" + keys + "\nhosts:\n"
	for i, p := range d.ports {
		ports, more := fmt.Sprint("client: ", p[0]), ""
		if strings.Contains(keys, "secureOnly") {
			ports = fmt.Sprint("secureClient: ", p[3])
		} else if strings.Contains(keys, "tls:") {
			ports += fmt.Sprint(", secureClient: ", p[3])
		}
		if strings.Contains(away, fmt.Sprint(i+1)) {
			more = fmt.Sprintf(", connection: ssh, ssh: {user: nobody, port: %d}", p[4])
		}
		text += fmt.Sprintf("  - {name: zk%d, id: %[1]d, address: 127.0.0.1, ports: {%s, quorum: %d, election: %d}%s}\n", i+1, ports, p[1], p[2], more)
	}
	must(d.t, os.WriteFile(d.file, []byte(text), 0o600))
}

// run runs a command with the inventory.
func (d *desk) run(code int, line string) string {
	d.t.Helper()
	return d.exits(code, append(strings.Fields(line), "-i", d.file)...)
}

// server runs a command of zkctl server for some servers.
func (d *desk) server(line string, ids ...int) {
	d.t.Helper()
	for _, id := range ids {
		d.exits(0, append(strings.Fields("server "+line), "--config", d.path(id, "conf/zoo.cfg"))...)
	}
}

// await repeats a command until it prints a text.
func (d *desk) await(line, text string) {
	d.t.Helper()
	eventually(d.t, text, func() error {
		if out := d.try(append(strings.Fields(line), "-i", d.file)...); !strings.Contains(out, text) {
			return fmt.Errorf("zkctl %s prints:\n%s", line, out)
		}
		return nil
	})
}

const deskLogins = "auth: {superUser: admin, users: [{name: admin, password: {file: admin}}, {name: app, password: {file: app}}]}"

// An operator without the applications' passwords recovers. The lost hosts return, and join only without their old data.
func TestRepairAfterHostsReturn(t *testing.T) {
	d := deskWithLogins(t, 3, deskLogins)
	d.run(0, "znode create /before x")
	d.server("stop", 2, 3)
	d.write(deskLogins, "23")
	must(t, os.Remove(filepath.Join(filepath.Dir(d.file), "app")))
	must(t, os.WriteFile(d.path(1, "zkdata/.zkctl.source"), nil, 0o644)) // as an interrupted recovery leaves it
	d.await("doctor", "zkctl recover has not finished")
	d.run(0, "recover --yes")
	d.run(0, "znode create /after x")

	d.server("start", 2, 3)
	d.write(deskLogins, "")
	writePasswords(t, d.file, "1", "app")
	says(t, d.run(1, "install --yes --revert --only zk1"), "were given up", "stop --revert --only zk2 --only zk3", "rejoin --force --yes")
	says(t, d.run(0, "install --yes --revert"), "the data of zk2 were given up", "set the data of zk3 aside")
	if kept, err := filepath.Glob(filepath.Join(d.dir, "zk[23]/zkdata/damaged-*")); err != nil || len(kept) != 2 {
		t.Errorf("the data that were set aside: %q, %v", kept, err)
	}
	for _, p := range d.ports {
		says(t, d.exits(0, "znode", "ls", "/", "--servers", fmt.Sprint("127.0.0.1:", p[0])), "before", "after")
	}
}

// The lost hosts return and get a later revision than that of the recovery, so the old inventory looks current.
func TestReturnedHostsWithLaterRevision(t *testing.T) {
	d := installedDesk(t, 3, "")
	d.server("stop", 2, 3)
	d.write("", "23")
	d.run(0, "recover --yes")
	d.run(0, "znode create /after kept")
	d.server("stop", 1)
	d.write("  maxClientCnxns: 70", "1")
	d.run(3, "install --yes --revert --only zk2,zk3") // on one machine, they see the record of zk1
	d.server("start", 1)
	d.write("  maxClientCnxns: 70", "")
	d.await("doctor", "keep the data of zk1")
	says(t, d.run(0, "backup --to "+t.TempDir()), "zk1: make a snapshot")
	says(t, d.run(0, "install --yes --revert"), "the data of zk2 were given up")
	says(t, d.run(0, "znode get /after"), "kept")
}

// Hosts that were lost before the first write have no transaction, but could still outvote the recovered server.
func TestHostsReturnWithoutWrites(t *testing.T) {
	const keys = "tls: {managed: true}"
	d := installedDesk(t, 3, keys)
	d.server("stop", 2, 3)
	d.write(keys, "23")
	d.run(0, "recover --yes")
	d.run(0, "znode create /after kept")
	d.server("start", 2, 3)
	d.write(keys, "")
	says(t, d.run(0, "install --yes --revert"), "the data of zk2 were given up", "3 of 3 servers serve")
	says(t, d.run(0, "znode get /after"), "kept")
}

// The lost hosts have their own member list, in which they are a quorum.
func TestHostsReturnWithReconfig(t *testing.T) {
	for name, alone := range map[string]string{"standalone": "true", "leader": "false"} {
		t.Run(name, func(t *testing.T) {
			keys := "  reconfigEnabled: true\n  standaloneEnabled: " + alone + "\n" + deskLogins
			d := deskWithLogins(t, 3, keys)
			d.server("stop", 2, 3)
			d.write(keys, "23")
			d.run(0, "recover --yes")
			d.run(0, "znode create /after kept")
			d.server("start", 2, 3)
			d.write(keys, "")
			says(t, d.run(1, "install --yes"), "--revert")
			says(t, d.run(0, "install --yes --revert"), "the data of zk2 were given up")
			d.run(0, "reconfig --yes")
			d.server("stop", 1)
			d.await("znode get /after", "kept")
		})
	}
}

// The file from which a host was removed may get it again. A copy with the same text is outdated.
func TestRemovedHostIsAddedAgain(t *testing.T) {
	d := newDesk(t, 2)
	stale := *d
	stale.file = filepath.Join(t.TempDir(), "hosts.yaml")
	stale.write("", "")
	d.write("", "")
	d.run(0, "install --yes")
	d.run(0, "znode create /before x")
	d.run(0, "remove zk2 --yes")
	d.run(0, "znode create /after x")
	says(t, stale.run(1, "install --yes"), "would be a member again", "--revert")
	d.write("", "")
	saysNot(t, d.run(0, "install --yes"), "outdated")
	says(t, d.exits(0, "znode", "ls", "/", "--servers", fmt.Sprint("127.0.0.1:", d.ports[1][0])), "before", "after")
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
		d.await("doctor", text)
	}
	d.run(0, "recover --yes")
	says(t, d.run(0, "znode get /a"), "kept")
}

func TestFormerPasswords(t *testing.T) {
	d := deskWithLogins(t, 1, deskLogins)
	asApp := func(code int, version, line string) {
		t.Helper()
		file := testutil.TempFile(t, "login", "digest:app:"+passwordOf("app", version))
		d.exits(code, append(strings.Fields(line), "--auth-file", file, "--servers", fmt.Sprint("127.0.0.1:", d.ports[0][0]))...)
	}
	asApp(0, "1", "znode create /app x auth::cdrwa")
	writePasswords(t, d.file, "2", "app")
	says(t, d.run(0, "install --yes"), "the password of app changes")
	asApp(0, "2", "znode set /app y")
	asApp(6, "1", "znode set /app z")
	d.await("logs", "user=app")
	saysNot(t, d.run(0, "logs"), hush)

	writePasswords(t, d.file, "1", "app")
	says(t, d.run(1, "install --yes"), "a former password of app", "--revert")
	d.run(0, "install --yes --revert")
	says(t, d.run(0, "install"), "nothing to do")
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
	says(t, d.run(0, "install --yes"), "git does not ignore the secret")
	git("add", "-A")
	if got := git("ls-files"); got != "admin\napp\nhosts.yaml\n" {
		t.Errorf("git has staged:\n%s", got)
	}
}

func TestClosingThePlainPort(t *testing.T) {
	d := installedDesk(t, 1, "tls: {managed: true}")
	plain := gozk.Client{Timeout: sessionTimeout}.Dial(t, fmt.Sprint("127.0.0.1:", d.ports[0][0]))
	eventually(t, "a read", func() error { _, _, err := plain.Get("/"); return err })
	d.write("tls: {managed: true}\nports: {secureOnly: true}", "")
	says(t, d.run(1, "install --yes"), "it does not use TLS", "--allow-lockout")
	plain.Close()
	d.run(0, "install --yes")
}

func TestStopWithWeights(t *testing.T) {
	d := installedDesk(t, 3, "  group.1: '1:2:3'\n  weight.3: 0")
	says(t, d.run(0, "stop --only zk1 --dry-run"), "does not serve after this plan")
	saysNot(t, d.run(0, "stop --only zk3 --dry-run"), "does not serve")
	says(t, d.run(0, "restart --dry-run"), "does not serve during the restart of zk1")
}

func TestNewKeytabs(t *testing.T) {
	d := newDesk(t, 3)
	k := kdc.Start(t, kdc.Options{})
	keytab := k.Keytab("zookeeper/127.0.0.1")
	d.write(fmt.Sprintf("auth: {servers: {kerberos: true}, kerberos: {principal: 'zookeeper/{address}@ZK.TEST', keytab: %s, config: %s}}", keytab, k.Config), "")
	d.run(0, "install --yes")
	k.Admin("ktadd", "-k", keytab, "zookeeper/127.0.0.1")
	says(t, d.run(0, "install --yes"), "add the new keys")
	says(t, d.run(0, "install"), "nothing to do")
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
	says(t, d.run(0, "purge"), warning, "zk2")
	says(t, d.run(0, "backup --to "+t.TempDir()), warning)
	says(t, d.run(0, "tls rotate --due --yes"), warning)
	says(t, d.run(1, "install --yes"), "it would undo a change of members")
	inventory(2)
	says(t, d.run(0, "install"), "nothing to do")
}

func TestDoctorAfterPartialRuns(t *testing.T) {
	d := deskWithLogins(t, 3, deskLogins)
	writePasswords(t, d.file, "2", "app")
	d.run(0, "install --yes --only zk3")
	found := d.run(3, "doctor")
	says(t, found, "logins-differ", "the password of app on zk1")
	saysNot(t, found, hush)
	d.run(0, "install --yes")

	d.run(0, "restart --yes --only zk1")
	saysNot(t, d.try("doctor", "-i", d.file), "logins-differ", "run-unfinished")
	logs := testutil.Glob(t, d.path(1, "*/changes.log"), 0)
	must(t, exec.Command("sed", append([]string{"-i", "$d"}, logs...)...).Run()) // a run that is killed writes no end
	says(t, d.run(3, "doctor"), "run-unfinished", "zkctl restart")
}

// The older release has no logins with addauth.
func TestRollbackLocksNobodyOut(t *testing.T) {
	d := newDesk(t, 1)
	d.write("", "")
	must(t, os.WriteFile(d.file, []byte(strings.Replace(readText(t, d.file), "  fastFailover: false\n", "", 1)), 0o600))
	cli.Zkctl{Path: ensemble.Released(t, "bddf668"), Env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + d.dir}, Timeout: time.Minute}.Exits(t, 0, "install", "--yes", "-i", d.file)
	d.run(0, "upgrade --yes")
	d.write(deskLogins, "")
	writePasswords(t, d.file, "1", "admin", "app")
	d.run(0, "install --yes")
	app := gozk.Client{Timeout: sessionTimeout}.Dial(t, fmt.Sprint("127.0.0.1:", d.ports[0][0]))
	must(t, app.AddAuth("digest", []byte("app:"+passwordOf("app", "1"))))

	says(t, d.run(1, "rollback --yes"), "it logs in with addauth", "--allow-lockout")
	says(t, d.run(0, "plan"), "nothing to do")
	says(t, d.run(0, "rollback --yes --allow-lockout"), "the older zkctl ignores these keys")
}

func TestStandaloneIgnoresLeaderServes(t *testing.T) {
	installedDesk(t, 1, "  leaderServes: 'no'").run(0, "znode create /a --timeout 20s")
}
