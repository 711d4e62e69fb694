package transport

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/test/need"
)

// The connection goes through a ProxyCommand. Here it is OpenSSH's client, as for a bastion.
func TestProxyCommand(t *testing.T) {
	program := need.Program(t, "ssh", "openssh-client")
	c := newClient(t)
	keys := []ssh.PublicKey{c.key.PublicKey()}
	near, end := startSSHD(t, keys), startSSHD(t, keys)
	c.know(t, near.known(ssh.KeyAlgoED25519), "[zk1.internal]:"+end.port+" "+string(ssh.MarshalAuthorizedKey(end.hostKeys[ssh.KeyAlgoED25519].PublicKey())))
	config, pidFile := filepath.Join(c.home, ".ssh", "config"), filepath.Join(c.home, "pid")
	must(t, os.WriteFile(config, []byte(fmt.Sprintf(`
Host zk1
  HostName %%h.internal
  Port %s
  ProxyCommand sh -c 'echo "$$" >%s; echo "%%n %%h %%p %%r" >%s/tokens; exec "$@"' sh %s -F none -i %s -o UserKnownHostsFile=%s -W 127.0.0.1:%%p -p %s %s@127.0.0.1
  ProxyJump nowhere
`, end.port, pidFile, c.home, program, filepath.Join(c.home, ".ssh", "id_ed25519"), c.knownHosts(), near.port, me(t))), 0o600))
	c.opts.ConfigFiles = []string{config}
	h, err := c.dial(t, Target{Address: "zk1"})
	must(t, err)
	pid := waitForPid(t, pidFile)
	if got, want := string(testutil.ReadFile(t, filepath.Join(c.home, "tokens"))), fmt.Sprintf("zk1 zk1.internal %s %s\n", end.port, me(t)); got != want {
		t.Errorf("tokens %q, want %q", got, want)
	}
	must(t, syscall.Kill(pid, syscall.SIGINT)) // Ctrl-C also interrupts the command
	if _, err := h.Run(testContext(t), Command{Argv: []string{"true"}}); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
	must(t, h.Close())
	waitUntil(t, "the command has ended", func() bool { return !running1(pid) })

	// If the command ends by itself, the error says so.
	must(t, os.Remove(pidFile))
	h, err = c.dial(t, Target{Address: "zk1"})
	must(t, err)
	marker, done := filepath.Join(c.home, "marker"), make(chan error, 1)
	go func() {
		_, err := h.Run(testContext(t), Command{Argv: []string{"/bin/sh", "-c", `echo $$ >"$1"; exec sleep 20`, "sh", marker}})
		done <- err
	}()
	waitForPid(t, marker)
	must(t, syscall.Kill(waitForPid(t, pidFile), syscall.SIGKILL))
	if err := <-done; !errors.Is(err, ErrConnectionLost) || !strings.Contains(err.Error(), "signal: killed") {
		t.Errorf("Run = %v", err)
	}
}

func TestProxyCommandFails(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	config := filepath.Join(c.home, ".ssh", "config")
	c.opts.ConfigFiles = []string{config}
	for _, tt := range []struct{ command, want string }{
		{`sh -c 'echo "An error occurred (TargetNotConnected):" >&2; echo " %h is not connected." >&2; exit 254'`, "exit status 254: An error occurred (TargetNotConnected): zk1 is not connected."},
		{"/no/such/program %h", "/no/such/program"},
		{"true", "it ended"},
		{"sh -c 'echo open https://login.example >&2; exec sleep 20'", "no answer within 4s; ProxyCommand"},
	} {
		must(t, os.WriteFile(config, []byte("\nProxyCommand "+tt.command+"\n"), 0o600))
		begun := time.Now()
		target, hangs := Target{Name: "zk1", Address: "zk1"}, strings.Contains(tt.command, "sleep")
		if hangs {
			target.ConnectTimeout = 4 * time.Second // the command must have printed its line by then
		}
		_, err := c.dial(t, target)
		var p *problem.Problem
		if !errors.As(err, &p) || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), config+":2") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", tt.command, err)
		}
		if hangs && err != nil && !strings.Contains(err.Error(), "says: open https://login.example") {
			t.Errorf("%s: its output is missing: %v", tt.command, err)
		}
		if hangs && !strings.Contains(problem.Remedy(err), "ssh.connectTimeout") {
			t.Errorf("%s: remedy %q", tt.command, problem.Remedy(err))
		}
		if took := time.Since(begun); took > 15*time.Second {
			t.Errorf("%s: it took %s", tt.command, took)
		}
	}
}
