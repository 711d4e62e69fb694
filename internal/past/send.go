package past

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// Send runs on a host. It answers the request that [Host.Stream] got from the files in dataDir and, if that is another
// directory, dataLogDir. It changes nothing. Its memory depends on the largest transaction, and not on the number of
// znodes. Why a request cannot be answered is part of the stream; an error means that the stream is incomplete.
func Send(ctx context.Context, w io.Writer, request []byte, dirs ...string) error {
	return SendFrom(ctx, disk.OS{}, w, request, dirs...)
}

// SendFrom is Send for another file system.
func SendFrom(ctx context.Context, fsys disk.FS, w io.Writer, text []byte, dirs ...string) error {
	var r request
	if err := json.Unmarshal(text, &r); r.Version != version && r.Version != 0 {
		return errVersion(version, r.Version)
	} else if err != nil || r.Version == 0 {
		return fmt.Errorf("%.100q is not a request for history", text)
	}
	out := bufio.NewWriterSize(w, bufferSize)
	err := send(ctx, fsys, out, r, dirs)
	for pause := firstPause; errors.Is(err, errBehind) && pause <= lastPause; pause *= 2 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
		err = send(ctx, fsys, out, r, dirs)
	}
	var refused refusal
	if errors.As(err, &refused) {
		h := header{Error: err.Error()}
		if !errors.As(err, &h.Late) && errors.As(err, &h.Early) {
			h.Joins, h.Notes, h.Gaps = h.Early.joins, h.Early.damage, slices.Concat(h.Early.gaps...)
			h.Early.Replaced = replacements(fsys, dirs)
		}
		err = writeHeader(out, &h)
	}
	if err != nil {
		return err
	}
	return out.Flush()
}

// The pauses in which a server can write what it has applied. They double.
const (
	firstPause = 20 * time.Millisecond
	lastPause  = time.Second
)

// A refusal is an error before anything was sent.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func send(ctx context.Context, fsys disk.FS, w *bufio.Writer, r request, dirs []string) error {
	f, err := holdFiles(fsys, dirs)
	if err != nil {
		return refusal{err}
	}
	defer f.Close()
	t := newTimeline(f, r)
	if r.JoinsFrom != nil {
		joins, err := t.joinsFrom(ctx, *r.JoinsFrom)
		if err != nil {
			return refusal{err}
		}
		return writeHeader(w, &header{Joins: joins})
	}
	p, err := t.plan(ctx)
	if err != nil {
		return refusal{err}
	}
	if err := writeHeader(w, &p.header); err != nil {
		return err
	}
	if p.base.path == "" {
		_, err = tree.New(treeOptions()).Snapshot().WriteTo(w)
	} else {
		_, err = storage.ScanSnapshot(f, p.base.path, func(in *bufio.Reader) error { return filterSnapshot(ctx, in, r.Scope, w) })
	}
	if err != nil {
		return err
	}
	ops := opWriter{w: w, scope: r.Scope}
	reached, err := f.walk(ctx, p.Base, p.last, ops.transaction)
	if err != nil {
		return err
	}
	if goal := t.lastLogged(min(p.last, p.Until.Zxid)); reached < goal {
		return fmt.Errorf("the logs changed while they were read: they lead to %v, not to %v", Zxid(reached), Zxid(goal))
	}
	return writeFrame(w, frameEnd, nil)
}

// lastLogged returns the last transaction up to a zxid in the logs that were read, or 0.
func (t *timeline) lastLogged(zxid int64) int64 {
	for _, r := range slices.Backward(t.logged) {
		if r.first.Zxid <= zxid {
			return min(r.last.Zxid, zxid)
		}
	}
	return 0
}

// An opWriter writes the operations that concern a scope.
type opWriter struct {
	w     *bufio.Writer
	scope scope
	buf   []byte
}

func (o *opWriter) transaction(h txn.Header, data []byte) error {
	if h.Type == proto.OpCreateSession {
		return nil
	}
	x, err := txn.Decode(data)
	if err != nil {
		return fmt.Errorf("transaction %v: %w", Zxid(h.Zxid), err)
	}
	multi, ok := x.Body.(*txn.Multi)
	if !ok {
		return o.operation(frameOp, h, x.Body)
	}
	if i := slices.IndexFunc(multi.Parts, func(p txn.Part) bool { return p.Type == proto.OpError }); i >= 0 {
		h.Type = proto.OpError
		return o.operation(frameOp, h, multi.Parts[i].Body)
	}
	for _, part := range multi.Parts {
		h.Type = part.Type
		if err := o.operation(framePart, h, part.Body); err != nil {
			return err
		}
	}
	return nil
}

func (o *opWriter) operation(kind byte, h txn.Header, body txn.Body) error {
	wanted := false
	switch b := body.(type) {
	case *txn.Create:
		rel := o.scope.relate(b.Path)
		if wanted = rel != outside; rel == edge {
			b.Data, b.ACL = nil, proto.WorldAnyone()
		}
	case *txn.Delete:
		wanted = o.scope.relate(b.Path) != outside
	case *txn.SetData:
		wanted = o.scope.relate(b.Path) >= above
	case *txn.SetACL:
		wanted = o.scope.relate(b.Path) >= above
	case *txn.Error:
		wanted = b.Code == proto.ErrNotEmpty
	case *txn.CloseSession:
		b.Paths = slices.DeleteFunc(b.Paths, func(path string) bool { return o.scope.relate(path) == outside })
		wanted = !b.HasPaths || len(b.Paths) > 0
	}
	if !wanted {
		return nil
	}
	o.buf = (&txn.Txn{Header: h, Body: body}).Append(o.buf[:0])
	return writeFrame(o.w, kind, o.buf)
}
