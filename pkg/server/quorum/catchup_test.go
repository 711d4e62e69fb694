package quorum

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// memoryReader reads the synced log of a memory.
type memoryReader struct {
	*memory
	base       zab.Zxid
	log        []zab.Proposal
	at, marked int
}

// Past implements History.
func (m *memory) Past(zab.Zxid) (HistoryReader, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := &memoryReader{memory: m, base: m.baseZxid, log: slices.Clone(m.log)}
	if m.logFile != nil {
		p.log = m.logFile(p.log)
	}
	return p, nil
}

func (p *memoryReader) Base() zab.Zxid { return p.base }
func (p *memoryReader) Limit() int64   { return p.limit }
func (p *memoryReader) Mark()          { p.marked = p.at - 1 }
func (p *memoryReader) Rewind()        { p.at = p.marked }
func (p *memoryReader) Close() error   { return nil }

func (p *memoryReader) Next() (zab.Proposal, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reads++
	if p.at == len(p.log) {
		return zab.Proposal{}, io.EOF
	}
	pr := p.log[p.at]
	p.at++
	if p.logRead != nil {
		if err := p.logRead(p.reads, &pr); err != nil {
			return zab.Proposal{}, err
		}
	}
	return pr, nil
}

// lagging creates an ensemble whose learners 1 and 4 lack the last 200 transactions. The
// leader has all of them in its log, but only 50 in memory.
func lagging(t *testing.T) (e *ensemble, leader *server) {
	e = newEnsemble(t, 3, 1)
	for _, s := range e.servers {
		s.cfg.WindowCount, s.fromLog = 50, true
	}
	e.start(e.all()...)
	e.leader()
	e.write(e.leader(), 20, "common")
	for _, s := range []*server{e.servers[1], e.servers[4]} {
		// A server may apply a transaction before it has synced it. One that comes back empty always gets a snapshot.
		onDisk := func() bool { return s.baseZxid == s.applied || len(s.log) > 0 && s.log[len(s.log)-1].Zxid == s.applied }
		waitFor(t, "it has synced its log", func() bool { return view(s.memory, onDisk) })
		e.halt(s)
	}
	e.write(e.leader(), 200, "missed")
	return e, e.leader()
}

// join starts the lagging servers and checks how they were brought up to date.
func join(t *testing.T, e *ensemble, mode zab.SyncMode) {
	t.Helper()
	leader := e.leader()
	e.start(1, 4)
	e.write(e.leader(), 20, "after "+mode.String())
	installs := 0
	if mode == zab.SyncSnap {
		installs = 1
	}
	for _, sid := range []zab.Sid{1, 4} {
		s := e.servers[sid]
		waitFor(t, "the status tells", func() bool { return s.peer.Status().Sync == mode })
		if n := view(s.memory, func() int { return s.installs }); n != installs {
			t.Errorf("server %d installed %d snapshots, want %d", sid, n, installs)
		}
	}
	waitFor(t, "the leader's status tells", func() bool {
		of := leader.peer.Status().Learners
		return len(of) == 3 && !slices.ContainsFunc(of, func(l zab.LearnerStatus) bool { return l.Sid != 2 && l.Sid != 3 && l.Sync != mode })
	})
}

// TestDiffFromLog checks that a follower and an observer are brought up to date from the
// log while more transactions are written.
func TestDiffFromLog(t *testing.T) {
	e, leader := lagging(t)
	join(t, e, zab.SyncDiff)
	if n := view(leader.memory, func() int { return leader.reads }); n < 2*150 {
		t.Errorf("%d reads of the log, want each transaction read twice", n)
	}
}

// TestSnapshotIfLogUnusable checks that learners get a snapshot if the log cannot be used,
// and that the ensemble continues.
func TestSnapshotIfLogUnusable(t *testing.T) {
	cut := func(from, to int) func([]zab.Proposal) []zab.Proposal {
		return func(log []zab.Proposal) []zab.Proposal { return slices.Delete(log, from, to) }
	}
	cases := map[string]func(m *memory){
		"too much":           func(m *memory) { m.limit = 500 },
		"purged":             func(m *memory) { m.logFile = cut(0, 40) },
		"a gap":              func(m *memory) { m.logFile = cut(90, 91) },
		"the end is missing": func(m *memory) { m.logFile = func(log []zab.Proposal) []zab.Proposal { return log[:100] } },
		"damaged": func(m *memory) {
			m.logRead = func(int, *zab.Proposal) error { return errInjected }
		},
		"another history": func(m *memory) {
			m.logRead = func(_ int, pr *zab.Proposal) error {
				pr.Data = []byte("never proposed")
				return nil
			}
		},
	}
	for name, spoil := range cases {
		t.Run(strings.ReplaceAll(name, " ", "-"), func(t *testing.T) {
			e, leader := lagging(t)
			view(leader.memory, func() bool { spoil(leader.memory); return true })
			join(t, e, zab.SyncSnap)
		})
	}
}

// TestLogFailsWhileSent checks that the leader closes the link if the second reading of the
// log fails. The learner reconnects and gets a snapshot.
func TestLogFailsWhileSent(t *testing.T) {
	e, leader := lagging(t)
	e.start(1) // the window moves only on writes, so this learner causes as many reads as the next one
	e.leader()
	e.equal()
	e.halt(e.servers[1])
	once := view(leader.memory, func() int { return leader.reads })
	view(leader.memory, func() bool {
		leader.logRead = func(n int, pr *zab.Proposal) error {
			if n == once+once*3/4 {
				return errInjected
			}
			return nil
		}
		return true
	})
	e.start(4)
	e.leader()
	e.equal()
	s := e.servers[4]
	waitFor(t, "it has a snapshot", func() bool { return s.peer.Status().Sync == zab.SyncSnap })
	if reads := view(leader.memory, func() int { return leader.reads }); reads != once+once*3/4 {
		t.Errorf("%d reads after the log failed", reads-once-once*3/4)
	}
}
