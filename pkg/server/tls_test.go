package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/test/pki"
)

// certificates writes the files for a server with TLS. It returns the lines for zoo.cfg and
// the configuration for clients.
func certificates(t *testing.T, ca *pki.Authority, dir string) (keys string, client *tls.Config) {
	t.Helper()
	id := ca.Issue(t, pki.Request{Name: "zk1", Hosts: []string{"127.0.0.1"}})
	keys = fmt.Sprintf("ssl.keyStore.location=%s\nssl.trustStore.location=%s\n",
		pki.Write(t, dir, "server.pem", id.StorePEM(t)), pki.Write(t, dir, "ca.pem", ca.CertPEM()))
	return keys, clientOf(t, ca)
}

func clientOf(t *testing.T, ca *pki.Authority) *tls.Config {
	t.Helper()
	return &tls.Config{
		RootCAs: ca.Pool(), ServerName: "127.0.0.1",
		Certificates: []tls.Certificate{ca.Issue(t, pki.Request{Name: "client"}).TLS()},
	}
}

// connect creates a session, with TLS unless conf is nil.
func connect(t *testing.T, address string, conf *tls.Config) *zk.Conn {
	t.Helper()
	c := gozk.Client{Timeout: 40 * time.Second, Patience: patience}
	if conf != nil {
		c.Dialer = func(network, address string, timeout time.Duration) (net.Conn, error) {
			return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, conf)
		}
	}
	return c.Connect(t, address)
}

func TestSecurePortBesideThePlainOne(t *testing.T) {
	dir, secure := t.TempDir(), freePort(t)
	keys, conf := certificates(t, pki.NewAuthority(t, "authority"), t.TempDir())
	r := run(t, dir, freePort(t), fmt.Sprintf("secureClientPort=%d\nmaxClientCnxns=1\n%s", secure, keys))
	address := fmt.Sprintf("127.0.0.1:%d", secure)
	// Each port counts its own connections.
	a, b := connect(t, r.address, nil), connect(t, address, conf)
	gozk.Create(t, a, "/a", "x", 0)
	if data, _, err := b.Get("/a"); err != nil || string(data) != "x" {
		t.Fatal(data, err)
	}
	b.Close()
	eventually(t, "the port accepts a word", func() bool { // after b, the only connection that it allows, is closed
		text, err := fourletter.Client{TLS: conf}.Ask(t.Context(), address, fourletter.Conf)
		return err == nil && strings.Contains(string(text), fmt.Sprintf("\nsecureClientPort=%d\n", secure))
	})
}

func TestUnifiedPort(t *testing.T) {
	keys, conf := certificates(t, pki.NewAuthority(t, "authority"), t.TempDir())
	r := run(t, t.TempDir(), freePort(t), "client.portUnification=true\n"+keys)
	connect(t, r.address, nil)
	connect(t, r.address, conf)
	for _, c := range []*tls.Config{nil, conf} {
		if text, err := (fourletter.Client{TLS: c}).Ask(t.Context(), r.address, fourletter.Ruok); err != nil || string(text) != fourletter.Imok {
			t.Fatalf("%s, %v", text, err)
		}
	}
}

// New certificates are used without a restart, and existing connections continue.
func TestCertificatesAreReplaced(t *testing.T) {
	files, port := t.TempDir(), freePort(t)
	was := pki.NewAuthority(t, "authority")
	keys, conf := certificates(t, was, files)
	run(t, t.TempDir(), freePort(t), fmt.Sprintf("secureClientPort=%d\nclient.certReload=true\n%s", port, keys))
	address := fmt.Sprintf("127.0.0.1:%d", port)
	lives := connect(t, address, conf)
	next := pki.NewAuthority(t, "the next authority")
	_, conf = certificates(t, next, files)
	eventually(t, "the new certificates are in use", func() bool {
		_, err := fourletter.Client{TLS: conf}.Ask(t.Context(), address, fourletter.Ruok)
		return err == nil
	})
	connect(t, address, conf)
	if _, _, err := lives.Get("/"); err != nil || lives.State() != zk.StateHasSession {
		t.Fatal(err, lives.State())
	}
	if _, err := (fourletter.Client{TLS: clientOf(t, was)}).Ask(t.Context(), address, fourletter.Ruok); err == nil {
		t.Fatal("the previous authority is still trusted")
	}
}

var eventually = testutil.Waiter{Limit: patience, Pause: 20 * time.Millisecond}.Until

// A server with invalid TLS settings does not start, and leaves no port open.
func TestTLSRefusedAtStart(t *testing.T) {
	keys, _ := certificates(t, pki.NewAuthority(t, "authority"), t.TempDir())
	for want, lines := range map[string]string{
		"ssl.keyStore.location is not set":               "",
		"ssl.crl=true: revocation lists are not fetched": keys + "ssl.crl=true\n",
	} {
		text := fmt.Sprintf("dataDir=%s\nsecureClientPort=%d\n%s", t.TempDir(), freePort(t), lines)
		cfg, _, err := config.Parse("zoo.cfg", strings.NewReader(text))
		testutil.Must(t, err)
		err = New(cfg, Options{Logger: slog.New(slog.DiscardHandler)}).Run(context.Background())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
