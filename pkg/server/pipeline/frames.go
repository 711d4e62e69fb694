package pipeline

import (
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/txn"
)

// minReused is the size in bytes from which the buffer of a write is used again. This saves
// clearing a new one, and half of the garbage that the write leaves.
const minReused = 32 << 10

// A reusedFrame is the buffer of a large write from a client of the leader. The connection needs
// it until the answer, and the preparer until it has encoded the transaction. If either never says
// that it is done, the buffer is left to the garbage collector.
type reusedFrame struct {
	bytes []byte
	users atomic.Int32
	pool  *sync.Pool
}

// FrameBuffer returns a buffer of n bytes, with any content, for a request whose memory is reserved.
func (p *Pipeline) FrameBuffer(n int) []byte {
	if n >= minReused {
		if f, ok := p.frames.Get().(*reusedFrame); ok && n <= cap(f.bytes) && cap(f.bytes) <= n+n/2 {
			return f.bytes[:n]
		}
	}
	return make([]byte, n)
}

// reuse returns the state of a frame that may be used again, or nil. The audit log reads a request
// after its answer.
func (p *Pipeline) reuse(frame []byte) *reusedFrame {
	if len(frame) < minReused || p.cfg.Audit != nil {
		return nil
	}
	f := &reusedFrame{bytes: frame, pool: &p.frames}
	f.users.Store(2)
	return f
}

// done ends one use; f may be nil.
func (f *reusedFrame) done() {
	if f != nil && f.users.Add(-1) == 0 {
		f.pool.Put(f)
	}
}

// releaseFrame lets the outstanding change of a create or setData refer to the value in the encoded
// transaction, so that the preparer no longer needs the request.
func (p *preparer) releaseFrame(w *write, t *txn.Txn, encoded []byte) {
	if w.frame == nil {
		return
	}
	var path string
	var size int
	switch b := t.Body.(type) {
	case *txn.SetData:
		path, size = b.Path, len(b.Data)
	case *txn.Create:
		path, size = b.Path, len(b.Data)
	}
	if size == 0 {
		return
	}
	value := encoded[txn.HeaderSize+4+len(path)+4:] // both have their length before them
	p.changes.byPath[treePath(path)].setData(value[:size:size])
	w.frame.done()
}
