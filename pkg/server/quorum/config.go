package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A Move is the begin or the end of a role in which clients are served.
type Move struct {
	From, To zab.RoleChange // one of them serves
	Why      string         // the reason for the last end; "" before the first role
	Idle     time.Duration  // how long clients were not served; 0 at the end of a role
}

// Config configures a [Peer]. Zero selects the default where a field has one.
type Config struct {
	Self       zab.Sid           // our sid; without Reconfig it must be in Membership
	Membership config.Membership // the ensemble, as in zoo.cfg

	TickTime  time.Duration // at least 10 ms; no default
	InitLimit int           // bound on joining and gathering a quorum, in TickTimes, at least 1; no default
	SyncLimit int           // bound on silence once in sync, in TickTimes, at least 1; no default

	CnxTimeout     time.Duration // bound on one attempt to connect; default 5 s (zookeeper.cnxTimeout)
	ListenOnAllIPs bool          // listen on every address, not only on our own (quorumListenOnAllIPs)
	BindTries      int           // attempts, 1 s apart, to open the election port before Run fails; default 3, negative is no bound

	// Reconfig is nil if the members never change.
	Reconfig *Reconfig

	SASL *SASL // nil: servers do not authenticate to each other
	TLS  *TLS  // nil: neither port knows TLS
	// TreeLimit returns the size in bytes from which this server has no memory for a larger tree, or 0. A learner tells
	// it to its leader, which calls NewTreeLimit if it has changed. Both may be nil.
	TreeLimit    func() int64
	NewTreeLimit func()

	// CheckAddress refuses a server of zkctl that has the id of a member, but is not at its address (quorum.checkAddress).
	CheckAddress bool
	// NewAddress returns a member that an operator is moving to another address. It may block, and may be nil.
	NewAddress func(sid int64) (config.Server, bool)
	run        uint64 // see [zab.Config.Run]

	// What the disk holds, see zab.Config.
	Epochs   zab.Epochs
	LastZxid zab.Zxid
	Rejoin   bool
	Empty    bool // with Rejoin: the disk was empty
	MayFound bool // an empty server may found an ensemble with the others if all of them are empty (db.autocreate)
	Origin   zab.Origin
	// Served and ServedNext are the member lists whose text is in Origin; nil if none.
	Served, ServedNext *config.Membership
	// NewDatabase is the number that this server gives, as leader, to a history without
	// one.
	NewDatabase uint64
	// KeepOrigin stores durably where the history comes from; nil stores nothing. It is
	// called from the disk goroutine.
	KeepOrigin func(zab.Origin) error
	Window     []zab.Proposal
	// Roster is what KeepRoster stored last. KeepRoster is called like KeepOrigin. If it is nil,
	// this server does not tell apart two servers with one id.
	Roster     zab.Roster
	KeepRoster func(zab.Roster) error

	WindowCount int     // committed proposals kept for learners that lag; default 500 (zookeeper.commitLogCount)
	WindowBytes int     // limit on their size in bytes; 0 means no limit
	History     History // reads the log again for learners that lag further; nil: they get a snapshot
	ForceSnap   bool    // every learner gets a snapshot (zookeeper.forceSnapshotSync)
	ReadOnly    bool    // let the machine serve reads while no leader is found (readonlymode.enabled)
	MaxPacket   int     // bytes of data in a packet from a learner; default 64 MiB
	QueueBytes  int     // limit on the queue of a learner before it is dropped, eight times as high during its snapshot; default 128 MiB

	// Grace is how long a new leader keeps more than WindowCount proposals, see [zab.Config].
	Grace time.Duration
	// Heartbeat is that of [zab.Config]. It needs KeepRoster. With 0, only SyncLimit applies.
	Heartbeat time.Duration

	// Rank is that of [zab.Config]. Locked reports whether an operator's command is at work, during which ranks do not move
	// the leader. It may block, and may be nil.
	Rank   int
	Locked func() bool
	// HoldsClients is that of [zab.Config].
	HoldsClients func() bool

	// NoticeFor is called for each vote. It returns a message for its sender, or nil if no recovery has given it up. HearNotice handles a
	// message if it is such a notice, and may return an answer. Both may be nil.
	NoticeFor  func(sid zab.Sid, history uint64) []byte
	HearNotice func(message []byte, from string) (answer []byte, isNotice bool)

	Logger  *slog.Logger     // default: none
	Metrics *metrics.Metrics // default: discarded
	// Conditions receives the reasons that keep servers out of the ensemble; may be nil.
	Conditions *condition.Registry
	// Moved is called by the loop when this server begins or ceases to serve as a leader or
	// learner. It must not block; nil is allowed.
	Moved func(Move)
	// Contact is called by the loop, at least twice in a TickTime, while this server serves. It must
	// not block. If it is nil, a learner sends no packets to find that out.
	Contact func(Contact)

	// Timing, mostly for tests. Default in brackets.
	Tick         time.Duration // of zab's clock [20 ms, or TickTime/10 if that is less]
	FinalizeWait time.Duration // how long a winning vote waits for a better one [200 ms]
	NotifyMin    time.Duration // first pause before a vote is repeated [200 ms]
	NotifyMax    time.Duration // the pause doubles up to this [5 s]
	DialRetry    time.Duration // pause between attempts to reach the leader [20 ms; Apache: 100]
	SearchWait   time.Duration // how long to look for a leader before the log names the unreachable voters [5 s]
	ReadOnlyWait time.Duration // how long to look for a leader before reads are served [2 s, or TickTime if that is more]

	// Members is the whole ensemble. Either it or Membership.Servers is set.
	//
	// Deprecated: use Membership.Servers.
	Members []Member
	// Groups has the group of each voter, and Weights its weight; see zab.Ensemble.
	//
	// Deprecated: use Membership.Groups and Membership.Weights.
	Groups, Weights map[zab.Sid]int64
	// Text is the member list as servers send it to each other. It adds the client addresses of the
	// servers, which Members does not have.
	//
	// Deprecated: use [config.ParseMembership] and Membership.
	Text string
	// Parse replaces [config.ParseMembership] for the list by which a leader leads.
	//
	// Deprecated: leave it nil.
	Parse func(text string) (Membership, error)
}

// withDefaults returns c with defaults in place of zero fields.
func (c Config) withDefaults() Config {
	c.CnxTimeout = cmp.Or(c.CnxTimeout, 5*time.Second)
	c.BindTries = cmp.Or(c.BindTries, 3)
	c.MaxPacket = cmp.Or(c.MaxPacket, 64<<20)
	c.QueueBytes = cmp.Or(c.QueueBytes, 128<<20)
	c.Tick = cmp.Or(c.Tick, min(20*time.Millisecond, c.TickTime/10))
	c.FinalizeWait = cmp.Or(c.FinalizeWait, 200*time.Millisecond)
	c.NotifyMin = cmp.Or(c.NotifyMin, 200*time.Millisecond)
	c.NotifyMax = cmp.Or(c.NotifyMax, max(5*time.Second, c.NotifyMin))
	c.DialRetry = cmp.Or(c.DialRetry, 20*time.Millisecond)
	c.SearchWait = cmp.Or(c.SearchWait, 5*time.Second)
	c.ReadOnlyWait = cmp.Or(c.ReadOnlyWait, max(2*time.Second, c.TickTime))
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.Metrics = metrics.OrNew(c.Metrics)
	return c
}

// validate returns all errors of a Config that has its defaults, except those that zab
// finds.
func (c Config) validate() error {
	var faults []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	require(c.TickTime >= 10*time.Millisecond, "tickTime %s: at least 10 ms", c.TickTime)
	require(c.InitLimit >= 1, "initLimit %d: at least 1; an ensemble needs it set", c.InitLimit)
	require(c.SyncLimit >= 1, "syncLimit %d: at least 1; an ensemble needs it set", c.SyncLimit)
	require(c.Tick > 0 && c.CnxTimeout > 0 && c.FinalizeWait > 0 && c.NotifyMin > 0 && c.NotifyMax >= c.NotifyMin && c.DialRetry > 0,
		"a timing is negative, or NotifyMax %s below NotifyMin %s", c.NotifyMax, c.NotifyMin)
	require(c.MaxPacket > 0 && c.QueueBytes > 0, "MaxPacket %d, QueueBytes %d: must be positive", c.MaxPacket, c.QueueBytes)
	for _, s := range c.Membership.Servers {
		require(len(s.Addresses) > 0, "server %d has no address", s.ID)
	}
	return errors.Join(faults...)
}

// dialLimit is how long to retry a leader that refuses connections. It is long enough for a
// leader that has yet to open its port. It is short because the leader may have died right
// after the election, and there is no other leader meanwhile.
const dialLimit = time.Second

// initTimeout and syncTimeout are the limits as times.
func (c Config) initTimeout() time.Duration { return time.Duration(c.InitLimit) * c.TickTime }
func (c Config) syncTimeout() time.Duration { return time.Duration(c.SyncLimit) * c.TickTime }

// membership returns the membership that the peer starts with. Without Reconfig it has no
// version.
func (c Config) membership() config.Membership {
	m := c.Membership
	if c.Reconfig == nil {
		m.Version = 0
	}
	return m
}

// directory returns the addresses of the servers of all known memberships.
func (c Config) directory() *directory {
	servers := func(m *config.Membership) []config.Server {
		if m == nil {
			return nil
		}
		return m.Servers
	}
	if c.Reconfig == nil {
		// A server that our list does not have may have to agree.
		return newDirectory(c.Self, servers(c.Served), servers(c.ServedNext), c.Membership.Servers)
	}
	var self []config.Server
	if len(c.Reconfig.Self.Addresses) > 0 {
		self = []config.Server{c.Reconfig.Self}
	}
	return newDirectory(c.Self, self, servers(c.Reconfig.Next), c.Membership.Servers, servers(c.Reconfig.InForce))
}

// zab returns the configuration of the state machine.
func (c Config) zab() zab.Config {
	ticks := func(d time.Duration) int { return max(1, int((d+c.Tick-1)/c.Tick)) }
	members := c.membership().Zab()
	var inForce, next *zab.Membership
	if c.Reconfig != nil {
		inForce, next = zabOf(c.Reconfig.InForce), zabOf(c.Reconfig.Next)
	}
	tickTime := max(2, ticks(c.TickTime))
	var alone *zab.Membership
	if c.Origin.Alone {
		alone = c.alone().Zab()
	}
	var grace int
	if c.Grace > 0 {
		grace = ticks(c.Grace)
	}
	var run uint64
	if c.KeepRoster != nil {
		run = max(rand.Uint64(), 1)
	}
	return zab.Config{
		Run: run, Answers: c.CheckAddress, Heartbeat: int((c.Heartbeat + c.Tick - 1) / c.Tick), Roster: c.Roster, Rank: c.Rank, HoldsClients: c.HoldsClients,
		Empty: c.Empty, MayFound: c.MayFound, Alone: alone, Origin: c.Origin, Served: zabOf(c.Served), ServedNext: zabOf(c.ServedNext), NewDatabase: c.NewDatabase,
		Self: c.Self, Ensemble: members.Ensemble,
		Reconfig: c.Reconfig != nil, Version: members.Version, Addresses: members.Addresses, Text: members.Text, InForce: inForce, Next: next,
		Epochs: c.Epochs, LastZxid: c.LastZxid, Rejoin: c.Rejoin, Window: c.Window,
		Grace: grace, WindowCount: c.WindowCount, WindowBytes: c.WindowBytes, FromLog: c.History != nil, ForceSnap: c.ForceSnap,
		FinalizeWait: ticks(c.FinalizeWait), NotifyMin: ticks(c.NotifyMin), NotifyMax: ticks(c.NotifyMax),
		TickTime: tickTime, InitLimit: c.InitLimit * tickTime, SyncLimit: c.SyncLimit * tickTime,
		DialRetry: ticks(c.DialRetry), DialTries: 1 + int(dialLimit/c.DialRetry),
		Jitter: rand.IntN,
	}
}

// alone returns the membership of a server that wrote its history alone.
func (c Config) alone() config.Membership {
	self, _ := c.Membership.Server(int64(c.Self))
	self.Role = config.Participant
	return config.Membership{Servers: []config.Server{self}}
}
