package storage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// Tools read logs that a server is writing. What they have buffered may be older than what they read next: zeros that
// have become records since, or the header of a file that was closed since. So they look again before they report damage.

const (
	// A file that was changed within recentWrite may have a write in progress, for which a reader waits up to writePatience.
	recentWrite   = 2 * time.Second
	writePatience = 250 * time.Millisecond
)

// lookAgain returns io.EOF if the damage was only the end of a file that grows, and otherwise the damage.
//
// It asks first whether the end is torn, and then reads the record again. In that order, a record is complete on the
// second reading whenever later data has shown that it must be.
func (l *LogReader) lookAgain(d *DamageError) (err error) {
	if l.notTorn, err = tornOrLost(l, d); err != nil {
		return err
	}
	if l.examined = true; d.Offset == 0 { // a header is written at once
		return d
	}
	patience := time.Duration(0)
	if info, err := l.shared.Stat(l.path); err == nil && l.notTorn == "" && time.Since(info.ModTime).Abs() < recentWrite {
		patience = writePatience
	}
	for pause := time.Millisecond; ; pause *= 4 {
		again, err := l.refreshed()
		if err == nil {
			_, err = again.read(false)
		}
		switch {
		case err == nil, errors.Is(err, io.EOF):
			return io.EOF
		case !errors.Is(err, ErrCorrupt):
			return err
		case patience <= 0:
			return d
		}
		time.Sleep(min(pause, patience))
		patience -= pause
	}
}

// refreshed returns a reader at the same offset that has buffered nothing, and has the file's present length and header.
func (l *LogReader) refreshed() (*LogReader, error) {
	size, err := l.file.Size()
	var word [8]byte
	if err == nil {
		_, err = l.file.ReadAt(word[:], markAt)
	}
	if err != nil {
		return nil, fmt.Errorf("read log %s: %w", l.path, err)
	}
	return &LogReader{
		path: l.path, file: l.file, size: size, off: l.off, last: l.last, mark: decodeMark(binary.BigEndian.Uint64(word[:])),
		r: bufio.NewReader(io.NewSectionReader(l.file, l.off, max(size-l.off, 0))),
	}, nil
}
