package pipeline

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/audit"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A row that contradicts itself would let a request skip a check.
func TestOperationRows(t *testing.T) {
	for op := firstOp - 5; op < 200; op++ {
		row := operationOf(op)
		if (row.kind != unknownOp) != accepts(op, fromClient) {
			t.Errorf("%v: it must have a kind if and only if clients may send it", op)
		}
		if (row.perm != 0) != (row.on != noZnode) {
			t.Errorf("%v: it must name both a permission and a znode, or neither", op)
		}
		if row.kind == writeOp && !accepts(op, fromLearner) {
			t.Errorf("%v: it would work only on the leader", op)
		}
		if row.kind == writeOp && row.on != noZnode && row.audit == "" {
			t.Errorf("%v: it changes a znode, and is not audited", op)
		}
	}
}

func TestClientMayNotDeleteContainer(t *testing.T) {
	var lines bytes.Buffer
	log := audit.ToWriter(&lines, slog.New(slog.DiscardHandler))
	f := leader(t, func(c *Config) { c.Audit = log })
	c, other := f.connect(), f.connect()
	c.must(proto.OpCreateContainer, create("/c", proto.ModeContainer))
	if err := other.sendAs(1, proto.OpDeleteContainer, text("/c")); err == nil {
		t.Error("the connection stays open")
	}
	c.must(proto.OpSync, text("/"))
	c.must(proto.OpExists, watched("/c", false))
	other.none()
	log.Close()
	if want := "operation=delete\tznode=/c\tresult=failure"; !strings.Contains(lines.String(), want) {
		t.Errorf("the audit log lacks %q:\n%s", want, &lines)
	}
}

// Followers of earlier releases forward operations that are not for clients. Each becomes an error that all servers can read.
func TestForwardedOperations(t *testing.T) {
	const session = 77
	f := leader(t, nil)
	f.connect().must(proto.OpCreate, create("/a", 0))
	f.consensus.holding(true)
	defer f.consensus.holding(false)
	f.p.Request(2, quorum.Request{Session: session, Op: proto.OpCreateSession, Body: jute.AppendInt(nil, 10000)})
	var sent []proto.Op
	for _, op := range []proto.Op{proto.OpDeleteContainer, proto.OpCheck, proto.OpGetData, proto.OpAuth, proto.OpError, 999, math.MinInt32} {
		for _, path := range []string{"/a", "/", "", "x", "/\x00"} {
			for _, id := range []int64{session, 0} {
				f.p.Request(2, quorum.Request{Session: id, Cxid: 9, Op: op, Body: jute.AppendLong(text(path), math.MaxInt64)})
				sent = append(sent, op)
			}
		}
	}
	var made []zab.Proposal
	f.consensus.wait(t, "all transactions", func() bool { made = f.consensus.proposed; return len(made) == 1+len(sent) })
	for i, pr := range made[1:] {
		x, err := txn.Decode(pr.Data)
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := x.Body.(*txn.Error); !ok || x.Type != proto.OpError || e.Code != proto.ErrUnimplemented {
			t.Errorf("%v became %s %+v", sent[i], x.Type, x.Body)
		}
	}
}

func TestSetWatchesNeedsRead(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	c.must(proto.OpCreate, create("/open", 0))
	c.must(proto.OpCreate, createACL("/closed", 0, []proto.ACL{acl(proto.PermAll&^proto.PermRead, "world", "anyone")}))
	paths := []string{"/closed", "/open"}
	for _, op := range []proto.Op{proto.OpSetWatches, proto.OpSetWatches2} {
		watches := proto.SetWatches{Data: paths, Exist: paths, Child: paths, Persistent: []string{}, PersistentRecursive: []string{}}
		if err := c.sendAs(proto.XidSetWatches, op, watches.Append(nil, op)); err != nil {
			t.Fatal(err)
		}
		if got, want := c.events(proto.XidSetWatches), []string{"3 /open", "1 /open", "4 /open"}; !slices.Equal(got, want) {
			t.Errorf("%v: events %v, want %v", op, got, want)
		}
	}
}
