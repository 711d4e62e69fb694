package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/pki"
)

// localEnsemble is an ensemble of three servers on this machine, with the inventory hosts.yaml in the user's directory.
type localEnsemble struct {
	*localUser
	text string // of the inventory that was installed
}

// installLocally installs the demo with short ticks and further YAML.
func installLocally(t *testing.T, more string) *localEnsemble {
	t.Helper()
	demo := testutil.ReadFile(t, demoInventory(t))
	e := &localEnsemble{newLocalUser(t), strings.Replace(string(demo), "\nconfig:\n", "\nconfig:\n  tickTime: 500\n  syncLimit: 10\n  preAllocSize: 64\n", 1) + more}
	e.uninstallAtEnd(t, "-i", "hosts.yaml")
	e.edit(t)
	e.exits(t, 0, "install", "--yes")
	return e
}

// exits runs zkctl with the inventory. It must exit with status code.
func (e *localEnsemble) exits(t *testing.T, code int, args ...string) fixture.Result {
	t.Helper()
	return e.localUser.exits(t, code, append(args, "-i", "hosts.yaml")...)
}

// edit writes the inventory, with pairs of old and new text.
func (e *localEnsemble) edit(t *testing.T, pairs ...string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(e.dir, "hosts.yaml"), []byte(strings.NewReplacer(pairs...).Replace(e.text)), 0o600))
}

// conf returns the path of a file in the directory of a server's zoo.cfg.
func (e *localEnsemble) conf(server, file string) string {
	return filepath.Join(e.home, ".zkctl/local", server, "conf", file)
}

// configs returns the zoo.cfg of all servers.
func (e *localEnsemble) configs(t *testing.T) (all string) {
	t.Helper()
	for _, server := range []string{"zk1", "zk2", "zk3"} {
		all += string(testutil.ReadFile(t, e.conf(server, "zoo.cfg")))
	}
	return all
}

// awaitStatus waits until the output of zkctl status has a text n times.
func (e *localEnsemble) awaitStatus(t *testing.T, text string, n int) {
	t.Helper()
	eventually(t, "the status with "+text, func() error {
		zkctl := cli.Zkctl{Path: e.bin, Context: t.Context(), Dir: e.dir, Env: []string{"HOME=" + e.home}}
		if out := zkctl.Try(t, "status", "-i", "hosts.yaml").Out; strings.Count(out, text) < n {
			return fmt.Errorf("it is\n%s", out)
		}
		return nil
	})
}

// A roll ends at the first server that fails with its new files. That server is put back, and the others were not touched.
func TestFailedRollPutsServerBack(t *testing.T) {
	t.Parallel()
	e := installLocally(t, "")
	e.exits(t, 0, "znode", "create", "/kept", "value")
	jaas := pki.Write(t, e.dir, "jaas.conf", []byte(`QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_zk="x"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="x"; };`))
	const tick, bind = "tickTime: 500", "clientPortAddress: 127.0.0.1"
	before := e.configs(t)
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
		e.edit(t, c.edits...)
		r := e.exits(t, 1, "install", "--yes", "--timeout", "8s")
		says(t, r.All(), c.want, "its former files were put back, and it was started again")
		if now := e.configs(t); now != before {
			t.Fatalf("%s: the hosts have\n%s", c.name, now)
		}
		e.edit(t)
		e.awaitStatus(t, "HEALTHY", 1)
	}
	says(t, e.exits(t, 0, "install", "--yes").Stdout, "nothing to do")
	e.edit(t, "\npaths:\n", "\npaths:\n  dataLogDir: ~/moved/{name}\n")
	e.exits(t, 0, "install", "--yes")
	says(t, e.exits(t, 0, "znode", "get", "/kept").Stdout, "value")

	// Nothing restarts while a server could not start again, and install repairs that.
	file := e.conf("zk2", "zoo.cfg")
	must(t, os.WriteFile(file, append(testutil.ReadFile(t, file), "tickTime=soon\n"...), 0o644))
	for _, command := range [][]string{{"restart"}, {"leader", "move"}, {"remove", "zk3"}} {
		says(t, e.exits(t, 1, append(command, "--yes")...).Stderr, "might not form again", "zk2: ", "tickTime", "zkctl install")
	}
	e.exits(t, 0, "install", "--yes")
	e.exits(t, 0, "leader", "move", "--yes")
}

// shutOutClients binds the client port to the loopback address of each host. The servers answer there, but serve nobody.
func shutOutClients(t *testing.T, w *world) {
	inv := w.installed(t)
	const files = "cat /etc/zkctl/zoo.cfg /etc/systemd/system/zkctl-* /etc/init.d/zkctl-* 2>/dev/null; ls /etc/rc?.d /etc/systemd/system/*.wants 2>/dev/null; :"
	var before []string
	for _, h := range w.Servers {
		before = append(before, execIn(t, h, files))
	}
	bad := w.inventory(t, inventorySpec{config: []string{"clientPortAddress: 127.0.0.1"}, extra: "service: {maxOpenFiles: 4000}"})
	renamed := testutil.TempFile(t, "hosts.yaml", strings.ReplaceAll(string(testutil.ReadFile(t, bad)), "{name: h", "{name: other"))
	for _, file := range []string{bad, renamed} {
		r := w.Exits(t, 1, "install", "-i", file, "--yes")
		says(t, r.All(), "clients cannot connect", "clientPortAddress=127.0.0.1", "put back, and it was started again and serves")
		saysNot(t, r.All(), "HEALTHY")
		for i, h := range w.Servers {
			if now := execIn(t, h, files); now != before[i] {
				t.Errorf("%s has\n%s\nand had\n%s", h.Name, now, before[i])
			}
		}
		w.Healthy(t, inv)
	}
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
}

// reissued returns a key store with the same key and names, whose certificate is valid between two times.
func (e *localEnsemble) reissued(t *testing.T, store []byte, from, to time.Time) []byte {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(e.dir, "hosts-tls/ca.pem"), filepath.Join(e.dir, "hosts-tls/ca.key"))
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
	t.Parallel()
	e := installLocally(t, "tls: {managed: true}\n")
	store := func(server string) string { return e.conf(server, "managed-tls/server.pem") }
	trust := e.conf("zk2", "managed-tls/ca.pem")
	good, now := testutil.ReadFile(t, store("zk2")), time.Now()
	key, _ := pem.Decode(testutil.ReadFile(t, store("zk1")))
	_, cert := pem.Decode(good)
	other := pki.NewAuthority(t, "another")
	for _, c := range []struct {
		name, file string
		text       []byte
	}{
		{"cut off", store("zk2"), good[:len(good)-100]},
		{"garbage", store("zk2"), []byte("garbage\n")},
		{"missing", store("zk2"), nil},
		{"another key", store("zk2"), append(pem.EncodeToMemory(key), cert...)},
		{"another authority", store("zk2"), other.Issue(t, pki.Request{Name: "zk2", Hosts: []string{"127.0.0.1"}}).StorePEM(t)},
		{"not valid yet", store("zk2"), e.reissued(t, good, now.Add(time.Hour), now.AddDate(1, 0, 0))},
		{"trusts another authority", trust, other.CertPEM()},
		{"trusts garbage", trust, []byte("garbage\n")},
	} {
		was := testutil.ReadFile(t, c.file)
		if must(t, os.WriteFile(c.file, c.text, 0o600)); c.text == nil {
			must(t, os.Remove(c.file))
		}
		status, move := e.exits(t, 3, "tls", "status"), e.exits(t, 1, "leader", "move", "--yes")
		if !strings.Contains(status.Stdout, "CANNOT BE USED") {
			t.Errorf("%s:\n%s", c.name, status.Stdout)
		}
		says(t, move.Stderr, "might not form again", "zk2", "zkctl tls rotate")
		says(t, e.exits(t, 0, "tls", "rotate", "--due", "--dry-run").Stdout, "zk2")
		must(t, os.WriteFile(c.file, was, 0o600))
	}

	for _, server := range []string{"zk1", "zk2", "zk3"} {
		must(t, os.WriteFile(store(server), e.reissued(t, testutil.ReadFile(t, store(server)), now.AddDate(-1, 0, 0), now.Add(-time.Hour)), 0o600))
	}
	e.awaitStatus(t, " expired on ", 3)
	says(t, e.exits(t, 3, "status").Stdout, "DEGRADED", "zkctl tls rotate")
	for _, command := range [][]string{{"leader", "move"}, {"restart"}, {"remove", "zk3"}, {"tls", "disable"}} {
		says(t, e.exits(t, 1, append(command, "--yes")...).Stderr, "might not form again", " expired on ", "zkctl tls rotate")
	}
	e.edit(t, "tickTime: 500", "tickTime: 500\n  maxClientCnxns: 70") // install renews the certificates, and then restarts the servers
	says(t, e.exits(t, 0, "install", "--yes").Stdout, "HEALTHY")

	must(t, os.WriteFile(store("zk2"), good[:len(good)/2], 0o600))
	must(t, os.WriteFile(trust, other.CertPEM(), 0o644))
	e.exits(t, 0, "tls", "rotate", "--due", "--yes")
	e.exits(t, 0, "tls", "status")
	e.exits(t, 0, "leader", "move", "--yes")

	// A rescue replaces a key that was deleted with all other files of its server.
	must(t, os.Rename(filepath.Join(e.home, ".zkctl/local/zk1"), filepath.Join(t.TempDir(), "moved")))
	e.awaitStatus(t, "files-gone (error)", 1)
	e.exits(t, 0, "restart", "--rescue", "--yes")
	says(t, e.exits(t, 0, "install", "--yes").Stdout, "nothing to do")
}
