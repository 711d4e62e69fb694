package pipeline

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// TestWaitingIsMeasured lets reads wait for a write, and checks the metrics before and
// after.
func TestWaitingIsMeasured(t *testing.T) {
	f := leader(t, nil)
	c, other := f.connect(), f.connect()
	a, s := &f.p.m.Applying, &f.p.stats
	eventually(t, "the batches of the handshakes are over", func() bool { return a.BatchTime.Count() == a.Waiting.Count() })
	f.p.m.Reset()
	other.must(proto.OpGetData, watched("/", false))
	f.consensus.holding(true)
	c.send(proto.OpCreate, create("/a", 0))
	for range 3 {
		c.send(proto.OpGetData, watched("/a", false))
	}
	if w, r, n := s.writes.Load(), s.reads.Load(), s.sessions.Load(); w != 1 || r != 3 || n != 1 {
		t.Errorf("%d writes and %d reads of %d clients wait", w, r, n)
	}
	f.consensus.holding(false)
	for range 4 {
		if r := c.next(); r.Err != proto.OK {
			t.Error(r.Err)
		}
	}
	eventually(t, "the batch is over", func() bool { return a.BatchTime.Count() == 1 })
	if w, r, n := s.writes.Load(), s.reads.Load(), s.sessions.Load(); w != 0 || r != 0 || n != 0 {
		t.Errorf("%d writes and %d reads of %d clients still count as waiting", w, r, n)
	}
	f.p.CountQuickReads()
	for name, x := range map[string][2]int64{
		"committed":             {a.Committed.Load(), 1},
		"waiting writes":        {a.WritesWaiting.Sum(), 1},
		"waiting reads":         {a.ReadsWaiting.Sum(), 3},
		"reads at once":         {a.AtOnce.Sum(), 1},
		"applied":               {a.Applied.Sum(), 1},
		"clients that waited":   {a.Sessions.Sum(), 1},
		"requests of one":       {a.Queue.Sum(), 4},
		"reads after the write": {a.ReadsBehind.Sum(), 3},
		"reads of the batch":    {a.ReadsDrained.Sum(), 3},
		"writes of the batch":   {a.Drained.Sum(), 1},
		"reads measured":        {a.ReadWait.Count(), 4},
		"reads executed":        {a.ReadTime.Count(), 4},
		"writes measured":       {a.WriteWait.Count(), 1},
		"own transactions":      {a.OwnTime.Count(), 1},
		"those of others":       {a.OthersTime.Count(), 0},
		"changes":               {f.p.m.ChangesQueued.Load(), 2}, // of the znode and its parent
	} {
		if x[0] != x[1] {
			t.Errorf("%s: %d, want %d", name, x[0], x[1])
		}
	}
	c.must(proto.OpCreate, create("/b", 0))
	if n := f.p.m.ChangesRemoved.Load(); n != 2 {
		t.Errorf("%d changes were removed", n)
	}
}

// TestRefusedWriteIsCounted sends a malformed write, which then waits like a read.
func TestRefusedWriteIsCounted(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	if r := c.do(proto.OpDelete, nil); r.Err != proto.ErrMarshalling {
		t.Error(r.Err)
	}
	if s := &f.p.stats; s.writes.Load() != 0 || s.reads.Load() != 0 || s.sessions.Load() != 0 {
		t.Errorf("%d writes and %d reads of %d clients still count as waiting", s.writes.Load(), s.reads.Load(), s.sessions.Load())
	}
}

// TestStaleReplies closes a client that waits for its write.
func TestStaleReplies(t *testing.T) {
	f := leader(t, func(c *Config) { c.RequestThrottle.StaleConnectionCheck = true })
	c := f.connect()
	f.consensus.holding(true)
	c.send(proto.OpCreate, create("/a", 0))
	c.send(proto.OpGetData, watched("/a", false))
	c.c.Close()
	f.consensus.holding(false)
	eventually(t, "the reply counts as stale", func() bool { return f.p.m.StaleReplies.Load() == 1 })
	eventually(t, "nothing waits", func() bool {
		s := &f.p.stats
		return s.writes.Load() == 0 && s.reads.Load() == 0 && s.sessions.Load() == 0 && s.Outstanding() == 0
	})
}

// TestSortedChildrenAreCached lists a large directory twice, and again after a change.
func TestSortedChildrenAreCached(t *testing.T) {
	f := leader(t, nil)
	c := f.connect()
	list := func(hits, misses int64) {
		t.Helper()
		c.must(proto.OpGetChildren2, watched("/", false))
		if h, m := f.p.m.ChildrenHits.Load(), f.p.m.ChildrenMisses.Load(); h != hits || m != misses {
			t.Errorf("%d hits and %d misses, want %d and %d", h, m, hits, misses)
		}
	}
	list(0, 0) // a short list is always in order
	for i := range 20 {
		c.must(proto.OpCreate, create("/"+string(rune('a'+i)), 0))
	}
	list(0, 1)
	list(1, 1)
	c.must(proto.OpDelete, versioned("/a", -1))
	list(1, 2)
}
