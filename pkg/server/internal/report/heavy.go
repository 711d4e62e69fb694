package report

import (
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// heavySessions returns the session with the most watches and the one with the most ephemerals, if these are
// extraordinarily many. Otherwise it only compares two counters.
func (w *words) heavySessions() []fourletter.HeavySession {
	p := w.s.Pipeline
	if !p.Serving() {
		return nil
	}
	var out []fourletter.HeavySession
	if session, remote, n := p.MostWatches(fourletter.HeavyWatches); n > 0 {
		out = append(out, fourletter.HeavySession{Session: fourletter.SessionID(session), Address: remote, Watches: int64(n)})
	}
	var owner int64
	n := 0
	p.View(func(t *tree.Tree) {
		if t.EphemeralCount() >= fourletter.HeavyEphemerals {
			owner, n = t.MostEphemerals()
		}
	})
	if n >= fourletter.HeavyEphemerals {
		out = append(out, fourletter.HeavySession{Session: fourletter.SessionID(owner), Address: p.ClientOf(owner), Ephemerals: int64(n)})
	}
	return out
}
