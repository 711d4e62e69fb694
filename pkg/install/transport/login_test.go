package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// The user may need longer to type the first passwords than the other hosts wait for a login (LoginGraceTime). No
// password may get lost, and none may be requested twice.
func TestManyPasswords(t *testing.T) {
	const hosts = 20
	c := newClient(t)
	var known []string
	wires := make(map[string]*wire)
	targets := make([]Target, hosts)
	for i := range hosts {
		name := fmt.Sprintf("zk%d", i+1)
		s := passwordServer(t, "password of "+name)
		w := startWire(t, s.host+":"+s.port)
		wires[name] = w
		targets[i] = Target{Name: name, Address: w.host, Port: number(w.port), User: "ops"}
		known = append(known, fmt.Sprintf("[%s]:%s %s", w.host, w.port, ssh.MarshalAuthorizedKey(s.key.PublicKey())))
	}
	c.know(t, known...)
	asked := make(map[string]int)
	var waiting atomic.Int32
	p := Remember(prompterFunc(func(_ context.Context, q Question) (string, error) {
		if len(asked) == 0 {
			waitUntil(t, "all hosts wait for a password", func() bool { return waiting.Load() == hosts })
			for _, w := range wires {
				w.conns.closeAll()
			}
		}
		asked[q.Host]++
		return "password of " + q.Host, nil
	}), false)
	c.opts.Prompter = prompterFunc(func(ctx context.Context, q Question) (string, error) {
		waiting.Add(1)
		return p.Ask(ctx, q)
	})
	d := NewDialer(c.opts)
	defer d.Close()
	var wg sync.WaitGroup
	errs := make([]error, hosts)
	for i, target := range targets {
		wg.Go(func() {
			h, err := d.Dial(testContext(t), target)
			if err == nil {
				_, err = h.Run(testContext(t), Command{Argv: []string{"true"}})
				h.Close()
			}
			errs[i] = err
		})
	}
	wg.Wait()
	must(t, errors.Join(errs...))
	for name := range wires {
		if asked[name] != 1 {
			t.Errorf("asked %d times for %s", asked[name], name)
		}
	}
}

// This is the same test with OpenSSH's server, with a direct connection and through a ProxyCommand.
func TestLoginGraceTime(t *testing.T) {
	testutil.NoRace(t)
	program := need.Program(t, "ssh", "openssh-client")
	for _, address := range []string{"127.0.0.1", "proxied"} {
		t.Run(address, func(t *testing.T) {
			t.Parallel()
			c := newClient(t)
			locked := writeKey(t, filepath.Join(c.home, ".ssh", "locked"), newEd25519(t), "secret")
			near := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()})
			s := startSSHD(t, []ssh.PublicKey{locked.PublicKey()}, "LoginGraceTime 10") // enough for the second login on a busy machine
			c.know(t, near.known(ssh.KeyAlgoED25519), s.known(ssh.KeyAlgoED25519))
			config := filepath.Join(c.home, ".ssh", "config")
			must(t, os.WriteFile(config, []byte(fmt.Sprintf("Host proxied\n HostName 127.0.0.1\n ProxyCommand %s -F none -i %s -o UserKnownHostsFile=%s -W %%h:%%p -p %s %s@127.0.0.1\n",
				program, filepath.Join(c.home, ".ssh", "id_ed25519"), c.knownHosts(), near.port, me(t))), 0o600))
			c.opts.ConfigFiles = []string{config}
			asked := 0
			c.opts.Prompter = prompterFunc(func(context.Context, Question) (string, error) {
				asked++
				waitUntil(t, "sshd gives up", func() bool { // its process for the connection has ended
					pid := s.cmd.Process.Pid
					children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
					return err == nil && len(children) == 0
				})
				return "secret", nil
			})
			c.mustDial(t, Target{Address: address, Port: s.portNumber(), IdentityFiles: []string{"~/.ssh/locked"}})
			if asked != 1 {
				t.Errorf("asked %d times", asked)
			}
		})
	}
}

// Some hosts close the connection instead of refusing a password. The number of questions must still be limited.
func TestClosedInsteadOfRefused(t *testing.T) {
	var w *wire
	s := startFake(t, &ssh.ServerConfig{PasswordCallback: func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) {
		w.conns.closeAll()
		return nil, errors.New("no")
	}}, nil)
	w = startWire(t, s.host+":"+s.port)
	c := newClient(t)
	c.know(t, fmt.Sprintf("[%s]:%s %s", w.host, w.port, ssh.MarshalAuthorizedKey(s.key.PublicKey())))
	ask := &fakePrompter{answers: map[QuestionKind][]string{LoginPassword: {"a"}}}
	c.opts.Prompter = ask
	_, err := c.dial(t, Target{Address: w.host, Port: number(w.port), User: "ops"})
	if !errors.Is(err, ErrConnectionLost) || ask.count() > maxAsk {
		t.Errorf("%v after %d questions", err, ask.count())
	}
}

// The private key can be used only through the agent, for example because it is on a security token.
func TestPrivateKeyThatCannotBeRead(t *testing.T) {
	c := newClient(t)
	held := newEd25519(t)
	signer := writeKey(t, filepath.Join(c.home, "k"), held, "")
	s := startSSHD(t, []ssh.PublicKey{signer.PublicKey()})
	c.know(t, s.known(ssh.KeyAlgoED25519))
	file := testutil.WriteFile(t, filepath.Join(c.home, ".ssh", "id_ed25519_sk"), "PuTTY-User-Key-File-3: ssh-ed25519\n", 0o600)
	must(t, os.WriteFile(file+".pub", ssh.MarshalAuthorizedKey(signer.PublicKey()), 0o600))
	config := testutil.WriteFile(t, filepath.Join(c.home, ".ssh", "config"), "IdentitiesOnly yes\n", 0o600)
	c.opts.ConfigFiles = []string{config}
	target := Target{Address: s.host, Port: s.portNumber()}
	if _, err := c.dial(t, target); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), file+": zkctl cannot read this private key, and ssh-agent does not hold it") {
		t.Errorf("without the agent: %v", err)
	}
	c.opts.AgentSocket = startAgent(t, held)
	c.mustDial(t, target)
}

// The error names authentication methods that ssh would use and zkctl does not support.
func TestKerberosIsNamed(t *testing.T) {
	c := newClient(t)
	s := startSSHD(t, nil, "GSSAPIAuthentication yes")
	c.know(t, s.known(ssh.KeyAlgoED25519))
	config := testutil.WriteFile(t, filepath.Join(c.home, ".ssh", "config"), "GSSAPIAuthentication yes\n", 0o600)
	for _, files := range [][]string{{config}, nil} {
		c.opts.ConfigFiles = files
		_, err := c.dial(t, Target{Address: s.host, Port: s.portNumber()})
		if !errors.Is(err, ErrAuth) || strings.Contains(err.Error(), "the host accepts Kerberos tickets") != (files != nil) {
			t.Errorf("%v: %v", files, err)
		}
	}
}

// The agent asks the user for confirmation before each signature, for one host after the other. There is no time limit
// for that.
func TestAgentThatAsksTheUser(t *testing.T) {
	const limit = 3 * time.Second
	c := newClient(t)
	asked, answered := filepath.Join(c.home, "asked"), filepath.Join(c.home, "answered")
	program := testutil.WriteFile(t, filepath.Join(c.home, "askpass"), fmt.Sprintf("#!/bin/sh\n: >%s\nuntil [ -e %s ]; do sleep 0.05; done\necho yes\n", asked, answered), 0o700)
	t.Setenv("SSH_ASKPASS", program)
	t.Setenv("SSH_ASKPASS_REQUIRE", "force")
	t.Setenv("DISPLAY", ":0")
	held := newEd25519(t)
	signer, err := ssh.NewSignerFromKey(held)
	must(t, err)
	c.opts.AgentSocket = startAgent(t)
	conn, err := net.Dial("unix", c.opts.AgentSocket)
	must(t, err)
	defer conn.Close()
	must(t, agent.NewClient(conn).Add(agent.AddedKey{PrivateKey: held, ConfirmBeforeUse: true}))
	s := startSSHD(t, []ssh.PublicKey{signer.PublicKey()})
	c.know(t, s.known(ssh.KeyAlgoED25519))
	d := NewDialer(c.opts)
	defer d.Close()
	var wg sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		wg.Go(func() {
			h, err := d.Dial(testContext(t), Target{Address: s.host, Port: s.portNumber(), ConnectTimeout: limit})
			if err == nil {
				h.Close()
			}
			errs[i] = err
		})
	}
	waitUntil(t, "the agent asks", func() bool { _, err := os.Stat(asked); return err == nil })
	<-time.After(limit + time.Second/2) // the user takes longer than the limit
	must(t, os.WriteFile(answered, nil, 0o600))
	wg.Wait()
	must(t, errors.Join(errs...))
}
