package backup

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
)

var (
	errTrailing = errors.New("there are more bytes behind its end")
	errSnapshot = errors.New("it is a snapshot, which must be a file with the name snapshot.<zxid>")
)

// A member reads one gzip stream. Anything behind that is an error.
type member struct {
	raw    *bufio.Reader
	packed *gzip.Reader
}

func unzip(r io.Reader) (io.Reader, error) {
	raw := bufio.NewReaderSize(r, 64<<10)
	if magic, _ := raw.Peek(4); string(magic) == "ZKSN" { // the next read repeats an error
		return nil, errSnapshot
	}
	packed, err := gzip.NewReader(raw)
	if err != nil {
		return nil, err
	}
	packed.Multistream(false)
	return member{raw, packed}, nil
}

func (m member) Read(p []byte) (int, error) {
	n, err := m.packed.Read(p)
	if errors.Is(err, io.EOF) {
		if _, err = m.raw.Peek(1); err == nil {
			err = errTrailing
		}
	}
	return n, err
}

// onlyPadding reads what follows the end of a tar archive. Other programs fill their last record with zeros.
func onlyPadding(r io.Reader) error {
	const most = 4 << 20
	rest, err := io.ReadAll(io.LimitReader(r, most+1))
	if err == nil && (len(rest) > most || len(bytes.TrimLeft(rest, "\x00")) > 0) {
		return errTrailing
	}
	return err
}
