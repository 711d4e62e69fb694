package ensemble

import (
	"bytes"
	"sync/atomic"
)

// Flip inverts bits of one byte that server from sends to server to: the one at
// an offset from the next occurrence of mark. The result reports whether that
// has happened.
func (e *Ensemble) Flip(from, to int, mark string, offset int, bits byte) (happened func() bool) {
	var done atomic.Bool
	damage := func(b []byte) []byte {
		at := bytes.Index(b, []byte(mark))
		if at >= 0 && at+offset >= 0 && at+offset < len(b) && !done.Swap(true) {
			b = bytes.Clone(b)
			b[at+offset] ^= bits
		}
		return b
	}
	e.net.gates[[2]int{from, to}].damage.Store(&damage)
	return done.Load
}
