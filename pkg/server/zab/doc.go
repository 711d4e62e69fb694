// Package zab is ZooKeeper's atomic broadcast as a state machine: leader
// election, discovery, synchronisation and broadcast, as Apache ZooKeeper 3.4 to
// 3.9 perform them, with no goroutine, clock, socket or file. It depends on
// nothing but a few packages of the standard library, so other programs can use it
// without the rest of the server.
//
// # How it is driven
//
// A [Peer] is one server's part in the protocol. Its caller, the driver, owns
// time, network and disk. It reports events to the peer:
//
//	Tick()          a fixed period has passed
//	Step(packet)    a packet from another server arrived
//	LinkUp(sid)     the connection that was dialed to the leader is established
//	LinkDown(sid)   the connection to the leader, or to a learner, is gone
//	Heard(sid)      there was activity on the link other than packets
//	Durable(mark)   the disk work of all Readys up to mark is done
//	Propose(p)      (leader) order this transaction
//
// and gets its work as a sequence of [Ready] values. The same
// inputs give the same Readys, so any run can be replayed. A packet that may only be sent
// after something is on disk (ACK, ACKEPOCH, LEADERINFO) is not in a Ready before
// Durable was called: the driver cannot send it too early. One sync of the disk
// can cover many Readys, and the driver need not wait for it
// before it processes the next one.
//
// A Peer is not safe for concurrent use.
//
// # Duties of the driver
//
//   - Collect Readys after every input, and process them in order.
//   - Pass on packets in the order sent, and only those of an open link. When a
//     learner's FOLLOWERINFO comes over a new link, close its former one without a
//     LinkDown and drop what is queued for it, then call Step.
//   - Call [Peer.Screen] before a connection replaces another one to the same id, so that a
//     second server with that id cannot evict the first.
//   - Report each broken link once by LinkDown, unless Hangup closed it. Hangup also
//     cancels a dial. Pass on a learner's first packet only while the role is Leading.
//   - Close a link whose packet Step refuses with [ErrCloseLink].
//   - After Truncate, do not use snapshots on disk that are newer than its zxid: while a
//     peer looks for a leader, its tree may contain transactions that must be removed later.
//   - Call Step with a Snap packet only when the whole snapshot has arrived, and
//     Heard while it arrives.
//
// # Reading order
//
//	types.go      the basic types: Zxid, Vote, Packet, Proposal, Epochs
//	quorum.go     which sets of servers are large enough
//	ready.go      Ready, and how work is collected for it
//	peer.go       Peer: inputs, roles, durability
//	history.go    the transactions a peer has; window.go: the newest of them
//	election.go   LOOKING: fast leader election
//	leader.go     LEADING: discovery, synchronisation, liveness
//	learner.go    the leader's view of one learner
//	membership.go the members of the ensemble, and how they change
//	empty.go      servers without a history: when they vote
//	origin.go     the ensemble that a history belongs to
//	incarnation.go two servers with one id; roster.go: the types; admission.go: the leader's part
//	unproven.go   learners that cannot name their history
//	former.go     member lists that an operator changes one server at a time
//	sync.go       how the leader brings a learner up to date; catchup.go: from its log
//	grace.go      a longer window around a change of the leader
//	broadcast.go  LEADING: proposals, acknowledgements, commits
//	handover.go   LEADING: another voter takes over
//	liveness.go   leaving a silent leader early; stall.go: a disk that hangs
//	candidates.go only a server that can lead stands for election
//	following.go  FOLLOWING and OBSERVING: joining; apply.go: proposals and commits
//
// # Differences from Apache ZooKeeper
//
// All of them are compatible on the wire.
//
//   - A vote on which every voter agrees is final at once; Apache waits another
//     200 ms although no better vote can come.
//   - A leader that has not yet served steps down as soon as the servers that elected it
//     are seen electing again, instead of waiting out initLimit.
//   - A leader whose epoch is below one that a voter has promised to another server steps down
//     for a higher epoch, if that voter has nothing that the leader lacks. In Apache the voter
//     stays outside until the leader fails.
//   - A server that no quorum can reach is not elected, see candidates.go.
//   - A leader can hand its role to another voter without an election, see handover.go.
//   - An empty server has no vote, and histories of different ensembles do not mix: see
//     empty.go and origin.go.
//   - A server that was replaced, or is a copy of another one, does not count: see incarnation.go.
//   - A learner receives uncommitted proposals after NEWLEADER, not before it, since
//     many Java learners lose those that they have at NEWLEADER (ZOOKEEPER-4394).
//   - An acknowledgement counts only for its connection. A learner that comes
//     back, and may have to truncate, must acknowledge again.
//   - A learner below the window is brought up to date from the transaction log only
//     if that is known to be complete and the leader's own, see [Walk].
//   - Promises of a new epoch need a quorum of a proposed membership as well as of the one
//     in force, and so do the servers that have its history. Apache counts promises only in
//     the latter, so that two leaders could be promised the same epoch.
//   - A learner receives a proposed membership like any other proposal. Apache's
//     leader sends it with NEWLEADER, and a late learner then acts on one that may never
//     be committed.
package zab
