package pipeline

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

func multi(ops ...proto.MultiOp) []byte { return proto.AppendMulti(nil, ops) }

func part(op proto.Op, body any) proto.MultiOp { return proto.MultiOp{Op: op, Body: body} }

func newNode(path string) *proto.CreateRequest {
	return &proto.CreateRequest{Path: path, Data: []byte("x"), ACL: proto.WorldAnyone()}
}

// results reads a multi's answer: the type of each part, or its error.
func (r reply) results(t *testing.T) (out []int32) {
	t.Helper()
	for {
		op, done, code := proto.Op(r.d.Int()), r.d.Bool(), r.d.Int()
		if r.d.Err() != nil {
			t.Fatal(r.d.Err())
		}
		if done {
			if r.Len() > 0 {
				t.Errorf("%d bytes after the end", r.Len())
			}
			return out
		}
		out = append(out, int32(op))
		switch op {
		case proto.OpCreate:
			_ = r.d.String()
		case proto.OpCreate2:
			_ = r.d.String()
			r.stat()
		case proto.OpSetData:
			r.stat()
		case proto.OpError:
			if inner := r.d.Int(); inner != code {
				t.Errorf("error %d in the header, %d in the body", code, inner)
			}
			out[len(out)-1] = code
		}
	}
}

func equal(a, b []int32) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}

func TestMulti(t *testing.T) {
	f := leader(t, func(c *Config) { c.ExtendedTypes = true })
	c := f.connect()
	r := c.must(proto.OpMulti, multi(
		part(proto.OpCreate, newNode("/a")),
		part(proto.OpCreate2, newNode("/a/b")),
		part(proto.OpCreateContainer, &proto.CreateRequest{Path: "/c", ACL: proto.WorldAnyone(), Flags: 4}),
		part(proto.OpCreateTTL, &proto.CreateRequest{Path: "/t", ACL: proto.WorldAnyone(), Flags: 5, TTL: 9}),
		part(proto.OpSetData, &proto.SetDataRequest{Path: "/a/b", Data: []byte("y")}),
		part(proto.OpCheck, &proto.PathVersion{Path: "/a/b", Version: 1}),
		part(proto.OpDelete, &proto.PathVersion{Path: "/a/b", Version: 1}),
	))
	if got, want := r.results(t), []int32{1, 15, 15, 15, 5, 13, 2}; !equal(got, want) {
		t.Errorf("results %v, want %v", got, want)
	}
	if s := c.must(proto.OpExists, watched("/a", false)); s.stat().Pzxid != r.Zxid {
		t.Error("the parts have not one zxid")
	}
	if got := c.must(proto.OpMulti, multi()); got.results(t) != nil {
		t.Error("an empty multi has results")
	}
}

// TestMultiFails compares the answer with that of an Apache server.
func TestMultiFails(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	c.must(proto.OpCreate, create("/p", 0))
	f.consensus.holding(true)
	c.send(proto.OpSetData, setData("/p", "pending", -1))
	c.send(proto.OpMulti, multi(
		part(proto.OpSetData, &proto.SetDataRequest{Path: "/p", Data: []byte("no"), Version: -1}),
		part(proto.OpDelete, &proto.PathVersion{Path: "/missing", Version: -1}),
		part(proto.OpCreate, newNode("/p/x")),
	))
	// The rollback restores the outstanding changes.
	c.send(proto.OpSetData, setData("/p", "after", 1))
	c.send(proto.OpMulti, multi(part(proto.OpCreate, newNode("/p/y")), part(proto.OpCreate, newNode("/p/y"))))
	c.send(proto.OpCreate, create("/p/y", 0))
	f.consensus.holding(false)
	if r := c.next(); r.stat().Version != 1 {
		t.Error("the write before the multi")
	}
	r := c.next()
	const want = "ffffffff0000000000" + "00000000" + "ffffffff00ffffff9bffffff9b" + "ffffffff00fffffffefffffffe" + "ffffffff01ffffffff"
	if got := hex.EncodeToString(r.d.Rest()); r.Err != proto.OK || got != want {
		t.Errorf("failed multi: %v %s, want %s", r.Err, got, want)
	}
	if r := c.next(); r.Err != proto.OK || r.stat().Version != 2 {
		t.Errorf("the write after the multi: %v", r.Err)
	}
	if r := c.next(); !equal(r.results(t), []int32{0, int32(proto.ErrNodeExists)}) {
		t.Error("a create twice in a multi")
	}
	if r := c.next(); r.Err != proto.OK {
		t.Errorf("create of what a failed multi made: %v", r.Err)
	}
}

func TestMultiUnreadable(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	for name, body := range map[string][]byte{
		"no end": multi(part(proto.OpCreate, newNode("/a")))[:20],
		"reads":  multi(part(proto.OpGetData, &proto.PathWatch{Path: "/"})),
		"mixed":  multi(part(proto.OpCreate, newNode("/a")), part(proto.OpGetData, &proto.PathWatch{Path: "/"})),
		"flags":  multi(part(proto.OpCreate, newNode("/a")), part(proto.OpCreate, &proto.CreateRequest{Path: "/b", ACL: proto.WorldAnyone(), Flags: 7})),
	} {
		if r := c.do(proto.OpMulti, body); r.Err != proto.ErrMarshalling {
			t.Errorf("%s: %v", name, r.Err)
		}
	}
	f.p.View(func(tr *tree.Tree) {
		if _, ok := tr.Get("/a"); ok {
			t.Error("an operation was applied")
		}
	})
}

func TestMultiRead(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	c.must(proto.OpCreate, create("/a", 0))
	r := c.must(proto.OpMultiRead, multi(
		part(proto.OpGetData, &proto.PathWatch{Path: "/a"}),
		part(proto.OpGetChildren, &proto.PathWatch{Path: "/missing"}),
		part(proto.OpGetChildren, &proto.PathWatch{Path: "/a"}),
	))
	if op, done, code := r.d.Int(), r.d.Bool(), r.d.Int(); op != 4 || done || code != 0 || string(r.Buffer()) != "x" || r.stat().DataLength != 1 {
		t.Error("getData in a multiRead")
	}
	if op, done, code := r.d.Int(), r.d.Bool(), r.d.Int(); op != -1 || done || code != -101 || r.d.Int() != -101 {
		t.Error("a failure in a multiRead")
	}
	if op, done, code := r.d.Int(), r.d.Bool(), r.d.Int(); op != 8 || done || code != 0 || len(r.d.Strings()) != 0 {
		t.Error("getChildren in a multiRead")
	}
	if r.results(t) != nil {
		t.Error("a multiRead goes on")
	}
	if r := c.do(proto.OpMultiRead, multi(part(proto.OpCreate, newNode("/x")))); r.Err != proto.ErrMarshalling {
		t.Errorf("a write in a multiRead: %v", r.Err)
	}
}

func TestMultiReadLimits(t *testing.T) {
	f := leader(t, func(c *Config) { c.MultiReadMaxOps, c.MultiReadMaxResponseBytes = 4, 20 })
	c := f.connect()
	c.must(proto.OpCreate, createData("/a", strings.Repeat("x", 10)))
	c.must(proto.OpCreate, createData("/a/sixsix", "1")) // its name counts with its length, as 10 bytes
	get := func(path string) proto.MultiOp { return part(proto.OpGetData, &proto.PathWatch{Path: path}) }
	list := part(proto.OpGetChildren, &proto.PathWatch{Path: "/a"})
	for name, x := range map[string]struct {
		ops  []proto.MultiOp
		want proto.Code
	}{
		"at both limits":      {[]proto.MultiOp{get("/a"), list, get("/none"), get("/none")}, proto.OK},
		"one byte more":       {[]proto.MultiOp{get("/a"), list, get("/a/sixsix")}, proto.ErrBadArguments},
		"one operation more":  {slices.Repeat([]proto.MultiOp{get("/none")}, 5), proto.ErrBadArguments},
		"the same list again": {[]proto.MultiOp{list, list, list}, proto.ErrBadArguments},
	} {
		if r := c.do(proto.OpMultiRead, multi(x.ops...)); r.Err != x.want {
			t.Errorf("%s: %v, want %v", name, r.Err, x.want)
		}
	}
}
