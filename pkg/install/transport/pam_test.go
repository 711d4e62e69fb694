package transport

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// pamHost starts an sshd that logs the user ops in with these lines for PAM. PASSWORD and CODE stand for their modules.
func (c *client) pamHost(t *testing.T, pam string, extra ...string) *sshServer {
	t.Helper()
	need.File(t, "/usr/bin/google-authenticator", "libpam-google-authenticator")
	codes := testutil.WriteFile(t, t.TempDir()+"/codes", "JBSWY3DPEHPK3PXP\n\" TOTP_AUTH\n11111111\n", 0o400)
	pam = strings.NewReplacer("PASSWORD", "auth required pam_unix.so nodelay\n",
		"CODE", "auth required pam_google_authenticator.so secret="+codes+" user=root [authtok_prompt=One-time password: ]\n").Replace(pam)
	s := c.sshd(t, withFiles(t, map[string]string{
		"/etc/passwd":     "ops:x:4321:65534::/:/bin/sh\n" + string(testutil.ReadFile(t, "/etc/passwd")),
		"/etc/shadow":     "ops:" + opsHash + ":19000:0:99999:7:::\n",
		"/etc/pam.d/sshd": pam + "\naccount required pam_permit.so\nsession required pam_permit.so\n",
	}), append(extra, "UsePAM yes", "KbdInteractiveAuthentication yes")...)
	must(t, errors.Join(os.Chmod(filepath.Dir(s.dir), 0o755), os.Chmod(s.dir+"/authorized_keys", 0o644)))
	return s
}

func bothClients(t *testing.T, test func(*testing.T, *client)) {
	t.Run(Builtin, func(t *testing.T) { test(t, newClient(t)) })
	t.Run(OpenSSH, func(t *testing.T) { test(t, newOpenSSH(t, "")) })
}

func TestCodeIsNoPassword(t *testing.T) {
	bothClients(t, func(t *testing.T, c *client) {
		c.opts.Prompter = &fakePrompter{answers: map[QuestionKind][]string{Challenge: {"11111111"}}}
		to := c.pamHost(t, "PASSWORDCODE", "PubkeyAuthentication no").target("ops")
		to.Password = password("s3cret word", nil)
		works(t, c.mustDial(t, to))
	})
}

func TestPasswordWithSpace(t *testing.T) {
	bothClients(t, func(t *testing.T, c *client) {
		to := c.pamHost(t, "PASSWORD", "PubkeyAuthentication no").target("ops")
		to.Password = password("s3cret word ", nil)
		if _, err := c.dial(t, to); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "ends with a space") {
			t.Errorf("Dial = %v", err)
		}
	})
}

// A caller polls a host that boots. Its third login comes only when sshd has forgotten the penalty for the first.
func TestRefusedLoginsSlowDown(t *testing.T) {
	bothClients(t, func(t *testing.T, c *client) {
		for _, text := range []string{"System is booting up.", "Closed for repairs."} {
			to := c.pamHost(t, "account required pam_nologin.so file="+testutil.TempFile(t, "nologin", text)).target("ops")
			d := NewDialer(c.opts)
			defer d.Close()
			began := time.Now()
			for range 3 {
				if _, err := d.Dial(testContext(t), to); err == nil {
					t.Fatal("the host has allowed the login")
				}
			}
			if took := time.Since(began); took < loginPenalty {
				t.Errorf("%s: three logins within %v", text, took)
			}
		}
	})
}

func TestPasswordIsTriedAgainAfterBoot(t *testing.T) {
	bothClients(t, func(t *testing.T, c *client) {
		for _, method := range []string{"keyboard-interactive", "password"} {
			file := testutil.TempFile(t, "nologin", "System is booting up. Unprivileged users are not permitted to log in yet.")
			to := c.pamHost(t, "PASSWORDaccount required pam_nologin.so file="+file, "PasswordAuthentication yes", "AuthenticationMethods "+method).target("ops")
			to.Password = password("s3cret word", nil)
			d := NewDialer(c.opts)
			defer d.Close()
			if _, err := d.Dial(testContext(t), to); err == nil || errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), "booting up") {
				t.Errorf("%s: %v", method, err)
			}
			must(t, os.Remove(file))
			h, err := d.Dial(testContext(t), to)
			must(t, err)
			must(t, h.Close())
		}
	})
}
