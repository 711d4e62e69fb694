package txn

import "github.com/zkctl/zkctl/pkg/server/proto"

// A Batch decodes transactions into memory that it uses again. The zero value is ready for use.
type Batch struct {
	txns  []*Txn
	slots []batchSlot // if it grows, the earlier transactions stay in its former array
}

type batchSlot struct {
	decoded
	bodies frequentBodies
}

// frequentBodies is the memory for the types of bodies that a Batch does not allocate.
type frequentBodies struct {
	set    SetData
	create Create
}

// of returns an empty body for op. If f is nil, it allocates all types.
func (f *frequentBodies) of(op proto.Op) (Body, error) {
	switch {
	case f != nil && op == proto.OpSetData:
		return &f.set, nil
	case f != nil && (op == proto.OpCreate || op == proto.OpCreate2):
		return &f.create, nil
	}
	return newBody(op)
}

// Add decodes a transaction like [Decode], and appends it to the batch.
func (b *Batch) Add(data []byte) error {
	b.slots = append(b.slots, batchSlot{})
	slot := &b.slots[len(b.slots)-1]
	t, err := slot.decode(data, &slot.bodies)
	if err == nil {
		b.txns = append(b.txns, t)
	}
	return err
}

// Txns returns the transactions. They are valid until Reset; see [Txn.Detach].
func (b *Batch) Txns() []*Txn { return b.txns }

// Reset empties the batch.
func (b *Batch) Reset() {
	clear(b.txns)
	clear(b.slots)
	b.txns, b.slots = b.txns[:0], b.slots[:0]
}

// Detach returns a copy of t that stays valid after [Batch.Reset].
func (t *Txn) Detach() *Txn {
	kept := *t
	switch body := t.Body.(type) {
	case *SetData:
		kept.Body = new(*body)
	case *Create:
		kept.Body = new(*body)
	}
	if t.Digest != nil {
		kept.Digest = new(*t.Digest)
	}
	return &kept
}
