package quorum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// This file protects what servers of zkctl send each other with CRC-32C. The checksum of TCP is weak,
// and devices on the way compute it anew.
//
// A message that begins a conversation (a notification, FOLLOWERINFO, OBSERVERINFO) ends with a seal,
// where Apache's servers and earlier releases do not look:
//
//	int "zkcs" | int checksum
//
// On a link without TLS, the leader answers a seal with the packet CHECKSUMS, and the learner answers
// that with the same. All that a server sends after it, also a snapshot, is cut into blocks:
//
//	short n | short ^n | n bytes | int checksum
//
// The length has its own check, so that a reader does not wait for bytes that never come.
const (
	sealMark = 0x7a6b6373
	sealSize = 8

	blockHead = 4
	maxBlock  = linkBuffer / 4 // the greatest n
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errChecksum = errors.New("wrong checksum: the data was damaged on its way; check the network and the memory of both hosts")

// seal appends a seal to a message. It also covers head, which is sent apart from the message.
func seal(head, message []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(message, sealMark), sealSum(head, message))
}

func sealSum(head, message []byte) uint32 {
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, message)
}

// unseal checks and removes the seal of a message, if it has one.
func unseal(head, b []byte) (message []byte, sealed bool, err error) {
	end := len(b) - sealSize
	if end < 0 || !beginsWith(b[end:], sealMark) {
		return b, false, nil
	}
	if sealSum(head, b[:end]) != binary.BigEndian.Uint32(b[end+4:]) {
		return nil, true, fmt.Errorf("%w: %w", errWire, errChecksum)
	}
	return b[:end], true, nil
}

// sealHead returns what the seal of a packet covers beside its data.
func (p packet) sealHead() []byte { return packet{kind: p.kind, zxid: p.zxid}.appendHead(nil) }

// answerSeal begins the checksums on a new link to a learner, unless TLS checks the data.
func (l *link) answerSeal() {
	if _, secure := l.conn.Conn.(secureConn); !secure {
		l.sendChecksums()
	}
}

// sendChecksums queues the packet CHECKSUMS, once. Only link.write writes it.
func (l *link) sendChecksums() {
	if !l.checksumsSent {
		l.checksumsSent = true
		l.out.put(outItem{packet: packet{kind: typeChecksums}}, 0)
		l.out.signal()
	}
}

// nextPacket reads the next packet other than CHECKSUMS.
func (l *link) nextPacket(limit int) (packet, error) {
	in, err := readPacket(l.in, limit)
	if err != nil || in.kind != typeChecksums || l.readsBlocks {
		return in, err
	}
	l.in, l.readsBlocks = bufio.NewReaderSize(&blockReader{from: l.in}, linkBuffer), true
	l.sendChecksums()
	return readPacket(l.in, limit)
}

// writeBlocks makes w, which has just got the packet CHECKSUMS, write blocks.
func (l *link) writeBlocks(w *bufio.Writer) error {
	err := w.Flush()
	l.blocks = &blockWriter{to: l.conn}
	w.Reset(l.blocks)
	return err
}

// A blockWriter writes bytes as blocks.
type blockWriter struct {
	to      io.Writer
	scratch []byte
}

// encode returns the blocks for b. They are valid until the next call.
func (w *blockWriter) encode(b []byte) []byte {
	out := w.scratch[:0]
	for data := range slices.Chunk(b, maxBlock) {
		n := uint16(len(data))
		out = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(out, n), ^n)
		out = binary.BigEndian.AppendUint32(append(out, data...), crc32.Checksum(data, castagnoli))
	}
	w.scratch = out
	return out
}

func (w *blockWriter) Write(b []byte) (written int, err error) {
	for piece := range slices.Chunk(b, 4*linkBuffer-maxBlock) { // as blocks, still one piece for timedConn
		if _, err := w.to.Write(w.encode(piece)); err != nil {
			return written, err
		}
		written += len(piece)
	}
	return written, nil
}

// A blockReader returns the bytes of blocks whose checksums are right. It never gets past another one.
type blockReader struct {
	from *bufio.Reader
	rest []byte // of the last block, in the buffer of from
}

// Read waits for at most one block.
func (r *blockReader) Read(b []byte) (n int, err error) {
	for n < len(b) && (n == 0 || r.hasBlock()) {
		if len(r.rest) == 0 {
			if r.rest, err = r.block(); err != nil {
				return n, err
			}
		}
		copied := copy(b[n:], r.rest)
		n, r.rest = n+copied, r.rest[copied:]
	}
	return n, nil
}

// hasBlock reports whether the next block has arrived completely.
func (r *blockReader) hasBlock() bool {
	b, _ := r.from.Peek(r.from.Buffered()) // no error: these bytes are there
	return len(b) >= blockHead && len(b) >= blockHead+int(binary.BigEndian.Uint16(b))+crc32.Size
}

func (r *blockReader) block() ([]byte, error) {
	b, err := r.from.Peek(blockHead)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint16(b)
	if ^n != binary.BigEndian.Uint16(b[2:]) || n > maxBlock {
		return nil, errChecksum
	}
	end := blockHead + int(n)
	if b, err = r.from.Peek(end + crc32.Size); err != nil {
		return nil, noEOF(err)
	}
	if crc32.Checksum(b[blockHead:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errChecksum
	}
	_, err = r.from.Discard(len(b))
	return b[blockHead:end], err
}
