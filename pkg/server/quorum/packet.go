package quorum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// errWire is wrapped by every error about data that violates the protocol.
var errWire = errors.New("malformed message")

// packetType is the first field of a packet on the quorum port (Leader.java).
type packetType int32

const (
	typeRequest           packetType = 1
	typeProposal          packetType = 2
	typeAck               packetType = 3
	typeCommit            packetType = 4
	typePing              packetType = 5
	typeRevalidate        packetType = 6
	typeSync              packetType = 7
	typeInform            packetType = 8
	typeCommitAndActivate packetType = 9
	typeNewLeader         packetType = 10
	typeFollowerInfo      packetType = 11
	typeUpToDate          packetType = 12
	typeDiff              packetType = 13
	typeTrunc             packetType = 14
	typeSnap              packetType = 15
	typeObserverInfo      packetType = 16
	typeLeaderInfo        packetType = 17
	typeAckEpoch          packetType = 18
	typeInformAndActivate packetType = 19
	typeChecksums         packetType = 999  // only for servers that know it, see checksum.go
	typeHandOver          packetType = 1000 // not of Apache ZooKeeper, whose learners ignore unknown packets
	typeRecord            packetType = 1001 // only for servers that have sent a zab.Identity
)

// A packet is a record of the quorum port (QuorumPacket in zookeeper.jute). Packets follow
// each other without framing:
//
//	int type | long zxid | buffer data | vector<ustring scheme, ustring id> authinfo
type packet struct {
	kind packetType
	zxid int64
	data []byte // nil is the null buffer
	more []byte // is sent as the end of data, which saves a copy; nil in received packets
	auth []proto.ID
}

// packetOverhead is the length of a packet without data and authinfo.
const packetOverhead = 20

// packetHead is the length of what comes before the bytes of the data.
const packetHead = 16

// append appends the packet to b.
func (p packet) append(b []byte) []byte {
	return proto.AppendIDs(append(append(p.appendHead(b), p.data...), p.more...), p.auth)
}

// appendHead appends what comes before the bytes of the data.
func (p packet) appendHead(b []byte) []byte {
	b = jute.AppendLong(jute.AppendInt(b, int32(p.kind)), p.zxid)
	if p.data == nil {
		return jute.AppendInt(b, -1)
	}
	return jute.AppendInt(b, int32(p.dataSize()))
}

func (p packet) dataSize() int { return len(p.data) + len(p.more) }

// readPacket reads the next packet. Limit is the maximum size in bytes of the data, and of
// each part of authinfo. Memory is allocated only as the bytes arrive. If the stream ends
// between two packets, the error is [io.EOF].
func readPacket(r *bufio.Reader, limit int) (packet, error) {
	head, err := next(r, packetHead)
	if err != nil {
		return packet{}, err
	}
	p := packet{
		kind: packetType(int32(binary.BigEndian.Uint32(head))),
		zxid: int64(binary.BigEndian.Uint64(head[4:])),
	}
	if p.data, err = readBytes(r, int32(binary.BigEndian.Uint32(head[12:])), limit); err != nil {
		return packet{}, fmt.Errorf("packet of type %d: data: %w", p.kind, noEOF(err))
	}
	if p.auth, err = readIDs(r, limit); err != nil {
		return packet{}, fmt.Errorf("packet of type %d: authinfo: %w", p.kind, noEOF(err))
	}
	return p, nil
}

// idMemory is what an identity needs beside its texts, in bytes.
const idMemory = 32

// readIDs reads an authinfo vector.
func readIDs(r *bufio.Reader, limit int) ([]proto.ID, error) {
	n, err := readInt(r)
	switch {
	case err != nil:
		return nil, err
	case n == -1:
		return nil, nil
	case n < 0 || int(n) > limit/idMemory:
		return nil, fmt.Errorf("%w: %d identities, at most %d are allowed", errWire, n, limit/idMemory)
	}
	ids := []proto.ID{}
	for range n {
		var id proto.ID
		if id.Scheme, err = readString(r, limit); err != nil {
			return nil, err
		}
		if id.ID, err = readString(r, limit); err != nil {
			return nil, err
		}
		limit -= len(id.Scheme) + len(id.ID)
		ids = append(ids, id)
	}
	return ids, nil
}

// readString reads a ustring of at most limit bytes. It returns "" for the null string.
func readString(r *bufio.Reader, limit int) (string, error) {
	n, err := readInt(r)
	if err != nil {
		return "", err
	}
	if n >= 0 && int(n) <= min(limit, r.Buffered()) { // saves a copy
		b, err := next(r, int(n))
		return string(b), err
	}
	b, err := readBytes(r, n, limit)
	return string(b), err
}

func readInt(r *bufio.Reader) (int32, error) {
	b, err := next(r, 4)
	if err != nil {
		return 0, err
	}
	return int32(binary.BigEndian.Uint32(b)), nil
}

// next reads n bytes, which must fit in the buffer. They are valid until the next read.
func next(r *bufio.Reader, n int) ([]byte, error) {
	b, err := r.Peek(n)
	if err != nil {
		if len(b) > 0 {
			err = noEOF(err)
		}
		return nil, err
	}
	_, err = r.Discard(n)
	return b, err
}

// readBytes reads n bytes, or nil if n is -1.
func readBytes(r io.Reader, n int32, limit int) ([]byte, error) {
	const atOnce = 2 << 20 // do not allocate more than this because of a length alone
	switch {
	case n == -1:
		return nil, nil
	case n < 0 || int(n) > limit:
		return nil, fmt.Errorf("%w: length %d, at most %d is allowed", errWire, n, limit)
	}
	b := make([]byte, min(int(n), atOnce))
	for have := 0; ; {
		if _, err := io.ReadFull(r, b[have:]); err != nil {
			return nil, noEOF(err)
		}
		if have = len(b); have == int(n) {
			return b, nil
		}
		more := make([]byte, min(int(n), 2*have))
		copy(more, b)
		b = more
	}
}

// noEOF replaces io.EOF, since the end of the stream within a packet is an error.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
