package pipeline

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// After a large write is proposed, later writes do not read its frame. They would get a wrong digest.
func TestPreparerLeavesFrame(t *testing.T) {
	value := strings.Repeat("v", minReused)
	for _, w := range []struct {
		op   proto.Op
		path string
		body []byte
	}{
		{proto.OpSetData, "/", setData("/", value, -1)},
		{proto.OpSetData, "/old", setData("/old", value, -1)},
		{proto.OpCreate, "/new", createData("/new", value)},
	} {
		f := leader(t, nil)
		c := f.connect()
		c.must(proto.OpCreate, create("/old", 0))
		f.consensus.holding(true)
		frame := append(proto.RequestHeader{Xid: 100, Op: w.op}.Append(nil), w.body...)
		c.reserve(frame)
		if err := c.c.Request(frame); err != nil {
			t.Fatal(err)
		}
		f.consensus.wait(t, "the write", func() bool { return len(f.consensus.proposed) == 1 })
		clear(frame[100 : len(frame)-100])
		c.send(proto.OpSetACL, setACL(w.path, -1, proto.WorldAnyone()...))
		f.consensus.wait(t, "the ACL", func() bool { return len(f.consensus.proposed) == 2 })
		f.consensus.holding(false)
		c.next()
		c.next()
		if got := c.must(proto.OpGetData, watched(w.path, false)); string(got.Buffer()) != value {
			t.Errorf("%v %s: another value was stored", w.op, w.path)
		}
	}
}
