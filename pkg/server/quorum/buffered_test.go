package quorum

import (
	"bufio"
	"bytes"
	"reflect"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// mixedStream returns n packets. Their identities repeat, differ in one byte, are empty or are null.
func mixedStream(n int) (b []byte) {
	alice, other := []proto.ID{{Scheme: "sasl", ID: "alice"}}, []proto.ID{{Scheme: "sasl", ID: "alicf"}}
	auths := [][]proto.ID{alice, alice, nil, alice, other, {}, {}, {alice[0], other[0]}}
	data := [][]byte{nil, {}, []byte("some data")}
	for i := range n {
		b = packet{kind: typeRequest, zxid: int64(i), data: data[i%len(data)], auth: auths[i%len(auths)]}.append(b)
	}
	return b
}

// FuzzScan checks that a stream has the same packets and the same error with a scanner as without one.
func FuzzScan(f *testing.F) {
	f.Add(mixedStream(2*maxBurst), uint16(60_000))
	f.Add(packet{data: make([]byte, 101)}.append(mixedStream(2)), uint16(1000))
	for i := range mixedStream(3) {
		damaged := mixedStream(24)
		damaged[i] ^= 0xfe
		f.Add(damaged, uint16(1000))
		f.Add(mixedStream(24), uint16(i))
	}
	f.Fuzz(func(t *testing.T, stream []byte, buffer uint16) {
		read := func(s *packetScanner) (all []packet, end string) {
			const limit = 100
			r := bufio.NewReaderSize(bytes.NewReader(stream), int(buffer))
			for {
				p, err := readPacket(r, limit)
				if err != nil {
					return all, err.Error()
				}
				burst := []packet{p}
				if s != nil {
					burst, err = s.scan(r, limit, burst)
				}
				if all = append(all, burst...); err != nil {
					return all, err.Error()
				}
			}
		}
		want, wantEnd := read(nil)
		if got, end := read(new(packetScanner)); !reflect.DeepEqual(got, want) || end != wantEnd {
			t.Errorf("got %+v, %s\nwant %+v, %s", got, end, want, wantEnd)
		}
	})
}

func TestScanStops(t *testing.T) {
	for name, next := range map[string][]byte{
		"CHECKSUMS":  packet{kind: typeChecksums}.append(nil),
		"SNAP":       packet{kind: typeSnap}.append(nil),
		"TRUNC":      packet{kind: typeTrunc}.append(nil),
		"incomplete": mixedStream(1)[:packetOverhead+1],
	} {
		r := bufio.NewReader(bytes.NewReader(append(mixedStream(9), next...)))
		if _, err := r.Peek(1); err != nil {
			t.Fatal(err)
		}
		if got, err := new(packetScanner).scan(r, 100, nil); len(got) != 9 || err != nil || r.Buffered() != len(next) {
			t.Errorf("%s: %d packets, %d bytes left, %v", name, len(got), r.Buffered(), err)
		}
	}
}
