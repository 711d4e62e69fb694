package zab

import "github.com/zkctl/zkctl/pkg/server/internal/backing"

// history is the state of a peer's transactions: all of them are logged up to one zxid, and
// committed up to another.
type history struct {
	logged    Zxid
	committed Zxid       // last one handed out to be applied; never above logged
	pending   []Proposal // logged, but not committed
	window    window     // the newest committed ones; ends at committed unless empty
	fromLog   bool       // see Config.FromLog
	forceSnap bool       // see Config.ForceSnap

	memory backing.Array[Proposal] // of pending
}

func newHistory(c Config) history {
	h := history{logged: c.LastZxid, committed: c.LastZxid, fromLog: c.FromLog, forceSnap: c.ForceSnap, window: window{maxCount: c.WindowCount, maxBytes: c.WindowBytes}}
	for _, p := range c.Window {
		h.window.add(p)
	}
	return h
}

// append adds a proposal, which must directly follow the last one.
func (h *history) append(p Proposal) {
	h.pending = h.memory.Append(h.pending, p)
	h.logged = p.Zxid
}

// commitNext commits the oldest pending proposal.
func (h *history) commitNext() Proposal {
	p := h.pending[0]
	h.pending[0] = Proposal{}
	h.pending = h.pending[1:]
	h.committed = p.Zxid
	h.window.add(p)
	return p
}

// truncate removes everything after z. Nothing may be pending.
func (h *history) truncate(z Zxid) {
	h.logged, h.committed = z, z
	h.window.cut(z)
}

// install replaces the history by a snapshot at z.
func (h *history) install(z Zxid) {
	h.logged, h.committed, h.pending, h.memory = z, z, nil, nil
	h.window.clear()
}
