package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/pki"
)

// clientTLS reads the files of a client.
func (d *desk) clientTLS(t *testing.T, ca, cert string) *tls.Config {
	t.Helper()
	conf, err := tlsconf.Files{CA: d.beside(ca), Cert: d.beside(cert), ServerName: "127.0.0.1"}.Config()
	must(t, err)
	return conf
}

// tlsWriter makes each write on a new connection with TLS, so that it notices every certificate that is refused.
type tlsWriter struct {
	*hostclient.Writer
	servers []string
	conf    atomic.Pointer[tls.Config]
	refused atomic.Pointer[error]
}

func (d *desk) startTLSWriter(t *testing.T, conf *tls.Config) *tlsWriter {
	t.Helper()
	w := &tlsWriter{}
	w.conf.Store(conf)
	for _, m := range regexp.MustCompile(`secureClientPort=(\d+)`).FindAllStringSubmatch(d.configs(), -1) {
		w.servers = append(w.servers, "127.0.0.1:"+m[1])
	}
	var turn atomic.Int64
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		server, conf := w.servers[int(turn.Add(1))%len(w.servers)], w.conf.Load()
		if err := handshake(ctx, server, conf); err != nil {
			w.refused.Store(&err)
		}
		return (&tls.Dialer{Config: conf}).DialContext(ctx, network, server)
	}
	w.Writer = hostclient.NewWriter(hostclient.Options{
		Client: client.Config{Servers: w.servers, Dial: dial}, Root: "/writes", Pause: 200 * time.Millisecond,
		Then: func(_ context.Context, c *client.Client, _ hostclient.Write) error {
			return errors.Join(c.Close(), errors.New("the next write has a new session"))
		},
	})
	t.Cleanup(w.Close)
	return w
}

// use gives the writer other files, and waits until it writes with them. It must never have been refused.
func (w *tlsWriter) use(t *testing.T, conf *tls.Config) {
	t.Helper()
	w.conf.Store(conf)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err := w.Await(ctx, 1+len(w.servers)) // one write may be under way
	if refused := w.refused.Load(); refused != nil {
		t.Fatalf("the writer was refused: %v", *refused)
	}
	must(t, err)
}

// handshake returns the error of TLS with which a connection fails, or nil. A server that restarts is no such error.
func handshake(ctx context.Context, server string, conf *tls.Config) error {
	conn, err := (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", server)
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = conn.Write([]byte("ruok"))
		_, err = conn.Read(make([]byte, 4)) // TLS 1.3 refuses a client only now
	}
	var untrusted *tls.CertificateVerificationError
	if alert := (*net.OpError)(nil); errors.As(err, &untrusted) || errors.As(err, &alert) && alert.Op == "remote error" {
		return err
	}
	return nil
}

// issueOwn writes the files of tls.servers, and those of a client.
func (d *desk) issueOwn(t *testing.T, ca *pki.Authority) {
	t.Helper()
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		id := ca.Issue(t, pki.Request{Name: name, Hosts: []string{"127.0.0.1", "localhost"}, RSA: name == "zk3"})
		pki.Write(t, d.beside(""), name+".crt", id.CertPEM())
		pki.Write(t, d.beside(""), name+".key", id.KeyPEM(t))
	}
	pki.Write(t, d.beside(""), "client.pem", ca.Issue(t, pki.Request{Name: "client"}).StorePEM(t))
}

// An ensemble gets the operator's certificates, then an authority of zkctl, a second one after the loss of its key, and the
// operator's again. A client writes with TLS all the time, and changes its files only when zkctl says so.
func TestAuthoritiesUnderWriter(t *testing.T) {
	const own = "tls: {servers: {cert: '{name}.crt', key: '{name}.key', authorities: ca.pem}}\n"
	d := installedDemo(t, "# TLS\n")
	ca := pki.NewAuthority(t, "the operator's")
	pki.Write(t, d.beside(""), "ca.pem", ca.CertPEM())
	d.issueOwn(t, ca)
	d.edit("# TLS\n", own)
	key := testutil.ReadFile(t, d.beside("zk2.key"))
	pki.Write(t, d.beside(""), "zk2.key", testutil.ReadFile(t, d.beside("zk1.key")))
	says(t, d.run(1, "install --yes").Stderr, "nothing was changed", "zk2", "belongs to its private key")
	pki.Write(t, d.beside(""), "zk2.key", key)
	for _, form := range []string{"--diff", "--output=json"} {
		saysNot(t, d.run(0, "install --dry-run "+form).All(), "PRIVATE KEY", strings.Split(string(key), "\n")[1])
	}
	says(t, d.run(0, "install --yes").All(), "step 3 of 3")
	if info, err := os.Stat(d.path(2, "conf/managed-tls/server.pem")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key store: %v, %v", info, err)
	}
	w := d.startTLSWriter(t, d.clientTLS(t, "ca.pem", "client.pem"))
	says(t, d.run(0, "install").Stdout, "nothing to do")
	says(t, d.run(1, "tls disable --yes").Stderr, "remove tls.servers")

	d.edit("# TLS\n", "tls: {managed: true}\n")
	says(t, d.run(1, "install --yes").Stderr, "only your own authority", "zkctl tls rotate -i ", " --authority")
	says(t, d.run(0, "tls rotate --authority --yes").Stdout, "next: give all clients")
	w.use(t, d.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/next/operator.pem"))
	d.run(0, "tls rotate --authority --switch --yes")
	w.use(t, d.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/operator.pem"))
	d.run(0, "tls rotate --authority --finish --yes")

	d.replaceLostAuthority(t, w)

	d.edit("# TLS\n", own)
	says(t, d.run(1, "install --yes").Stderr, "it would refuse", "put the former authority and the new one into")
	pki.Write(t, d.beside(""), "ca.pem", append(ca.CertPEM(), testutil.ReadFile(t, d.beside("hosts-tls/ca.pem"))...))
	says(t, d.run(3, "tls status").Stdout, "zk1 does not have the certificate in")
	w.use(t, d.clientTLS(t, "ca.pem", "hosts-tls/operator.pem"))
	r := d.run(0, "install --yes")
	says(t, r.Stdout, "clients that do not trust the authority", `+"CN=the operator's`)
	saysNot(t, r.All(), "restart server")
	w.use(t, d.clientTLS(t, "ca.pem", "client.pem"))
	pki.Write(t, d.beside(""), "ca.pem", ca.CertPEM())
	d.run(0, "tls rotate --yes")
	d.run(0, "leader move --yes")
	w.use(t, d.clientTLS(t, "ca.pem", "client.pem"))
	w.Halt()
	must(t, w.Check(t.Context(), zkclient.Open(t, w.Client), w.Acked()))
}

// replaceLostAuthority replaces the authority of managed TLS without its key. Each step stops halfway at first.
func (d *desk) replaceLostAuthority(t *testing.T, w *tlsWriter) {
	t.Helper()
	step := func(code int, flags ...string) string {
		t.Helper()
		return d.run(code, "tls rotate --authority --yes "+strings.Join(flags, " ")).All()
	}
	must(t, os.Remove(d.beside("hosts-tls/ca.key")))
	must(t, os.CopyFS(d.beside("old"), os.DirFS(d.beside("hosts-tls"))))
	says(t, d.run(3, "tls status").Stdout, "if it is lost: zkctl tls rotate -i ", " --authority")
	says(t, step(1, "--switch"), "there is no new one")

	says(t, step(0, "--only", "zk1"), "next: complete this step on the other hosts")
	says(t, d.run(3, "tls status").Stdout, "zk2 does not trust the new authority yet", "step 1 of 3 is not finished")
	says(t, step(1, "--switch"), "zk2 does not trust")
	d.run(0, "install --yes")
	says(t, step(0), "nothing to do", "--switch")
	must(t, os.Rename(d.beside("hosts-tls"), d.beside("current")))
	must(t, os.CopyFS(d.beside("hosts-tls"), os.DirFS(d.beside("old"))))
	says(t, d.run(1, "install --yes").Stderr, "replaced with another copy")
	must(t, os.RemoveAll(d.beside("hosts-tls")))
	says(t, d.run(0, "install").Stdout, "nothing to do")
	must(t, os.Rename(d.beside("current"), d.beside("hosts-tls")))
	w.use(t, d.clientTLS(t, "hosts-tls/ca.pem", "old/operator.pem"))

	step(0, "--switch", "--only", "zk1")
	d.run(0, "restart --yes --only zk1") // it joins servers with certificates of the former authority
	says(t, step(1, "--finish"), "zk2 has no certificate of the new authority yet")
	step(0, "--switch")
	says(t, d.run(3, "tls status").Stdout, "step 2 of 3 is done", "--finish")
	w.use(t, d.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/operator.pem"))

	step(0, "--finish", "--only", "zk1")
	says(t, d.run(3, "tls status").Stdout, "zk2 still trusts another authority")
	step(0, "--finish")
	d.run(0, "tls status")
	if n := len(authority.ParseCerts(testutil.ReadFile(t, d.beside("hosts-tls/ca.pem")))); n != 1 {
		t.Errorf("ca.pem has %d authorities", n)
	}
	former := d.clientTLS(t, "hosts-tls/ca.pem", "old/operator.pem")
	for _, server := range w.servers {
		if handshake(t.Context(), server, former) == nil {
			t.Errorf("%s accepts a certificate of the former authority", server)
		}
	}
}
