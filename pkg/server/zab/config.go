package zab

import (
	"errors"
	"fmt"
)

// Config configures a [Peer]. Durations are in ticks, that is in calls of [Peer.Tick]. Zero
// selects the default, which suits a tick of 20 ms.
type Config struct {
	Self     Sid
	Ensemble Ensemble // Self must be in it, unless Reconfig

	// Reconfig allows the membership to change (reconfigEnabled). Without it the ensemble
	// is always the one in Ensemble, and memberships from other servers are ignored.
	Reconfig  bool
	Version   Zxid // see Membership, also for the next two fields
	Addresses map[Sid]string
	Text      string
	InForce   *Membership // came into force after Version, but the driver did not start with it; nil if none
	Next      *Membership // proposed after these and possibly committed: the newest one in the log or the tree; nil if none

	// The state on disk. The driver has applied everything up to LastZxid, committed or
	// not: all of it counts as history.
	Epochs Epochs
	// Rejoin means that the history is lost: transactions that this server acknowledged may
	// be missing from LastZxid. The server neither votes nor leads. It follows only a
	// leader that has a quorum without it, until it has acknowledged a NEWLEADER and so has
	// that leader's history. Epochs.Current is 0 until then.
	Rejoin bool
	// Empty means, with Rejoin, that the disk was empty. MayFound allows this server to
	// found a new ensemble with the others if all of them are empty, too (db.autocreate).
	Empty, MayFound bool
	Origin          Origin
	// Alone is the membership of this server alone. It is used when Origin says that this
	// server wrote its history alone. Then no other server can have more, so this server
	// may lead empty servers, and no other server may lead without it.
	Alone *Membership
	// Served and ServedNext are the memberships whose text is in Origin; nil if none. A
	// leader needs their quorums, too, until it serves.
	Served, ServedNext *Membership
	// NewDatabase is the number that this server gives, as leader, to a history without
	// one. 0 gives none.
	NewDatabase uint64
	LastZxid    Zxid       // last logged, or the snapshot's if that is newer
	Window      []Proposal // the newest part of the history without a gap, ending at LastZxid; empty if LastZxid is not from the log

	// Run is a random number that differs at each start. With 0, this server behaves like one of
	// Apache ZooKeeper, and does not tell apart two servers with one id.
	Run uint64
	// Roster is the last [Ready.Roster] on the disk; the zero value if it is missing or damaged.
	Roster Roster

	WindowCount int // committed proposals kept in memory for learners that lag; default 500; with fewer, snapshots are sent more often
	WindowBytes int // limit on their size; 0 means no limit; the newest proposal is always kept

	// Grace is for how many ticks a new leader keeps all committed proposals, up to WindowBytes,
	// for the learners that come from an earlier epoch. Default 0.
	Grace int

	// FromLog means that the driver can read the log again. The Snap packet for a learner
	// before the window then has a CatchUp.
	FromLog bool
	// ForceSnap sends a snapshot to every learner (forceSnapshotSync).
	ForceSnap bool

	// EpochSize is how many transactions a leader orders before it steps down for a new
	// epoch. The default is 2^32-2, the most that the counter of a zxid can number. Tests
	// use less.
	EpochSize uint32

	FinalizeWait int // how long a winning vote waits for a better one; default 10 (200 ms)
	NotifyMin    int // first pause before an unanswered vote is repeated; default 10 (200 ms)
	NotifyMax    int // the pause doubles up to this; default 250 (5 s; Apache: 60 s)
	TickTime     int // the server's tickTime; default 100 (2 s), at least 2. Pings are sent twice per TickTime, the quorum is checked once
	InitLimit    int // limit on each step of joining, and on gathering a quorum; default 10 TickTimes
	SyncLimit    int // limit on silence, and on an unacknowledged proposal, once in sync; default 5 TickTimes
	DialRetry    int // pause between attempts to reach the leader; default 5 (100 ms)
	DialTries    int // attempts before the learner gives up on the leader; default 10

	// Heartbeat enables the rules of liveness.go, stall.go and candidates.go between servers that have it, and is their
	// unit of time. It needs Run. Default 0: only the limits above apply.
	Heartbeat int
	// Answers adds the flag [Answers] to this server's identity.
	Answers bool

	// Rank says how much this server should lead, see priority.go. It needs Run. Most servers have 0. One below that gives
	// way as soon as it can.
	Rank int
	// Closed reports whether this server cannot connect to the quorum port of a voter that runs. It must not block. Default: never.
	Closed func(Sid) bool
	// HoldsClients reports whether clients from before a restart wait for this server. It then asks for the leader's log
	// instead of a snapshot. It must not block, and may be nil.
	HoldsClients func() bool

	// Jitter returns a number in [0, n); it spreads the repetition of votes.
	// Default: always 0.
	Jitter func(n int) int
}

// withDefaults returns c with defaults in place of zero fields.
func (c Config) withDefaults() Config {
	fill := func(field *int, value int) {
		if *field == 0 {
			*field = value
		}
	}
	fill(&c.WindowCount, 500)
	fill(&c.FinalizeWait, 10)
	fill(&c.NotifyMin, 10)
	fill(&c.NotifyMax, max(250, c.NotifyMin))
	fill(&c.TickTime, 100)
	fill(&c.InitLimit, 10*c.TickTime)
	fill(&c.SyncLimit, 5*c.TickTime)
	fill(&c.DialRetry, 5)
	fill(&c.DialTries, 10)
	if c.EpochSize == 0 {
		c.EpochSize = maxCounter - 1
	}
	if c.Closed == nil {
		c.Closed = func(Sid) bool { return false }
	}
	if c.Jitter == nil {
		c.Jitter = func(int) int { return 0 }
	}
	return c
}

// validate returns all errors of a Config that has its defaults.
func (c Config) validate() error {
	var faults []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	if err := c.Ensemble.validate(); err != nil {
		faults = append(faults, err)
	}
	require(c.Reconfig || c.Ensemble.IsVoter(c.Self) || c.Ensemble.IsObserver(c.Self), "server %d is not in the ensemble it should join", c.Self)
	require(c.WindowCount > 0 && c.WindowBytes >= 0, "window of %d proposals, %d bytes: must be positive", c.WindowCount, c.WindowBytes)
	require(c.EpochSize < maxCounter, "EpochSize %d: must be at most %d", c.EpochSize, uint32(maxCounter-1))
	require(!c.Origin.Alone || c.Alone != nil, "Origin.Alone needs Alone, the membership of this server alone")
	require(c.Heartbeat == 0 || c.Heartbeat > 0 && c.Run != 0, "Heartbeat %d: must be positive, and needs Run", c.Heartbeat)
	require(c.TickTime >= 2, "TickTime %d: at least 2 ticks", c.TickTime)
	require(c.FinalizeWait > 0 && c.NotifyMin > 0 && c.NotifyMax >= c.NotifyMin && c.DialRetry > 0 && c.DialTries > 0,
		"FinalizeWait %d, NotifyMin %d, NotifyMax %d, DialRetry %d, DialTries %d: must be positive, NotifyMax not below NotifyMin",
		c.FinalizeWait, c.NotifyMin, c.NotifyMax, c.DialRetry, c.DialTries)
	require(c.InitLimit >= c.TickTime && c.SyncLimit >= c.TickTime, "InitLimit %d, SyncLimit %d: at least one TickTime (%d)",
		c.InitLimit, c.SyncLimit, c.TickTime)
	faults = append(faults, c.validateData())
	return errors.Join(faults...)
}

// validateData checks the epochs and the window against the history. A log that is ahead of
// currentEpoch is valid, see [Peer.adoptLoggedEpoch].
func (c Config) validateData() error {
	e := c.Epochs
	switch {
	case c.LastZxid < 0 || e.Accepted < 0 || e.Current < 0:
		return fmt.Errorf("%w: last zxid %s, acceptedEpoch %d, currentEpoch %d: none may be negative", ErrEpochs, c.LastZxid, e.Accepted, e.Current)
	case e.Accepted < e.Current:
		return fmt.Errorf("%w: acceptedEpoch %d is below currentEpoch %d: restore the acceptedEpoch file", ErrEpochs, e.Accepted, e.Current)
	case c.LastZxid.Epoch() > e.Accepted:
		return fmt.Errorf("%w: the log ends at %s, above acceptedEpoch %d: restore the epoch files, or empty the data directory for the leader to refill",
			ErrEpochs, c.LastZxid, e.Accepted)
	}
	last := Zxid(-1)
	for i, p := range c.Window {
		if i > 0 && !last.precedes(p.Zxid) {
			return fmt.Errorf("window: %s cannot follow %s", p.Zxid, last)
		}
		last = p.Zxid
	}
	if len(c.Window) > 0 && last != c.LastZxid {
		return fmt.Errorf("window ends at %s, the history at %s", last, c.LastZxid)
	}
	return nil
}
