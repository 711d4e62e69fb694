package main

import (
	"bytes"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/sshserver"
)

// An sshHost is this machine behind an SSH server in the test.
type sshHost struct {
	user, group, home string
	port              int
	owner             *syscall.Credential // nil for the user of the test
}

// newSSHHost chooses the account. It is never root, whose installation would write outside of its home.
func newSSHHost(home string) (*sshHost, error) {
	u, err := user.Current()
	if os.Geteuid() == 0 {
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		return nil, err
	}
	g, err := user.LookupGroupId(u.Gid)
	if err != nil {
		return nil, err
	}
	h := &sshHost{user: u.Username, group: g.Name, home: home}
	if os.Geteuid() != 0 {
		return h, nil
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	h.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return h, errors.Join(os.Chmod(filepath.Dir(home), 0o755), os.Chown(home, uid, gid))
}

// start starts the server, and writes a key and known_hosts for it to dir.
func (h *sshHost) start(t *testing.T, dir string) error {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	signer, signerErr := ssh.NewSignerFromKey(key)
	block, blockErr := ssh.MarshalPrivateKey(key, "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, signerErr, blockErr); err != nil {
		return err
	}
	t.Cleanup(func() { _ = l.Close() })
	h.port = l.Addr().(*net.TCPAddr).Port
	cfg := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, k ssh.PublicKey) (*ssh.Permissions, error) {
		if !bytes.Equal(k.Marshal(), signer.PublicKey().Marshal()) {
			return nil, errors.New("unknown key")
		}
		return nil, nil
	}}
	cfg.AddHostKey(signer)
	shell := sshserver.Shell(func(cmd *exec.Cmd) {
		cmd.Dir, cmd.Env = h.home, []string{"HOME=" + h.home, "PATH=/usr/bin:/bin"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: h.owner, Setsid: true}
		cmd.Args[2] = withoutSearch(cmd.Args[2])
	})
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				if _, chans, reqs, err := ssh.NewServerConn(conn, cfg); err == nil {
					sshserver.Serve(chans, reqs, func(ch ssh.Channel, line string) {
						if strings.Contains(line, "/bin/sh -s") { // not an upload: the program has the script too
							ch = searchless{ch}
						}
						shell(ch, line)
					})
				}
			}()
		}
	}()
	return errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "id_ed25519"), pem.EncodeToMemory(block), 0o600),
		os.WriteFile(filepath.Join(dir, "known_hosts"), []byte(knownhosts.Line([]string{l.Addr().String()}, signer.PublicKey())+"\n"), 0o600))
}

// withoutSearch ends the search for earlier installations at its first line, because it would find the servers of other
// tests. The length of the script stays the same.
func withoutSearch(script string) string {
	if !strings.Contains(script, "/opt/kafka/config/zookeeper.properties") {
		return script
	}
	return strings.Replace(script, "units=", "exit #", 1)
}

// searchless does the same to the input of a shell, where a short script arrives in one packet.
type searchless struct{ ssh.Channel }

func (s searchless) Read(b []byte) (int, error) {
	n, err := s.Channel.Read(b)
	return copy(b, withoutSearch(string(b[:n]))), err
}

func (h *sshHost) inventory(t *testing.T) []byte {
	text := fmt.Appendf(nil, `name: shop
ssh: {user: %[1]s, port: %[3]d, sudo: false}
service: {user: %[1]s, group: %[2]s, manager: builtin, atBoot: false, profile: false}
purge: {enabled: false}
paths: {baseDir: '%[4]s/{name}', binary: '%[4]s/bin/zkctl', allowVolatile: true}
config: {clientPortAddress: 127.0.0.1, preAllocSize: 64}
hosts:
`, h.user, h.group, h.port, h.home)
	for i := range 3 {
		p := freeport.Many(t, 3)
		text = fmt.Appendf(text, "  - {name: zk%d, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}}\n", i+1, p[0], p[1], p[2])
	}
	return text
}

func TestInstallOverSSH(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	exe, inv := realZkctl(t), filepath.Join(r.home, "hosts.yaml")
	h, err := newSSHHost(t.TempDir())
	if err == nil {
		err = errors.Join(h.start(t, filepath.Join(r.home, ".ssh")), os.WriteFile(inv, h.inventory(t), 0o600))
	}
	testutil.Must(t, err)
	t.Cleanup(func() {
		r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--delete-data")
		if left, _ := filepath.Glob(filepath.Join(h.home, "zk?", "zkdata", "*")); len(left) > 0 {
			t.Errorf("uninstall left %q", left)
		}
	})

	out, _ := r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe, "--yes")
	match(t, "install", out, `HEALTHY \(3 of 3 servers serve`)
	r.zkctl(cmdutil.ExitOK, "shell", "-i", inv, "create", "/kept", "its value")
	r.zkctl(cmdutil.ExitOK, "restart", "-i", inv, "--yes")
	out, _ = r.zkctl(cmdutil.ExitOK, "shell", "-i", inv, "get", "/kept")
	match(t, "get after a restart", out, `^its value$`)
	out, _ = r.zkctl(cmdutil.ExitOK, "install", "-i", inv, "--binary", exe)
	match(t, "second install", out, `^nothing to do$`, `HEALTHY`)
}
