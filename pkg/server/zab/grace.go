package zab

import (
	"math"
	"slices"
)

// A new leader serves as soon as a quorum has joined. Under load its window then moves on within
// milliseconds, and the other servers, such as the former leader, would get snapshots and lose
// their clients. So for Config.Grace it keeps a second window, which only has a limit in bytes.

// beginGrace starts that window when this server begins to serve as the leader.
func (p *Peer) beginGrace() {
	if p.cfg.Grace <= 0 {
		return
	}
	w := p.history.window
	w.items, w.maxCount = slices.Clone(w.items), math.MaxInt
	p.leading.recent, p.leading.recentUntil = &w, p.leading.ticks+p.cfg.Grace
}

// planSync is [history.plan] for a leader that may have the second window.
func (p *Peer) planSync(last Zxid) syncPlan {
	plan, lead := p.history.plan(last), p.leading
	if plan.mode != SyncSnap || lead.recent == nil || p.history.forceSnap || last.Epoch() >= lead.epoch {
		return plan
	}
	if i, found := lead.recent.search(last); found {
		return syncPlan{mode: SyncDiff, zxid: p.history.committed, send: lead.recent.items[i+1:]}
	}
	return plan
}
