package adler32

import (
	"bytes"
	"hash/adler32"
	"math/rand/v2"
	"testing"
)

func TestSameAsStandardLibrary(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	noise := make([]byte, 1<<20)
	_, _ = source.Read(noise)
	r := rand.New(source)
	for _, all := range [][]byte{noise, bytes.Repeat([]byte{0xff}, len(noise))} { // the second has the highest sums
		for _, around := range []int{2 * width, maxBlock, 2 * maxBlock, len(all) - 4*width} {
			for n := around - 2*width; n < around+2*width; n++ {
				b := all[r.IntN(width):][:n]
				h, cut := New(), r.IntN(n+1)
				_, _ = h.Write(b[:cut])
				_, _ = h.Write(b[cut:])
				if want := adler32.Checksum(b); Checksum(b) != want || h.Sum32() != want {
					t.Fatalf("%d bytes: %08x, and %08x if cut at %d; want %08x", n, Checksum(b), h.Sum32(), cut, want)
				}
			}
		}
	}
}

func BenchmarkChecksum(b *testing.B) {
	data := make([]byte, 100_000)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		Checksum(data)
	}
}
