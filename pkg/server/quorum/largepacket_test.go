package quorum

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// TestLargeRequestOnTheWire: both ways to write a packet give the same bytes, whether or not the
// body is copied into it, and the leader reads the same request.
func TestLargeRequestOnTheWire(t *testing.T) {
	for _, size := range []int{1, linkBuffer, linkBuffer + 1, 5 << 20} {
		want := Request{Session: 1, Cxid: 2, Op: proto.OpSetData, Body: make([]byte, size), Auth: []proto.ID{{Scheme: "ip", ID: "127.0.0.1"}}}
		_, _ = rand.NewChaCha8([32]byte{}).Read(want.Body)
		var wire bytes.Buffer
		w := bufio.NewWriterSize(&wire, linkBuffer)
		if _, err := new(link).writeItem(t.Context(), w, outItem{packet: requestPacket(want)}, nil); err != nil || w.Flush() != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(wire.Bytes(), requestPacket(want).append(nil)) {
			t.Errorf("%d bytes: the writer and flush send different bytes", size)
		}
		p, err := readPacket(bufio.NewReader(&wire), 8<<20)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseRequest(p); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%d bytes: another request arrived, %v", size, err)
		}
	}
}
