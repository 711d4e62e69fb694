package interop

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/sample"
)

// storePassword is the password of all stores that have one.
const storePassword = "changeit"

// keyring holds the files of a server with TLS and of its clients.
type keyring struct {
	t   *testing.T
	dir string
	ca  *pki.Authority
}

func newKeyring(t *testing.T) *keyring {
	k := &keyring{t: t, dir: t.TempDir(), ca: pki.NewAuthority(t, "authority")}
	other := pki.NewAuthority(t, "another authority")
	k.trust("ca", k.ca)
	k.trust("other", other)
	k.identity("server", k.ca.Issue(t, pki.Request{Name: "zk1", Hosts: []string{"localhost", "127.0.0.1"}, RSA: true}))
	k.identity("elsewhere", k.ca.Issue(t, pki.Request{Name: "zk9", Hosts: []string{"zk9", "10.9.9.9"}}))
	k.identity("client", k.ca.Issue(t, pki.Request{Name: "client"}))
	k.identity("expired", k.ca.Issue(t, pki.Request{Name: "late", Expired: true}))
	k.identity("stranger", other.Issue(t, pki.Request{Name: "stranger"}))
	return k
}

func (k *keyring) path(name string) string { return filepath.Join(k.dir, name) }

// paths returns the paths of some files, separated by commas.
func (k *keyring) paths(names ...string) string {
	return k.dir + "/" + strings.Join(names, ","+k.dir+"/")
}

// identity writes NAME.key, NAME.crt, NAME.pem with both of them, and NAME.p12.
func (k *keyring) identity(name string, id *pki.Identity) {
	k.t.Helper()
	pki.Write(k.t, k.dir, name+".key", id.KeyPEM(k.t))
	pki.Write(k.t, k.dir, name+".crt", id.CertPEM())
	pki.Write(k.t, k.dir, name+".pem", id.StorePEM(k.t))
	p12, err := pkcs12.Modern2023.Encode(id.Key, id.Cert, []*x509.Certificate{k.ca.Cert}, storePassword)
	testutil.Must(k.t, err)
	pki.Write(k.t, k.dir, name+".p12", p12)
}

// trust writes NAME.pem and NAME.p12.
func (k *keyring) trust(name string, ca *pki.Authority) {
	k.t.Helper()
	pki.Write(k.t, k.dir, name+".pem", ca.CertPEM())
	p12, err := pkcs12.Modern2023.EncodeTrustStore([]*x509.Certificate{ca.Cert}, storePassword)
	testutil.Must(k.t, err)
	pki.Write(k.t, k.dir, name+".p12", p12)
}

// jks converts a PKCS12 store to Java's own format with keytool.
func (k *keyring) jks(name string) string {
	k.t.Helper()
	keytool, to := need.Program(k.t, "keytool", javacPackages), k.path(name+".jks")
	testutil.Run(k.t, exec.Command(keytool, "-importkeystore", "-noprompt", "-srckeystore", k.path(name+".p12"), "-srcstoretype", "PKCS12", "-srcstorepass", storePassword,
		"-destkeystore", to, "-deststoretype", "JKS", "-deststorepass", storePassword))
	return to
}

// tls returns the TLS configuration for a Go client.
func (k *keyring) tls(identity string) *tls.Config {
	k.t.Helper()
	cert, err := tls.LoadX509KeyPair(k.path(identity+".crt"), k.path(identity+".key"))
	testutil.Must(k.t, err)
	return &tls.Config{RootCAs: k.ca.Pool(), Certificates: []tls.Certificate{cert}}
}

// secureServer starts one server with a port for TLS in addition to the plain
// one, and returns its number.
func secureServer(t *testing.T, of kind, keyStore, trustStore string, more map[string]string) (port string) {
	t.Helper()
	port = strconv.Itoa(freeport.One(t))
	o := options(1)
	o.Config = map[string]string{
		"secureClientPort": port, "secureClientPortAddress": "127.0.0.1", "4lw.commands.whitelist": "*",
		"ssl.keyStore.location": keyStore, "ssl.trustStore.location": trustStore,
	}
	if !strings.HasSuffix(keyStore, ".pem") { // if there is a password, Apache's server takes a plain key for an encrypted one
		o.Config["ssl.keyStore.password"], o.Config["ssl.trustStore.password"] = storePassword, storePassword
	}
	maps.Copy(o.Config, more)
	o.Launch = launch(t, of)
	if of != ours {
		o.Config["serverCnxnFactory"] = "org.apache.zookeeper.server.NettyServerCnxnFactory"
	}
	ensemble.Start(t, o)
	return port
}

// bothServers runs a test with Apache's server and with zkctl. Both must return
// want.
func bothServers(t *testing.T, want string, play func(t *testing.T, of kind) string) {
	t.Helper()
	for name, of := range map[string]kind{"ours": ours, "apache": apache} {
		t.Run(name, func(t *testing.T) {
			if of != ours { // this checks want, and runs nothing of zkctl
				sample.Omit(t)
			}
			if got := play(t, of); got != want {
				t.Errorf("got:\n%swant:\n%s", got, want)
			}
		})
	}
}

// Apache's client connects to servers with each type of store.
func TestJavaClientTLS(t *testing.T) {
	sample.Omit(t)
	k, p := newKeyring(t), javaClient(t, "TlsClient")
	keys, trust := k.jks("server"), k.jks("ca")
	good, stranger := "good="+k.paths("client.p12", "ca.p12"), "stranger="+k.paths("stranger.p12", "ca.p12")
	anonymous := "noCertificate=-," + k.path("ca.p12")
	want := "good -> /good 400000\ngoodPEM -> /goodPEM 400000\nnoCertificate -> refused\nexpired -> refused\nstranger -> refused\notherAuthority -> refused\n"
	bothServers(t, want, func(t *testing.T, of kind) string {
		port := secureServer(t, of, keys, trust, nil)
		return p.output(t, "127.0.0.1", port, good, "goodPEM="+k.paths("client.pem", "ca.pem"), anonymous,
			"expired="+k.paths("expired.p12", "ca.p12"), stranger, "otherAuthority="+k.paths("client.p12", "other.p12"))
	})
	t.Run("a server with another host's certificate", func(t *testing.T) {
		port := secureServer(t, ours, k.path("elsewhere.pem"), k.path("ca.pem"), nil)
		if got := p.output(t, "127.0.0.1", port, good); got != "good -> refused\n" {
			t.Error(got)
		}
	})
	t.Run("wanted", func(t *testing.T) {
		// The stranger sends no certificate, because the server asks for one
		// from its own authority.
		bothServers(t, "noCertificate -> /noCertificate 400000\nstranger -> /stranger 400000\n", func(t *testing.T, of kind) string {
			port := secureServer(t, of, k.path("server.p12"), k.path("ca.p12"), map[string]string{"ssl.clientAuth": "want"})
			return p.output(t, "127.0.0.1", port, anonymous, stranger)
		})
	})
}

// zkCli.sh works with TLS. The test starts its Java class with its own class
// path, as Debian's lacks parts of Netty.
func TestZkCliTLS(t *testing.T) {
	path, k := ensemble.ClassPath(t), newKeyring(t)
	port := secureServer(t, ours, k.path("server.pem"), k.path("ca.pem"), nil)
	p := program{args: slices.Insert(javaProgram(path, "org.apache.zookeeper.ZooKeeperMain"), 1,
		"-Dzookeeper.client.secure=true", "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
		"-Dzookeeper.ssl.keyStore.location="+k.path("client.p12"), "-Dzookeeper.ssl.keyStore.password="+storePassword,
		"-Dzookeeper.ssl.trustStore.location="+k.path("ca.p12"), "-Dzookeeper.ssl.trustStore.password="+storePassword)}
	p.args = append(p.args, "-server", "127.0.0.1:"+port, "-waitforconnection")
	p.output(t, "create", "/a", "data")
	testutil.Contains(t, p.output(t, "get", "/a"), "data\n")
}

func TestKazooTLS(t *testing.T) {
	p, k := kazoo(t, "tls"), newKeyring(t)
	want := "good -> /good 400000\nnoCertificate -> refused\nstranger -> refused\notherAuthority -> refused\n"
	bothServers(t, want, func(t *testing.T, of kind) string {
		port := secureServer(t, of, k.path("server.pem"), k.path("ca.pem"), nil)
		files := func(identity, ca string) string { return k.paths(identity+".key", identity+".crt", ca+".pem") }
		return p.output(t, "127.0.0.1:"+port, "good="+files("client", "ca"),
			fmt.Sprintf("noCertificate=-,-,%s", k.path("ca.pem")), "stranger="+files("stranger", "ca"), "otherAuthority="+files("client", "other"))
	})
}

// zkctl's commands can query both kinds of servers with TLS, on the TLS port
// and on a port that also accepts plain connections.
func TestWordsTLS(t *testing.T) {
	k := newKeyring(t)
	bothServers(t, "", func(t *testing.T, of kind) string {
		secure := "127.0.0.1:" + secureServer(t, of, k.path("server.pem"), k.path("ca.pem"), nil)
		for _, word := range []string{fourletter.Srvr, fourletter.Mntr, fourletter.Ruok} {
			if _, err := (fourletter.Client{TLS: k.tls("client"), Timeout: patience}).Ask(t.Context(), secure, word); err != nil {
				t.Error(err)
			}
		}
		if st := (fourletter.Client{TLS: k.tls("client"), Timeout: patience}).Status(t.Context(), secure); st.Role != fourletter.ModeStandalone {
			t.Error(st.Role, st.Err)
		}
		if _, err := (fourletter.Client{TLS: k.tls("expired"), Timeout: patience}).Ask(t.Context(), secure, fourletter.Srvr); err == nil {
			t.Error("with an expired certificate")
		}
		var unknown x509.UnknownAuthorityError
		if _, err := (fourletter.Client{TLS: &tls.Config{}, Timeout: patience}).Ask(t.Context(), secure, fourletter.Srvr); !errors.As(err, &unknown) {
			t.Error(err)
		}
		return ""
	})
}
