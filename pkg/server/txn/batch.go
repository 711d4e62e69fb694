package txn

// A Batch decodes transactions into memory that it uses again. The zero value is ready for use.
type Batch struct {
	txns  []*Txn
	slots []batchSlot // if it grows, the earlier transactions stay in its former array
}

type batchSlot struct {
	decoded
	set SetData
}

// Add decodes a transaction like [Decode], and appends it to the batch.
func (b *Batch) Add(data []byte) error {
	b.slots = append(b.slots, batchSlot{})
	slot := &b.slots[len(b.slots)-1]
	t, err := slot.decode(data, &slot.set)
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
	if set, ok := t.Body.(*SetData); ok {
		kept.Body = new(*set)
	}
	if t.Digest != nil {
		kept.Digest = new(*t.Digest)
	}
	return &kept
}
