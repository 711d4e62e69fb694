package transport

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// This uses different login shells, whose startup files write output.
func TestLoginShells(t *testing.T) {
	for _, tt := range []struct{ shell, pkg, startup string }{
		{"dash", "dash", ".profile"}, {"bash", "bash", ".bashrc"}, {"zsh", "zsh", ".zshenv"},
		{"bsd-csh", "csh", ".cshrc"}, {"tcsh", "tcsh", ".tcshrc"}, {"fish", "fish", ".config/fish/config.fish"},
	} {
		t.Run(tt.shell, func(t *testing.T) {
			shell := need.Program(t, tt.shell, tt.pkg)
			by := withFiles(t, map[string]string{"/etc/passwd": "root:x:0:0:root:/root:" + shell + "\n" + string(testutil.ReadFile(t, "/etc/passwd"))})
			c := newClient(t)
			s := startSSHDBy(t, by, []ssh.PublicKey{c.key.PublicKey()})
			startup := filepath.Join(s.dir, tt.startup)
			must(t, os.MkdirAll(filepath.Dir(startup), 0o755))
			must(t, os.WriteFile(startup, []byte("echo noise\n"), 0o644))
			c.know(t, s.known(ssh.KeyAlgoED25519))
			h, err := c.dial(t, Target{Name: "zk1", Address: s.host, Port: s.portNumber(), User: "root"})
			must(t, err)

			words := []string{"it's", "two\nlines\n", "wow! !! !1", `\ \\ \0101 \n %s`, "$HOME `id` \"$(id)\" ~ * {a,b}", "ü\x01\xff", "", strings.Repeat("long ' ", 3000), "end"}
			res, err := h.Run(testContext(t), Command{Argv: append([]string{"printf", "%s|"}, words...)})
			must(t, err)
			if want := strings.Join(words, "|") + "|"; string(res.Stdout) != want {
				t.Errorf("the arguments arrived as %.300q", res.Stdout)
			}
			res, err = h.Run(testContext(t), Command{Argv: []string{"/bin/sh", "-c", `echo "$SHELL"`}})
			must(t, err)
			if got := strings.TrimSpace(string(res.Stdout)); got != shell {
				t.Errorf("the login shell is %s", got)
			}
			p := filepath.Join(t.TempDir(), "it's!")
			must(t, h.WriteFile(testContext(t), p, []byte("x"), FileMeta{Mode: 0o600}))
			if got := testutil.ReadFile(t, p); string(got) != "x" {
				t.Errorf("wrote %q", got)
			}
		})
	}
}
