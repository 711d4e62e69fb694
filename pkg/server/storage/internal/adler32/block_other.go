//go:build !amd64

package adler32

// vectors reports whether blockSums is faster than the standard library.
const vectors = false

// blockSums returns the sum of the bytes, and their sum with the weights len(b) down to 1.
func blockSums(b []byte) (plain, weighted uint32) {
	for _, c := range b {
		plain += uint32(c)
		weighted += plain
	}
	return plain, weighted
}
