package tree

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// An Apache leader with a raised jute.maxbuffer accepts such an ACL.
func TestSnapshotWithLongACL(t *testing.T) {
	list := make([]proto.ACL, 70000)
	for i := range list {
		list[i] = proto.ACL{Perms: int32(i), ID: proto.ID{Scheme: "world", ID: "anyone"}}
	}
	tr := New(Options{})
	tr.Apply(&txn.Txn{Header: txn.Header{Zxid: 1, Type: proto.OpCreate}, Body: &txn.Create{Path: "/a", ACL: list, ParentCVersion: 1}})
	var file bytes.Buffer
	if _, err := tr.Snapshot().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	read, err := Read(bufio.NewReader(&file), Options{})
	testutil.Must(t, err)
	if n, ok := read.Get("/a"); !ok || len(n.ACL()) != len(list) {
		t.Error("the znode or a part of its ACL is missing")
	}
}
