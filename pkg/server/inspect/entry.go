package inspect

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// Entry is one transaction of a log.
type Entry struct {
	File    string    `json:"file"`
	Offset  int64     `json:"offset"` // of the record in the file, in bytes
	Zxid    Zxid      `json:"zxid"`
	Time    time.Time `json:"time"`    // the leader's clock, UTC
	Session Zxid      `json:"session"` // of the client; 0x0 means the server itself
	Cxid    int32     `json:"cxid"`    // the client's number of the request
	Op
	Bytes  int    `json:"bytes"`            // of the transaction
	Digest string `json:"digest,omitempty"` // of the tree after it, in hexadecimal with 0x
}

// Op is the operation of a transaction, or of a part of a multi.
type Op struct {
	Type      string   `json:"type"` // as in Apache's ZooDefs.OpCode
	Path      string   `json:"path,omitempty"`
	DataBytes *int     `json:"data_bytes,omitempty"` // absent if there is no data, or only a null buffer
	Data      []byte   `json:"data,omitempty"`       // base64; only if requested
	Ephemeral bool     `json:"ephemeral,omitempty"`
	TTL       int64    `json:"ttl_ms,omitempty"`
	Version   *int32   `json:"version,omitempty"` // the new version of the data or ACL; for check the required version
	ACL       []string `json:"acl,omitempty"`     // scheme:id:permissions
	Timeout   int32    `json:"timeout_ms,omitempty"`
	Deletes   []string `json:"deletes,omitempty"`  // ephemerals deleted with the session
	Unlisted  bool     `json:"unlisted,omitempty"` // there were too many to list
	Error     string   `json:"error,omitempty"`    // why the request failed
	Parts     []Op     `json:"parts,omitempty"`    // of a multi
}

// newEntry describes a record. It includes data only if withData is true.
func newEntry(file string, offset int64, rec storage.Record, withData bool) (Entry, error) {
	x, err := txn.Decode(rec.Data)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{
		File: file, Offset: offset, Zxid: Zxid(x.Zxid), Time: time.UnixMilli(x.Time).UTC(), Session: Zxid(x.ClientID),
		Cxid: x.Cxid, Op: newOp(x.Type, x.Body, withData), Bytes: len(rec.Data),
	}
	if x.Digest != nil {
		e.Digest = "0x" + strconv.FormatUint(x.Digest.Tree, 16)
	}
	return e, nil
}

func newOp(typ proto.Op, body txn.Body, withData bool) Op {
	o := Op{Type: typ.String()}
	switch b := body.(type) {
	case *txn.Create:
		o.Path, o.Ephemeral, o.TTL, o.ACL = b.Path, b.Ephemeral, b.TTL, acl.Texts(b.ACL)
		o.setData(b.Data, withData)
	case *txn.Delete:
		o.Path = b.Path
	case *txn.SetData:
		o.Path, o.Version = b.Path, &b.Version
		o.setData(b.Data, withData)
	case *txn.SetACL:
		o.Path, o.Version, o.ACL = b.Path, &b.Version, acl.Texts(b.ACL)
	case *txn.Check:
		o.Path, o.Version = b.Path, &b.Version
	case *txn.CreateSession:
		o.Timeout = b.Timeout
	case *txn.CloseSession:
		o.Deletes, o.Unlisted = b.Paths, b.Omitted
	case *txn.Error:
		o.Error = b.Code.Error()
	case *txn.Multi:
		for _, p := range b.Parts {
			o.Parts = append(o.Parts, newOp(p.Type, p.Body, withData))
		}
	}
	return o
}

func (o *Op) setData(data []byte, keep bool) {
	if data == nil {
		return
	}
	n := len(data)
	o.DataBytes = &n
	if keep {
		o.Data = data
	}
}

// Paths returns the paths that the operation and its parts changed.
func (o *Op) Paths() []string {
	var out []string
	if o.Path != "" {
		out = append(out, o.Path)
	}
	out = append(out, o.Deletes...)
	for i := range o.Parts {
		out = append(out, o.Parts[i].Paths()...)
	}
	return out
}

// String returns a line of text, and another one for each part of a multi, indented by a tab.
func (e *Entry) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %v session %v cxid %d %s", e.Time.Format("2006-01-02T15:04:05.000Z"), e.Zxid, e.Session, e.Cxid, e.Op.String())
	if e.Digest != "" {
		b.WriteString(" digest " + e.Digest)
	}
	for i := range e.Parts {
		fmt.Fprintf(&b, "\n\t%d/%d %s", i+1, len(e.Parts), e.Parts[i].String())
	}
	return b.String()
}

// String describes the operation without its parts.
func (o *Op) String() string {
	words := []string{o.Type}
	add := func(format string, args ...any) { words = append(words, fmt.Sprintf(format, args...)) }
	if o.Path != "" {
		add("%s", quotePath(o.Path))
	}
	if o.DataBytes != nil {
		add("%dB", *o.DataBytes)
	}
	if o.Ephemeral {
		add("ephemeral")
	}
	if o.TTL > 0 {
		add("ttl %dms", o.TTL)
	}
	if o.Version != nil {
		add("version %d", *o.Version)
	}
	if o.Type == proto.OpSetACL.String() {
		add("acl %s", strings.Join(o.ACL, ","))
	}
	if o.Timeout > 0 {
		add("timeout %dms", o.Timeout)
	}
	for _, p := range o.Deletes {
		add("-%s", quotePath(p))
	}
	if o.Unlisted {
		add("(too many ephemerals to list)")
	}
	if o.Error != "" {
		add("%s", o.Error)
	}
	if len(o.Parts) > 0 {
		add("of %d", len(o.Parts))
	}
	if o.Data != nil {
		add("%q", o.Data)
	}
	return strings.Join(words, " ")
}

// quotePath quotes a path if it would otherwise break the line format.
func quotePath(p string) string {
	if q := strconv.Quote(p); len(q) != len(p)+2 || strings.Contains(p, " ") {
		return q
	}
	return p
}
