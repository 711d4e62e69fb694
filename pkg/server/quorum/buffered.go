package quorum

import (
	"bufio"
	"bytes"
	"encoding/binary"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A packetScanner reads packets that have arrived completely, which is much faster than [readPacket].
// Consecutive requests mostly have the same identities, and then share them.
type packetScanner struct {
	authinfo []byte // the last one with identities
	ids      []proto.ID
}

// scan appends the packets that are in the buffer of r, up to maxBurst in all. It never waits, and stops
// before a packet that is incomplete, or after which the stream needs another treatment.
func (s *packetScanner) scan(r *bufio.Reader, limit int, packets []packet) ([]packet, error) {
	for len(packets) < maxBurst {
		b, _ := r.Peek(r.Buffered()) // no error: these bytes are there
		dataEnd, end := packetEnds(b)
		if end == 0 || dataEnd-packetHead > limit {
			break
		}
		p := packet{kind: packetType(intAt(b, 0)), zxid: int64(binary.BigEndian.Uint64(b[4:]))}
		if p.kind == typeChecksums || p.kind == typeSnap || p.kind == typeTrunc {
			break
		}
		if intAt(b, packetHead-4) >= 0 {
			p.data = append([]byte{}, b[packetHead:dataEnd]...)
		}
		switch authinfo := b[dataEnd:end]; {
		case intAt(authinfo, 0) == -1:
			_, _ = r.Discard(end)
		case bytes.Equal(authinfo, s.authinfo):
			_, _ = r.Discard(end)
			p.auth = s.ids
		default:
			s.authinfo = append(s.authinfo[:0], authinfo...)
			var err error
			if p, err = readPacket(r, limit); err != nil {
				return packets, err
			}
			s.ids = p.auth
		}
		packets = append(packets, p)
	}
	return packets, nil
}

// packetEnds returns where the data of the first packet in b ends, and where the packet ends. The latter
// is 0 if it is incomplete, or has an invalid length.
func packetEnds(b []byte) (dataEnd, end int) {
	end = packetHead - 4
	skip := func() bool { // a length and as many bytes
		if len(b) < end+4 {
			return false
		}
		n := int(intAt(b, end))
		fits := n >= -1 && n <= len(b)-end-4
		end += 4 + max(n, 0)
		return fits
	}
	if !skip() || len(b) < end+4 {
		return 0, 0
	}
	dataEnd, end = end, end+4
	for texts := 2 * int64(intAt(b, dataEnd)); texts > 0; texts-- { // scheme and id of each
		if !skip() {
			return 0, 0
		}
	}
	return dataEnd, end
}

func intAt(b []byte, at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
