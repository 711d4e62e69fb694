package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// The tests in this file repeat what operators do with zoo.cfg and disks, and
// then count the znodes.

// createMany creates n znodes below /prefix, through one server.
func createMany(t *testing.T, addr, prefix string, n int) {
	t.Helper()
	c := client(t, addr)
	defer c.Close()
	for i := range n {
		create(t, c, fmt.Sprintf("/%s%d", prefix, i))
	}
}

// wantAll checks that a server has all n znodes.
func wantAll(t *testing.T, addr, prefix string, n int) {
	t.Helper()
	c := client(t, addr)
	defer c.Close()
	_, err := c.Sync("/")
	testutil.Must(t, err)
	for i := range n {
		if ok, _, err := c.Exists(fmt.Sprintf("/%s%d", prefix, i)); !ok || err != nil {
			t.Fatalf("%s: /%s%d of %d is gone (%v)", addr, prefix, i, n, err)
		}
	}
}

// wipe gives a stopped server a new disk that holds only its myid.
func wipe(t *testing.T, e *Ensemble, sid int) {
	t.Helper()
	for _, dir := range []string{"zkdata", "zkdatalog"} {
		testutil.Must(t, os.RemoveAll(filepath.Join(e.Dir(sid), dir, "version-2")))
	}
}

// waitLog waits until the log of a server contains text.
func waitLog(t *testing.T, e *Ensemble, sid int, text string) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%q in the log of server %d", text, sid), func() bool { return strings.Contains(e.Log(sid), text) })
}

// alone runs a server without the others while do runs.
func alone(t *testing.T, e *Ensemble, sid int, do func()) {
	t.Helper()
	path := filepath.Join(e.Dir(sid), "zoo.cfg")
	list := testutil.ReadFile(t, path)
	testutil.Must(t, os.WriteFile(path, regexp.MustCompile(`(?m)^server\..*\n`).ReplaceAll(list, nil), 0o644))
	startServing(t, e, sid)
	do()
	e.Stop(sid)
	testutil.Must(t, os.WriteFile(path, list, 0o644))
}

// TestGrowFromOne adds two empty servers to a standalone one. Earlier versions
// elected one of the empty servers, and the data was deleted.
func TestGrowFromOne(t *testing.T) {
	e := Start(t, Options{Servers: 3, Idle: true})
	alone(t, e, 1, func() { createMany(t, e.Addr(1), "n", 100) })
	e.Restart(2)
	e.Restart(3)
	waitLog(t, e, 2, "this server has no data and no vote")
	e.Restart(1)
	e.WaitAll()
	for sid := 1; sid <= 3; sid++ {
		wantAll(t, e.Addr(sid), "n", 100)
	}
	e.Kill(e.WaitLeader())
	e.WaitLeader()
	createMany(t, e.Addr(e.Follower()), "later", 10)
}

// TestEmptiedServerHasNoVote: zk3 is down while the others acknowledge writes.
// Then zk2 gets a new disk, and zk2 and zk3 are started. They are a majority,
// but neither of them has the writes.
func TestEmptiedServerHasNoVote(t *testing.T) {
	e := Start(t, Options{Servers: 3, Config: Steady(nil)})
	createMany(t, e.Addr(1), "before", 5)
	e.Stop(3)
	createMany(t, e.Addr(e.WaitLeader()), "n", 50)
	e.Stop(1)
	e.Stop(2)
	wipe(t, e, 2)
	e.Restart(2)
	e.Restart(3)
	waitLog(t, e, 2, "no vote")
	waitLog(t, e, 3, "no leader is found")
	for _, sid := range []int{2, 3} {
		if st := e.Status(sid); st.State == fourletter.Serving {
			t.Fatalf("server %d serves as %s without the writes", sid, st.Role)
		}
	}
	e.Restart(1)
	e.WaitAll()
	for sid := 1; sid <= 3; sid++ {
		wantAll(t, e.Addr(sid), "n", 50)
	}
}

// TestOldServerIsKeptOut: two of three servers start a new ensemble, and the
// third comes back with its old disk. In earlier versions it won the election
// because of its later epoch, and the writes that the others had acknowledged
// were lost.
func TestOldServerIsKeptOut(t *testing.T) {
	e := Start(t, Options{Servers: 3, Config: Steady(nil)})
	for range 3 { // later epochs
		e.Kill(e.WaitLeader())
		e.WaitLeader()
		e.RestartAll()
		e.WaitAll()
	}
	createMany(t, e.Addr(1), "old", 20)
	for sid := 1; sid <= 3; sid++ {
		e.Stop(sid)
	}
	for _, sid := range []int{1, 2} {
		wipe(t, e, sid)
		testutil.Must(t, os.WriteFile(filepath.Join(e.Dir(sid), "zkdata", "initialize"), nil, 0o644))
		e.Restart(sid)
	}
	e.WaitServing(1)
	e.WaitServing(2)
	createMany(t, e.Addr(1), "new", 50)
	e.Restart(3)
	waitLog(t, e, 3, "this server has the history of another ensemble than servers 1, 2")
	for _, sid := range []int{1, 2} {
		waitLog(t, e, sid, "server 3 has the history of another ensemble")
		wantAll(t, e.Addr(sid), "new", 50)
	}
	for _, sid := range []int{1, 2} { // it must not win the next election either
		e.Kill(sid)
		startServing(t, e, sid)
		wantAll(t, e.Addr(sid), "new", 50)
	}
	if out, err := cli.Output(t, "status", "--servers", e.ConnectString()); err == nil || !strings.Contains(out, "kept-out") {
		t.Errorf("status: %v\n%s", err, out)
	}

	// The operator chooses the old history.
	for sid := 1; sid <= 3; sid++ {
		e.Stop(sid)
	}
	cli.Must(t, "server", "force-new-ensemble", "--yes", "--config", filepath.Join(e.Dir(3), "zoo.cfg"))
	for _, sid := range []int{1, 2} {
		if out, err := rejoin(t, e, sid, "--yes", "--force"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	e.RestartAll()
	e.WaitAll()
	for sid := 1; sid <= 3; sid++ {
		wantAll(t, e.Addr(sid), "old", 20)
	}
	c := client(t, e.Addr(1))
	defer c.Close()
	if ok, _, err := c.Exists("/new0"); ok || err != nil {
		t.Errorf("/new0: %t, %v", ok, err)
	}
	if _, err := c.Create("/after", nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		t.Error(err)
	}
}
