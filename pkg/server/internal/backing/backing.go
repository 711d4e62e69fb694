// Package backing reuses the memory of a slice that grows at its end and shrinks at its front. With
// append alone, such a slice needs new memory forever.
package backing

// An Array is the memory of one such slice. The zero value is ready for use.
type Array[T any] []T

// spareItems is the number of unused items that an Array may always keep.
const spareItems = 4096

// Append is the built-in append, but moves a full queue back to the start of the memory. That
// overwrites all other slices of the queue.
func (b *Array[T]) Append(queue []T, item T) []T {
	if n := len(queue); n == cap(queue) {
		if len(*b) <= n+n/2 || len(*b) > 4*n+spareItems {
			*b = make([]T, 2*n+1)
		}
		copy(*b, queue)
		clear((*b)[n:])
		queue = (*b)[:n]
	}
	return append(queue, item)
}
