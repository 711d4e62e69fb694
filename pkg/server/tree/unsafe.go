package tree

import "unsafe"

// The sizes of the elements of pages.
const (
	recordBytes = uint32(unsafe.Sizeof(record{}))
	extraBytes  = uint32(unsafe.Sizeof(extra{}))
	bucketBytes = uint32(unsafe.Sizeof(bucket{}))
)

// view returns b as a string without a copy. The string may be used only while b does not
// change: during a call that does not keep it, or for ever if nothing else has b.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// The functions below return a part of an array without reading its first element. An index
// expression does that to check that the pointer is not nil, and in a large tree, this element is
// not in the processor's cache.

// item returns an element of a page.
func item[T any](page *[pageRecords]T, i uint32) *T {
	return (*T)(unsafe.Add(unsafe.Pointer(page), uintptr(i%pageRecords)*unsafe.Sizeof(*new(T))))
}

// tail returns the bytes of a page from an offset on.
func tail(page *[textPage]byte, at uint32) []byte {
	at %= textPage
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(page), at)), textPage-at)
}

// item returns an element of a chunk.
func (c *chunk[T]) item(i uint32) *T {
	return (*T)(unsafe.Add(unsafe.Pointer(c), unsafe.Offsetof(c.items)+uintptr(i%chunkSize)*unsafe.Sizeof(c.items[0])))
}
