package tree

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func TestApplySharedKeepsOnlyLargeValues(t *testing.T) {
	tr := New(Options{})
	for i, c := range []struct {
		apply func(*txn.Txn) Result
		size  int
		kept  bool
	}{{tr.ApplyShared, minAdopted, true}, {tr.Apply, minAdopted, false}, {tr.ApplyShared, minAdopted - 1, false}} {
		data := bytes.Repeat([]byte{byte(i)}, c.size)
		c.apply(&txn.Txn{Header: txn.Header{Zxid: int64(i + 1), Type: proto.OpSetData}, Body: &txn.SetData{Path: "/", Data: data}})
		n, _ := tr.Get("/")
		if got := n.Data(); !bytes.Equal(got, data) || (&got[0] == &data[0]) != c.kept {
			t.Errorf("case %d: %d bytes, want kept = %t", i, len(got), c.kept)
		}
	}
}
