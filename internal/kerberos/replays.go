package kerberos

import (
	"crypto/sha256"
	"maps"
	"sync"
	"time"
)

// Replays remembers accepted tokens until they are too old to be accepted again. Only holders of a valid ticket can add to it.
// The zero value is ready for use.
type Replays struct {
	mu    sync.Mutex
	until map[[sha256.Size]byte]time.Time
	limit int // at this size, the old tokens are removed
}

// fingerprint identifies a token by its encrypted authenticator. The other parts can be changed without a key.
func fingerprint(authenticator []byte) [sha256.Size]byte { return sha256.Sum256(authenticator) }

// add reports whether the token is new.
func (r *Replays) add(token [sha256.Size]byte, until, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, seen := r.until[token]; seen {
		return false
	}
	if r.until == nil {
		r.until = make(map[[sha256.Size]byte]time.Time)
	}
	if len(r.until) >= r.limit {
		// The extra minute covers a check that has read the clock earlier, and is still running.
		maps.DeleteFunc(r.until, func(_ [sha256.Size]byte, t time.Time) bool { return now.Sub(t) > time.Minute })
		r.limit = max(1024, 2*len(r.until))
	}
	r.until[token] = until
	return true
}
