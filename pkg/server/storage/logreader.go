package storage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
)

// ErrCorrupt is wrapped by every error about file contents that no server writes.
var ErrCorrupt = logwalk.ErrCorrupt

// Flaw is a kind of damage in a log file.
type Flaw string

// The flaws. Apache's reader treats the first two as the end of the file, and fails on the others.
const (
	FlawShort    Flaw = "the file ends inside a record"
	FlawMarker   Flaw = "a record lacks its end mark"
	FlawChecksum Flaw = "a record's checksum does not match"
	FlawLength   Flaw = "a record has an impossible length"
	FlawHeader   Flaw = "the file's header is not that of a log"
	FlawNoHeader Flaw = "the file's header was never written"
)

// DamageError describes where a log file is damaged. It wraps [ErrCorrupt].
type DamageError struct {
	Path   string
	Offset int64 // of the damaged record, in bytes from the start of the file
	Last   int64 // zxid of the last valid record of this file; 0 if there is none
	Flaw   Flaw
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s: %s at offset %d (last good zxid in it 0x%x)", e.Path, e.Flaw, e.Offset, e.Last)
}

// Unwrap returns ErrCorrupt.
func (e *DamageError) Unwrap() error { return ErrCorrupt }

const readBuffer = 256 << 10

// bufferFor returns the buffer size for a file of that size, in bytes.
func bufferFor(size int64) int { return int(min(size, readBuffer)) }

// LogReader reads one log file from its start. It is not safe for concurrent
// use.
type LogReader struct {
	path  string
	file  disk.File
	size  int64
	r     *bufio.Reader
	off   int64 // end of the last valid record
	last  int64
	sum   uint32 // checksum of the last record
	mark  mark
	err   error
	reuse []byte // for skipped records

	shared   disk.FS // the file system, if a server may be writing the file: see growing.go
	examined bool    // lookAgain has set notTorn
	notTorn  string
}

// OpenLog opens a log file of the operating system. A file shorter than a header reads as empty: a
// crash during its creation can leave one. A server may be writing the file. The reader then gets at least the
// records that were complete when it was opened.
func OpenLog(path string) (*LogReader, error) { return OpenLogOn(disk.OS{}, path) }

// OpenLogOn is OpenLog for another file system.
func OpenLogOn(fsys disk.FS, path string) (*LogReader, error) {
	l, err := openLog(fsys, path)
	if err == nil {
		l.shared = fsys
	}
	return l, err
}

func openLog(fsys disk.FS, path string) (*LogReader, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	l := &LogReader{path: path, file: f}
	if err := l.readHeader(); err != nil {
		f.Close()
		return nil, err
	}
	return l, nil
}

func (l *LogReader) readHeader() error {
	size, err := l.file.Size()
	if err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	l.size = size
	l.r = bufio.NewReaderSize(io.NewSectionReader(l.file, 0, size), bufferFor(size))
	var h [logHeaderSize]byte
	n, err := io.ReadFull(l.r, h[:])
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		l.err = io.EOF
		return nil
	case err != nil:
		return fmt.Errorf("read log %s: %w", l.path, err)
	}
	l.off = int64(n)
	if h == [logHeaderSize]byte{} {
		l.off = 0                   // for the error of end
		l.err = l.end(FlawNoHeader) // the file was created, but its header never reached the disk
		return nil
	}
	if binary.BigEndian.Uint32(h[:]) != logMagic {
		l.off = 0
		l.err = l.damage(FlawHeader)
		return nil
	}
	l.mark = decodeMark(binary.BigEndian.Uint64(h[markAt:]))
	return nil
}

// Next returns the next record. It returns io.EOF at a clean end: the end of the file, or only zeros
// and marks up to there. Any other error is a *[DamageError] or an error of the disk. After an error, Next
// returns the same error again.
func (l *LogReader) Next() (Record, error) {
	entry, err := l.next(false)
	if err != nil {
		return Record{}, err
	}
	return Record{Zxid: l.last, Data: entry}, nil
}

// skip reads and checks the next record, and returns its zxid.
func (l *LogReader) skip() (int64, error) {
	_, err := l.next(true)
	return l.last, err
}

func (l *LogReader) next(reuse bool) ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	entry, err := l.read(reuse)
	if err != nil {
		var d *DamageError
		if l.err = err; l.shared != nil && errors.As(err, &d) {
			l.err = l.lookAgain(d)
		}
		return nil, l.err
	}
	l.off += int64(len(entry)) + recordExtra
	l.last = zxidOf(entry)
	return entry, nil
}

func (l *LogReader) read(reuse bool) ([]byte, error) {
	var head [recordHead]byte
	n, err := io.ReadFull(l.r, head[:])
	switch {
	case errors.Is(err, io.EOF):
		return nil, io.EOF
	case errors.Is(err, io.ErrUnexpectedEOF):
		if zero(head[:n]) {
			return nil, io.EOF
		}
		return nil, l.damage(FlawShort)
	case err != nil:
		return nil, fmt.Errorf("read log %s at offset %d: %w", l.path, l.off, err)
	}
	sum, length := binary.BigEndian.Uint64(head[:]), int64(int32(binary.BigEndian.Uint32(head[8:])))
	switch {
	case length == 0 && sum == 0:
		return nil, l.end(FlawShort)
	case length < minEntry:
		return nil, l.damage(FlawLength)
	case length+recordExtra > l.size-l.off:
		return nil, l.damage(FlawShort)
	case length > readBuffer: // check it before allocating that much memory
		if flaw, err := l.checkEntry(l.off, length, sum); err != nil {
			return nil, err
		} else if flaw != "" {
			return nil, l.damage(flaw)
		}
	}
	return l.entry(int(length), sum, reuse)
}

func (l *LogReader) entry(length int, sum uint64, reuse bool) ([]byte, error) {
	var b []byte
	if reuse && cap(l.reuse) > length {
		b = l.reuse[:length+1]
	} else {
		b = make([]byte, length+1)
		l.reuse = b
	}
	if _, err := io.ReadFull(l.r, b); err != nil {
		return nil, fmt.Errorf("read log %s at offset %d: %w", l.path, l.off, err)
	}
	entry := b[:length:length]
	switch {
	case b[length] != endOfRecord:
		return nil, l.damage(FlawMarker)
	case uint64(adler32.Checksum(entry)) != sum:
		return nil, l.damage(FlawChecksum)
	}
	l.sum = uint32(sum)
	return entry, nil
}

// end returns io.EOF if only zeros and marks follow, which is a clean end. Otherwise the header of a
// record was lost, and it returns damage.
func (l *LogReader) end(f Flaw) error {
	_, data, err := l.padding(l.off)
	if err != nil {
		return err
	}
	if data >= 0 {
		return l.damage(f)
	}
	return io.EOF
}

func zero(b []byte) bool {
	for len(b) >= 8 {
		if binary.NativeEndian.Uint64(b) != 0 {
			return false
		}
		b = b[8:]
	}
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

func (l *LogReader) damage(f Flaw) error {
	return &DamageError{Path: l.path, Offset: l.off, Last: l.last, Flaw: f}
}

// Offset returns the end of the last record that was read, in bytes from the start of the file.
func (l *LogReader) Offset() int64 { return l.off }

// Size returns the length of the file with its padding, in bytes.
func (l *LogReader) Size() int64 { return l.size }

// Close closes the file.
func (l *LogReader) Close() error { return l.file.Close() }
