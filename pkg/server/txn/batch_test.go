package txn

import (
	"reflect"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

func TestBatchEqualsDecode(t *testing.T) {
	var b Batch
	var want, detached []*Txn
	for range 3 { // the order of the samples changes
		from := len(want)
		for name, data := range samples(t) {
			x, err := Decode(data)
			if err != nil || b.Add(data) != nil || b.Add(data[:HeaderSize-1]) == nil {
				t.Fatalf("%s is not decoded, or a part of it is", name)
			}
			want = append(want, x)
		}
		if !reflect.DeepEqual(b.Txns(), want[from:]) {
			t.Fatal("the batch has other transactions")
		}
		for _, x := range b.Txns() {
			detached = append(detached, x.Detach())
		}
		b.Reset()
	}
	if !reflect.DeepEqual(detached, want) {
		t.Error("detached transactions have changed")
	}
}

func TestBatchAllocatesOnlyThePath(t *testing.T) {
	for op, body := range map[proto.Op]Body{
		proto.OpSetData: &SetData{Path: "/a"},
		proto.OpCreate:  &Create{Path: "/a"},
		proto.OpCreate2: &Create{Path: "/a"},
	} {
		data := (&Txn{Header: Header{Type: op}, Body: body, Digest: new(Digest)}).Append(nil)
		var b Batch
		if n := testing.AllocsPerRun(100, func() {
			testutil.Must(t, b.Add(data))
			b.Reset()
		}); n > 1 {
			t.Errorf("%v: %v allocations", op, n)
		}
	}
}
