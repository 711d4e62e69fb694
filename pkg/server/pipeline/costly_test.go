package pipeline

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// within fails the test if f does not return.
func within(t *testing.T, what string, f func()) {
	t.Helper()
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatal(what)
	}
}

// TestConsensusDoesNotWaitForTree makes the calls of the loop and of the disk goroutine during a
// costly read. They take effect afterwards, in order.
func TestConsensusDoesNotWaitForTree(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.follow(1)
	session := func(zxid int64) *txn.Txn {
		return &txn.Txn{Header: txn.Header{ClientID: zxid, Zxid: zxid, Type: proto.OpCreateSession}, Body: &txn.CreateSession{Timeout: 4000}}
	}
	const first = 1<<32 + 1
	var snap quorum.Snapshot
	var err error
	f.p.View(func(*tree.Tree) {
		within(t, "the consensus waits for the tree", func() {
			f.commit(session(first))
			snap, err = f.p.Snapshot()
			f.commit(session(first + 1))
			f.p.SetMembership("older", 1)
			f.p.SetMembership("newer", 2)
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := snap.Zxid(); got != first {
		t.Errorf("the snapshot is of %#x", got)
	}
	f.p.drain()
	f.p.View(func(tr *tree.Tree) {
		if n, _ := tr.Get(tree.ConfigPath); string(n.SharedData()) != "newer" {
			t.Errorf("the membership is %q", n.SharedData())
		}
	})
}

// A collectedOutput leaves its writing to the pipeline, as a connection does. After the first
// frames, it takes no more until they were written.
type collectedOutput struct {
	p       *Pipeline
	frames  atomic.Int64
	written chan struct{}
	once    sync.Once
}

func (o *collectedOutput) Frame(func([]byte) []byte) {
	switch o.frames.Add(1) {
	case 1:
		o.p.WriteLater(o)
	case eventsAtOnce + 1:
		<-o.written
	}
}

func (o *collectedOutput) Write() { o.once.Do(func() { close(o.written) }) }
func (o *collectedOutput) Close() {}

// TestEventsLeaveDuringTransaction: a watcher hears from the server before a transaction has fired
// all of its many events.
func TestEventsLeaveDuringTransaction(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	out := &collectedOutput{p: f.p, written: make(chan struct{})}
	defer out.Write()
	f.p.watches.AddPersistent("/", f.p.NewConn(out, Client{}), true)
	res := &tree.Result{Events: make([]tree.Event, eventsAtOnce+1)}
	for i := range res.Events {
		res.Events[i] = tree.Event{Type: proto.EventDeleted, Path: "/a"}
	}
	f.p.applying.Put(applyItem{run: func() { f.p.fire(res) }})
	within(t, "no event was written", f.p.drain)
	if got := out.frames.Load(); got != eventsAtOnce+1 {
		t.Errorf("%d events", got)
	}
}
