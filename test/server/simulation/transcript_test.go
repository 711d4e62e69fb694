package simulation

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A transcript is what a client sent and received on one connection. At the end
// of a run it is compared with the committed transactions.
type transcript struct {
	client    int
	session   int64
	epoch     int64 // of the handshake
	exchanges []*exchange
	answers   int // so many exchanges have an answer
	events    []event
}

// An exchange is a request and its answer.
type exchange struct {
	call
	xid        int32
	op         proto.Op
	path       string // of a read or a delete
	tag        string // the data that it writes; no other request has the same
	sent, done moment

	zxid    int64 // 0 without an answer
	code    proto.Code
	failed  bool   // of a multi, whose code is always OK
	created string // of a create
	version int32  // of a setData
	data    string // of a getData
	events  int    // how many events preceded the answer
}

// An event is a watch event.
type event struct {
	kind proto.EventType
	path string
	zxid int64
}

func (e event) String() string { return fmt.Sprintf("%v %s at %#x", e.kind, e.path, e.zxid) }

// decided reports whether the answer says what became of the request.
func (x *exchange) decided() bool {
	return x.zxid != 0 && x.code != proto.ErrSessionExpired && x.code != proto.ErrSessionMoved && x.code != proto.ErrConnectionLoss
}

func (x *exchange) succeeded() bool { return x.zxid != 0 && x.code == proto.OK && !x.failed }

func (x *exchange) String() string {
	return fmt.Sprintf("%v %s%s (xid %d)", x.op, x.path, x.tag, x.xid)
}

// waiting returns the requests without an answer.
func (t *transcript) waiting() []*exchange { return t.exchanges[t.answers:] }

// answered records an answer. It must belong to the oldest request without one.
func (t *transcript) answered(h proto.ReplyHeader) (*exchange, error) {
	if len(t.waiting()) == 0 || t.waiting()[0].xid != h.Xid {
		return nil, fmt.Errorf("client %d gets an answer to xid %d, and waits for %v", t.client, h.Xid, t.waiting())
	}
	x := t.waiting()[0]
	x.zxid, x.code, x.events = h.Zxid, h.Err, len(t.events)
	t.answers++
	return x, nil
}

// notified records an event. Each server writes the znodes below /zookeeper
// itself, also without a transaction.
func (t *transcript) notified(e event) {
	if !strings.HasPrefix(e.path, "/zookeeper/") {
		t.events = append(t.events, e)
	}
}

// An effect is what a committed transaction did to one znode.
type effect struct {
	event
	by      origin
	data    string
	version int32
}

// An origin is what a transaction says about its request.
type origin struct {
	session int64
	xid     int32
}

// A ledger holds the committed transactions in the form that the checks need.
type ledger struct {
	effects []effect
	byTag   map[string][]effect
	counts  map[origin]int // transactions, including those of failed requests
}

func newLedger(ts []*txn.Txn) *ledger {
	l := &ledger{byTag: map[string][]effect{}, counts: map[origin]int{}}
	for _, t := range ts {
		l.counts[origin{t.ClientID, t.Cxid}]++
		l.add(t.Header, t.Body)
	}
	return l
}

func (l *ledger) add(h txn.Header, body txn.Body) {
	note := func(kind proto.EventType, path string, data []byte, version int32) {
		e := effect{event{kind, path, h.Zxid}, origin{h.ClientID, h.Cxid}, string(data), version}
		l.effects, l.byTag[e.data] = append(l.effects, e), append(l.byTag[e.data], e)
	}
	switch b := body.(type) {
	case *txn.Create:
		note(proto.EventCreated, b.Path, b.Data, 0)
	case *txn.SetData:
		if h.Type != proto.OpReconfig {
			note(proto.EventDataChanged, b.Path, b.Data, b.Version)
		}
	case *txn.Delete:
		note(proto.EventDeleted, b.Path, nil, 0)
	case *txn.CloseSession:
		for _, path := range b.Paths {
			note(proto.EventDeleted, path, nil, 0)
		}
	case *txn.Multi:
		if !slices.ContainsFunc(b.Parts, func(p txn.Part) bool { return p.Type == proto.OpError }) {
			for _, p := range b.Parts {
				l.add(h, p.Body)
			}
		}
	}
}

// judge checks the transcripts of all connections, oldest first.
func (l *ledger) judge(all []*transcript) error {
	errs := []error{l.checkOnce(all), l.checkSessionOrder(all), l.checkAbandoned(all)}
	for _, t := range all {
		if err := errors.Join(l.checkAnswers(t), l.checkEvents(t)); err != nil {
			errs = append(errs, fmt.Errorf("client %d: %w", t.client, err))
		}
	}
	return errors.Join(errs...)
}

// checkOnce checks that no request became two transactions.
func (l *ledger) checkOnce(all []*transcript) error {
	sent := map[origin]int{}
	for _, t := range all {
		for _, x := range t.exchanges {
			sent[origin{t.session, x.xid}]++
		}
	}
	for _, t := range all {
		for _, x := range t.exchanges {
			if o := (origin{t.session, x.xid}); l.counts[o] > sent[o] || x.tag != "" && len(l.byTag[x.tag]) > 1 {
				return fmt.Errorf("%v of client %d is executed twice", x, t.client)
			}
		}
	}
	return nil
}

// checkSessionOrder checks that the writes of a session take effect in the
// order in which they were sent, also on different connections, and that no
// read sees a later write of its session.
func (l *ledger) checkSessionOrder(all []*transcript) error {
	type mark struct {
		x    *exchange
		zxid int64
	}
	newest := map[int64]mark{}
	for _, t := range all {
		for _, x := range t.exchanges {
			before := newest[t.session]
			if x.op == proto.OpGetData && x.zxid > before.zxid {
				newest[t.session] = mark{x, x.zxid}
			}
			if x.tag == "" || len(l.byTag[x.tag]) == 0 {
				continue
			}
			zxid := l.byTag[x.tag][0].zxid
			if zxid <= before.zxid {
				return fmt.Errorf("client %d: %v at %#x has overtaken %v at %#x", t.client, x, zxid, before.x, before.zxid)
			}
			newest[t.session] = mark{x, zxid}
		}
	}
	return nil
}

// checkAbandoned checks that no later leader executes a write whose session had a new connection already.
func (l *ledger) checkAbandoned(all []*transcript) error {
	resumed := map[int64]int64{} // by session: the epoch of the next handshake
	for _, t := range slices.Backward(all) {
		for _, x := range t.waiting() {
			done, epoch := l.byTag[x.tag], resumed[t.session]
			if x.tag != "" && len(done) > 0 && epoch > 0 && zab.Zxid(done[0].zxid).Epoch() > epoch {
				return fmt.Errorf("client %d has abandoned %v and resumed its session in epoch %d, but it is done at %#x", t.client, x, epoch, done[0].zxid)
			}
		}
		resumed[t.session] = t.epoch
	}
	return nil
}

// checkAnswers checks that each answer says what the transactions did.
func (l *ledger) checkAnswers(t *transcript) error {
	for _, x := range t.exchanges {
		var err error
		switch {
		case !x.decided():
		case x.tag != "":
			err = l.checkWrite(x)
		case x.op == proto.OpGetData:
			err = l.checkRead(x)
		case x.op == proto.OpDelete && x.succeeded():
			if !slices.ContainsFunc(l.effects, func(e effect) bool {
				return e.by == origin{t.session, x.xid} && e.kind == proto.EventDeleted && e.path == x.path && e.zxid <= x.zxid
			}) {
				err = errors.New("it was not done")
			}
		}
		if err != nil {
			return fmt.Errorf("%v is answered with %w at %#x, but %w", x, x.code, x.zxid, err)
		}
	}
	return nil
}

func (l *ledger) checkWrite(x *exchange) error {
	done := l.byTag[x.tag]
	switch {
	case len(done) == 0 && x.succeeded():
		return errors.New("it was not done")
	case len(done) == 0:
		return nil
	case !x.succeeded() || done[0].zxid > x.zxid:
		return fmt.Errorf("it was done at %#x", done[0].zxid)
	case x.op == proto.OpCreate && x.created != done[0].path:
		return fmt.Errorf("it created %s, not %s", done[0].path, x.created)
	case x.op == proto.OpSetData && x.version != done[0].version:
		return fmt.Errorf("it made version %d, not %d", done[0].version, x.version)
	}
	return nil
}

func (l *ledger) checkRead(x *exchange) error {
	want := ""
	for _, e := range l.effects {
		if e.path == x.path && e.zxid <= x.zxid {
			want = e.data
		}
	}
	if x.data != want {
		return fmt.Errorf("the znode had %q, not %q", want, x.data)
	}
	return nil
}

// checkEvents checks that the client got exactly the events that its watches
// and the transactions call for, in their order, and each of them before any
// answer that could show the change.
func (l *ledger) checkEvents(t *transcript) error {
	var want []event
	rest, all, once := l.effects, false, map[string]bool{}
	fire := func(until int64) {
		for ; len(rest) > 0 && rest[0].zxid <= until; rest = rest[1:] {
			if all || once[rest[0].path] {
				want = append(want, rest[0].event)
			}
			delete(once, rest[0].path)
		}
	}
	for _, x := range t.exchanges[:t.answers] {
		if fire(x.zxid); len(want) > x.events {
			return fmt.Errorf("%v is answered at %#x after the events %v: one of %v is lost or late", x, x.zxid, t.events[:x.events], want)
		}
		all = all || x.op == proto.OpAddWatch && x.succeeded()
		if x.op == proto.OpGetData && x.succeeded() {
			once[x.path] = true
		}
	}
	fire(math.MaxInt64)
	for i, e := range t.events {
		if i >= len(want) || e != want[i] {
			return fmt.Errorf("event %d is %v, want %v", i+1, e, want[min(i, len(want)):min(i+1, len(want))])
		}
	}
	return nil
}

// judgeTranscripts compares what the clients were told with what was committed.
func (w *world) judgeTranscripts() {
	var ts []*txn.Txn
	for _, p := range w.history.order {
		t, err := txn.Decode(p.Data)
		if err != nil {
			w.fault("transaction %s: %v", p.Zxid, err)
			return
		}
		ts = append(ts, t)
	}
	l := newLedger(ts)
	w.demand(l.judge(w.transcripts))
	for _, t := range w.transcripts {
		for _, x := range t.exchanges[:t.answers] {
			w.sawKept(x, l.byTag[x.tag])
		}
	}
}

// sawKept records how a request has outlived the term in which it was sent.
func (w *world) sawKept(x *exchange, done []effect) {
	switch {
	case x.done.term == x.sent.term:
	case !x.sent.serving:
		w.saw("kept: request that waited for a leader")
	case x.op == proto.OpSync:
		w.saw("kept: sync under way")
	case x.tag == "" || len(done) == 0:
	case zab.Zxid(done[0].zxid).Epoch() == x.sent.epoch:
		w.saw("kept: write that the old leader proposed")
	default:
		w.saw("kept: write that was sent again")
	}
}
