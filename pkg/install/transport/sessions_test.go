package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/test/need"
)

// throughBastion returns a host behind a bastion. The extra lines are added to the configuration of both.
func throughBastion(t *testing.T, extra ...string) Host {
	t.Helper()
	c := newClient(t)
	bastion, s := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()}, extra...), startSSHD(t, []ssh.PublicKey{c.key.PublicKey()}, extra...)
	c.know(t, bastion.known(ssh.KeyAlgoED25519), s.known(ssh.KeyAlgoED25519))
	h, err := c.dial(t, Target{Name: "zk1", Address: s.host, Port: s.portNumber(),
		Bastions: []Target{{Name: "gate", Address: bastion.host, Port: bastion.portNumber()}}})
	must(t, err)
	return h
}

// If a host allows only a few sessions at a time, zkctl stays within that limit and still runs all commands.
func TestMaxSessions(t *testing.T) {
	for _, most := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(most), func(t *testing.T) {
			h, ctx, dir := throughBastion(t, fmt.Sprintf("MaxSessions %d", most)), testContext(t), t.TempDir()
			var all sync.WaitGroup
			for i := range 8 {
				all.Go(func() {
					file := filepath.Join(dir, fmt.Sprint(i))
					if err := h.WriteFile(ctx, file, []byte(file), FileMeta{Mode: 0o644}); err != nil {
						t.Error(err)
					}
					if b, err := h.ReadFile(ctx, file); err != nil || string(b) != file {
						t.Errorf("ReadFile = %q, %v", b, err)
					}
				})
			}
			all.Wait()
		})
	}
}

// Commands can be canceled while they use all sessions that the host allows.
func TestCancelWithoutSpareSession(t *testing.T) {
	for _, most := range []int{1, 2} {
		t.Run(fmt.Sprint(most), func(t *testing.T) {
			h, dir := throughBastion(t, fmt.Sprintf("MaxSessions %d", most)), t.TempDir()
			ctx, cancel := context.WithCancel(testContext(t))
			errs := make(chan error, most+1)
			for i := range most + 1 { // one command has to wait for a session
				go func() {
					_, err := h.Run(ctx, Command{Argv: []string{"/bin/sh", "-c", `echo $$ >"$1.tmp"; mv "$1.tmp" "$1"; exec sleep 1000`, "sh", fmt.Sprintf("%s/%d", dir, i)}})
					errs <- err
				}()
			}
			var pids []int
			waitUntil(t, "the first command runs", func() bool { files, _ := filepath.Glob(dir + "/?"); return len(files) > 0 })
			files, err := filepath.Glob(dir + "/?")
			must(t, err)
			for _, f := range files {
				pids = append(pids, waitForPid(t, f))
			}
			cancel()
			for range most + 1 {
				if err := <-errs; !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "may still run") {
					t.Errorf("Run = %v", err)
				}
			}
			for _, pid := range pids {
				waitUntil(t, "the command is gone", func() bool { return !running1(pid) })
			}
			_, err = h.Run(testContext(t), Command{Argv: []string{"true"}})
			must(t, err)
		})
	}
}

func TestNoSessions(t *testing.T) {
	h, _ := connected(t, "MaxSessions 0")
	_, err := h.Run(testContext(t), Command{Argv: []string{"true"}})
	if err == nil || !strings.Contains(err.Error(), "zk1: the host opens no session") || !strings.Contains(problem.Remedy(err), "MaxSessions") {
		t.Errorf("Run = %v; try: %s", err, problem.Remedy(err))
	}
}

// Files can be written to hosts with and without sftp. Large files use sftp if it is available.
func TestLargeFiles(t *testing.T) {
	server := need.File(t, "/usr/lib/openssh/sftp-server", "openssh-sftp-server")
	used := filepath.Join(t.TempDir(), "used")
	noted := testutil.WriteFile(t, filepath.Join(t.TempDir(), "sftp"), "#!/bin/sh\necho >>"+used+"\nexec "+server+"\n", 0o755)
	for _, subsystem := range []string{noted, server + " -R", server + " -P open,write,setstat", server + " -P setstat,remove", "/bin/false"} {
		for _, sessions := range []string{"MaxSessions 1", "MaxSessions 10"} {
			h, _ := connected(t, "Subsystem sftp "+subsystem, sessions)
			dir := t.TempDir()
			p := filepath.Join(dir, "f")
			for _, size := range []int{1, sftpFrom, 3*sftpFrom + 1} {
				want := noise(size)
				if err := h.WriteFile(testContext(t), p, want, FileMeta{Mode: 0o600}); err != nil || !bytes.Equal(testutil.ReadFile(t, p), want) {
					t.Errorf("%d bytes with %s and %s: %v", size, subsystem, sessions, err)
				}
			}
			if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
				t.Errorf("with %s and %s there are %v, %v", subsystem, sessions, entries, err)
			}
		}
	}
	if text, err := os.ReadFile(used); err != nil || len(text) != 4 {
		t.Errorf("sftp was used %d times, want 4 (%v)", len(text), err)
	}
}
