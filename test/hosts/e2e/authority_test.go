package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
	"github.com/zkctl/zkctl/test/pki"
)

// tlsWriter makes each write on a new connection with TLS, so that it notices every certificate that is refused.
type tlsWriter struct {
	servers []string

	mu      sync.Mutex // held during a write
	conf    *tls.Config
	acked   []string
	refused []error
}

func (e *localEnsemble) path(file string) string { return filepath.Join(e.dir, file) }

// clientTLS reads the files of a client.
func (e *localEnsemble) clientTLS(t *testing.T, ca, cert string) *tls.Config {
	t.Helper()
	conf, err := tlsconf.Files{CA: e.path(ca), Cert: e.path(cert), ServerName: "127.0.0.1"}.Config()
	must(t, err)
	return conf
}

func (e *localEnsemble) startTLSWriter(t *testing.T, conf *tls.Config) *tlsWriter {
	t.Helper()
	w := &tlsWriter{conf: conf}
	for _, m := range regexp.MustCompile(`secureClientPort=(\d+)`).FindAllStringSubmatch(e.configs(t), -1) {
		w.servers = append(w.servers, "127.0.0.1:"+m[1])
	}
	var ended sync.WaitGroup
	t.Cleanup(ended.Wait)
	ended.Go(func() {
		pace := time.NewTicker(200 * time.Millisecond)
		defer pace.Stop()
		for n := 0; t.Context().Err() == nil; n++ {
			<-pace.C
			w.write(t.Context(), w.servers[n%len(w.servers)], fmt.Sprintf("w%d", n))
		}
	})
	return w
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

func (w *tlsWriter) write(ctx context.Context, server, name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := handshake(ctx, server, w.conf); err != nil {
		w.refused = append(w.refused, err)
	}
	c, err := client.Open(ctx, client.Config{Servers: []string{server}, TLS: w.conf})
	if err != nil {
		return
	}
	defer c.Close()
	if _, err := c.Create(ctx, "/"+name, nil); err == nil {
		w.acked = append(w.acked, name)
	}
}

// use gives the writer other files, and waits until it writes with them. It must never have been refused.
func (w *tlsWriter) use(t *testing.T, conf *tls.Config) {
	t.Helper()
	w.mu.Lock()
	before := len(w.acked)
	w.conf = conf
	w.mu.Unlock()
	eventually(t, "writes with TLS", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.refused) > 0 {
			t.Fatalf("the writer was refused: %v", w.refused[0])
		}
		if len(w.acked) < before+len(w.servers) {
			return errors.New("too few")
		}
		return nil
	})
}

// check compares the znodes with the acknowledged writes.
func (w *tlsWriter) check(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	c, err := client.Open(t.Context(), client.Config{Servers: w.servers, TLS: w.conf})
	must(t, err)
	defer c.Close()
	must(t, c.Sync(t.Context(), "/"))
	names, _, err := c.Children(t.Context(), "/")
	must(t, err)
	if at := slices.IndexFunc(w.acked, func(name string) bool { return !slices.Contains(names, name) }); at >= 0 {
		t.Errorf("/%s is lost", w.acked[at])
	}
}

// issueOwn writes the files of tls.servers, and those of a client.
func (e *localEnsemble) issueOwn(t *testing.T, ca *pki.Authority) {
	t.Helper()
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		id := ca.Issue(t, pki.Request{Name: name, Hosts: []string{"127.0.0.1", "localhost"}, RSA: name == "zk3"})
		pki.Write(t, e.dir, name+".crt", id.CertPEM())
		pki.Write(t, e.dir, name+".key", id.KeyPEM(t))
	}
	pki.Write(t, e.dir, "client.pem", ca.Issue(t, pki.Request{Name: "client"}).StorePEM(t))
}

// An ensemble gets the operator's certificates, then an authority of zkctl, a second one after the loss of its key, and the
// operator's again. A client writes with TLS all the time, and changes its files only when zkctl says so.
func TestAuthoritiesUnderWriter(t *testing.T) {
	t.Parallel()
	const own = "tls: {servers: {cert: '{name}.crt', key: '{name}.key', authorities: ca.pem}}\n"
	e := installLocally(t, "# TLS\n")
	ca := pki.NewAuthority(t, "the operator's")
	pki.Write(t, e.dir, "ca.pem", ca.CertPEM())
	e.issueOwn(t, ca)
	e.edit(t, "# TLS\n", own)
	key := testutil.ReadFile(t, e.path("zk2.key"))
	pki.Write(t, e.dir, "zk2.key", testutil.ReadFile(t, e.path("zk1.key")))
	says(t, e.exits(t, 1, "install", "--yes").Stderr, "nothing was changed", "zk2", "belongs to its private key")
	pki.Write(t, e.dir, "zk2.key", key)
	for _, form := range []string{"--diff", "--output=json"} {
		saysNot(t, e.exits(t, 0, "install", "--dry-run", form).All(), "PRIVATE KEY", strings.Split(string(key), "\n")[1])
	}
	says(t, e.exits(t, 0, "install", "--yes").All(), "step 3 of 3")
	if info, err := os.Stat(e.conf("zk2", "managed-tls/server.pem")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key store: %v, %v", info, err)
	}
	w := e.startTLSWriter(t, e.clientTLS(t, "ca.pem", "client.pem"))
	says(t, e.exits(t, 0, "install").Stdout, "nothing to do")
	says(t, e.exits(t, 1, "tls", "disable", "--yes").Stderr, "remove tls.servers")

	e.edit(t, "# TLS\n", "tls: {managed: true}\n")
	says(t, e.exits(t, 1, "install", "--yes").Stderr, "only your own authority", "zkctl tls rotate --authority")
	says(t, e.exits(t, 0, "tls", "rotate", "--authority", "--yes").Stdout, "next: give all clients")
	w.use(t, e.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/next/operator.pem"))
	e.exits(t, 0, "tls", "rotate", "--authority", "--switch", "--yes")
	w.use(t, e.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/operator.pem"))
	e.exits(t, 0, "tls", "rotate", "--authority", "--finish", "--yes")

	e.replaceLostAuthority(t, w)

	e.edit(t, "# TLS\n", own)
	says(t, e.exits(t, 1, "install", "--yes").Stderr, "it would refuse", "put the former authority and the new one into")
	pki.Write(t, e.dir, "ca.pem", append(ca.CertPEM(), testutil.ReadFile(t, e.path("hosts-tls/ca.pem"))...))
	says(t, e.exits(t, 3, "tls", "status").Stdout, "zk1 does not have the certificate in")
	w.use(t, e.clientTLS(t, "ca.pem", "hosts-tls/operator.pem"))
	r := e.exits(t, 0, "install", "--yes")
	says(t, r.Stdout, "clients that do not trust the authority", `+"CN=the operator's`)
	saysNot(t, r.All(), "restart server")
	w.use(t, e.clientTLS(t, "ca.pem", "client.pem"))
	pki.Write(t, e.dir, "ca.pem", ca.CertPEM())
	e.exits(t, 0, "tls", "rotate", "--yes")
	e.exits(t, 0, "leader", "move", "--yes")
	w.use(t, e.clientTLS(t, "ca.pem", "client.pem"))
	w.check(t)
}

// replaceLostAuthority replaces the authority of managed TLS without its key. Each step stops halfway at first.
func (e *localEnsemble) replaceLostAuthority(t *testing.T, w *tlsWriter) {
	t.Helper()
	step := func(code int, flags ...string) string {
		t.Helper()
		return e.exits(t, code, append([]string{"tls", "rotate", "--authority", "--yes"}, flags...)...).All()
	}
	must(t, os.Remove(e.path("hosts-tls/ca.key")))
	must(t, os.CopyFS(e.path("old"), os.DirFS(e.path("hosts-tls"))))
	says(t, e.exits(t, 3, "tls", "status").Stdout, "if it is lost: zkctl tls rotate --authority")
	says(t, step(1, "--switch"), "there is no new one")

	says(t, step(0, "--only", "zk1"), "next: complete this step on the other hosts")
	says(t, e.exits(t, 3, "tls", "status").Stdout, "zk2 does not trust the new authority yet", "step 1 of 3 is not finished")
	says(t, step(1, "--switch"), "zk2 does not trust")
	e.exits(t, 0, "install", "--yes")
	says(t, step(0), "nothing to do", "--switch")
	must(t, os.Rename(e.path("hosts-tls"), e.path("current")))
	must(t, os.CopyFS(e.path("hosts-tls"), os.DirFS(e.path("old"))))
	says(t, e.exits(t, 1, "install", "--yes").Stderr, "replaced with another copy")
	must(t, os.RemoveAll(e.path("hosts-tls")))
	says(t, e.exits(t, 0, "install").Stdout, "nothing to do")
	must(t, os.Rename(e.path("current"), e.path("hosts-tls")))
	w.use(t, e.clientTLS(t, "hosts-tls/ca.pem", "old/operator.pem"))

	step(0, "--switch", "--only", "zk1")
	e.exits(t, 0, "restart", "--yes", "--only", "zk1") // it joins servers with certificates of the former authority
	says(t, step(1, "--finish"), "zk2 has no certificate of the new authority yet")
	step(0, "--switch")
	says(t, e.exits(t, 3, "tls", "status").Stdout, "step 2 of 3 is done", "--finish")
	w.use(t, e.clientTLS(t, "hosts-tls/ca.pem", "hosts-tls/operator.pem"))

	step(0, "--finish", "--only", "zk1")
	says(t, e.exits(t, 3, "tls", "status").Stdout, "zk2 still trusts another authority")
	step(0, "--finish")
	e.exits(t, 0, "tls", "status")
	if n := len(authority.ParseCerts(testutil.ReadFile(t, e.path("hosts-tls/ca.pem")))); n != 1 {
		t.Errorf("ca.pem has %d authorities", n)
	}
	former := e.clientTLS(t, "hosts-tls/ca.pem", "old/operator.pem")
	for _, server := range w.servers {
		if handshake(t.Context(), server, former) == nil {
			t.Errorf("%s accepts a certificate of the former authority", server)
		}
	}
}
