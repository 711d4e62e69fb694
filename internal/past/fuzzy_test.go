package past

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// fuzzyDelete returns a server of release 3.4 with a snapshot that lacks a znode, and nothing in it shows that. The
// transaction after its name deleted the znode, and is alone in its log.
func fuzzyDelete(t *testing.T, op proto.Op) (s *server, deleted step) {
	e := newEnsemble(t, 1, apache34)
	s = e.servers[0]
	for counter(e.tip().Zxid) < 2 || e.tip().Type != op || len(e.tip().changes) == 0 {
		e.commit(1)
		s.roll()
	}
	deleted = e.tip()
	state := maps.Clone(e.history[len(e.history)-2].state)
	delete(state, deleted.changes[0].path)
	s.putSnapshot(deleted.Zxid-1, 0, []step{{state: state}})
	e.commit(5)
	return s, deleted
}

func wantDeletedZnode(t *testing.T, s *server, deleted step) {
	t.Helper()
	got, err := TreeAt(t.Context(), HostList{s.host()}, "/", AtZxid(Zxid(deleted.Zxid-1)))
	must(t, err)
	if _, ok := got.Get(deleted.changes[0].path); !ok {
		t.Errorf("%s is missing at %v, before it was deleted", deleted.changes[0].path, got.Zxid)
	}
}

// Without the log after a fuzzy snapshot, it is unknown what that has.
func TestFuzzySnapshotBeforeGap(t *testing.T) {
	s, deleted := fuzzyDelete(t, proto.OpDelete)
	must(t, s.fs.Remove(versionDir+"/"+storage.LogName(deleted.Zxid)))
	wantDeletedZnode(t, s, deleted)
}

// A snapshot may have a transaction that is later than its file if the leader's clock is ahead.
func TestLeadersClockIsAhead(t *testing.T) {
	s, deleted := fuzzyDelete(t, proto.OpCloseSession)
	s.fs.written[storage.SnapshotName(deleted.Zxid-1)] = deleted.Time - 1000
	wantDeletedZnode(t, s, deleted)
}

// A changed ACL leaves no zxid in a snapshot, but that is not the state before the first transaction.
func TestSnapshotWithOnlyAnACL(t *testing.T) {
	s := newEnsemble(t, 1, apache34).servers[0]
	state := newModel()
	root := state["/"]
	root.acl, root.Aversion = 1, 1
	state["/"] = root
	s.putSnapshot(1<<32, 0, []step{{state: state}})
	early := Point{Time: time.UnixMilli(s.clock).Add(-time.Hour)}
	_, err := TreeAt(t.Context(), HostList{s.host()}, "/", early)
	wantError(t, err, "(zxid 0x100000000)")
	s.putSnapshot(1<<32, 0, s.history)
	_, err = TreeAt(t.Context(), HostList{s.host()}, "/", early)
	must(t, err)
}

// The earliest point can be read even if the leader's clock is ahead.
func TestEarliestPointAfterFuzzySnapshot(t *testing.T) {
	for _, op := range []proto.Op{proto.OpDelete, proto.OpCloseSession} {
		s, deleted := fuzzyDelete(t, op)
		s.fs.written[storage.SnapshotName(deleted.Zxid-1)] = deleted.Time - 1000
		must(t, s.fs.Remove(versionDir+"/"+storage.LogName(1<<32|1)))
		_, err := TreeAt(t.Context(), HostList{s.host()}, "/", AtZxid(1<<32))
		var early *TooEarlyError
		if !errors.As(err, &early) {
			t.Fatal(err)
		}
		_, err = TreeAt(t.Context(), HostList{s.host()}, "/", AtZxid(early.EarliestZxid))
		must(t, err)
	}
}

// The zxid of /zookeeper/config does not count as that of a snapshot, but a reconfig after the point must not appear.
func TestReconfigInFuzzySnapshot(t *testing.T) {
	e := newEnsemble(t, 1, apache34)
	e.commit(5)
	s, before := e.servers[0], e.tip()
	x := txn.Txn{Header: txn.Header{Zxid: before.Zxid + 1, Time: e.clock, Type: proto.OpReconfig}, Body: &txn.SetData{Path: tree.ConfigPath, Data: []byte("later"), Version: -1}}
	after := step{Header: x.Header, record: x.Encode(0), state: maps.Clone(before.state)}
	after.state[tree.ConfigPath] = modelNode{data: []byte("later"), Persisted: tree.Persisted{Mzxid: x.Zxid}}
	e.history = append(e.history, after)
	s.catchUp()
	s.putSnapshot(before.Zxid, 0, []step{after})
	got, err := TreeAt(t.Context(), HostList{s.host()}, tree.ConfigPath, AtZxid(Zxid(before.Zxid)))
	must(t, err)
	if z, _ := got.Get(tree.ConfigPath); string(z.Data) == "later" {
		t.Errorf("the state at %v has the reconfig %v", got.Zxid, Zxid(x.Zxid))
	}
}
