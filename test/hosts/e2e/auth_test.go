package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/testbed"
)

// hush is in every password of these tests, and must be in no output.
const hush = "hush-hush"

// authSection has a placeholder for more keys of the user kafka.
const authSection = `tls: {managed: true}
auth:
  superUser: admin
  required: true
  users:
    - {name: admin, password: {file: admin}}
    - {name: kafka, password: {command: cat kafka}%s}
  servers: {password: {file: servers}}
  acls:
    - {path: /app, acl: [sasl:kafka:cdrwa]}
    - {path: /app/public, acl: [sasl:kafka:cdrwa, world:anyone:r]}`

// writePasswords writes a file for each name beside an inventory.
func writePasswords(t *testing.T, inv, version string, names ...string) {
	t.Helper()
	for _, name := range names {
		must(t, os.WriteFile(filepath.Join(filepath.Dir(inv), name), []byte(passwordOf(name, version)+"\n"), 0o600))
	}
}

func passwordOf(name, version string) string { return name + `"\; ä:` + hush + version }

// TestSecureRunningEnsemble switches logins and TLS on while a client with credentials writes. Then it replaces all passwords.
func TestSecureRunningEnsemble(t *testing.T) {
	w := boot(t, testbed.Plain, installed)
	inv := w.inv
	stranger, _ := w.Connect(t, w.Servers)
	for _, znode := range []string{"/app", "/app/a", "/app/a/b", "/app/public", "/app/public/c"} {
		gozk.Create(t, stranger, znode, "", 0)
	}
	w.Login = "kafka:" + passwordOf("kafka", "1")
	wr := w.StartWriter(t)
	rewrite := func(kafka string) {
		must(t, os.WriteFile(inv, []byte(inventorySpec{extra: fmt.Sprintf(authSection, kafka)}.text(w.Servers)), 0o600))
	}
	run := func(code int, args ...string) string {
		t.Helper()
		r := w.Exits(t, code, append(args, "-i", inv)...)
		saysNot(t, r.All(), hush)
		return r.All()
	}
	processes := w.watchProcesses(t)

	rewrite("")
	writePasswords(t, inv, "1", "admin", "kafka")
	says(t, run(1, "install", "--yes"), "nothing was changed", "check logins this machine: the password of the servers")
	writePasswords(t, inv, "1", "servers")
	var report struct {
		Plan struct {
			LockedOut []struct{ Session, Login string }
		}
	}
	must(t, json.Unmarshal([]byte(w.OK(t, "plan", "-i", inv, "-o", "json").Stdout), &report))
	session := fmt.Sprintf("%#x", uint64(stranger.SessionID()))
	if got := fmt.Sprint(report.Plan.LockedOut); got != "[{"+session+" none}]" {
		t.Errorf("locked out: %s, want only %s", got, session)
	}
	says(t, run(0, "plan", "--diff"), session, "znodes that change: 3", "znodes that change: 2", "accept nothing else; new login between the servers, step 3 of 3")
	says(t, run(1, "install", "--yes"), "stopped, because these clients would be locked out", session, "--allow-lockout")
	eventually(t, "a read without a login", func() error { _, _, err := stranger.Get("/app/a"); return err })
	stranger.Close()
	run(0, "install", "--yes")
	says(t, run(0, "install"), "nothing to do")
	wr.Progress(t)
	w.checkClosed(t)

	writePasswords(t, inv, "2", "admin", "kafka", "servers")
	before := w.pids(t)
	says(t, run(1, "install", "--yes"), "its password is dropped", "sasl:kafka")
	w.wantPIDs(t, before)
	must(t, os.WriteFile(filepath.Join(filepath.Dir(inv), "former"), []byte(passwordOf("kafka", "1")), 0o600))
	rewrite(", previousPassword: {file: former}")
	says(t, run(0, "install", "--yes"), "step 3 of 3: drop the former one")
	says(t, run(0, "install"), "nothing to do")
	wr.Progress(t)

	w.Login = "kafka:" + passwordOf("kafka", "2")
	w.verify(t, wr, inv)
	w.changeUsers(t, inv, rewrite)
	w.checkSecrets(t, processes())
	for _, name := range []string{"kafka", "servers"} {
		must(t, os.Remove(filepath.Join(filepath.Dir(inv), name)))
	}
	run(0, "restart", "--yes", "--only", w.Others(w.Leader(t, inv))[0].Name)
	run(0, "uninstall", "--yes")
	harness.ExecAll(t, w.Servers, "test ! -e /etc/zkctl/managed-auth")
}

// changeUsers adds a user, changes its password and removes it, while no server restarts.
func (w *world) changeUsers(t *testing.T, inv string, rewrite func(kafka string)) {
	t.Helper()
	const former = ", previousPassword: {file: former}"
	starts := func() string { return execIn(t, w.Servers[0], "grep -c 'msg=started' /var/log/zkctl/zookeeper.log") }
	before, guest := starts(), *w
	install := func(code int, more string, flags ...string) string {
		t.Helper()
		rewrite(former + more)
		r := w.Exits(t, code, append([]string{"install", "-i", inv, "--yes"}, flags...)...)
		saysNot(t, r.All(), hush, "restart server", "restart each")
		return r.All()
	}
	const added = "}\n    - {name: guest, password: {file: guest}"
	writePasswords(t, inv, "1", "guest")
	says(t, install(0, added), "without a restart")
	says(t, install(0, added), "nothing to do")
	guest.Login = "guest:" + passwordOf("guest", "1")
	conn, _ := guest.Connect(t, w.Servers)
	defer conn.Close()
	eventually(t, "a read of the new user", func() error { _, _, err := conn.Get("/app/public/c"); return err })
	writePasswords(t, inv, "2", "guest")
	says(t, install(1, added), "its password is dropped", "sasl:guest")
	install(0, added, "--allow-lockout")
	if _, _, err := conn.Get("/app/public/c"); err == nil {
		t.Error("the former password still works")
	}
	conn.Close()
	install(0, "", "--allow-lockout", "--revert")
	if starts() != before {
		t.Error("a server has restarted")
	}
}

// checkClosed checks the ACLs, and that each server refuses a client without a login.
func (w *world) checkClosed(t *testing.T) {
	t.Helper()
	kafka, _ := w.Connect(t, w.Servers)
	defer kafka.Close()
	for znode, want := range map[string]string{"/app/a/b": "[{31 sasl kafka}]", "/app/public/c": "[{31 sasl kafka} {1 world anyone}]", "/": "[{31 world anyone}]"} {
		if list, _, err := kafka.GetACL(znode); err != nil || fmt.Sprint(list) != want {
			t.Errorf("ACL of %s: %v, %v; want %s", znode, list, err, want)
		}
	}
	for _, h := range w.Servers {
		if r := w.Zkctl(t, "znode", "get", "--servers", h.Addr.String(), "/app/public/c"); r.Code == 0 {
			t.Errorf("%s serves a client without a login", h.Name)
		}
	}
}

// watchProcesses collects the command lines on the first host until the returned function is called.
func (w *world) watchProcesses(t *testing.T) func() string {
	t.Helper()
	h := w.Servers[0]
	execIn(t, h, `touch /run/watch; (while [ -e /run/watch ]; do ps -eww -o args; sleep 0.2; done) >/run/seen 2>&1 </dev/null &`)
	return func() string { return execIn(t, h, "rm /run/watch; sort -u /run/seen") }
}

// checkSecrets checks that each host has the passwords in one file of the server's account, and nowhere else.
func (w *world) checkSecrets(t *testing.T, processes string) {
	t.Helper()
	says(t, processes, "zoo.cfg")
	saysNot(t, processes, hush)
	for _, h := range w.Servers {
		wantIn(t, h, "700 zookeeper\n600 zookeeper", "cd /etc/zkctl/managed-auth && stat -c '%a %U' . *")
		sum := execIn(t, h, "cat /etc/zkctl/managed-auth/* | sha256sum | cut -c1-64")
		saysNot(t, processes, sum)
		files := execIn(t, h, `grep -rlF -e "$1" -e "$2" -e "$3" /etc/zkctl /var/lib/zkctl* /var/log/zkctl`, hush, sum, fmt.Sprintf("%x", sha256.Sum256([]byte(passwordOf("servers", "2")))))
		if !strings.HasPrefix(files, "/etc/zkctl/managed-auth/jaas-") || strings.Contains(files, "\n") {
			t.Errorf("%s has secrets in:\n%s", h.Name, files)
		}
		wantIn(t, h, "1", `grep -cF "$1" /etc/zkctl/managed-auth/*`, hush+"1") // the only former password is that of kafka
	}
	must(t, filepath.WalkDir(w.Home, func(file string, e os.DirEntry, err error) error { // the logs of the runs
		if err == nil && e.Type().IsRegular() {
			text, readErr := os.ReadFile(file)
			saysNot(t, string(text), hush)
			return readErr
		}
		return err
	}))
}

// TestKerberosFromInventory installs a new ensemble with Kerberos, adds and removes a host, changes it to passwords, and opens it.
func TestKerberosFromInventory(t *testing.T) {
	d := demoDesk(t)
	k := kdc.Start(t, kdc.Options{})
	keytab, operator := k.Keytab("zookeeper/127.0.0.1", "zookeeper/127.0.0.4"), k.Keytab("ops")
	three := d.text
	rewrite := func(more string, pairs ...string) {
		d.text = three + more
		d.edit(pairs...)
	}
	d.uninstallAtEnd("-i", d.file, "--revert")
	const withKerberos = `auth:
  superUser: ops@ZK.TEST
  required: true
  servers: {kerberos: true}
  kerberos: {principal: "zookeeper/{address}@ZK.TEST", keytab: KEYTAB, config: CONFIG}
  login: {principal: ops@ZK.TEST, keytab: OPERATOR}
  acls: [{path: /apps/hbase, acl: ["sasl:hbase@ZK.TEST:cdrwa"]}]
`
	rewrite(withKerberos, "KEYTAB", operator, "CONFIG", k.Config, "OPERATOR", operator)
	says(t, d.run(1, "install --yes").All(), "nothing was changed", "zookeeper/127.0.0.1@ZK.TEST")
	rewrite(withKerberos, "KEYTAB", keytab, "CONFIG", k.Config, "OPERATOR", operator)
	saysNot(t, d.run(0, "install --yes").All(), "restart server", "TLS")
	says(t, d.run(0, "install").Stdout, "nothing to do")
	says(t, d.run(0, "znode getAcl /apps/hbase").Stdout, "hbase@ZK.TEST")
	files := func() string {
		paths := testutil.Glob(t, d.path(1, "conf/managed-auth/*"), 0)
		var out []string
		for _, path := range paths {
			info, err := os.Stat(path)
			must(t, err)
			out = append(out, fmt.Sprintf("%s %o", info.Name(), info.Mode()))
		}
		return strings.Join(out, ", ")
	}
	if got := files(); got != "jaas-1.conf 600, krb5-1.conf 600, server-1.keytab 600" {
		t.Errorf("files with Kerberos: %s", got)
	}

	ports := freeport.Many(t, 3)
	fourth := fmt.Sprintf("  - {name: zk4, address: 127.0.0.4, clientAddress: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}, config: {admin.enableServer: false}}\n", ports[0], ports[1], ports[2])
	rewrite(fourth+withKerberos, "KEYTAB", keytab, "CONFIG", k.Config, "OPERATOR", operator)
	says(t, d.run(0, "install --yes").Stdout, "zk4 can join only when the leader has restarted", "4 of 4 servers serve")
	d.run(0, "remove zk4 --yes")

	writePasswords(t, d.file, "1", "servers")
	rewrite("auth: {servers: {password: {file: servers}}}\n")
	says(t, d.run(1, "install --yes").All(), "stopped, because", "--allow-lockout")
	says(t, d.run(0, "install --yes --allow-lockout").Stdout, "clients can no longer log in", "step 2 of 3: use it")
	if got := files(); got != "jaas-4.conf 600" {
		t.Errorf("files with a password: %s", got)
	}
	k.Stop()
	rewrite("auth: {servers: {open: true}}\n")
	says(t, d.run(0, "install --yes --revert").Stdout, "step 3 of 3: remove them")
	if _, err := os.Stat(d.path(1, "conf/managed-auth")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without logins, the directory is left: %v", err)
	}
	says(t, d.run(0, "install").Stdout, "nothing to do")
}

// TestSecuredMembersChange changes the members with reconfig while zkctl's own password changes, and locks a client out on purpose.
func TestSecuredMembersChange(t *testing.T) {
	d := demoDesk(t)
	d.text = strings.Replace(d.text, "\nconfig:\n", `
auth:
  superUser: admin
  users: [{name: admin, password: {file: admin}}]
  servers: {password: {file: servers}}
  acls: [{path: /, acl: [sasl:admin:cdrwa]}]
config:
  reconfigEnabled: true
`, 1)
	d.edit()
	writePasswords(t, d.file, "1", "admin", "servers")
	d.run(0, "install --yes")
	says(t, d.run(0, "znode getAcl /").Stdout, "admin")
	says(t, d.run(0, "znode getAcl /zookeeper").Stdout, "admin", "anyone")
	saysNot(t, d.run(0, "znode getAcl /zookeeper/config").Stdout, "admin")

	port := regexp.MustCompile(`client: (\d+)`).FindStringSubmatch(d.text)[1]
	stranger := gozk.Client{Timeout: sessionTimeout}.Dial(t, "127.0.0.1:"+port)
	eventually(t, "a read without a login", func() error { _, _, err := stranger.Get("/zookeeper"); return err })
	d.edit("auth:\n", "auth:\n  required: true\n")
	says(t, d.run(0, "install --yes --allow-lockout").Stdout, "would be locked out")
	if _, _, err := stranger.Get("/zookeeper"); err == nil {
		t.Error("a client without a login can still read")
	}

	writePasswords(t, d.file, "2", "admin")
	d.run(0, "remove zk3 --yes")
	says(t, d.run(0, "install").Stdout, "nothing to do")
	saysNot(t, d.run(0, "znode get /zookeeper/config").Stdout, "server.3")
}
