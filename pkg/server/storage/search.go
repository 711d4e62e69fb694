package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
)

// findValidRecord looks for a valid record after damage in a file without a mark, as Apache servers
// write it. It returns a description of the record, or "". It reads the file in pieces, so its
// memory does not depend on the length of the file or of a record.
func findValidRecord(l *LogReader, from int64) (string, error) {
	const least = recordHead + minEntry // the bytes of a record that recordAt needs
	buf := make([]byte, bufferFor(l.size-from)+least)
	for base := from + 1; base+least < l.size; base += int64(len(buf) - least) {
		n, err := l.file.ReadAt(buf, base)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("read log %s at offset %d: %w", l.path, base, err)
		}
		if zero(buf[:n]) {
			continue
		}
		for at := range max(n-least, 0) {
			if buf[at] != 0 || buf[at+8] > 0x7f {
				continue
			}
			zxid, ok, err := l.recordAt(base+int64(at), buf[at:n])
			if err != nil {
				return "", err
			}
			if ok {
				return fmt.Sprintf("a valid record, 0x%x, follows at offset %d", zxid, base+int64(at)), nil
			}
		}
	}
	return "", nil
}

// recordAt reports whether a valid record with a later zxid starts at an offset of the file. head
// has the bytes from there on.
func (l *LogReader) recordAt(off int64, head []byte) (int64, bool, error) {
	sum, n := binary.BigEndian.Uint64(head), int64(int32(binary.BigEndian.Uint32(head[8:])))
	zxid := zxidOf(head[recordHead:])
	switch {
	case sum>>32 != 0, n < minEntry, n > l.size-off-recordExtra, zxid <= l.last:
		return 0, false, nil
	case n+recordExtra <= int64(len(head)):
		entry := head[recordHead : recordHead+n]
		return zxid, head[recordHead+n] == endOfRecord && uint64(adler32.Checksum(entry)) == sum, nil
	}
	flaw, err := l.checkEntry(off, n, sum)
	return zxid, flaw == "", err
}

// checkEntry checks the end mark and the checksum of a record without keeping it in memory.
// According to its length, the record ends inside the file. The flaw is "" if the record is valid.
func (l *LogReader) checkEntry(off, length int64, sum uint64) (Flaw, error) {
	var mark [1]byte
	if _, err := l.file.ReadAt(mark[:], off+recordHead+length); err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read log %s at offset %d: %w", l.path, off, err)
	}
	if mark[0] != endOfRecord {
		return FlawMarker, nil
	}
	h := adler32.New()
	entry := io.NewSectionReader(l.file, off+recordHead, length)
	if _, err := io.CopyBuffer(h, onlyReader{entry}, make([]byte, bufferFor(length))); err != nil {
		return "", fmt.Errorf("read log %s at offset %d: %w", l.path, off, err)
	}
	if uint64(h.Sum32()) != sum {
		return FlawChecksum, nil
	}
	return "", nil
}

// onlyReader hides all other methods of a reader, so that io.CopyBuffer uses its buffer.
type onlyReader struct{ io.Reader }
