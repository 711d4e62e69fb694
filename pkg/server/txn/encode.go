package txn

import (
	"bytes"

	"github.com/zkctl/zkctl/pkg/server/jute"
)

// largeValue is the length from which Encode avoids zeroing the buffer for a value.
const largeValue = 32 << 10

// Encode returns the transaction in a new buffer. size is an estimate of its length.
func (t *Txn) Encode(size int) []byte {
	switch b := t.Body.(type) {
	case *SetData:
		if len(b.Data) >= largeValue {
			return t.encodeAround(&SetData{Path: b.Path, Version: b.Version}, b.Path, b.Data)
		}
	case *Create:
		if len(b.Data) >= largeValue {
			bare := *b
			bare.Data = nil
			return t.encodeAround(&bare, b.Path, b.Data)
		}
	}
	return t.Append(make([]byte, 0, size))
}

// encodeAround encodes the transaction with a body that lacks its value, and inserts the value
// after the path. Unlike make, [bytes.Join] does not zero its buffer first.
func (t *Txn) encodeAround(bare Body, path string, value []byte) []byte {
	rest := (&Txn{Header: t.Header, Body: bare, Digest: t.Digest}).Append(nil)
	at := HeaderSize + 4 + len(path)
	head := jute.AppendInt(rest[:at], int32(len(value))) // replaces the length of the null buffer
	return bytes.Join([][]byte{head, value, rest[len(head):]}, nil)
}
