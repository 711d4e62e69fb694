package tree

import (
	"hash/maphash"

	"github.com/zkctl/zkctl/pkg/server/txn"
)

// In a large tree, a lookup spends most of its time on waiting for memory: for a bucket, then for a
// record, then for a text. Prefetch waits for those of several znodes at the same time.

const (
	prefetched = 16  // znodes at the same time
	cachedTree = 200 // a tree with fewer znodes stays in the processor's cache, also under load
)

// Prefetch reads the memory of znodes that will soon be used, so that it is in the processor's cache
// then. It ignores paths without a znode.
func Prefetch[P string | []byte](t *Tree, paths []P) {
	if t.nodes < cachedTree || len(paths) < 2 {
		return
	}
	var hashes [prefetched]uint32
	for len(paths) > 0 {
		n := min(len(paths), prefetched)
		for i, path := range paths[:n] {
			switch path := any(path).(type) {
			case string:
				hashes[i] = t.hashOf(path)
			case []byte:
				hashes[i] = uint32(maphash.Bytes(t.seed, path))
			}
		}
		t.prefetch(hashes[:n])
		paths = paths[n:]
	}
}

// PrefetchWritten is [Prefetch] for the znodes that transactions will change. Only the writer may call
// it.
func (t *Tree) PrefetchWritten(ts []*txn.Txn) {
	paths := t.written[:0]
	for _, x := range ts {
		paths = appendWritten(paths, x.Body)
	}
	t.prefetchWritten(paths)
}

// prefetchParts is PrefetchWritten for the next parts of a multi, before part i.
func (t *Tree) prefetchParts(parts []txn.Part, i int) {
	if i%partsAhead != 0 {
		return
	}
	paths := t.written[:0]
	for _, p := range parts[i:min(i+partsAhead, len(parts))] {
		paths = appendWritten(paths, p.Body)
	}
	t.prefetchWritten(paths)
}

// partsAhead is small enough that the znodes are still in the cache when they are used.
const partsAhead = 2 * prefetched

func (t *Tree) prefetchWritten(paths []string) {
	Prefetch(t, paths)
	clear(paths)
	t.written = paths
}

func appendWritten(paths []string, body txn.Body) []string {
	switch b := body.(type) {
	case *txn.SetData:
		return append(paths, b.Path)
	case *txn.Create:
		return append(paths, b.Path)
	case *txn.Delete:
		return append(paths, b.Path)
	}
	return paths
}

// prefetch reads what [memory.find] needs of the znodes with these hashes, and their data. Its result
// has no meaning, but without it the compiler could omit the reads.
//
//go:noinline
func (m *memory) prefetch(hashes []uint32) (read uint32) {
	var buckets [prefetched]*bucket
	var records [prefetched]*record
	var texts [prefetched][]byte
	for i, hash := range hashes {
		buckets[i%prefetched] = m.bucket(m.bucketOf(hash))
	}
	for i := range hashes {
		read += buckets[i%prefetched].n
	}
	n := 0
	for i, hash := range hashes {
		b := buckets[i%prefetched]
		for j, h := range b.hashes[:min(b.n, bucketSize)] {
			if h == hash && n < prefetched {
				records[n] = m.record(b.refs[j])
				n++
			}
		}
	}
	for i := range n {
		r := records[i%prefetched]
		texts[i%prefetched] = m.text(r.text)
		records[i%prefetched] = m.record(r.parent)
	}
	for i := range n {
		name, data := m.text(records[i%prefetched].text), texts[i%prefetched]
		read += uint32(name[0]) + uint32(data[0]) + uint32(data[min(64, len(data)-1)]) + uint32(data[min(127, len(data)-1)])
	}
	return read
}
