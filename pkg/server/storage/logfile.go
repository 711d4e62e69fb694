package storage

import (
	"encoding/binary"

	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
)

const (
	logMagic      = 0x5A4B4C47 // "ZKLG"
	formatVersion = 2
	logHeaderSize = 16
	recordHead    = 12 // checksum and length
	recordExtra   = recordHead + 1
	endOfRecord   = 'B'
	// minEntry is the length of the shortest possible entry: a transaction header.
	minEntry = 32
)

// Record is one transaction in the log.
type Record struct {
	Zxid int64
	Data []byte // header, body and digest, as package txn encodes them
}

// zxidOf returns the zxid of an entry of at least minEntry bytes.
func zxidOf(entry []byte) int64 { return int64(binary.BigEndian.Uint64(entry[12:20])) }

// appendRecord appends a record with entry to b.
func appendRecord(b, entry []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(adler32.Checksum(entry)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(entry)))
	b = append(b, entry...)
	return append(b, endOfRecord)
}

// logHeader returns the header of a log file.
func logHeader(m mark) []byte {
	b := binary.BigEndian.AppendUint32(nil, logMagic)
	b = binary.BigEndian.AppendUint32(b, formatVersion)
	return binary.BigEndian.AppendUint64(b, m.encode())
}

// A mark is the part of a log file that the last sync covered. With it, recovery can distinguish a
// torn tail from damage. If the machine loses power while a batch of records is written, any of its
// sectors may survive, even a valid record after a hole. Data that a sync has covered must not have
// holes.
//
// Everything before from was synced earlier. [from, from+length) is the batch that the sync after
// this mark makes durable. The mark is written together with the batch, before the sync, so any data
// after the batch proves that its sync has finished. Then another mark is written, with the end of
// the batch and length 0. That one becomes durable with the next batch, so a crash may undo it.
//
// While a file is written, these marks follow its records: see padding.go. When it is closed or
// recovered, they are removed, and the file's header gets a mark with the end of the records. It
// replaces the dbid there, an aligned word of 8 bytes, which a disk writes atomically:
//
//	from (36 bits) | length (28 bits)
//
// Until then, the header's mark has an older from, and the key of the marks that follow the records
// (see keyedMark). Earlier releases wrote all marks to the header.
type mark struct{ from, length int64 }

const (
	markLengthBits = 28
	// markOpen is the length of a batch of unknown size.
	markOpen = 1<<markLengthBits - 1
	markAt   = 8 // offset of the mark in the file

	// markKeys is the number of keys, and markKeyed the length that stands for the first of them.
	markKeys  = 1 << 24
	markKeyed = markOpen - markKeys
)

// keyedMark returns the header's mark of a file with marks after its records. An earlier release
// takes the key for a length, which is longer than what may follow from: it cuts the file after the
// last valid record, as it does with a torn tail.
func keyedMark(from int64, key uint32) mark { return mark{from: from, length: markKeyed + int64(key)} }

// key returns the key in such a mark.
func (m mark) key() (key uint32, ok bool) {
	return uint32(m.length - markKeyed), m.valid() && m.length >= markKeyed && !m.open()
}

func (m mark) encode() uint64 {
	if m.length > markOpen || m.length < 0 {
		m.length = markOpen
	}
	return uint64(m.from)<<markLengthBits | uint64(m.length)
}

func decodeMark(v uint64) mark {
	return mark{from: int64(v >> markLengthBits), length: int64(v & markOpen)}
}

// valid reports whether this package wrote the mark; other writers leave 0 or -1 there. The mark
// may be beyond the end of a file that has lost its end.
func (m mark) valid() bool { return m.from >= logHeaderSize && m != decodeMark(1<<64-1) }

func (m mark) open() bool { return m.length == markOpen }

func (m mark) end() int64 { return m.from + m.length }
