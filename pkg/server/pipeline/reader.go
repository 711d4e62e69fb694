package pipeline

import (
	"slices"
	"sync"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// A treeReader reads the tree for the preparer, which works on one batch of writes after the
// other while the apply goroutine changes the tree. Neither of them should wait for the other.
// So the znodes that a batch is likely to need are loaded together at its start. If it needs
// anything else, the tree is locked until the end of the batch.
//
// The znodes are the same at any time during the batch, except for those that earlier batches
// have changed. These are in changes.byPath and are not read from the tree.
type treeReader struct {
	lock   sync.Locker // see preparerLock
	locked bool

	tree    *tree.Tree
	applied int64              // zxid of the tree at the start of the batch
	quotas  bool               // the tree had quotas then
	loaded  map[string]*change // nil for znodes that do not exist
	nodes   []change           // memory for loaded
	data    []byte             // memory for their data
	wanted  []string           // to be loaded
}

// preparerLock locks the tree for reading. The apply goroutine lets the preparer go first.
type preparerLock struct{ p *Pipeline }

func (l preparerLock) Lock() {
	if !l.p.mu.TryRLock() {
		l.p.preparerWaits.Store(true)
		l.p.mu.RLock()
		l.p.preparerWaits.Store(false)
	}
}

func (l preparerLock) Unlock() { l.p.mu.RUnlock() }

// start starts a batch; the tree is locked.
func (r *treeReader) start(t *tree.Tree) {
	r.tree, r.applied, r.quotas = t, t.LastZxid(), t.HasQuotas()
	if r.loaded == nil || len(r.nodes) > keepLoaded || cap(r.data) > keepLoaded<<10 {
		r.loaded, r.nodes, r.data = make(map[string]*change), nil, nil
	}
	clear(r.loaded)
	clear(r.nodes)
	r.nodes, r.data = r.nodes[:0], r.data[:0]
}

// keepLoaded is the number of loaded znodes whose memory is used again.
const keepLoaded = 1000

// hold locks the tree, until release.
func (r *treeReader) hold() {
	if !r.locked {
		r.lock.Lock()
		r.locked = true
	}
}

// hasQuotas reports whether writes must be checked against quotas. These are in the tree, which
// it locks then.
func (r *treeReader) hasQuotas() bool {
	if r.quotas {
		r.hold()
	}
	return r.quotas
}

func (r *treeReader) release() {
	if r.locked {
		r.locked = false
		r.lock.Unlock()
	}
}

// load reads a znode; the tree is locked. It returns nil if there is none.
func (r *treeReader) load(path string) *change {
	n, ok := r.tree.Find(path)
	if !ok {
		r.loaded[path] = nil
		return nil
	}
	used := len(r.data)
	var data []byte
	data, r.data = n.AppendData(r.data)
	r.nodes = append(r.nodes, change{
		path: path, stored: n.Persisted(), data: data, borrowed: len(r.data) > used, acl: n.ACL(), children: int32(n.NumChildren()), digest: n.Digest(),
	})
	ch := &r.nodes[len(r.nodes)-1]
	r.loaded[path] = ch
	return ch
}

// wantFor notes the znodes that a write is likely to need.
func (c *changes) wantFor(w *write) {
	for _, op := range w.ops {
		switch r := op.Body.(type) {
		case *proto.CreateRequest:
			if parent, ok := parentOf(r.Path); ok {
				c.want(parent)
			}
			if m, err := parseMode(r.Flags); err == nil && !m.sequential {
				c.want(treePath(r.Path))
			}
		case *proto.PathVersion:
			if parent, ok := parentOf(r.Path); ok && op.Op == proto.OpDelete {
				c.want(parent)
			}
			c.want(treePath(r.Path))
		case *proto.SetDataRequest:
			c.want(treePath(r.Path))
		case *proto.SetACLRequest:
			c.want(treePath(r.Path))
		}
	}
}

func (c *changes) want(path string) {
	if c.byPath[path] != nil {
		return
	}
	c.wanted = append(c.wanted, path)
}

// loadWanted loads the znodes that were noted; the tree is locked.
func (c *changes) loadWanted() {
	for list := range slices.Chunk(c.wanted, turnAfter) {
		tree.Prefetch(c.tree, list)
		for _, path := range list {
			if _, ok := c.loaded[path]; !ok {
				c.load(path)
			}
		}
	}
	if clear(c.wanted); cap(c.wanted) > keepLoaded {
		c.wanted = nil
	}
	c.wanted = c.wanted[:0]
}

// startBatch lets the preparer see the current tree, and forget the changes that have been
// applied.
func (p *Pipeline) startBatch(prep *preparer, batch []prepItem) {
	prep.batchTime = prep.now()
	p.findOldestReader(prep)
	c := &prep.changes
	c.hold()
	defer c.release()
	c.start(p.tree)
	p.m.ChangesRemoved.Add(int64(c.dropApplied(c.applied)))
	prep.room.measure(p.tree.Usage(), c.grownApplied)
	prep.room.measureDisk(p.diskLimits.Load(), p.tree, c.grownApplied)
	for i := range batch {
		c.wantFor(&batch[i].write)
	}
	c.loadWanted()
}
