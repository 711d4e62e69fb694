package pipeline

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func (f *fixture) usage() (u tree.Usage) {
	f.p.View(func(t *tree.Tree) { u = t.Usage() })
	return u
}

func TestFullTree(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	for _, path := range []string{"/a", "/b", "/c"} {
		c.must(proto.OpCreate, createData(path, "12345"))
	}
	c.must(proto.OpCreate, create("/e", proto.ModeEphemeral))
	f.p.LimitTree(0)
	for _, x := range []struct {
		name string
		op   proto.Op
		body []byte
		want proto.Code
	}{
		{"a new znode", proto.OpCreate, create("/n", 0), proto.ErrSystem},
		{"an ephemeral", proto.OpCreate, create("/n", proto.ModeEphemeralSequential), proto.ErrSystem},
		{"more data", proto.OpSetData, setData("/a", "123456", -1), proto.ErrSystem},
		{"a longer ACL", proto.OpSetACL, setACL("/a", -1, acl(proto.PermAll, "world", "anyone"), acl(proto.PermRead, "ip", "10.0.0.1")), proto.ErrSystem},
		{"other errors come first", proto.OpCreate, create("/a", 0), proto.ErrNodeExists},
		{"as much data", proto.OpSetData, setData("/a", "54321", 0), proto.OK},
		{"less data", proto.OpSetData, setData("/a", "1", 1), proto.OK},
		{"an ACL of the same size", proto.OpSetACL, setACL("/a", 0, acl(proto.PermRead|proto.PermWrite, "world", "anyone")), proto.OK},
		{"a read", proto.OpGetData, watched("/a", true), proto.OK},
		{"a deletion", proto.OpDelete, versioned("/b", -1), proto.OK},
	} {
		if got := c.do(x.op, x.body).Err; got != x.want {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
	}
	check, remove := part(proto.OpCheck, &proto.PathVersion{Path: "/c", Version: -1}), part(proto.OpDelete, &proto.PathVersion{Path: "/c", Version: -1})
	n, m := part(proto.OpCreate, newNode("/n")), part(proto.OpCreate, newNode("/m"))
	if got := c.do(proto.OpMulti, multi(check, remove, n, m)).results(t); !slices.Equal(got, []int32{0, 0, -1, -2}) {
		t.Errorf("a multi that adds to the tree: %v", got)
	}
	if got := c.do(proto.OpMulti, multi(n, remove)).results(t); !slices.Equal(got, []int32{int32(proto.OpCreate), int32(proto.OpDelete)}) {
		t.Errorf("a multi that replaces a znode by a smaller one: %v", got)
	}
	other := f.connect()
	c.must(proto.OpCloseSession, nil)
	if got := other.do(proto.OpExists, watched("/e", false)).Err; got != proto.ErrNoNode {
		t.Errorf("the ephemeral of a closed session: %v", got)
	}
	if got := f.p.Metrics().MemoryRefused.Load(); got != 5 {
		t.Errorf("%d refused writes are counted, want 5", got)
	}
	f.p.LimitTree(math.MaxInt64)
	other.must(proto.OpCreate, create("/m", 0))
}

// TestLimitsCountProposals sends writes of which none is applied before the last one is prepared.
func TestLimitsCountProposals(t *testing.T) {
	const writes, size = 200, 1500
	for name, limit := range map[string]func(*fixture){
		"configured": func(f *fixture) { f.p.LimitTree(192 << 10) },
		"capacity":   func(f *fixture) { f.p.replaceTree(tree.New(tree.Options{Capacity: 256 << 10})) },
	} {
		f := newFixture(t, testConfig(), nil)
		limit(f)
		f.lead(1)
		c := f.connect()
		f.consensus.holding(true)
		for i := range writes {
			c.send(proto.OpCreate, createData(fmt.Sprint("/", i), strings.Repeat("x", size)))
		}
		f.consensus.wait(t, "the proposals", func() bool { return len(f.consensus.proposed) == writes })
		f.consensus.holding(false)
		codes := map[proto.Code]int{}
		for range writes {
			codes[c.next().Err]++
		}
		if live := f.usage().Live; live < 170<<10 || live > 210<<10 || codes[proto.OK]+codes[proto.ErrSystem] != writes {
			t.Errorf("%s: %d live bytes after %v", name, live, codes)
		}
		for i := range 20 {
			c.must(proto.OpDelete, versioned(fmt.Sprint("/", i), -1))
		}
		c.must(proto.OpCreate, create("/again", 0))
	}
}

func TestFullFollowerApplies(t *testing.T) {
	f := newFixture(t, testConfig(), nil)
	f.p.LimitTree(0)
	f.follow(1)
	before := f.usage().Live
	f.commit(&txn.Txn{Header: txn.Header{Zxid: 1<<32 | 1, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ParentCVersion: -1}})
	f.p.drain()
	if after := f.usage().Live; after <= before {
		t.Errorf("%d bytes before the transaction, and %d after it", before, after)
	}
}
