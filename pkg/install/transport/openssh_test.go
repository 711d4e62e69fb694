package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/askpass"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
)

func TestMain(m *testing.M) {
	if askpass.Called(os.Args) {
		os.Exit(askpass.Main(os.Args, os.Getenv, os.Stdout))
	}
	m.Run()
}

// newOpenSSH returns a client whose ssh is a wrapper around the real one, with this config. Some lines of shell may come first. At
// the end of the test, no process and no file of it may be left.
func newOpenSSH(t *testing.T, config string, first ...string) *client {
	t.Helper()
	program, c := need.Program(t, "ssh", "openssh-client"), newClient(t)
	file := testutil.WriteFile(t, c.home+"/config", config+"\nHost *\nIdentityAgent none\nIdentityFile \""+c.home+"/.ssh/id_ed25519\"\n", 0o600)
	first = append(first, `echo "$*" >>"${0%/*}/calls"`)
	c.opts.ssh = testutil.WriteFile(t, c.home+"/ssh", "#!/bin/sh\n"+strings.Join(first, "\n")+"\n"+QuoteAll(program, "-F", file)+` "$@"; exit $?`, 0o755)
	self, err := os.Executable()
	must(t, err)
	c.opts.Client, c.opts.Askpass = OpenSSH, self
	t.Cleanup(func() {
		calls, _ := os.ReadFile(c.home + "/calls")
		for _, dir := range regexp.MustCompile(`/[\w/.-]*zkctl-ssh-\d+`).FindAllString(string(calls), -1) {
			waitUntil(t, "ssh has ended", func() bool { return exec.Command("pgrep", "-f", dir).Run() != nil })
			if _, err := os.Stat(dir); err == nil {
				t.Errorf("%s is left behind", dir)
			}
		}
	})
	return c
}

func (s *sshServer) target(user string) Target {
	return Target{Name: "zk" + s.port, Address: s.host, Port: s.portNumber(), User: user}
}

func (s *sshServer) logins() int {
	return strings.Count(s.log.String(), "\nAccepted ") - strings.Count(s.log.String(), "\nAccepted key ")
}

// sshd starts one that accepts the client's key, and that the client knows.
func (c *client) sshd(t *testing.T, by []string, extra ...string) *sshServer {
	t.Helper()
	s := startSSHDBy(t, by, []ssh.PublicKey{c.key.PublicKey()}, extra...)
	known, _ := os.ReadFile(c.knownHosts())
	c.know(t, string(known), s.known(ssh.KeyAlgoED25519))
	return s
}

func works(t *testing.T, h Host) {
	t.Helper()
	if res, err := h.Run(testContext(t), Command{Argv: []string{"echo", "here"}}); err != nil || string(res.Stdout) != "here\n" {
		t.Errorf("Run = %q, %v", res.Stdout, err)
	}
}

// promptFunc is a Prompter.
type promptFunc func(Question) (string, error)

func (f promptFunc) Ask(_ context.Context, q Question) (string, error) { return f(q) }

// Two hosts and their bastion each want a key and a code.
func TestOpenSSHSecondFactor(t *testing.T) {
	c := newOpenSSH(t, "")
	var servers []*sshServer
	for range 3 {
		servers = append(servers, c.pamHost(t, "CODE", "AuthenticationMethods publickey,keyboard-interactive"))
	}
	var asked atomic.Int32
	c.opts.Prompter = promptFunc(func(q Question) (string, error) {
		if n := int(asked.Add(1)); q.Kind != Challenge || !strings.HasPrefix(q.Text, "One-time password (ops on zk") {
			t.Errorf("question %d: %+v", n, q)
		}
		n := asked.Load()
		if time.Sleep(300 * time.Millisecond); asked.Load() != n { // the user types
			t.Error("two hosts ask at the same time")
		}
		return "11111111", nil
	})
	d := NewDialer(c.opts)
	defer d.Close()
	parallel.Do(slices.Repeat(servers[1:], 2), 4, func(_ int, s *sshServer) {
		to := s.target("ops")
		to.Bastions = []Target{servers[0].target("ops")}
		if h, err := d.Dial(testContext(t), to); err != nil {
			t.Error(err)
		} else {
			works(t, h)
			_ = h.Close()
		}
	})
	if logins := lists.Map(servers, (*sshServer).logins); asked.Load() != 3 || !slices.Equal(logins, []int{1, 1, 1}) {
		t.Errorf("%d questions, and the logins %v", asked.Load(), logins)
	}
}

func TestOpenSSHKerberos(t *testing.T) {
	realm := kdc.Start(t, kdc.Options{})
	c := newOpenSSH(t, "GSSAPIAuthentication yes\nGSSAPIServerIdentity zk1.test")
	t.Setenv("KRB5_CONFIG", realm.Config)
	t.Setenv("KRB5RCACHEDIR", t.TempDir())
	t.Setenv("KRB5_KTNAME", realm.Keytab("host/zk1.test"))
	s := c.sshd(t, nil, "PubkeyAuthentication no", "GSSAPIAuthentication yes", "GSSAPIStrictAcceptorCheck no")
	t.Setenv("KRB5CCNAME", realm.Kinit(me(t), realm.Keytab(me(t))))
	works(t, c.mustDial(t, s.target("")))
	testutil.Contains(t, s.log.String(), "Accepted gssapi-with-mic")
}

// The user's master must outlast a refused channel, and zkctl must notice if it loses its host.
func TestOpenSSHUsersMaster(t *testing.T) {
	c := newOpenSSH(t, "ControlPath /tmp/zkctl-test-master-%p\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null")
	c.opts.KeepAlive, c.opts.Patience = 100*time.Millisecond, 3*time.Second
	s := c.sshd(t, nil)
	c.opts.KnownHosts = nil // the master has not checked them
	w := startWire(t, s.addr())
	byHand := func(args ...string) error {
		return exec.Command(c.opts.ssh, append(args, "-p", w.port, w.host)...).Run()
	}
	must(t, byHand("-MNf"))
	defer func() { must(t, byHand("-O", "exit")) }()
	to, err := ParseTarget(w.host + ":" + w.port)
	must(t, err)

	d := NewDialer(c.opts)
	h, err := d.Dial(testContext(t), to)
	must(t, err)
	if _, err := Connect(testContext(t), h, freeport.Address(t)); err == nil || errors.Is(err, ErrForwarding) {
		t.Errorf("a closed port: %v", err)
	}
	must(t, errors.Join(h.Close(), d.Close()))

	h = c.mustDial(t, to)
	if works(t, h); s.logins() != 1 {
		t.Errorf("%d logins", s.logins())
	}
	close(w.silent)
	if _, err := h.Run(testContext(t), Command{Argv: []string{"true"}}); !errors.Is(err, ErrConnectionLost) {
		t.Errorf("on a silent link: %v", err)
	}
}

func TestOpenSSHLostLink(t *testing.T) {
	for name, lose := range map[string]func(*wire){"cut": func(w *wire) { w.conns.closeAll() }, "silent": func(w *wire) { close(w.silent) }} {
		t.Run(name, func(t *testing.T) {
			c := newOpenSSH(t, "")
			c.opts.AcceptNewHostKeys, c.opts.KeepAlive, c.opts.Patience = true, time.Second, 2*time.Second
			w := startWire(t, c.sshd(t, nil).addr())
			to, err := ParseTarget(w.host + ":" + w.port)
			must(t, err)
			first, out := io.Pipe()
			go func() { _, _ = first.Read(make([]byte, 9)); lose(w); _, _ = io.Copy(io.Discard, first) }()
			defer out.Close()
			_, err = c.mustDial(t, to).Run(testContext(t), Command{Argv: []string{"sh", "-c", "while echo; do sleep 0.2; done"}, Stdout: out})
			if !errors.Is(err, ErrConnectionLost) {
				t.Errorf("Run = %v", err)
			}
		})
	}
}

func TestOpenSSHForwards(t *testing.T) {
	c := newOpenSSH(t, "")
	conn, err := Connect(testContext(t), c.mustDial(t, c.sshd(t, nil).target("")), greeter(t))
	must(t, err)
	if got, err := io.ReadAll(conn); string(got) != "hello" || errors.Join(err, conn.Close()) != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := Connect(testContext(t), c.mustDial(t, c.sshd(t, nil, "AllowTcpForwarding no").target("")), greeter(t)); !errors.Is(err, ErrForwarding) {
		t.Error(err)
	}
}

func TestOpenSSHRefusals(t *testing.T) {
	c := newOpenSSH(t, "")
	s := startSSHD(t, nil)
	right := s.known(ssh.KeyAlgoED25519)
	other := "[127.0.0.1]:" + s.port + " " + string(ssh.MarshalAuthorizedKey(mustSigner(t).PublicKey()))
	for known, want := range map[string]error{"": ErrHostKeyUnknown, other: ErrHostKeyChanged, "@revoked " + right + right: ErrHostKeyRevoked, right: ErrAuth} {
		c.know(t, known)
		if _, err := c.dial(t, s.target("")); !errors.Is(err, want) || problem.Remedy(err) == "" {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestNamesAreNoOptions(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // a name that passed would give another error
	c := newClient(t)
	for _, to := range []Target{{Address: "-oProxyCommand=id"}, {Address: "a b"}, {Address: "a'`id`"}, {Address: "a\n"}, {Address: "a", User: "-F"}, {Address: "a", User: "$(id)"}} {
		to.Client = OpenSSH
		if _, err := c.dial(t, to); err == nil || !strings.Contains(err.Error(), "is not user@host") {
			t.Errorf("%+v: %v", to, err)
		}
	}
}

// The user presses Ctrl-C at a question. The host must not get an empty password.
func TestOpenSSHInterrupted(t *testing.T) {
	var s *sshServer
	t.Cleanup(func() {
		if s != nil {
			testutil.Lacks(t, s.log.String(), "Failed password")
		}
	})
	c := newOpenSSH(t, "PreferredAuthentications password")
	s = c.pamHost(t, "PASSWORD", "PasswordAuthentication yes")
	ctx, interrupt := context.WithCancel(t.Context())
	c.opts.Prompter = promptFunc(func(Question) (string, error) { interrupt(); <-t.Context().Done(); return "", ctx.Err() })
	d := NewDialer(c.opts)
	if _, err := d.Dial(ctx, s.target("ops")); !errors.Is(err, context.Canceled) || d.Close() != nil {
		t.Errorf("Dial = %v", err)
	}
	waitUntil(t, "ssh has left", func() bool { return strings.Contains(s.log.String(), "Connection closed by") })
}

// The wrapper plays an old release, which lacks SSH_ASKPASS_REQUIRE.
func TestOpenSSHPassphrase(t *testing.T) {
	for kind, first := range map[QuestionKind]string{Passphrase: "", Challenge: `[ "$1" != -V ] || exec echo OpenSSH_8.0p1; unset SSH_ASKPASS_REQUIRE`} {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			c := newOpenSSH(t, "", first)
			c.key = writeKey(t, c.home+"/.ssh/id_ed25519", newEd25519(t), "secret")
			c.opts.Prompter = Remember(&fakePrompter{answers: map[QuestionKind][]string{kind: {"wrong", "secret"}}}, false)
			works(t, c.mustDial(t, c.sshd(t, nil).target("")))
		})
	}
}

// The callback that ends a canceled request may run after that request has failed.
func TestOpenSSHCanceledWhileItFails(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	must(t, err)
	defer func() { must(t, listener.Close()) }()
	go func() { // a stand-in for a master that ends after its greeting
		for {
			conn, err := listener.AcceptUnix()
			if err != nil {
				return
			}
			_, _, _, _ = muxConn{conn}.receive()
			_ = errors.Join(muxConn{conn}.send(muxHello, muxVersion, nil), conn.Close()) // the request must fail anyway
		}
	}()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	l := &muxLink{master: &master{socket: socket}, life: ctx}
	for range 200 {
		if _, err := l.forward(ctx, "localhost:1"); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
}
