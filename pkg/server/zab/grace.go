package zab

import (
	"math"
	"slices"
)

// A server that gets a snapshot loses its clients, and under load the window covers only
// milliseconds. The proposals that were outstanding at the end of a role may fill it, and so may
// those of a new leader before the last servers have joined. So a peer keeps a second window,
// Peer.recent, which only has a limit in bytes. It begins at the end of a role, and ends when the
// peer follows another one, or has led for Config.Grace.

// beginGrace starts the second window, unless it exists.
func (p *Peer) beginGrace() {
	if p.cfg.Grace <= 0 || p.recent != nil {
		return
	}
	w := p.history.window
	w.items, w.memory, w.maxCount = slices.Clone(w.items), nil, math.MaxInt
	p.recent = &w
}

// planSync is [history.plan] for a leader that may have the second window. That is only for
// learners that come from an earlier epoch.
func (p *Peer) planSync(last Zxid) syncPlan {
	plan := p.history.plan(last)
	if plan.mode != SyncSnap || p.recent == nil || p.history.forceSnap || last.Epoch() >= p.leading.epoch {
		return plan
	}
	if i, found := p.recent.search(last); found {
		return syncPlan{mode: SyncDiff, zxid: p.history.committed, send: p.recent.items[i+1:]}
	}
	return plan
}
