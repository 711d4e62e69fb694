package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// userWithoutKey returns a user who has no key but knows the hosts' keys.
func (w *world) userWithoutKey(t *testing.T) *world {
	t.Helper()
	s := *w
	s.Home = t.TempDir()
	testutil.WriteFile(t, s.knownHosts(), readText(t, w.KnownHosts()), 0o600)
	return &s
}

func (w *world) knownHosts() string { return filepath.Join(w.Home, ".ssh/known_hosts") }

// serverOwners checks that the servers run as their own account although
// another user installed them, and that no file of zkctl belongs to the login
// user.
func (w *world) serverOwners(t *testing.T, login string) {
	t.Helper()
	for _, h := range w.Servers {
		wantIn(t, h, "zookeeper", `stat -c %U /proc/$(cat $1)`, pidFile)
		wantIn(t, h, "", `find /etc /usr/local /var/lib/zkctl /var/log/zkctl /tmp /var/tmp -user "$1"; ls -A "/home/$1" | grep -i zkctl; :`, login)
	}
}

// sudoLogin installs as a user whose sudo does not ask for a password.
func sudoLogin(t *testing.T, w *world) {
	inv := w.inventory(t, inventorySpec{ssh: "user: " + testbed.SudoUser})
	w.OK(t, "install", "-i", inv, "--yes")
	w.serverOwners(t, testbed.SudoUser)
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.OK(t, "purge", "-i", inv, "--dry-run")
	h := w.Servers[0]
	pid := serverRun(t, h)
	w.OK(t, "restart", "-i", inv, "--only", "h1", "--yes")
	if now := serverRun(t, h); now == pid || now == "" {
		t.Errorf("restart left process %s for %s", now, pid)
	}
	w.Healthy(t, inv)
}

// sudoPassword logs in with a key, and sudo needs a password. After a wrong
// password, zkctl asks once more.
func sudoPassword(t *testing.T, w *world) {
	inv := w.inventory(t, inventorySpec{ssh: "user: " + testbed.SudoPasswordUser})
	s := w.terminal(t, "install", "-i", inv, "--same-password")
	s.expect(t, testbed.SudoPasswordUser)
	s.answer(t, ": ", "wrong-pass")
	s.expect(t, "try again")
	s.answer(t, ": ", testbed.SudoPasswordPassword)
	s.answer(t, "[y/N]", "y")
	text := s.end(t, 0, testbed.SudoPasswordPassword, "wrong-pass")
	says(t, text, "leader", "follower")
	w.Healthy(t, inv)
	w.serverOwners(t, testbed.SudoPasswordUser)
	w.runLog(t, "install")
	s = w.terminal(t, "install", "-i", inv, "--same-password")
	s.answer(t, testbed.SudoPasswordUser, testbed.SudoPasswordPassword)
	says(t, s.end(t, 0, testbed.SudoPasswordPassword), "nothing to do")
}

// passwordLogin has no key. zkctl asks for the password once and also uses it
// for sudo.
func passwordLogin(t *testing.T, w *world) {
	s := w.userWithoutKey(t)
	inv := s.inventory(t, inventorySpec{ssh: "user: " + testbed.SudoPasswordUser})
	term := s.terminal(t, "install", "-i", inv, "--yes", "--same-password")
	term.answer(t, "password of "+testbed.SudoPasswordUser, testbed.SudoPasswordPassword)
	text := term.end(t, 0, testbed.SudoPasswordPassword)
	if n := strings.Count(text, "password of"); n != 1 {
		t.Errorf("it asked %d times:\n%s", n, text)
	}
	s.Healthy(t, inv)
	s.runLog(t, "install")
}

// nobodyToAsk needs a password, but there is no terminal.
func nobodyToAsk(t *testing.T, w *world) {
	s := w.userWithoutKey(t)
	inv := s.inventory(t, inventorySpec{ssh: "user: " + testbed.SudoPasswordUser})
	r := s.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "h1", "h2", "h3", "try: ")
	inv = w.inventory(t, inventorySpec{ssh: "user: " + testbed.SudoPasswordUser})
	r = w.Exits(t, 1, "install", "-i", inv, "--yes")
	says(t, r.All(), "sudo", "password", "try: ")
}

// agentLogin has its key only in an agent.
func agentLogin(t *testing.T, w *world) {
	s := w.userWithoutKey(t)
	inv := s.inventory(t, inventorySpec{})
	socket := filepath.Join(t.TempDir(), "agent")
	agent := exec.CommandContext(t.Context(), "ssh-agent", "-D", "-a", socket)
	_, out := testutil.StartPiped(t, agent)
	t.Cleanup(func() { _ = agent.Process.Kill(); _ = agent.Wait() })
	_, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	add := exec.CommandContext(t.Context(), "ssh-add", w.KeyFile())
	add.Env = append(os.Environ(), "SSH_AUTH_SOCK="+socket)
	testutil.Run(t, add)
	s.Exits(t, 1, "plan", "-i", inv) // without the agent
	s.withEnv("SSH_AUTH_SOCK="+socket).OK(t, "plan", "-i", inv)
}

// passphraseLogin has a key with a passphrase, and zkctl asks for it once.
func passphraseLogin(t *testing.T, w *world) {
	s := w.userWithoutKey(t)
	key := testutil.WriteFile(t, filepath.Join(s.Home, "locked"), readText(t, w.KeyFile()), 0o600)
	testutil.Run(t, exec.Command("ssh-keygen", "-p", "-P", "", "-N", "open sesame", "-f", key))
	inv := s.inventory(t, inventorySpec{ssh: "user: root, identityFiles: [" + key + "]"})
	term := s.terminal(t, "plan", "-i", inv)
	term.answer(t, "passphrase of "+key, "open sesame")
	says(t, term.end(t, 0, "sesame"), "h1", "h2", "h3")
	if n := strings.Count(term.String(), "passphrase of"); n != 1 {
		t.Errorf("it asked %d times", n)
	}
}

// throughBastion can reach h2 and h3 only through h1.
func throughBastion(t *testing.T, w *world) {
	for _, h := range w.Servers[1:] {
		must(t, w.Cut(t.Context(), testbed.ControllerName, h.Name))
	}
	direct := w.inventory(t, inventorySpec{ssh: "user: root, connectTimeout: 2s"})
	says(t, w.Exits(t, 1, "plan", "-i", direct).All(), "h2: connect: FAILED", "h3: connect: FAILED")

	inv := w.inventory(t, inventorySpec{ssh: fmt.Sprintf("user: %s, bastions: [ops@%s]", testbed.SudoUser, w.Servers[0].Addr)})
	r := w.OK(t, "install", "-i", inv, "--yes")
	endsWithTable(t, r.Stdout)
	t.Logf("installing through a bastion took %v", r.Took.Round(time.Millisecond))
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	w.viaSSHConfig(t)
	must(t, w.Heal(t.Context()))
	w.Healthy(t, inv)
}

// viaSSHConfig uses the names of the hosts and the bastion from ~/.ssh/config.
func (w *world) viaSSHConfig(t *testing.T) {
	t.Helper()
	s := w.userWithoutKey(t)
	config := fmt.Sprintf("Host zk*\n  User root\n  IdentityFile %s\n  ProxyJump h1\nHost h1\n  HostName %s\n  User ops\n  IdentityFile %s\n",
		w.KeyFile(), w.Servers[0].Addr, w.KeyFile())
	for i, h := range w.Servers {
		config += fmt.Sprintf("Host zk%d\n  HostName %s\n", i+1, h.Addr)
	}
	must(t, os.WriteFile(filepath.Join(s.Home, ".ssh/config"), []byte(config), 0o600))
	text := "name: e2e\nhosts:\n"
	for i, h := range w.Servers {
		text += fmt.Sprintf("  - {name: %s, address: %s, ssh: {address: zk%d}}\n", h.Name, h.Addr, i+1)
	}
	inv := testutil.TempFile(t, "hosts.yaml", text)
	says(t, s.OK(t, "plan", "-i", inv).All(), "h1: connected", "h2: connected", "h3: connected")
}

// hostKeys tests a host whose key changed, then hosts whose keys are unknown.
func hostKeys(t *testing.T, w *world) {
	s := w.userWithoutKey(t)
	inv := s.inventory(t, inventorySpec{ssh: fmt.Sprintf("user: root, identityFiles: [%s]", w.KeyFile())})
	s.OK(t, "plan", "-i", inv)
	known := testutil.ReadFile(t, s.knownHosts())

	// Replace the key of h2, which is in the second line.
	lines := strings.Split(strings.TrimSpace(string(known)), "\n")
	first, second := strings.Fields(lines[0]), strings.Fields(lines[1])
	lines[1] = strings.Join([]string{second[0], first[1], first[2]}, " ")
	must(t, os.WriteFile(s.knownHosts(), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	for _, more := range [][]string{nil, {"--accept-new-host-keys"}} {
		r := s.Exits(t, 1, append([]string{"plan", "-i", inv}, more...)...)
		says(t, r.All(), "h1: connected", "h3: connected", "h2", s.knownHosts()+":2", "changed", "ssh-keygen", "-R "+w.Servers[1].Addr.String())
	}
	if now, err := os.ReadFile(s.knownHosts()); err != nil || string(now) != strings.Join(lines, "\n")+"\n" {
		t.Errorf("known_hosts was changed: %v\n%s", err, now)
	}

	// The keys of h2 and h3 are unknown.
	must(t, os.WriteFile(s.knownHosts(), []byte(lines[0]+"\n"), 0o600))
	r := s.Exits(t, 1, "plan", "-i", inv)
	says(t, r.All(), "h1: connected", "h2", "h3", "--accept-new-host-keys", "SHA256:")
	s.OK(t, "plan", "-i", inv, "--accept-new-host-keys")
	for _, h := range w.Servers { // use ssh-keygen, as the system's ssh config may require hashed names
		out := testutil.Output(t, exec.Command("ssh-keygen", "-f", s.knownHosts(), "-F", h.Addr.String()))
		says(t, string(out), " ssh-ed25519 ")
	}
	s.OK(t, "plan", "-i", inv) // strict checking again, now with known keys
	// ssh accepts the file that zkctl wrote.
	testutil.Run(t, w.Controller().Command(t.Context(), "ssh", "-F", "/dev/null", "-i", w.KeyFile(), "-o", "UserKnownHostsFile="+s.knownHosts(),
		"-o", "StrictHostKeyChecking=yes", "-o", "BatchMode=yes", "root@"+w.Servers[2].Addr.String(), "true"))
}
