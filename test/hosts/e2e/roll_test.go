package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/pki"
)

// A roll ends at the first server that fails with its new files. That server is put back, and the others were not touched.
func TestFailedRollPutsServerBack(t *testing.T) {
	d := installedDemo(t, "auth: {servers: {open: true}}\n") // one case brings its own logins
	d.run(0, "znode create /kept value")
	jaas := pki.Write(t, d.beside(""), "jaas.conf", []byte(`QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_zk="x"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="x"; };`))
	const tick, bind = "tickTime: 500", "clientPortAddress: 127.0.0.1"
	before := d.configs()
	for _, c := range []struct {
		name, want string
		edits      []string
	}{
		{"it does not start", "audit.impl.class", []string{tick, tick + "\n  audit.enable: true\n  audit.impl.class: my.Logger"}},
		{"the others refuse it", "it logged last", []string{tick, tick + "\n  java.security.auth.login.config: " + jaas +
			"\n  quorum.auth.enableSasl: true\n  quorum.auth.learnerRequireSasl: true\n  quorum.auth.serverRequireSasl: true"}},
		{"clients cannot connect", "clients cannot connect to 127.0.0.1:", []string{bind, "clientPortAddress: 127.0.0.2"}},
		{"its data has moved", "clients cannot connect", []string{bind, "clientPortAddress: 127.0.0.2", "\npaths:\n", "\npaths:\n  dataLogDir: ~/moved/{name}\n"}},
	} {
		d.edit(c.edits...)
		r := d.run(1, "install --yes --timeout 8s")
		says(t, r.All(), c.want, "its former files were put back, and it was started again")
		if now := d.configs(); now != before {
			t.Fatalf("%s: the hosts have\n%s", c.name, now)
		}
		d.edit()
		d.await("status", "HEALTHY", 1)
	}
	says(t, d.run(0, "install --yes").Stdout, "nothing to do")
	d.edit("\npaths:\n", "\npaths:\n  dataLogDir: ~/moved/{name}\n")
	d.run(0, "install --yes")
	says(t, d.run(0, "znode get /kept").Stdout, "value")

	// Nothing restarts while a server could not start again, and install repairs that.
	testutil.AppendFile(t, d.path(2, "conf/zoo.cfg"), "tickTime=soon\n")
	for _, command := range []string{"restart", "leader move", "remove zk3"} {
		says(t, d.run(1, command+" --yes").Stderr, "might not form again", "zk2: ", "tickTime", "zkctl install")
	}
	d.run(0, "install --yes")
	d.run(0, "leader move --yes")
}

// shutOutClients binds the client port to the loopback address of each host. The servers answer there, but serve nobody.
func shutOutClients(t *testing.T, w *world) {
	inv := w.inv
	const files = "cat /etc/zkctl/zoo.cfg /etc/systemd/system/zkctl-* /etc/init.d/zkctl-* 2>/dev/null; ls /etc/rc?.d /etc/systemd/system/*.wants 2>/dev/null; :"
	before := w.onEach(t, files)
	bad := w.inventory(t, inventorySpec{config: []string{"clientPortAddress: 127.0.0.1"}, extra: "service: {maxOpenFiles: 4000}"})
	renamed := testutil.TempFile(t, "hosts.yaml", strings.ReplaceAll(string(testutil.ReadFile(t, bad)), "{name: h", "{name: other"))
	for _, file := range []string{bad, renamed} {
		r := w.Exits(t, 1, "install", "-i", file, "--yes")
		says(t, r.All(), "clients cannot connect", "clientPortAddress=127.0.0.1", "put back, and it was started again and serves")
		saysNot(t, r.All(), "HEALTHY")
		for i, h := range w.Servers {
			wantIn(t, h, before[i], files)
		}
		w.Healthy(t, inv)
	}
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
}

// reissued returns a key store with the same key and names, whose certificate is valid between two times.
func (d *desk) reissued(t *testing.T, store []byte, from, to time.Time) []byte {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(d.beside("hosts-tls/ca.pem"), d.beside("hosts-tls/ca.key"))
	must(t, err)
	own, err := tls.X509KeyPair(store, store)
	must(t, err)
	own.Leaf.NotBefore, own.Leaf.NotAfter = from, to
	der, err := x509.CreateCertificate(nil, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	must(t, err)
	key, _ := pem.Decode(store)
	return append(pem.EncodeToMemory(key), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
}

// With certificates that the servers would refuse, the ensemble serves only until its next election. No command causes one,
// and tls rotate repairs the files.
func TestUnusableCertificates(t *testing.T) {
	d := installedDemo(t, "tls: {managed: true}\n")
	store := func(id int) string { return d.path(id, "conf/managed-tls/server.pem") }
	trust := d.path(2, "conf/managed-tls/ca.pem")
	good, now := testutil.ReadFile(t, store(2)), time.Now()
	key, _ := pem.Decode(testutil.ReadFile(t, store(1)))
	_, cert := pem.Decode(good)
	other := pki.NewAuthority(t, "another")
	for _, c := range []struct {
		name, file string
		text       []byte
	}{
		{"cut off", store(2), good[:len(good)-100]},
		{"garbage", store(2), []byte("garbage\n")},
		{"missing", store(2), nil},
		{"another key", store(2), append(pem.EncodeToMemory(key), cert...)},
		{"another authority", store(2), other.Issue(t, pki.Request{Name: "zk2", Hosts: []string{"127.0.0.1"}}).StorePEM(t)},
		{"not valid yet", store(2), d.reissued(t, good, now.Add(time.Hour), now.AddDate(1, 0, 0))},
		{"trusts another authority", trust, other.CertPEM()},
		{"trusts garbage", trust, []byte("garbage\n")},
	} {
		was := testutil.ReadFile(t, c.file)
		if must(t, os.WriteFile(c.file, c.text, 0o600)); c.text == nil {
			must(t, os.Remove(c.file))
		}
		status, move := d.run(3, "tls status"), d.run(1, "leader move --yes")
		if !strings.Contains(status.Stdout, "CANNOT BE USED") {
			t.Errorf("%s:\n%s", c.name, status.Stdout)
		}
		says(t, move.Stderr, "might not form again", "zk2", "zkctl tls rotate")
		says(t, d.run(0, "tls rotate --due --dry-run").Stdout, "zk2")
		must(t, os.WriteFile(c.file, was, 0o600))
	}

	for id := 1; id <= 3; id++ {
		must(t, os.WriteFile(store(id), d.reissued(t, testutil.ReadFile(t, store(id)), now.AddDate(-1, 0, 0), now.Add(-time.Hour)), 0o600))
	}
	d.await("status", " expired on ", 3)
	says(t, d.run(3, "status").Stdout, "DEGRADED", "zkctl tls rotate")
	for _, command := range []string{"leader move", "restart", "remove zk3", "tls disable"} {
		says(t, d.run(1, command+" --yes").Stderr, "might not form again", " expired on ", "zkctl tls rotate")
	}
	d.edit("tickTime: 500", "tickTime: 500\n  maxClientCnxns: 70") // install renews the certificates, and then restarts the servers
	says(t, d.run(0, "install --yes").Stdout, "HEALTHY")

	must(t, os.WriteFile(store(2), good[:len(good)/2], 0o600))
	must(t, os.WriteFile(trust, other.CertPEM(), 0o644))
	d.run(0, "tls rotate --due --yes")
	d.run(0, "tls status")
	d.run(0, "leader move --yes")

	// A rescue replaces a key that was deleted with all other files of its server.
	must(t, os.Rename(d.path(1, ""), filepath.Join(t.TempDir(), "moved")))
	d.await("status", "files-gone (error)", 1)
	d.run(0, "restart --rescue --yes")
	says(t, d.run(0, "install --yes").Stdout, "nothing to do")
}
