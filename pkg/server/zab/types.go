package zab

import (
	"fmt"
	"math"
)

// Sid is a server's number, as in its myid file. Configured servers have numbers >= 0. The
// driver of a leader numbers anonymous observers -1, -2, ...
type Sid int64

// None means no server or no number. The vote of a server that may not vote has it as
// leader, zxid and peerEpoch (FastLeaderElection.java).
const None = math.MinInt64

// Zxid orders transactions: the epoch in the high 32 bits, a counter in the low
// ones (ZxidUtils.java). The counter of an epoch's first transaction is 1.
type Zxid int64

// maxCounter is the counter at which an epoch ends; no transaction has it.
const maxCounter = math.MaxUint32

// maxEpoch is the highest epoch a leader may have, so that zxids stay positive.
const maxEpoch = math.MaxInt32

// MakeZxid composes a zxid from an epoch (0 to 2^31-1) and a counter.
func MakeZxid(epoch int64, counter uint32) Zxid { return Zxid(epoch<<32 | int64(counter)) }

// Epoch returns the high 32 bits, keeping the sign.
func (z Zxid) Epoch() int64 { return int64(z) >> 32 }

// Counter returns the low 32 bits.
func (z Zxid) Counter() uint32 { return uint32(z) }

// String returns the zxid in hexadecimal, such as 0x100000002.
func (z Zxid) String() string { return fmt.Sprintf("%#x", uint64(z)) }

// precedes reports whether next can directly follow z: as the next counter of the same
// epoch, or as the first one of a later epoch.
func (z Zxid) precedes(next Zxid) bool {
	if next.Epoch() == z.Epoch() {
		return next.Counter() == z.Counter()+1 && next.Counter() != 0
	}
	return next.Epoch() > z.Epoch() && next.Counter() == 1
}

// Role is a peer's current role. The numbers are those of the state field of a notification
// (QuorumPeer.ServerState).
type Role uint8

// The roles.
const (
	Looking Role = iota
	Following
	Leading
	Observing
)

// String returns the role in lower case, as monitoring shows it.
func (r Role) String() string {
	return name(r, "looking", "following", "leading", "observing")
}

// Phase is a peer's place in the protocol (QuorumPeer.ZabState).
type Phase uint8

// The phases.
const (
	Election        Phase = iota // no leader known
	Discovery                    // a new epoch is being agreed on
	Synchronization              // histories are being made equal
	Broadcast                    // transactions flow
)

// String returns the phase in lower case, as monitoring shows it.
func (p Phase) String() string {
	return name(p, "election", "discovery", "synchronization", "broadcast")
}

// SyncMode is how a learner was brought up to date (QuorumPeer.SyncMode).
type SyncMode uint8

// The modes.
const (
	SyncNone  SyncMode = iota // not synchronized, or a leader
	SyncDiff                  // with the transactions that it lacked
	SyncTrunc                 // by removing transactions that the leader does not have
	SyncSnap                  // with a snapshot
)

// String returns the mode in lower case, as monitoring shows it.
func (m SyncMode) String() string { return name(m, "none", "diff", "trunc", "snap") }

// Kind is a packet's type. The numbers are internal; the driver maps them to those of the
// election port and the quorum port (Leader.java).
type Kind uint8

// The kinds, with their direction and the Packet fields they use besides From
// and To. Every packet but Notification belongs to a learner's link to its leader.
const (
	Notification Kind = iota // any to any: Vote, Role, Version
	FollowerInfo             // to the leader: Epoch (acceptedEpoch), Zxid (that epoch's)
	ObserverInfo             // the same from an observer
	LeaderInfo               // to a learner: Epoch (the new one), Zxid (that epoch's)
	AckEpoch                 // to the leader: Zxid (last logged), Epoch (currentEpoch, or -1)
	Diff                     // to a learner: Zxid; the transactions it lacks follow
	Trunc                    // to a learner: Zxid after which it must truncate
	Snap                     // to a learner: Zxid of the snapshot the driver streams
	NewLeader                // to a learner: Zxid (epoch, 0); it is in sync
	UpToDate                 // to a learner: it may serve
	Propose                  // to a follower: Zxid, Data
	Ack                      // to the leader: Zxid proposed, or (epoch, 0) for NewLeader and UpToDate
	Commit                   // to a follower: Zxid
	Inform                   // to an observer: Zxid, Data of a committed proposal
	Ping                     // both directions: last Zxid that the leader proposed
	// Sent when the membership changes (since 3.5): the Commit or Inform of the proposal
	// that changes it, with Leader, the leader from then on.
	CommitAndActivate
	InformAndActivate
	// Only between servers of this package. From a leader that hands over: Leader None asks
	// whether the learner knows of this, which it confirms with the same packet. Otherwise
	// Leader leads from then on, and Zxid ends the history of this leader. An answer and the
	// packet for the successor may have a Sender: see priority.go.
	HandOver
	// Only between servers that send an Identity, in both directions: Sender. From the leader,
	// Epoch is the version of its roster, and Zxid a number that it grants, or 0. From a learner,
	// Epoch is the version that it has stored, or 0.
	Record
)

// String returns the kind in the capitals of the protocol's documents.
func (k Kind) String() string {
	return name(k, "NOTIFICATION", "FOLLOWERINFO", "OBSERVERINFO", "LEADERINFO", "ACKEPOCH", "DIFF", "TRUNC", "SNAP",
		"NEWLEADER", "UPTODATE", "PROPOSAL", "ACK", "COMMIT", "INFORM", "PING", "COMMITANDACTIVATE", "INFORMANDACTIVATE", "HANDOVER", "RECORD")
}

// name returns the i-th of names, or the number when there is none.
func name[T ~uint8](i T, names ...string) string {
	if int(i) < len(names) {
		return names[i]
	}
	return fmt.Sprintf("%T(%d)", i, uint8(i))
}

// Vote proposes a leader.
type Vote struct {
	Leader    Sid
	Zxid      Zxid  // the leader's last logged zxid
	PeerEpoch int64 // the leader's currentEpoch; once it leads, its new epoch
	Round     int64 // electionEpoch: the election this vote was cast in
}

// Packet is a message between two servers.
type Packet struct {
	Kind     Kind
	From, To Sid
	Zxid     Zxid
	Epoch    int64    // see the kinds
	Data     []byte   // Propose and Inform: the transaction, opaque to this package
	Vote     Vote     // Notification
	Role     Role     // Notification: the sender's current role
	Version  int      // Notification: 0 from Apache 3.4 (40 byte form), 2 from 3.5 on
	Database uint64   // Notification, FollowerInfo, ObserverInfo, LeaderInfo: see Origin; 0 if not sent
	LeadsBy  Ensemble // Notification received from a leader: the ensemble whose votes it needs; without voters if not sent
	Leader   Sid      // CommitAndActivate, InformAndActivate, HandOver: the designated leader
	Log      *CatchUp // Snap: how the log can replace the snapshot; never sent
	// Unable is set by the driver for a received Trunc if the disk has no history that ends
	// at Zxid, so that a snapshot is needed. It is never sent.
	Unable bool
	// Members is a membership. In a Notification and in FollowerInfo it is the sender's
	// (the latter has only its Version), in LeaderInfo and NewLeader the leader's, in
	// Propose and Inform the one that the transaction makes, and in a received Snap the one
	// that the snapshot contains. It is nil if not sent.
	Members *Membership
	// Sender is in Notification, FollowerInfo, ObserverInfo, LeaderInfo and Record; nil if not sent.
	Sender *Identity
	// Source is set by the driver for a received Notification, FollowerInfo or ObserverInfo: the
	// host that it came from. It is only used for reports, and never sent.
	Source string
	// Elsewhere is set by the driver for the same kinds if the sender is not at the address of the member whose id it has.
	Elsewhere bool
}

// notificationVersion is the version of the notifications that this package sends.
const notificationVersion = 2

// Proposal is a transaction with its place in the order. Data is opaque, shared
// and must not be changed.
type Proposal struct {
	Zxid    Zxid
	Data    []byte
	Members *Membership // the membership that it makes; nil for all but reconfig transactions
}

// Epochs are the two epochs that a peer keeps on disk.
type Epochs struct {
	Accepted int64 // acceptedEpoch: the peer joins no leader of a lower epoch
	Current  int64 // currentEpoch: the epoch whose leader's history this peer took over last
}
