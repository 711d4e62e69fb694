package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A story is a history and the transcript of session 7, which fit each other.
type story struct {
	txns []*txn.Txn
	transcript
}

func (s *story) commit(session int64, xid int32, body txn.Body) {
	s.txns = append(s.txns, &txn.Txn{Header: txn.Header{ClientID: session, Cxid: xid, Zxid: int64(len(s.txns) + 2)}, Body: body})
}

// newStory returns a story in which the session watches all znodes, creates
// one, reads it and writes it. Then another session writes it.
func newStory() *story {
	s := &story{transcript: transcript{session: 7, answers: 5}}
	s.commit(7, 2, &txn.Create{Path: "/k", Data: []byte("a")})
	s.commit(7, 4, &txn.SetData{Path: "/k", Data: []byte("b"), Version: 1})
	s.commit(8, 1, &txn.SetData{Path: "/k", Data: []byte("c"), Version: 2})
	s.exchanges = []*exchange{
		{xid: 1, op: proto.OpAddWatch, zxid: 1},
		{xid: 2, op: proto.OpCreate, tag: "a", zxid: 2, created: "/k", events: 1},
		{xid: 3, op: proto.OpGetData, path: "/k", zxid: 2, data: "a", events: 1},
		{xid: 4, op: proto.OpSetData, tag: "b", zxid: 3, version: 1, events: 2},
		{xid: 5, op: proto.OpSync, zxid: 4, events: 3},
	}
	s.events = []event{{proto.EventCreated, "/k", 2}, {proto.EventDataChanged, "/k", 3}, {proto.EventDataChanged, "/k", 4}}
	return s
}

// watchOnce leaves only the watch of the read, and its event.
func (s *story) watchOnce() {
	s.exchanges[0].op, s.events = proto.OpSync, s.events[1:2]
	for i, n := range []int{0, 0, 0, 1, 1} {
		s.exchanges[i].events = n
	}
}

// TestTranscriptChecks changes one thing in a correct story for each check.
func TestTranscriptChecks(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*story)
		want   string
	}{
		{"nothing", func(*story) {}, ""},
		{"a watch that fires once", (*story).watchOnce, ""},
		{"it fires twice", func(s *story) { s.watchOnce(); s.events = newStory().events[1:] }, "event 2 is"},
		{"it does not fire", func(s *story) { s.watchOnce(); s.exchanges[3].events = 0 }, "lost or late"},
		{"an event is lost", func(s *story) { s.events, s.exchanges[4].events = s.events[:2], 2 }, "lost or late"},
		{"an event follows the answer", func(s *story) { s.exchanges[3].events = 1 }, "lost or late"},
		{"an event is repeated", func(s *story) { s.events = append(s.events, s.events[2]) }, "event 4 is"},
		{"events are swapped", func(s *story) { slices.Reverse(s.events[1:]) }, "event 2 is"},
		{"a write is done twice", func(s *story) { s.commit(7, 4, s.txns[1].Body) }, "executed twice"},
		{"it fails the second time", func(s *story) { s.commit(7, 2, &txn.Error{Code: proto.ErrNodeExists}) }, "executed twice"},
		{"a write is lost", func(s *story) { s.exchanges[3].tag = "z" }, "it was not done"},
		{"a delete is lost", func(s *story) { s.exchanges[4].op = proto.OpDelete }, "it was not done"},
		{"a write that was done fails", func(s *story) { s.exchanges[3].code = proto.ErrBadVersion }, "it was done at 0x3"},
		{"a wrong version", func(s *story) { s.exchanges[3].version = 2 }, "it made version 1, not 2"},
		{"a wrong name", func(s *story) { s.exchanges[1].created = "/l" }, "it created /k, not /l"},
		{"wrong data", func(s *story) { s.exchanges[2].data = "b" }, `the znode had "a"`},
		{"writes are swapped", func(s *story) { s.exchanges[1].tag, s.exchanges[3].tag = "b", "a" }, "has overtaken"},
		{"a read sees a later write", func(s *story) { s.exchanges[2].zxid, s.exchanges[2].data = 3, "b" }, "has overtaken"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStory()
			c.change(s)
			wants(t, newLedger(s.txns).judge([]*transcript{&s.transcript}), c.want)
		})
	}
}

func TestAnswerOrderCheck(t *testing.T) {
	for xid, want := range map[int32]string{4: "", 3: "an answer to xid 3", 5: "an answer to xid 5"} {
		s := newStory()
		s.answers = 3
		_, err := s.answered(proto.ReplyHeader{Xid: xid, Zxid: 3})
		wants(t, err, want)
	}
}

func TestLockCheck(t *testing.T) {
	wants(t, checkLock(false, 0, 3*time.Second), "")
	wants(t, checkLock(true, 2*time.Second, 3*time.Second), "")
	wants(t, checkLock(true, time.Second, 3*time.Second), "two clients hold the lock")
}
