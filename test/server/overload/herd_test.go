package overload

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestClientsShareALongList: the answers together exceed the limit for all output, and a change of
// the list follows them. Every client gets its list and then the event.
func TestClientsShareALongList(t *testing.T) {
	testutil.Long(t, "transfers 500 MB")
	const listers, children, nameSize = 6, 70, 1_000_000
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"forceSync": "no", "maxSessionTimeout": fmt.Sprint(sessionTimeout.Milliseconds())}})
	admin := connect(t, e.Addr(1))
	admin.create(t, "/list", nil)
	for n := range children {
		admin.create(t, fmt.Sprintf("/list/%02d%s", n, strings.Repeat("n", nameSize-2)), nil)
	}
	var all []*client
	for range listers {
		c := connect(t, e.Addr(1))
		testutil.Must(t, c.send(c.request(proto.OpGetChildren, proto.PathWatch{Path: "/list", Watch: true}.Append(nil))))
		var size uint32
		testutil.Must(t, binary.Read(c, binary.BigEndian, &size))
		if want := proto.ReplyHeaderSize + 4 + children*(4+nameSize); int(size) != want {
			t.Fatalf("an answer of %d bytes, want %d", size, want)
		}
		all = append(all, c)
	}
	admin.create(t, "/list/last", nil)
	for n, c := range all {
		if _, err := io.CopyN(io.Discard, c, proto.ReplyHeaderSize+4+children*(4+nameSize)); err != nil {
			t.Fatalf("client %d: %v", n, err)
		}
		if b, err := c.read(); err != nil || int32(binary.BigEndian.Uint32(b)) != proto.XidEvent {
			t.Errorf("client %d: %x instead of the event, %v", n, b, err)
		}
	}
}
