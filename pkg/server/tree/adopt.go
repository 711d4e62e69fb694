package tree

import "github.com/zkctl/zkctl/pkg/server/txn"

// The tree keeps the buffer of a transaction only if the value is nearly all of it.
const (
	minAdopted     = 64 << 10 // bytes of the value
	maxAdoptedPath = 1 << 10
)

// ApplyShared is [Tree.Apply] for a transaction whose bytes never change, and have a buffer of
// their own. The tree keeps a large value without a copy.
func (t *Tree) ApplyShared(x *txn.Txn) (r Result) {
	t.ApplyInto(x, &r)
	return r
}

// ApplyInto is ApplyShared with the memory of an earlier result. It overwrites r, and its events.
func (t *Tree) ApplyInto(x *txn.Txn, r *Result) {
	switch b := x.Body.(type) {
	case *txn.SetData:
		t.adopts = len(b.Data) >= minAdopted && len(b.Path) <= maxAdoptedPath
	case *txn.Create:
		t.adopts = len(b.Data) >= minAdopted && len(b.Path) <= maxAdoptedPath
	}
	t.applyTxn(x, r)
	t.adopts = false
}
