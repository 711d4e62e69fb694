package adler32

import "golang.org/x/sys/cpu"

// vectors reports whether blockSums may be called.
var vectors = cpu.X86.HasAVX2 //nolint:gochecknoglobals // constant

// blockSums returns the sum of the bytes, and their sum with the weights len(b) down to 1. The length
// must be a positive multiple of width, and at most maxBlock.
//
//go:noescape
func blockSums(b []byte) (plain, weighted uint32)
