package tree

import (
	"bytes"
	"cmp"
	"math/rand"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// fuzzyWriter writes a snapshot like an Apache server, which continues to apply
// transactions meanwhile. Sessions and ACLs come first. Then each znode is written in its
// current state (SerializeUtils.java, DataTree.serializeNode).
type fuzzyWriter struct {
	*rand.Rand
	tree *Tree
	list []*txn.Txn // not applied yet
	soon int        // how many of them to apply at least between the ACLs and the znodes
	buf  []byte
}

// goOn applies a random number of transactions, possibly none.
func (w *fuzzyWriter) goOn() {
	for w.Intn(4) == 0 && len(w.list) > 0 {
		w.tree.Apply(w.list[0])
		w.list = w.list[1:]
	}
}

func (w *fuzzyWriter) write() []byte {
	snap := w.tree.Snapshot()
	e := bytes.Buffer{}
	if _, err := (&Snapshot{sessions: snap.sessions, acls: snap.acls, m: newTree(Options{}).memory}).WriteTo(&e); err != nil {
		panic(err)
	}
	const emptyRoot = 4 + 4 + storedSize + 5 // path, data and the other fields, and the end of the tree
	w.buf = slices.Clone(e.Bytes()[:e.Len()-emptyRoot])
	for range w.soon {
		w.tree.Apply(w.list[0])
		w.list = w.list[1:]
	}
	w.goOn()
	w.node("")
	return jute.AppendString(w.buf, "/")
}

func (w *fuzzyWriter) node(path string) {
	n, ok := w.tree.Get(cmp.Or(path, "/"))
	if !ok {
		return // deleted after its parent was written
	}
	w.buf = jute.AppendString(w.buf, path)
	w.buf = jute.AppendBuffer(w.buf, n.SharedData())
	w.buf = appendStored(w.buf, *n)
	var names []string
	n.EachChild(func(c *Node) bool { names = append(names, c.Name()); return true })
	w.goOn()
	for _, name := range names {
		w.node(path + "/" + name)
		w.goOn()
	}
}

// TestReplayOverFuzzySnapshot replays the log over a snapshot that contains only some of
// the changes after its zxid. The result must be the same tree. No ephemeral znode,
// session, ACL or part of a multi may be missing or left over (ZOOKEEPER-3127, 3144, 3306,
// 4846).
func TestReplayOverFuzzySnapshot(t *testing.T) {
	testutil.NoRace(t)
	log := javaLog(t)
	want := New(Options{ExtendedTypes: true})
	for _, x := range log {
		want.Apply(x)
	}
	for seed := range int64(200) {
		r := rand.New(rand.NewSource(seed))
		replayOver(t, log, want, r.Intn(len(log)), 0, r)
	}
	for at := range log[1:] { // znodes with ACLs that the list of ACLs lacks
		replayOver(t, log, want, at, 2, rand.New(rand.NewSource(int64(at))))
	}
}

// replayOver writes a snapshot from the transaction with the number at on, reads it, and replays these transactions.
func replayOver(t *testing.T, log []*txn.Txn, want *Tree, at, soon int, r *rand.Rand) {
	t.Helper()
	w := &fuzzyWriter{Rand: r, tree: New(Options{ExtendedTypes: true}), list: log, soon: soon}
	for range at {
		w.tree.Apply(w.list[0])
		w.list = w.list[1:]
	}
	got, err := Read(bytes.NewReader(w.write()), Options{ExtendedTypes: true})
	if err != nil {
		t.Fatalf("from %d on: %v", at, err)
	}
	for _, x := range log[at:] {
		got.Replay(x)
	}
	if a, b := dump(got), dump(want); a != b || got.Digest() != want.Digest() {
		t.Fatalf("from %d of %d on:\n%s\nwant:\n%s", at, len(log), a, b)
	}
	check(t, got)
}
