package quorum

import (
	"io"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Machine is the replicated state machine: the tree and the requests that change it.
// Package pipeline implements it, both for an ensemble ([Peer]) and for a standalone server
// ([Standalone]).
//
// Unless a method says otherwise, it is called from one goroutine, the peer's loop, and
// must return without waiting for the network or the disk.
type Machine interface {
	// Commit passes on the next committed proposals, in zxid order and each exactly once.
	// The machine applies them in the background.
	Commit([]zab.Proposal)

	// Snapshot returns the state after everything passed to Commit. If that is not
	// applied yet, the methods of the result wait for it. They are called from the goroutine
	// of a learner's connection, while the machine continues.
	Snapshot() (Snapshot, error)

	// Receive reads a snapshot stream (session table, ACL table and znodes, as in a SNAP)
	// without using it yet. It is called from the goroutine of the leader's connection and
	// may block. It must not read beyond the stream's end. The reader is a *bufio.Reader,
	// so small reads are cheap. If the Staged is an io.Closer, it is closed when it will
	// not be installed.
	Receive(io.Reader) (Staged, error)

	// MembersIn returns the text of the membership in a received snapshot
	// (/zookeeper/config), with its version; "" if there is none.
	MembersIn(Staged) string

	// Install makes a received snapshot the state and the base of the log, at zxid, and
	// returns when that is durable. It is called from the disk goroutine and may block.
	// Commit is not called meanwhile, but earlier proposals may not be applied yet.
	Install(s Staged, zxid zab.Zxid) error

	// Truncate cuts the log after zxid and rebuilds the state from the disk. It is called
	// like Install.
	Truncate(zxid zab.Zxid) error

	// CanTruncate reports whether Truncate would end at exactly zxid. It is called from the
	// goroutine of the leader's connection, before anything from that leader is logged, and
	// may block.
	CanTruncate(zxid zab.Zxid) bool

	// Term sets the server's role from now on. While the server neither serves nor is
	// read-only, it sends nothing to clients and submits no requests.
	Term(Term)

	// Request handles a client's write or sync that was forwarded by the learner from;
	// called on the leader only.
	Request(from zab.Sid, r Request)

	// Revalidate reports whether a session that a client presents to the learner from is
	// alive, and if so makes that learner its owner; called on the leader only.
	Revalidate(from zab.Sid, session int64, timeout int32) bool

	// Touch handles the sessions that a learner reports as used; called on the leader only.
	Touch(from zab.Sid, sessions []Touch)

	// Touched returns the sessions that clients of this learner have used since the last
	// call.
	Touched() []Touch

	// Revalidated is the leader's answer to [Peer.Revalidate]; on a learner.
	Revalidated(session int64, valid bool)

	// Synced is the leader's answer to the oldest sync that this learner forwarded:
	// everything committed before that sync has been passed to Commit.
	Synced()
}

// Snapshot is the replicated state at one zxid, to be sent to a learner.
type Snapshot interface {
	// Zxid is the last transaction in it.
	Zxid() int64
	// WriteTo writes the stream that [Machine.Receive] reads.
	io.WriterTo
}

// Staged is a received snapshot that is not yet in use.
type Staged any

// Term is a role and its parameters.
type Term struct {
	zab.RoleChange
	// Next is the zxid of the machine's first proposal. It is set while the server leads
	// and serves.
	Next zab.Zxid
	// ReadOnly lets a server that is looking for a leader serve clients that only read.
	// Commit is not called, and there is no leader.
	ReadOnly bool
	// OwnersByLink means that the leader may be one of Apache ZooKeeper. For that, the owner of a
	// session is a link, so a learner that joins again owns none.
	OwnersByLink bool
	// Heartbeat is how often [Config.Contact] is called while all is well; 0 if that is not certain.
	Heartbeat time.Duration
	// Stalled means that the disk hangs, so the server will not serve again soon.
	Stalled bool
}

// Request is a client's write or sync on its way to the leader (QuorumPacket
// of type REQUEST).
type Request struct {
	Session int64
	Cxid    int32
	Op      proto.Op
	Body    []byte     // the request's record without its header
	Auth    []proto.ID // who the client is; nil for createSession
}

// Touch reports that a session was used; Timeout is its timeout in ms.
type Touch struct {
	Session int64
	Timeout int32
}

// Log makes proposals and epochs durable. Its methods are called from one
// goroutine. After an error the server stops: nothing is acknowledged again.
type Log interface {
	Append([]zab.Proposal) error
	Sync() error // returns when everything appended is on disk
	WriteEpochs(zab.Epochs) error
}

// Consensus replicates the transactions of the machine, and decides their order. [Peer]
// does so with the other servers of an ensemble, [Standalone] alone. Methods are safe for
// concurrent use and do not wait, except for CheckReconfig.
type Consensus interface {
	// Propose proposes the next transactions of this term. The machine numbers them from
	// Term.Next on, without a gap. Transactions of an earlier term are dropped; the machine
	// is informed of each new term.
	Propose(epoch int64, ps []zab.Proposal)
	// Sync calls done, from the peer's loop, after everything proposed before has been
	// passed to Commit. It is the leader's part of a client's sync. If the term ends first,
	// done is dropped. If from is another server, the peer sends SYNC to it, and done may
	// be nil.
	Sync(epoch int64, from zab.Sid, done func())
	// CheckReconfig returns why the membership with that text cannot be proposed now in
	// this term, or nil. Errors: [zab.ErrReconfig], [zab.ErrNoQuorum], [zab.ErrNotLeader],
	// or an error in the text. It waits for the peer's loop, which must not wait for the
	// caller.
	CheckReconfig(epoch int64, text string) error
	// Forward sends a client's write or sync to the leader. If the link is gone, the
	// request is dropped, since the term ends then.
	Forward(Request)
	// Revalidate asks the leader about a session.
	Revalidate(session int64, timeout int32)
}
