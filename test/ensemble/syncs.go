package ensemble

import (
	be "encoding/binary"
	"slices"
	"sync"
)

// These are the ways in which a leader brings a learner up to date, by packet
// type (Leader.java).
const (
	Diff  = "DIFF"
	Trunc = "TRUNC"
	Snap  = "SNAP"
)

// Syncs returns how leader brought learner up to date each time, as seen by the
// relays, oldest first: [Diff], [Trunc] or [Snap]. The relays see nothing on
// connections that are encrypted or start with SASL.
func (e *Ensemble) Syncs(leader, learner int) []string { return e.net.syncs.of(leader, learner) }

// syncs records how learners were brought up to date. It is safe for concurrent
// use.
type syncs struct {
	mu   sync.Mutex
	seen map[[2]int][]string // by leader and learner
}

func (s *syncs) of(leader, learner int) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.seen[[2]int{leader, learner}])
}

// watch returns a function that gets the bytes that leader sends on one
// connection.
func (s *syncs) watch(leader, learner int) func([]byte) {
	w := new(syncWatch)
	return func(b []byte) {
		how := w.see(b)
		if how == "" {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.seen == nil {
			s.seen = make(map[[2]int][]string)
		}
		pair := [2]int{leader, learner}
		s.seen[pair] = append(s.seen[pair], how)
	}
}

// A syncWatch reads a leader's packets up to the one that shows how the leader
// brings the learner up to date.
type syncWatch struct {
	rest []byte
	done bool

	inBlocks bool   // zkctl's CHECKSUMS was seen
	blocks   []byte // an incomplete one
}

// maxSyncWatch limits the bytes before that packet. Only small packets come
// first: LEADERINFO, zkctl's RECORD, or NEWLEADER from old servers.
const maxSyncWatch = 64 << 10

// see takes the next bytes of the stream and returns the type of
// synchronization once, when it is found. A packet is int type | long zxid |
// buffer data | vector authinfo, which is null or empty here.
func (w *syncWatch) see(b []byte) string {
	if w.done {
		return ""
	}
	w.add(b)
	for len(w.rest) >= 20 {
		kind, length := be.BigEndian.Uint32(w.rest), int32(be.BigEndian.Uint32(w.rest[12:]))
		if how, ok := map[uint32]string{13: Diff, 14: Trunc, 15: Snap}[kind]; ok {
			w.end()
			return how
		}
		if kind == 999 && !w.inBlocks {
			b, w.rest, w.inBlocks = w.rest[20:], nil, true
			w.add(b)
			continue
		}
		length = max(length, 0)
		if kind != 17 && kind != 10 && kind != 1001 || length > maxSyncWatch {
			w.end()
			return ""
		}
		if len(w.rest) < 20+int(length) {
			return ""
		}
		w.rest = w.rest[20+length:]
	}
	return ""
}

// add appends the bytes of packets to rest. A block is short n | short | n bytes | int.
func (w *syncWatch) add(b []byte) {
	if !w.inBlocks {
		w.rest = append(w.rest, b...)
		return
	}
	for w.blocks = append(w.blocks, b...); len(w.blocks) >= 4; {
		end := 4 + int(be.BigEndian.Uint16(w.blocks))
		if len(w.blocks) < end+4 {
			return
		}
		w.rest, w.blocks = append(w.rest, w.blocks[4:end]...), w.blocks[end+4:]
	}
}

func (w *syncWatch) end() { w.rest, w.done = nil, true }
