package e2e

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// restoreOnRebuiltHosts restores one backup twice, each time on hosts that have lost everything. Lock tokens grow, and a
// kazoo client that runs all the time gets a new session.
func restoreOnRebuiltHosts(t *testing.T, w *world) {
	hosts, inv, dir := w.Servers, w.inv, t.TempDir()
	next := w.kazoo(t, hosts)
	last := max(next("zxid"), w.lockToken(t, hosts))
	w.OK(t, "backup", "-i", inv, "--to", dir) // with the session of the client
	files := testutil.Glob(t, filepath.Join(dir, "*.tar.gz"), 0)
	for range 2 {
		w.SetUp().OK(t, "leader", "move", "-i", inv, "--yes") // the client sees a later epoch than that of the backup
		last = max(last, w.lockToken(t, hosts))
		w.Wipe(t, hosts...)
		w.CountFault() // the empty servers turn away the client, which has seen later zxids, and doctor rightly says so
		rebuilt := w.inventory(t, inventorySpec{})
		w.SetUp().OK(t, "install", "-i", rebuilt, "--yes")
		r := w.OK(t, "restore", "-i", rebuilt, "--yes", files[0])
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
	script, err := filepath.Abs("testdata/kazoo_writer.py")
	must(t, err)
	cmd := w.Command(t, "exec "+shellquote.Words(need.Python(t, "kazoo", "python3-kazoo"), script, strings.Join(hostclient.Addresses(hosts), ",")))
	_, err = cmd.StdinPipe() // the client runs while it is open, and the end of the test kills it
	must(t, err)
	cmd.Start(t)
	read := 0
	return func(prefix string) int64 {
		t.Helper()
		line := regexp.MustCompile(`(?m)^` + prefix + ` *(\d*).*\n`)
		cmd.Until(t, prefix, func() bool { return line.MatchString(cmd.Text()[read:]) })
		text := cmd.Text()[read:]
		read += line.FindStringIndex(text)[1]
		n, _ := strconv.ParseInt(line.FindStringSubmatch(text)[1], 10, 64) // a state has no number
		return n
	}
}
