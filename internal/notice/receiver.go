package notice

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// An Identity says which data a server has. Either part is zero if it is unknown.
type Identity struct {
	Ensemble string
	History  uint64
}

// A Receiver decides what a member does about notices. It is safe for concurrent use.
type Receiver struct {
	ID         int
	Identity   func() Identity
	History    func() uint64 // that part of Identity, which reads no file
	Zxid       func() int64  // its last one
	Members    func() *zab.Membership
	Outages    *Outages
	Conditions *condition.Registry
	Stop       func() // ends the service until an operator revokes the recovery

	heard atomic.Pointer[time.Time] // the last notice that it did not obey
}

// Hear handles a notice from a host.
func (r *Receiver) Hear(n Notice, from string, now time.Time) Answer {
	if n.Ensemble == "" || n.History == 0 || n.ID != r.ID || r.Identity() != (Identity{n.Ensemble, n.History}) {
		return Stranger
	}
	recovered := now.Add(-n.Age)
	if why, cause := r.doubt(n, recovered, now); why != "" {
		r.contest(why, cause, from, now)
		return Served
	}
	mayHaveServed := func(sid zab.Sid) bool { return int(sid) != r.ID && !slices.Contains(n.Down, int(sid)) }
	if n.Stop && n.Down != nil && r.Outages.ServedAfter(recovered) && r.Members().HasQuorum(mayHaveServed) {
		r.contest("This one has served since, and the members that that server does not reach may have been serving at that time", "", from, now)
		return Unproven
	}
	if n.Stop {
		r.Outages.GiveUp(n.History, givenup.Stop{At: now.UTC(), Recovered: recovered.UTC(), By: from, Theirs: n.Zxid, Own: r.Zxid()})
		r.Stop()
	}
	return WasDown
}

// contest reports why this server goes on.
func (r *Receiver) contest(why string, cause condition.Cause, from string, now time.Time) {
	r.heard.Store(&now)
	r.Conditions.SetCaused(condition.TwoHistories, cause, "the server at "+from+" has data of this ensemble from a zkctl recover that gave this server up. "+
		why+", so it goes on", twoHistoriesAdvice)
}

// HearVote notes a vote of a member, and reports whether it has the history of this server.
func (r *Receiver) HearVote(id int, history uint64, now time.Time) bool {
	ours := id >= 0 && history != 0 && history == r.History()
	if ours {
		r.Outages.Heard(id, now)
	}
	return ours
}

// doubt returns why this server must not obey a notice, or "".
func (r *Receiver) doubt(n Notice, recovered, now time.Time) (why string, cause condition.Cause) {
	switch {
	case r.Outages.Revoked(recovered):
		return "An operator has revoked that recovery for this one", givenup.Void
	case !r.Outages.Cover(recovered, now):
		return "This one may have been serving at that time", ""
	case n.Source != nil && r.Outages.HeardAfter(*n.Source, recovered):
		return fmt.Sprintf("Those data are a copy: this one has heard their source, server %d, with the old history since", *n.Source), givenup.Void
	}
	return "", ""
}

// Expire ends the condition if the notices have ended.
func (r *Receiver) Expire(now time.Time) {
	if last := r.heard.Load(); last != nil && now.Sub(*last) > 2*longestPause && r.heard.CompareAndSwap(last, nil) {
		r.Conditions.Clear(condition.TwoHistories)
	}
}

const twoHistoriesAdvice = "stop the servers of the side that is not needed: the copy after a rehearsal, or else the given-up hosts (docs/disasters.md, If the lost hosts return)"
