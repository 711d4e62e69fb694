package adler32

import "encoding/binary"

const (
	modulus  = 65521
	width    = 32                   // bytes in a vector
	maxBlock = 5552 / width * width // longer blocks could overflow a sum (RFC 1950)
)

// update adds b to a checksum.
func update(sum uint32, b []byte) uint32 {
	low, high := uint64(sum&0xffff), uint64(sum>>16)
	for len(b) >= width {
		n := min(len(b)/width*width, maxBlock)
		plain, weighted := blockSums(b[:n])
		high = (high + uint64(n)*low + uint64(weighted)) % modulus
		low = (low + uint64(plain)) % modulus
		b = b[n:]
	}
	for _, c := range b {
		low += uint64(c)
		high += low
	}
	return uint32(high%modulus<<16 | low%modulus)
}

// digest implements [hash.Hash32].
type digest uint32

func (d *digest) Write(b []byte) (int, error) {
	*d = digest(update(uint32(*d), b))
	return len(b), nil
}

func (d *digest) Sum32() uint32       { return uint32(*d) }
func (d *digest) Sum(b []byte) []byte { return binary.BigEndian.AppendUint32(b, uint32(*d)) }
func (d *digest) Reset()              { *d = 1 }
func (d *digest) Size() int           { return 4 }
func (d *digest) BlockSize() int      { return width }
