package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// withOpenSSH returns a world whose ssh reads the operator's config, since ssh ignores $HOME. logins counts the masters that were
// started since its last call, and checks that nothing of them is left.
func (w *world) withOpenSSH(t *testing.T) (_ *world, logins func() int) {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "ssh") //nolint:usetesting // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	config := testutil.WriteFile(t, dir+"/config", "IdentityFile "+w.KeyFile()+"\nUserKnownHostsFile "+w.KnownHosts()+"\n", 0o600)
	testutil.WriteFile(t, dir+"/ssh", fmt.Sprintf("#!/bin/sh\necho \"$*\" >>%s/calls\nexec %s -F %s \"$@\"\n", dir, need.Program(t, "ssh", "openssh-client"), config), 0o755)
	calls := testutil.WriteFile(t, dir+"/calls", "", 0o600)
	return w.withEnv("TMPDIR="+dir, "PATH="+dir+":"+filepath.Dir(w.Program)+":"+os.Getenv("PATH")), func() int {
		t.Helper()
		if left := testutil.Glob(t, dir+"/zkctl-ssh-*", 0); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
		fixture.Eventually(t, "ssh has ended", func() error {
			if out, err := exec.Command("pgrep", "-af", dir+"/zkctl-ssh").Output(); err == nil {
				return errors.New(string(out))
			}
			return nil
		})
		defer testutil.WriteFile(t, calls, "", 0o600)
		return strings.Count(string(testutil.ReadFile(t, calls)), "ControlMaster=yes")
	}
}

func TestOpenSSH(t *testing.T) {
	w, logins := boot(t, testbed.Plain, 3).withOpenSSH(t)
	w.OK(t, "plan", "-i", w.inventory(t, inventorySpec{ssh: "user: root, client: builtin"}))
	if n := logins(); n > 0 {
		t.Errorf("with the builtin client, ssh has logged in %d times", n)
	}
	wholeLife(t, w, testbed.SudoUser, ", client: openssh", []string{"restart", "--reboot", "--yes"})
	if logins() == 0 {
		t.Error("ssh has not logged in")
	}
}

// Only SSH leads to the hosts, through a bastion. Each command logs in to each of them once, and web ends with a signal.
func TestOpenSSHAlone(t *testing.T) {
	w, logins := boot(t, testbed.Plain, 4).withOpenSSH(t)
	w = w.with(t, "hosts.yaml", inventorySpec{ssh: fmt.Sprintf("user: root, bastions: [root@%s]", w.Servers[3].Addr)}.text(w.Servers[:3]),
		append(w.Env, "ZKCTL_SSH_CLIENT=openssh", "ZKCTL_ROUTE=ssh")...)
	w.OK(t, "install", "--dry-run", "-o", "json")
	w.OK(t, "install", "--yes")
	logins()
	for _, c := range []sshCommand{
		{line: "status", says: "HEALTHY"}, {line: "znode create /a"}, {line: "znode ls /", says: "zookeeper"}, {line: "doctor", says: "no findings"}, {line: "plan", says: "nothing to do"},
		{line: "web", says: "which leads", lasts: true}, {line: "logs", says: "started"}, {line: "events", says: "leader"}, {line: "support-bundle"}, {line: "backup --to ."},
	} {
		w.types(t, c)
		if n := logins(); n < 2 || n > 4 && !c.lasts { // other commands run beside that
			t.Errorf("%s: %d logins", c.line, n)
		}
	}
}

// With -v, this prints how long plan takes with each client and a round trip of 100 ms.
func TestPlanOnSlowLink(t *testing.T) {
	w, _ := boot(t, testbed.Systemd, installed).withOpenSSH(t)
	for _, h := range w.Servers {
		must(t, w.Shape(t.Context(), testbed.ControllerName, h.Name, testbed.Shape{Delay: 50 * time.Millisecond}))
	}
	for _, client := range []string{"builtin", "openssh"} {
		began := time.Now()
		says(t, w.withEnv(append(w.Env, "ZKCTL_SSH_CLIENT="+client)...).OK(t, "plan", "-i", w.inv).Stdout, "nothing to do")
		t.Logf("%s: %.1f s", client, time.Since(began).Seconds())
	}
}
