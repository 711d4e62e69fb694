package zab

import (
	"cmp"
	"fmt"
	"math"
)

// Origin describes where the history of a server comes from.
type Origin struct {
	// Database is the number of the ensemble's history, assigned by its first leader.
	// Servers with different numbers belong to different ensembles, even if their member
	// lists name the same servers: neither follows the other. 0 means unknown and matches
	// every number; servers of Apache ZooKeeper have none. The greatest number means that
	// the history came from such a server, and that this server does not assign a number to
	// it.
	Database uint64
	// Proposed is the number that a leader is about to assign or take over. It becomes
	// Database when the leader serves.
	Proposed uint64
	// Alone is true until the server that wrote the history alone has served in an
	// ensemble, see [Config.Alone].
	Alone bool
	// Served is the text of the member list with which the ensemble served last, and
	// ServedNext that of a leader that does not serve yet: see [Config.Served].
	Served, ServedNext string
}

// unnumbered is the Database of a history from a leader without a number.
const unnumbered = math.MaxUint64

func (p *Peer) setOrigin(o Origin) {
	if o != p.origin {
		p.origin = o
		p.out.origin(o)
	}
}

// wireDatabase returns the number of a database as it is sent to other servers.
func wireDatabase(database uint64) uint64 {
	if database == unnumbered {
		return 0
	}
	return database
}

// isForeign reports whether a server has the history of another ensemble, and records that
// for the status.
func (p *Peer) isForeign(sid Sid, database uint64) bool {
	if !p.differs(database) {
		delete(p.foreign, sid)
		return false
	}
	p.foreign[sid] = database
	return true
}

// differs reports whether a number that was received is that of another history than ours.
func (p *Peer) differs(database uint64) bool {
	mine := wireDatabase(p.origin.Database)
	return database != 0 && mine != 0 && database != mine
}

// refuseForeign answers a server with the history of another ensemble, so that it learns
// our number, and ignores its vote.
func (p *Peer) refuseForeign(in Packet) error {
	if p.election == nil && in.Role == Looking {
		p.answer(in.From, p.vote)
	}
	return p.foreignError(in)
}

func (p *Peer) foreignError(in Packet) error {
	return fmt.Errorf("%w: server %d has history %x, we have %x", ErrForeign, in.From, in.Database, p.origin.Database)
}

// chooseDatabase returns the number for the history of a new epoch. A quorum has it on disk
// before any server serves.
func (p *Peer) chooseDatabase() uint64 {
	return cmp.Or(p.origin.Database, p.origin.Proposed, p.cfg.NewDatabase)
}

// restoreDatabase takes the number of the ensemble from a voter, if this leader has lost it
// and has no transactions. A new number would keep out all servers that still have the old
// one. A leader with transactions does not take it: its history may be another one.
func (p *Peer) restoreDatabase(reported uint64) {
	if reported != 0 && p.origin.Database == 0 && p.origin.Proposed == 0 && p.history.logged == 0 {
		p.leading.database = reported
	}
}

// proposeDatabase stores the number that belongs to a leader's history, until that leader
// serves.
func (p *Peer) proposeDatabase(database uint64) {
	o := p.origin
	if o.Proposed = database; database == o.Database {
		o.Proposed = 0
	}
	p.setOrigin(o)
}

// takeDatabase makes the proposed number final. It is called when the leader serves.
func (p *Peer) takeDatabase() {
	o := p.origin
	if o.Proposed != 0 {
		o.Database, o.Proposed = o.Proposed, 0
	}
	p.setOrigin(o)
}

// takeOrigin stores the member list and the number that belong to a leader's history.
// Leaders of Apache ZooKeeper send their member list with NEWLEADER, ours earlier.
func (p *Peer) takeOrigin(members *Membership) {
	if !p.cfg.Reconfig {
		p.remember(former{p.former.served, cmp.Or(members, p.following.leaderMembers)})
	}
	p.proposeDatabase(p.databaseOf(p.following.database))
}

// databaseOf returns the number that a learner has after it took over a leader's history.
func (p *Peer) databaseOf(leader uint64) uint64 {
	switch {
	case leader != 0:
		return leader
	case p.sync == SyncSnap || p.cfg.Empty: // a number of our own would differ from that of other servers with this history
		return unnumbered
	default:
		return cmp.Or(p.origin.Database, p.origin.Proposed) // our history continues, under a leader of Apache ZooKeeper
	}
}

// mayYield reports whether an established leader may step down for a server that has
// promised a later epoch. If that server's last vote shows nothing that we lack, the next
// election loses nothing. If it has more, that is not part of the history that a quorum
// gave us: otherwise we could not serve.
func (p *Peer) mayYield(sid Sid) bool {
	v, ok := p.lastVotes[sid]
	if !ok {
		return false // the server will report it when it looks for a leader again
	}
	return v.Leader == None || v.PeerEpoch < p.epochs.Current || v.PeerEpoch == p.epochs.Current && v.Zxid <= p.history.logged
}
