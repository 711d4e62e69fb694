package pipeline

import (
	"log/slog"
	"time"

	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/pkg/server/audit"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Config configures a Pipeline. All fields are required unless their comment says
// otherwise.
type Config struct {
	// Self is this server's sid; 1 for a standalone server.
	Self zab.Sid
	// TickTime is the granularity of session expiry. Default 3 s.
	TickTime time.Duration
	// MinSessionTimeout and MaxSessionTimeout are the bounds for negotiated timeouts. Default 0 and 20 ticks.
	MinSessionTimeout, MaxSessionTimeout time.Duration
	// SnapCount is the greatest number of transactions between two snapshots, and at
	// least 2. The actual number is random, from half of it up.
	SnapCount int
	// SnapSize is the same limit in bytes of log; 0 means no limit.
	SnapSize int64
	// Jitter returns a number in [0, n), n > 0. It makes the servers of an ensemble take
	// their snapshots at different times. Nil means random numbers.
	Jitter func(n int64) int64
	// ExtendedTypes enables TTL znodes (extendedTypesEnabled), Emulate353TTL those that
	// Apache ZooKeeper 3.5.3 wrote (emulate353TTLNodes).
	ExtendedTypes, Emulate353TTL bool
	// LocalSessions creates sessions that only this server knows (localSessionsEnabled);
	// not for a standalone server. LocalUpgrade turns a local session into a global one
	// when it creates an ephemeral znode (localSessionsUpgradingEnabled).
	LocalSessions, LocalUpgrade bool
	// Digests adds the tree's digest to transactions (digest.enabled).
	Digests bool
	// Fuzzy means that the recovered tree may be newer than its zxid, because it comes from
	// a fuzzy snapshot: an Apache server changes its tree while it writes one. Digests are
	// then not compared before the first term begins.
	Fuzzy bool
	// CopiedFrom is set after this server's tree differed from the ensemble's and was set
	// aside. Its value is the leader from which the recovered tree was copied, or
	// zab.None if it has not been copied yet.
	CopiedFrom *zab.Sid
	// OnWrongDigests is called, once in an epoch, if a tree that was copied from a leader
	// does not match the digests of that same leader. Then the digests are wrong, and not
	// the tree. It may be nil.
	OnWrongDigests func(*DigestMismatchError)
	// Began is called when a term begins in which clients are served. It must not block,
	// and may be nil.
	Began func(quorum.Term)
	// HoldTime is how long connections are kept for the next term (clientHoldTime). With 0 they
	// are closed when their term ends. Otherwise the consensus must call [Pipeline.Contact].
	HoldTime time.Duration
	// Released is called when a term has taken over the clients of the last one. It must not
	// block, and may be nil.
	Released func(Release)
	// CompatibleWith is a version of Apache ZooKeeper, such as 3.4.13, or "". The leader
	// proposes only transactions that this version can read (compatibleWith).
	CompatibleWith string
	// MaxBuffer is jute.maxbuffer, which limits the transactions for old versions; 0 means its default.
	MaxBuffer int
	// EnforceQuota refuses writes that exceed the hard limit of a quota (enforceQuota).
	EnforceQuota bool
	// ConnThrottle limits the rate of new sessions; no limit if Tokens is 0.
	ConnThrottle config.ConnThrottle
	// RequestThrottle has Apache's limits on the number and the size of requests. The zero
	// value disables them.
	RequestThrottle config.RequestThrottle
	// MultiReadMaxOps limits the operations of a multiRead, and MultiReadMaxResponseBytes the data and names
	// in its answer (multiRead.maxOps, multiRead.maxResponseBytes). 0 means no limit, but for 1 GiB.
	MultiReadMaxOps           int
	MultiReadMaxResponseBytes int64
	// RequestMemory limits the total size, in bytes, of all requests of more than 4 KiB
	// that have not been answered. A request that exceeds it is read later.
	// Default 64 MiB. A leader's outstanding proposals have about half as many bytes at most.
	RequestMemory int64
	// MaxTxn is the length in bytes of the longest transaction that a leader proposes. A write
	// that needs more gets BADARGUMENTS. The default is what an Apache server reads by default.
	MaxTxn int
	// Auth authenticates clients and checks ACLs; nil means [auth.Default].
	Auth *auth.Policy
	// EagerACL checks ACLs before a write is sent to the leader, which checks them again
	// (enableEagerACLCheck).
	EagerACL bool
	// ContainerCheck is the interval at which the leader removes empty containers and
	// expired TTL znodes (znode.container.checkIntervalMs); 0 means never.
	ContainerCheck time.Duration
	// ContainerMaxNeverUsed is how long a container that never had a child is kept
	// (znode.container.maxNeverUsedIntervalMs); 0 means for ever.
	ContainerMaxNeverUsed time.Duration
	// ContainersPerMinute limits how many of these znodes are removed in a minute
	// (znode.container.maxPerMinute); 0 means no limit.
	ContainersPerMinute int
	// NoClosePaths omits the list of ephemerals from closeSession transactions
	// (closeSessionTxn.enabled=false).
	NoClosePaths bool
	// Reconfigure returns the text of the membership that a reconfig request asks for.
	// present is the text of the current membership, version the version of the new one.
	// Its errors are a [proto.Code], or are answered with BADARGUMENTS. Nil means
	// reconfigEnabled=false.
	Reconfigure func(present string, r proto.ReconfigRequest, version int64) (string, error)
	// Standalone means that there is no ensemble to reconfigure.
	Standalone bool
	// LeaderIdle refuses clients while this server leads (leaderServes=no).
	LeaderIdle bool
	// Audit receives the changes that clients make (audit.enable); nil disables it.
	// AuditUser is the user that it shows for changes by the server itself.
	Audit     *audit.Log
	AuditUser string
	// Metrics receives all counters and measurements; nil discards them.
	Metrics *metrics.Metrics
	// Logger receives the messages for operators.
	Logger *slog.Logger
	// Tuning is nil except in the tests of this module.
	Tuning *tuning.Limits

	// LargeRequests replaces the limit for large requests in RequestThrottle.
	//
	// Deprecated: use LargeThreshold and LargeMaxBytes of RequestThrottle.
	LargeRequests LargeRequests
	// Copied is the former name of CopiedFrom.
	//
	// Deprecated: use CopiedFrom.
	Copied *zab.Sid
	// Unfit is the former name of OnWrongDigests.
	//
	// Deprecated: use OnWrongDigests.
	Unfit func(*DigestMismatchError)
}
