package e2e

import (
	"bufio"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// restoreOnRebuiltHosts restores one backup twice, each time on hosts that have lost everything. Lock tokens grow, and a
// kazoo client that runs all the time gets a new session.
func restoreOnRebuiltHosts(t *testing.T, w *world) {
	hosts, dir := w.Servers[:3], t.TempDir()
	text := inventorySpec{}.text(hosts)
	inv := w.installText(t, text)
	next := w.kazoo(t, hosts)
	last := max(next("zxid"), w.lockToken(t, hosts))
	w.OK(t, "backup", "-i", inv, "--to", dir) // with the session of the client
	files := testutil.Glob(t, filepath.Join(dir, "*.tar.gz"), 0)
	for range 2 {
		w.OK(t, "leader", "move", "-i", inv, "--yes") // the client sees a later epoch than that of the backup
		last = max(last, w.lockToken(t, hosts))
		w.bare(t)
		r := w.OK(t, "restore", "-i", w.installText(t, text), "--yes", files[0])
		first, _, _ := strings.Cut(r.Stdout, "\n")
		token := w.lockToken(t, hosts)
		if token <= last {
			t.Fatalf("lock token %#x after %#x", token, last)
		}
		says(t, first, "the backup is of another ensemble")
		next("state LOST")
		if zxid := next("zxid"); zxid <= last {
			t.Fatalf("kazoo wrote at %#x after %#x", zxid, last)
		}
		last = token
	}

	// The session is in the backup and alive, but its later ephemeral znodes are not.
	w.OK(t, "backup", "-i", inv, "--to", dir, "--keep", "1")
	files = testutil.Glob(t, filepath.Join(dir, "*.tar.gz"), 0)
	if len(files) != 2 {
		t.Fatalf("--keep 1 must keep the backup of the former installation too: %q", files)
	}
	saysNot(t, w.OK(t, "restore", "-i", inv, "--yes", files[1]).Stdout, "another ensemble")
	next("state LOST")
	next("zxid")
}

// lockToken takes a lock and returns its token.
func (w *world) lockToken(t *testing.T, hosts []*testbed.Host) int64 {
	t.Helper()
	r := w.OK(t, "lock", "/lock", "--servers", strings.Join(hostclient.Addresses(hosts), ","), "--", "sh", "-c", "echo $ZKCTL_LOCK_TOKEN")
	token, err := strconv.ParseInt(strings.TrimSpace(r.Stdout), 10, 64)
	must(t, err)
	return token
}

// kazoo starts testdata/kazoo_writer.py. next waits for a line with a prefix, and returns the number after it, if any.
func (w *world) kazoo(t *testing.T, hosts []*testbed.Host) (next func(prefix string) int64) {
	t.Helper()
	python := need.Python(t, "kazoo", "python3-kazoo")
	cmd := w.Controller().Command(t.Context(), python, "testdata/kazoo_writer.py", strings.Join(hostclient.Addresses(hosts), ","))
	in, out := testutil.StartPiped(t, cmd)
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait() // the end of the test kills it
	})
	lines := make(chan string, 1000)
	go func() {
		for s := bufio.NewScanner(out); s.Scan(); {
			w.Log.Printf("kazoo: %s", s.Text())
			lines <- s.Text()
		}
	}()
	return func(prefix string) int64 {
		t.Helper()
		for deadline := time.After(patience); ; {
			select {
			case line := <-lines:
				if rest, ok := strings.CutPrefix(line, prefix); ok {
					n, _ := strconv.ParseInt(strings.TrimSpace(rest), 10, 64)
					return n
				}
			case <-deadline:
				t.Fatalf("kazoo did not print %q", prefix)
			}
		}
	}
}
