package txn

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

func TestEncodeEqualsAppend(t *testing.T) {
	for _, data := range [][]byte{nil, {}, []byte("v"), bytes.Repeat([]byte("value"), largeValue)} {
		create := &Create{Path: "/a/b", Data: data, ACL: proto.WorldAnyone(), Ephemeral: true, ParentCVersion: 3, TTL: 4}
		for op, body := range map[proto.Op]Body{
			proto.OpSetData: &SetData{Path: "/a", Data: data, Version: 7}, proto.OpCreate: create, proto.OpCreateTTL: create,
			proto.OpMulti: &Multi{Parts: []Part{{proto.OpCreate, create}}},
		} {
			for _, digest := range []*Digest{nil, {Version: DigestVersion, Tree: 5}} {
				x := &Txn{Header: Header{ClientID: 1, Zxid: 2, Type: op}, Body: body, Digest: digest}
				if !bytes.Equal(x.Encode(10), x.Append(nil)) {
					t.Errorf("%v with %d bytes and the digest %v", op, len(data), digest)
				}
			}
		}
	}
}
