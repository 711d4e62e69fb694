package front

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// No byte may be lost or repeated when a connection changes to the wide buffer.
func TestManyWritesAtOnce(t *testing.T) {
	s, _ := start(t, nil)
	c := session(t, s, 10000)
	const atOnce = 200
	for round := range int32(2 * widenAfter) {
		var stream, data []byte
		for i := range atOnce {
			data = bytes.Repeat([]byte{byte(round)}, i)
			stream = append(stream, c.request(proto.OpSetData, proto.SetDataRequest{Path: "/", Data: data, Version: round*atOnce + int32(i)}.Append(nil))...)
		}
		c.raw(append(stream, c.request(proto.OpGetData, getData("/"))...))
		first := round*(atOnce+1) + 1
		for xid := first; xid < first+atOnce; xid++ {
			if code, _ := c.reply(xid); code != proto.OK {
				t.Fatalf("request %d: %v", xid, code)
			}
		}
		if _, d := c.reply(first + atOnce); !bytes.Equal(d.Buffer(), data) {
			t.Fatalf("round %d: the znode does not have the last value", round)
		}
	}
}
