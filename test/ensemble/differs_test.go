package ensemble

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// writeWrongTree gives a stopped server a wrong tree: a valid snapshot of its
// last zxid in which one znode has different data.
func writeWrongTree(t *testing.T, e *Ensemble, sid int, path string) {
	t.Helper()
	store, r := stored.Recover(t, storage.Options{DataDir: filepath.Join(e.Dir(sid), "zkdata"), LogDir: filepath.Join(e.Dir(sid), "zkdatalog"), Member: true})
	last := r.LastZxid
	res := r.Tree.Apply(&txn.Txn{Header: txn.Header{Zxid: last, Type: proto.OpSetData}, Body: &txn.SetData{Path: path, Data: []byte("wrong"), Version: 1}})
	if res.Code != proto.OK {
		t.Fatal(res.Code)
	}
	r.Tree.SetLastZxid(last)
	digest := r.Tree.Digest()
	_, err := store.WriteSnapshot(r.Tree.Snapshot(), &digest)
	testutil.Must(t, err)
	testutil.Must(t, store.Close())
}

// differs returns the condition of a server whose tree is wrong.
func differs(s fourletter.Status) (c condition.Condition, set bool) {
	for _, c := range s.Conditions {
		if c.Code == condition.TreeDiffers {
			return c, true
		}
	}
	return c, false
}

// status returns the output and the exit status of zkctl status.
func status(t *testing.T, e *Ensemble) (string, int) {
	t.Helper()
	r := cli.Zkctl{Split: true}.Run(t, "status", "--timeout", "10s", "--servers", strings.Join(e.Addrs(), ","))
	return r.Out, r.Status
}

// digest returns the digest of a server's tree, computed from its files.
func digest(t *testing.T, e *Ensemble, sid int) uint64 {
	t.Helper()
	store, r := stored.Recover(t, storage.Options{DataDir: filepath.Join(e.Dir(sid), "zkdata"), LogDir: filepath.Join(e.Dir(sid), "zkdatalog"), WindowCount: 1})
	defer store.Close()
	return r.Tree.Digest()
}

// TestWrongTreeIsReplaced: a follower with a wrong tree stops serving, reports
// it, and copies the leader's state in the same process.
func TestWrongTreeIsReplaced(t *testing.T) {
	replaceWrongTree(t, Options{Servers: 3})
}

// TestWrongTreeBesideJava does the same with Apache's server as the leader.
func TestWrongTreeBesideJava(t *testing.T) {
	java := Java(t)
	replaceWrongTree(t, Options{Servers: 3, Patience: 10 * time.Second, Launch: func(sid int) Launcher {
		if sid == 3 {
			return java
		}
		return nil
	}})
}

func replaceWrongTree(t *testing.T, o Options) {
	// This is long enough to see the server on its own before it looks for a
	// leader.
	o.Config = map[string]string{"tickTime": "1000", "syncLimit": "3", "fastFailover": "false"}
	e := Start(t, o)
	leader := e.WaitLeader()
	if o.Launch != nil && leader != 3 { // of two servers with the same history, the one with the higher sid is elected
		e.Stop(leader)
		if next := e.WaitLeader(leader); next != 3 {
			t.Fatalf("server %d leads", next)
		}
		e.Restart(leader)
		e.WaitAll()
		leader = 3
	}
	victim := e.Follower()
	c := client(t, e.Addr(leader))
	const n = 30
	for i := range n {
		create(t, c, fmt.Sprintf("/n%d", i))
	}
	e.WaitLevel()
	e.Stop(victim)
	writeWrongTree(t, e, victim, "/n1")
	startServing(t, e, victim)
	pid := e.PID(victim)
	create(t, c, "/after")
	Eventually(t, "the wrong tree to be noticed", func() bool { return strings.Contains(e.Log(victim), "setting this server's history aside") })
	e.Isolate(victim)
	create(t, c, "/without")
	Eventually(t, "the server to say that it is alone", func() bool {
		st := e.Status(victim)
		c, set := differs(st)
		return set && st.State == fourletter.NotServing && strings.Contains(c.Text, "not clear whose tree is right")
	})
	if out, code := status(t, e); code != 3 || !strings.HasPrefix(out, e.Addr(victim)+": tree-differs (error): after transaction 0x") || !strings.Contains(out, "DEGRADED") {
		t.Errorf("exit status %d\n%s", code, out)
	}
	e.Heal()
	Eventually(t, "the server to serve with the leader's state", func() bool {
		st := e.Status(victim)
		_, set := differs(st)
		return st.State == fourletter.Serving && !set
	})
	if e.PID(victim) != pid {
		t.Error("it is another process")
	}
	own := client(t, e.Addr(victim))
	for i := range n {
		path := fmt.Sprintf("/n%d", i)
		if data, _, err := own.Get(path); err != nil || string(data) != path {
			t.Errorf("%s holds %q, %v", path, data, err)
		}
	}
	for _, path := range []string{"/after", "/without"} {
		if _, _, err := own.Get(path); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	own.Close()
	c.Close()
	if _, aside := dataFiles(t, e, victim, "log.*"); len(aside) == 0 {
		t.Error("nothing was set aside")
	}
	e.WaitLevel()
	if out, code := status(t, e); code != 0 {
		t.Errorf("exit status %d\n%s", code, out)
	}
	other := 1 // both run zkctl
	if victim == 1 {
		other = 2
	}
	e.Stop(victim)
	e.Stop(other)
	if a, b := digest(t, e, victim), digest(t, e, other); a != b {
		t.Errorf("server %d has digest %x, server %d %x", victim, a, other, b)
	}
}

// TestWrongTreeIsFoundAtStart: the digests in the log show at start that the
// tree is wrong.
func TestWrongTreeIsFoundAtStart(t *testing.T) {
	e := Start(t, Options{Servers: 3, Observers: 1})
	c := client(t, e.Addr(e.WaitLeader()))
	defer c.Close()
	create(t, c, "/a")
	for _, victim := range []int{e.Follower(), 4} {
		e.WaitLevel()
		e.Stop(victim)
		writeWrongTree(t, e, victim, "/a")
		appendTxn(t, e, victim)
		e.Isolate(victim)
		e.Restart(victim)
		Eventually(t, "the server to say that its tree differs", func() bool {
			_, set := differs(e.Status(victim))
			return set
		})
		e.Heal()
		e.WaitServing(victim)
		own := client(t, e.Addr(victim))
		if data, _, err := own.Get("/a"); err != nil || string(data) != "/a" {
			t.Errorf("server %d: /a holds %q, %v", victim, data, err)
		}
		own.Close()
	}
}

// appendTxn adds a transaction to a server's log, with a digest that does not
// match its tree.
func appendTxn(t *testing.T, e *Ensemble, sid int) {
	t.Helper()
	store, r := stored.Recover(t, storage.Options{DataDir: filepath.Join(e.Dir(sid), "zkdata"), LogDir: filepath.Join(e.Dir(sid), "zkdatalog"), ForceSync: true})
	x := txn.Txn{Header: txn.Header{Zxid: r.LastZxid + 1, Type: proto.OpError}, Body: &txn.Error{Code: proto.ErrNoNode},
		Digest: &txn.Digest{Version: txn.DigestVersion, Tree: r.Tree.Digest() + 1}}
	testutil.Must(t, errors.Join(store.Append([]storage.Record{{Zxid: x.Zxid, Data: x.Append(nil)}}), store.Sync(), store.Close()))
}

// TestTreesThatDifferWait: if two of three servers differ from the third, it is
// not clear which tree is right. No server serves until the operator has
// restored one history on all of them.
func TestTreesThatDifferWait(t *testing.T) {
	for name, wrong := range map[string][]int{"two followers are wrong": {1, 2}, "the leader is wrong": {3}} {
		t.Run(name, func(t *testing.T) { waitForOperator(t, wrong) })
	}
}

func waitForOperator(t *testing.T, wrong []int) {
	e := Start(t, Options{Servers: 3, Config: map[string]string{"syncLimit": "5", "fastFailover": "false"}})
	c := client(t, e.Addr(e.WaitLeader()))
	create(t, c, "/a")
	c.Close()
	e.WaitLevel()
	for sid := 1; sid <= 3; sid++ {
		e.Stop(sid)
	}
	for _, sid := range wrong {
		writeWrongTree(t, e, sid, "/a")
	}
	startServing(t, e, 3, 1) // without server 2, so that 3 is elected
	e.RestartAll()
	if leader := e.WaitLeader(); leader != 3 {
		t.Fatalf("server %d leads", leader)
	}
	tryConnect(t, e.Addr(3)) // creating a session is a transaction
	for sid := 1; sid <= 2; sid++ {
		Eventually(t, fmt.Sprintf("server %d to ask for the operator", sid), func() bool {
			c, set := differs(e.Status(sid))
			return set && strings.Contains(c.Text, "not clear whose tree is right") && strings.Contains(c.Do, "zkctl snapshot diff")
		})
	}
	Eventually(t, "nobody to serve", func() bool { _, code := status(t, e); return code == 4 })
	right := 1
	if len(wrong) == 2 {
		right = 3
	}
	restoreFrom(t, e, right)
	own := client(t, e.Addr(1))
	defer own.Close()
	if data, _, err := own.Get("/a"); err != nil || string(data) != "/a" {
		t.Errorf("/a holds %q, %v", data, err)
	}
}

// tryConnect asks a server for a session and ignores the outcome.
func tryConnect(t *testing.T, addr string) {
	t.Helper()
	c, events, err := zk.Connect([]string{addr}, 10*time.Second, zk.WithLogInfo(false), zk.WithLogger(gozk.Quiet()))
	testutil.Must(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	for {
		select {
		case ev := <-events:
			if ev.State == zk.StateHasSession || ev.State == zk.StateDisconnected {
				return
			}
		case <-ctx.Done():
			t.Fatal("no answer")
		}
	}
}

// restoreFrom follows the steps of docs/disasters.md for trees that differ: a
// new ensemble starts from the state of one server, or from the state that this
// server has set aside, if any.
func restoreFrom(t *testing.T, e *Ensemble, right int) {
	t.Helper()
	for sid := 1; sid <= e.Len(); sid++ {
		e.Stop(sid)
	}
	args := []string{"snapshot", "create", "--to", t.TempDir(), "--ignore-digest"}
	for _, dir := range []string{"zkdata", "zkdatalog"} {
		from := filepath.Join(e.Dir(right), dir)
		if aside, _ := filepath.Glob(filepath.Join(from, "damaged-*")); len(aside) > 0 {
			from = aside[0]
		}
		args = append(args, from)
	}
	cli.Must(t, args...)
	made := testutil.GlobOne(t, filepath.Join(args[3], "snapshot.*"))
	text := testutil.ReadFile(t, made)
	for sid := 1; sid <= e.Len(); sid++ {
		for _, dir := range []string{"zkdata", "zkdatalog"} {
			version := filepath.Join(e.Dir(sid), dir, "version-2")
			testutil.Must(t, os.Rename(version, version+".aside"))
		}
		if sid == 3 {
			continue
		}
		version := filepath.Join(e.Dir(sid), "zkdata", "version-2")
		testutil.Must(t, errors.Join(os.Mkdir(version, 0o755), os.WriteFile(filepath.Join(version, filepath.Base(made)), text, 0o644)))
	}
	e.RestartAll()
}
