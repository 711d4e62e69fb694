package past

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const (
	sessionSize = 12     // id and timeout
	storedSize  = 8 + 60 // the id of the ACL, and the stat
	// maxField is the length of the longest path or value that is read. No server can replicate a longer one.
	maxField = 1 << 30
)

// A scanner reads the contents of a snapshot (see tree.Snapshot.WriteTo), one znode at a time. It keeps its first error.
type scanner struct {
	r   *bufio.Reader
	err error
	// The last znode. Its path and data begin with their length.
	path, data, stored []byte
}

// take appends the next n bytes to b. It allocates memory only as they arrive.
func (s *scanner) take(b []byte, n int) []byte {
	for n > 0 && s.err == nil {
		at, step := len(b), min(n, max(len(b), bufferSize))
		b = slices.Grow(b, step)[:at+step]
		if _, s.err = io.ReadFull(s.r, b[at:]); errors.Is(s.err, io.EOF) {
			s.err = io.ErrUnexpectedEOF
		}
		n -= step
	}
	return b
}

// count appends a count or a length to b, and returns it. That of a null value is 0.
func (s *scanner) count(b []byte) ([]byte, int) {
	if b = s.take(b, 4); s.err != nil {
		return b, 0
	}
	n := int(int32(binary.BigEndian.Uint32(b[len(b)-4:])))
	if n < -1 || n > maxField {
		s.err = fmt.Errorf("%w: length of %d", tree.ErrMalformed, n)
		return b, 0
	}
	return b, max(n, 0)
}

// field appends a string or a buffer with its length to b.
func (s *scanner) field(b []byte) []byte { return s.take(s.count(b)) }

// tables skips the sessions and copies the ACLs.
func (s *scanner) tables(w io.Writer) error {
	b, sessions := s.count(nil)
	for ; sessions > 0 && s.err == nil; sessions-- {
		b = s.take(b[:0], sessionSize)
	}
	b, lists := s.count(jute.AppendInt(b[:0], 0))
	for ; lists > 0 && s.err == nil; lists-- {
		var entries int
		for b, entries = s.count(s.take(b, 8)); entries > 0 && s.err == nil; entries-- {
			b = s.field(s.field(s.take(b, 4)))
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
		b = b[:0]
	}
	if s.err != nil {
		return s.err
	}
	_, err := w.Write(b)
	return err
}

// znodes calls visit after it has read a znode.
func (s *scanner) znodes(ctx context.Context, visit func(path string) error) error {
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if s.path = s.field(s.path[:0]); s.err != nil || string(s.path[4:]) == "/" {
			return s.err
		}
		s.data = s.field(s.data[:0])
		if s.stored = s.take(s.stored[:0], storedSize); s.err != nil {
			return s.err
		}
		if err := visit(string(s.path[4:])); err != nil {
			return err
		}
	}
}

func (s *scanner) persisted() tree.Persisted {
	long := func(at int) int64 { return int64(binary.BigEndian.Uint64(s.stored[at:])) }
	short := func(at int) int32 { return int32(binary.BigEndian.Uint32(s.stored[at:])) }
	return tree.Persisted{
		Czxid: long(8), Mzxid: long(16), Ctime: long(24), Mtime: long(32),
		Version: short(40), Cversion: short(44), Aversion: short(48), Owner: long(52), Pzxid: long(60),
	}
}

// filterSnapshot copies the contents of a snapshot without the sessions, and with only the znodes of a scope and their
// ancestors.
func filterSnapshot(ctx context.Context, r *bufio.Reader, sc scope, w *bufio.Writer) error {
	s := scanner{r: r}
	if err := s.tables(w); err != nil {
		return err
	}
	err := s.znodes(ctx, func(path string) error {
		if sc.relate(path) < above {
			return nil
		}
		_, _ = w.Write(s.path) // the last Write repeats an error
		_, _ = w.Write(s.data)
		_, err := w.Write(s.stored)
		return err
	})
	if err == nil {
		_, err = w.Write(jute.AppendString(nil, "/"))
	}
	return err
}

// contents describe what a snapshot has.
type contents struct {
	last   int64  // the last change that it is known to have; at least the zxid in its name
	closed bool   // its end says which is the last change
	exact  bool   // a leader of zkctl has sent it, so it has no change after its name
	empty  bool   // no transaction has changed a znode
	digest uint64 // of its znodes, if that was asked for
}

// examine reads a whole snapshot. The error wraps storage.ErrCorrupt if it is damaged or incomplete.
func (f *files) examine(ctx context.Context, snap file, withDigest bool) (c contents, err error) {
	if err := storage.VerifySnapshotOn(f, snap.path); err != nil {
		return c, err
	}
	changedACL := false // that leaves no zxid
	info, err := storage.ScanSnapshot(f, snap.path, func(r *bufio.Reader) error {
		s := scanner{r: r}
		if err := s.tables(io.Discard); err != nil {
			return err
		}
		var digester tree.Digester
		return s.znodes(ctx, func(path string) error {
			p := s.persisted()
			if path != tree.ConfigPath { // a server sets it without a transaction
				c.last = max(c.last, p.Czxid, p.Mzxid, p.Pzxid)
				changedACL = changedACL || p.Aversion > 0
			}
			if withDigest {
				c.digest += digester.Of(path, s.data[4:], p)
			}
			return nil
		})
	})
	if errors.Is(err, tree.ErrMalformed) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("snapshot %s: %w: %w", snap.path, storage.ErrCorrupt, err)
	}
	c.empty, c.closed, c.exact = c.last == 0 && !changedACL, info.DigestZxid != 0, info.Exact
	c.last = max(c.last, snap.zxid, info.DigestZxid)
	if counter(info.LastZxid) != 0 {
		c.last = max(c.last, info.LastZxid)
	}
	return c, err
}
