package zab

import "maps"

// Status is a view of a peer for monitoring.
type Status struct {
	RoleChange // role, phase, leader, its epoch, and whether clients may be served

	Sync          SyncMode // how this learner was synchronized
	Epochs        Epochs
	LastLogged    Zxid
	LastCommitted Zxid
	Vote          Vote  // the current proposal while looking, otherwise the result of the last election
	Round         int64 // of the current or last election
	Learners      []LearnerStatus
	Members       *Membership // in force

	Origin  Origin
	Foreign map[Sid]uint64 // servers with the history of another ensemble, and its database
	NoVote  bool           // this server does not vote until it has a leader's history
	Silent  []Sid          // while the vote of every voter is needed: those that this server has not heard from

	Witnesses []Sid // observers with the ensemble's history, while this server and all voters it heard from have none

	Address    string       // this server's own, see Identity
	ReplacedBy *Incarnation // the server that has this one's id, so that this one takes no part; else nil
	Duplicates []Duplicate  // servers that are refused because others have their ids
}

// LearnerStatus is the leader's view of one learner.
type LearnerStatus struct {
	Sid      Sid
	Observer bool
	Synced   bool // has acknowledged NEWLEADER
	Sync     SyncMode
	Acked    Zxid // last proposal acknowledged on this link; 0 if none
}

// Status returns the peer's current state. Learners are sorted by sid.
func (p *Peer) Status() Status {
	s := Status{
		RoleChange: p.place, Sync: p.sync, Epochs: p.epochs,
		LastLogged: p.history.logged, LastCommitted: p.history.committed,
		Vote: p.currentVote(), Round: p.round, Members: p.members,
		Origin: p.origin, Foreign: maps.Clone(p.foreign), NoVote: p.noVote, Silent: p.silent(), Witnesses: p.witnesses(),
		Address: p.address(), ReplacedBy: p.ids.replacedBy, Duplicates: p.duplicates(),
	}
	if p.leading != nil {
		for _, l := range p.leading.learners {
			s.Learners = append(s.Learners, LearnerStatus{l.sid, l.observer, l.stage >= synced, l.sync, l.acked})
		}
	}
	return s
}
