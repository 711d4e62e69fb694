package pipeline

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Answers wait behind a sync while later batches reuse the memory of their transactions and results.
func TestWaitingAnswersKeepTheirOutcome(t *testing.T) {
	f, c := followerWithClient(t, 3)
	id, zxid := f.consensus.forwarded[0].Session, int64(zab.MakeZxid(3, 1))
	commit := func(xid int32, op proto.Op, body txn.Body) {
		zxid++
		f.commit(&txn.Txn{Header: txn.Header{ClientID: id, Cxid: xid, Zxid: zxid, Type: op}, Body: body})
	}
	c.send(proto.OpSync, text("/"))
	const writes = 2 * applyBatch
	for version := range int32(writes) {
		commit(c.send(proto.OpSetData, setData("/", "", -1)), proto.OpSetData, &txn.SetData{Path: "/", Version: version})
	}
	commit(c.send(proto.OpMulti, multi()), proto.OpMulti, &txn.Multi{})
	f.p.Synced()
	c.next()
	for want := range int32(writes) {
		if got := c.next().stat().Version; got != want {
			t.Fatalf("version %d, want %d", got, want)
		}
	}
	if r := c.next(); r.Len() == 0 {
		t.Error("the multi has no result")
	}
}
