package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/servertest"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/sample"
)

// TestExpiry keeps a client from its servers until they have ended its session.
func TestExpiry(t *testing.T) {
	t.Parallel() // it mostly waits
	e := servertest.New(t, 1)
	ctx := patient(t)
	other := zkclient.Open(t, client.Config{Servers: e.Addrs()})
	var away atomic.Bool
	var refused atomic.Int32
	var current atomic.Pointer[net.Conn]
	var states []client.State
	c := zkclient.Open(t, client.Config{
		Servers: e.Addrs(), Timeout: 4 * time.Second,
		OnState: func(s client.State) { states = append(states, s) },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if away.Load() {
				refused.Add(1)
				return nil, errBroken
			}
			nc, err := new(net.Dialer).DialContext(ctx, network, address)
			current.Store(&nc)
			return nc, err
		},
	})
	w, err := c.AddWatch(ctx, "/", false)
	testutil.Must(t, err)
	_, err = c.Create(ctx, "/e", nil, client.Ephemeral)
	testutil.Must(t, err)
	away.Store(true)
	_ = (*current.Load()).Close()
	// At its second attempt, the client has recorded the error of the first.
	ensemble.Eventually(t, "the client to notice", func() bool { return refused.Load() >= 2 && c.Session().State == client.Connecting })
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if _, err := c.Stat(short, "/"); !errors.Is(err, client.ErrNotConnected) || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errBroken) {
		t.Errorf("without a connection: %v", err)
	}
	if err := c.Delete(short, "/", 0); errors.Is(err, client.ErrMaybeWritten) {
		t.Errorf("a write that was not sent: %v", err)
	}
	ensemble.Eventually(t, "the end of the session", func() bool {
		_, err := other.Stat(ctx, "/e")
		return errors.Is(err, client.ErrNoNode)
	})
	away.Store(false)
	select {
	case <-c.Done():
	case <-ctx.Done():
		t.Fatal("the client goes on")
	}
	for range w.Events() {
	}
	if !errors.Is(c.Err(), client.ErrSessionExpired) || !errors.Is(w.Err(), client.ErrSessionExpired) {
		t.Errorf("the client ended with %v, its watch with %v", c.Err(), w.Err())
	}
	if _, err := c.Stat(ctx, "/"); !errors.Is(err, client.ErrSessionExpired) {
		t.Errorf("a request of an expired session: %v", err)
	}
	if states[len(states)-1] != client.Expired {
		t.Errorf("states %v", states)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// TestLargeAnswer reads data that the client does not accept. That must fail, and not be repeated without end.
func TestLargeAnswer(t *testing.T) {
	e := servertest.New(t, 1)
	ctx := patient(t)
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), MaxReply: 1000})
	if _, err := c.Create(ctx, "/large", make([]byte, 2000)); err != nil {
		t.Fatal(err)
	}
	_, _, err := c.Get(ctx, "/large")
	if !errors.Is(err, client.ErrConnectionLost) || errors.Is(err, client.ErrMaybeWritten) || !strings.Contains(err.Error(), "accepts 1000") {
		t.Errorf("read with an answer that is too large: %v", err)
	}
	if !errors.Is(err, client.ErrReplyTooLarge) || c.Session().State != client.Connected {
		t.Errorf("%v; the client is %v", err, c.Session().State)
	}
	if _, err := c.Stat(ctx, "/large"); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// tryOnce returns the error of Open with a context that ends when the first attempt has failed.
func tryOnce(t *testing.T, cfg client.Config) error {
	t.Helper()
	ctx, cancel := context.WithCancel(patient(t))
	defer cancel()
	var tried atomic.Bool
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if tried.Swap(true) {
			cancel()
			<-ctx.Done()
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	_, err := client.Open(ctx, cfg)
	return err
}

// TestOpenFails has no server.
func TestOpenFails(t *testing.T) {
	e := servertest.New(t, 1)
	e.Stop(0)
	if err := tryOnce(t, client.Config{Servers: e.Addrs()}); !errors.Is(err, client.ErrNotConnected) || !strings.Contains(err.Error(), e.Addrs()[0]) {
		t.Errorf("without a server: %v", err)
	}
	for _, cfg := range []client.Config{{}, {Servers: e.Addrs(), Chroot: "x"}} {
		if err := tryOnce(t, cfg); !errors.Is(err, client.ErrBadArguments) {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

const loginFile = `Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret";
};`

// TestSASL logs in with the right and with a wrong password.
func TestSASL(t *testing.T) {
	file := testutil.TempFile(t, "jaas.conf", loginFile)
	e := servertest.New(t, 1, "java.security.auth.login.config="+file, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), SASL: &client.SASL{User: "bob", Password: "secret"}})
	ids, err := c.WhoAmI(patient(t))
	if err != nil || !slices.Contains(ids, client.ID{Scheme: "sasl", ID: "bob"}) {
		t.Errorf("the client is %v, %v", ids, err)
	}
	if _, err := client.Open(t.Context(), client.Config{Servers: e.Addrs(), SASL: &client.SASL{User: "bob", Password: "wrong"}}); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("with a wrong password: %v", err)
	}
}

// TestCredentials adds credentials that the server accepts, and others that it refuses.
func TestCredentials(t *testing.T) {
	e := servertest.New(t, 1)
	ctx := patient(t)
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), Auth: []client.Auth{{Scheme: "digest", Data: []byte("a:1")}}})
	_, err := c.Create(ctx, "/mine", nil, client.WithACL(client.CreatorACL()...))
	testutil.Must(t, err)
	if err := c.AddAuth(ctx, "nonsense", []byte("x")); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("credentials of an unknown scheme: %v", err)
	}
	if _, _, err := c.Get(ctx, "/mine"); err != nil {
		t.Errorf("after refused credentials: %v", err)
	}
	other := zkclient.Open(t, client.Config{Servers: e.Addrs()})
	if _, _, err := other.Get(ctx, "/mine"); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("without credentials: %v", err)
	}
	testutil.Must(t, other.AddAuth(ctx, "digest", []byte("a:1")))
	if _, _, err := other.Get(ctx, "/mine"); err != nil {
		t.Errorf("with credentials: %v", err)
	}
	if _, err := client.Open(t.Context(), client.Config{Servers: e.Addrs(), Auth: []client.Auth{{Scheme: "nonsense"}}}); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("Open with an unknown scheme: %v", err)
	}
}

func TestTLS(t *testing.T) {
	ca, dir := pki.NewAuthority(t, "authority"), t.TempDir()
	pki.Write(t, dir, "ca.pem", ca.CertPEM())
	pki.Write(t, dir, "server.pem", ca.Issue(t, pki.Request{Name: "zk1", Hosts: []string{"zk1"}}).StorePEM(t))
	e := servertest.New(t, 1, "client.portUnification=true", "ssl.clientAuth=none",
		"ssl.keyStore.location="+filepath.Join(dir, "server.pem"), "ssl.trustStore.location="+filepath.Join(dir, "ca.pem"))
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), TLS: &tls.Config{RootCAs: ca.Pool(), ServerName: "zk1"}})
	if _, err := c.Create(patient(t), "/tls", nil); err != nil {
		t.Error(err)
	}
	if err := tryOnce(t, client.Config{Servers: e.Addrs(), TLS: &tls.Config{RootCAs: ca.Pool(), ServerName: "zk2"}}); err == nil || !strings.Contains(err.Error(), "zk2") {
		t.Errorf("with a certificate for another name: %v", err)
	}
}

// TestReadOnly reads from the last of three servers, and writes when the others are back.
func TestReadOnly(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Config: map[string]string{"readonlymode.enabled": "true", "localSessionsEnabled": "true", "fastFailover": "false"}})
	e.WaitAll()
	ctx := patient(t)
	writer := zkclient.Open(t, client.Config{Servers: e.Addrs()})
	if _, err := writer.Create(ctx, "/a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	e.WaitLevel()
	e.Kill(1)
	e.Kill(2)
	ensemble.Eventually(t, "read-only mode", func() bool {
		text, err := fourletter.Ask(ctx, e.Addr(3), fourletter.Isro)
		return err == nil && string(text) == fourletter.ReadOnly
	})
	c := zkclient.Open(t, client.Config{Servers: e.Addrs(), ReadOnly: true, Timeout: 20 * time.Second})
	if s := c.Session(); s.State != client.ConnectedReadOnly || s.Server != e.Addr(3) {
		t.Errorf("%+v", s)
	}
	_, _, w, err := c.GetW(ctx, "/a")
	testutil.Must(t, err)
	if data, _, err := c.Get(ctx, "/a"); err != nil || string(data) != "x" {
		t.Errorf("read %q, %v", data, err)
	}
	if _, err := c.Set(ctx, "/a", nil, client.AnyVersion); !errors.Is(err, client.ErrNotReadOnly) {
		t.Errorf("a write: %v", err)
	}
	e.RestartAll()
	ensemble.Eventually(t, "a server with a quorum", func() bool {
		testutil.Must(t, c.WaitConnected(ctx))
		return c.Session().State == client.Connected
	})
	if _, err := c.Set(ctx, "/a", nil, client.AnyVersion); err != nil {
		t.Errorf("a write with a quorum: %v", err)
	}
	if event := next(t, w); event.Type != client.EventDataChanged {
		t.Errorf("%+v for the write", event)
	}
}

// TestUnknownRequest sends a request that a server does not know, and writes at once. Servers of version 3.4 close the
// connection after the answer.
func TestUnknownRequest(t *testing.T) {
	sample.Omit(t)
	launch := ensemble.JavaOf(t, ensemble.Line34)
	e := ensemble.Start(t, ensemble.Options{Launch: func(int) ensemble.Launcher { return launch }})
	ctx := patient(t)
	c := zkclient.Open(t, client.Config{Servers: e.Addrs()})
	for range 20 {
		if _, err := c.AddWatch(ctx, "/", false); !errors.Is(err, client.ErrUnimplemented) {
			t.Fatalf("a persistent watch: %v", err)
		}
		_, err := c.Create(ctx, "/n-", nil, client.Sequential)
		testutil.Must(t, err)
	}
}
