// Package adler32 computes the same checksum as [hash/adler32], with vector instructions where the
// processor has them. Every byte of a log or a snapshot passes through it.
package adler32

import (
	"hash"
	"hash/adler32"
)

// Checksum returns the checksum of b.
func Checksum(b []byte) uint32 {
	if !vectors || len(b) < width {
		return adler32.Checksum(b)
	}
	return update(1, b)
}

// New returns a hash that computes the checksum.
func New() hash.Hash32 {
	if !vectors {
		return adler32.New()
	}
	return new(digest(1))
}
