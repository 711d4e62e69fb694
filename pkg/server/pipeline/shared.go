package pipeline

import (
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// minShared is the size in bytes from which a value or a list of children is sent from the
// tree's memory. Shorter ones are cheaper to copy.
const minShared = 8 << 10

// A Sharer is an [Output] that can send bytes without copying them. It creates one frame at a time.
type Sharer interface {
	// Share inserts s into a frame. Only the function that was passed to Frame may call it,
	// with the current length of its buffer as at. The output releases s when it has sent or
	// dropped it.
	Share(at int, s *Shared)
}

// Shared is a large value or list of children in answers that are not sent yet. All answers
// with the same version of it refer to the same bytes.
type Shared struct {
	table *sharedTable
	key   sharedKey
	data  []byte

	// Guarded by table.mu.
	users    int
	outdated bool // the tree has dropped data, so only answers keep it in memory
}

type sharedKey struct {
	path     string
	children bool
}

// A sharedTable knows what unsent answers share, and how much memory that costs.
type sharedTable struct {
	outdated atomic.Int64 // bytes
	size     atomic.Int64 // len(current)

	mu      sync.Mutex
	current map[sharedKey]*Shared
}

// OutdatedBytes returns the size of the values and lists that unsent answers keep in memory
// although their znodes have changed.
func (p *Pipeline) OutdatedBytes() int64 { return p.shared.outdated.Load() }

// Bytes returns the bytes, which never change.
func (s *Shared) Bytes() []byte { return s.data }

// Outdated reports whether the bytes count for [Pipeline.OutdatedBytes].
func (s *Shared) Outdated() bool {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	return s.outdated
}

// Release ends one use.
func (s *Shared) Release() {
	t := s.table
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s.users--; {
	case s.users > 0:
	case s.outdated:
		t.outdated.Add(-int64(len(s.data)))
	default:
		delete(t.current, s.key)
		t.size.Add(-1)
	}
}

// use adds a user of data, which the tree has at key now.
func (t *sharedTable) use(key sharedKey, data []byte) *Shared {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.current[key]
	if s == nil || &s.data[0] != &data[0] || len(s.data) != len(data) {
		t.outdate(key)
		if t.current == nil {
			t.current = make(map[sharedKey]*Shared)
		}
		s = &Shared{table: t, key: key, data: data}
		t.current[key] = s
		t.size.Add(1)
	}
	s.users++
	return s
}

// has reports whether an unsent answer has the current version of key.
func (t *sharedTable) has(key sharedKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current[key] != nil
}

// changed counts what the tree has dropped with an event.
func (t *sharedTable) changed(typ proto.EventType, path string) {
	if t.size.Load() == 0 || typ == proto.EventCreated {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outdate(sharedKey{path, typ == proto.EventChildrenChanged})
}

// outdate counts the entry for key, if there is one, as outdated; t.mu is locked.
func (t *sharedTable) outdate(key sharedKey) {
	if s := t.current[key]; s != nil {
		s.outdated = true
		t.outdated.Add(int64(len(s.data)))
		delete(t.current, key)
		t.size.Add(-1)
	}
}

// appendData appends the value of the znode at path to a frame.
func (c *Conn) appendData(b []byte, path string, n tree.Node) []byte {
	data := n.SharedData()
	if len(data) < minShared || !c.shares() {
		return jute.AppendBuffer(b, data)
	}
	return c.share(jute.AppendInt(b, int32(len(data))), sharedKey{path, false}, n.Data())
}

// appendChildren appends the names of the children of the znode at path to a frame.
func (c *Conn) appendChildren(b []byte, path string, n tree.Node) []byte {
	names := n.SharedChildren()
	if len(names) < minShared || !c.shares() {
		return n.AppendChildren(b)
	}
	return c.share(jute.AppendInt(b, int32(n.NumChildren())), sharedKey{path, true}, names)
}

func (c *Conn) share(b []byte, key sharedKey, data []byte) []byte {
	c.sharer.Share(len(b), c.p.shared.use(key, data))
	c.sharedInFrame += len(data)
	return b
}

// sharedSize returns how many bytes of the result of a getData or getChildren are not copied.
func (c *Conn) sharedSize(op proto.Op, n tree.Node) int {
	size := len(n.SharedData())
	if op != proto.OpGetData {
		size = len(n.SharedChildren())
	}
	if size < minShared || !c.shares() {
		return 0
	}
	return size
}
