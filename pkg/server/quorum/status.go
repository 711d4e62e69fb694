package quorum

import (
	"net"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/wire/links"
	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Status is a view of a peer for four-letter words and metrics.
type Status struct {
	zab.Status
	Self         zab.Sid
	ElectionTime time.Duration // duration of the last election; 0 if none has ended
	LeadingSince time.Time     // when this server began to serve as the leader; zero if it does not

	// Values of a leader. PendingSyncs is the current number. The sizes of proposals cover
	// the time since the server started.
	PendingSyncs               int
	LastProposal               int // bytes of data; -1 before the first, as in mntr
	MinProposal, MaxProposal   int
	SyncedFollowers, Followers int // connected learners that registered as followers, voters or not
	SyncedObservers, Observers int
	SyncedNonVoting            int // those of SyncedFollowers that are not voters
	QuorumSize                 int // voters in the ensemble

	Links links.Report // what the word envi tells
	// Preference says why this server leads; nil if it does not, or without priorities.
	Preference *preference.Report

	preference zab.Preference
}

// sizes has the last, smallest and largest of some sizes.
type sizes struct{ count, last, min, max int }

func (s *sizes) add(n int) {
	if s.count == 0 {
		s.min = n
	}
	s.count++
	s.last, s.min, s.max = n, min(s.min, n), max(s.max, n)
}

// Status returns a view of the peer, which is at most one tick old. It is safe for
// concurrent use. The caller must not modify the data that the view refers to.
func (p *Peer) Status() Status {
	if p.inbox.turn.TryLock() { // otherwise the loop is busy, and publishes it often
		p.publish()
		p.inbox.turn.Unlock()
		p.inbox.Wake() // others may have found the loop busy meanwhile
	}
	s := *p.status.Load()
	s.Links.Open, s.Links.Closed = p.ports.where(portTries.open), p.ports.where(portTries.reported)
	s.Preference = p.explain(s.preference)
	return s
}

// publish updates the result of Status.
func (p *Peer) publish() {
	s := Status{
		Status: p.zab.Status(), Self: p.cfg.Self, ElectionTime: p.counts.electionTime,
		PendingSyncs: len(p.syncs), LastProposal: -1, MinProposal: -1, MaxProposal: -1, preference: p.zab.Preference(),
	}
	s.LeadingSince = p.counts.servingSince
	if c := p.counts.proposalSizes; c.count > 0 {
		s.LastProposal, s.MinProposal, s.MaxProposal = c.last, c.min, c.max
	}
	s.QuorumSize = len(s.Members.Voters)
	for _, l := range s.Learners {
		all, synced := &s.Followers, &s.SyncedFollowers
		if l.Observer {
			all, synced = &s.Observers, &s.SyncedObservers
		}
		*all++
		if !l.Synced {
			continue
		}
		*synced++
		if link := p.links[l.Sid]; link != nil && !s.Members.IsVoter(l.Sid) && !slices.Contains(s.Members.Observers, l.Sid) {
			host, _, _ := net.SplitHostPort(link.conn.RemoteAddr().String()) // it is that of a TCP connection
			s.Links.Guests = append(s.Links.Guests, links.Guest{ID: int(l.Sid), Host: host})
		}
		if !l.Observer && !s.Members.IsVoter(l.Sid) {
			s.SyncedNonVoting++
		}
	}
	p.status.Store(&s)
}
