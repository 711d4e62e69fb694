package zab

import "errors"

// Errors that callers can test for with [errors.Is].
var (
	// ErrCloseLink means that a packet came over a link that the peer does not know, or no
	// longer wants: close it. Links that the peer knows are closed by Ready.Hangup.
	ErrCloseLink = errors.New("close the link")
	// ErrNotLeader is returned by Propose when the peer is not a serving leader.
	ErrNotLeader = errors.New("not an established leader")
	// ErrZxid is returned by Propose for a zxid other than NextZxid.
	ErrZxid = errors.New("not the next zxid")
	// ErrEpochFull is returned by Propose when the epoch's counter is used up. The peer has
	// stepped down; the next epoch starts again at 1.
	ErrEpochFull = errors.New("the epoch has no zxids left, a new one must be elected")
	// ErrReconfig rejects a membership that is invalid, or one that is proposed while
	// another change is in progress.
	ErrReconfig = errors.New("the membership cannot change now")
	// ErrNoQuorum rejects a membership of which no quorum is connected and in sync.
	ErrNoQuorum = errors.New("no quorum of the new membership is connected and in sync")
	// ErrSuccessor is returned by HandOver if no server, or not the given one, can take over.
	ErrSuccessor = errors.New("the leadership cannot be handed over")
	// ErrProtocol means that a packet violates the protocol: it is malformed, or its sender
	// must not send it at this time.
	ErrProtocol = errors.New("zab protocol violation")
	// ErrForeign means that a server has the history of another ensemble. Neither server
	// follows the other until an operator decides which history to keep.
	ErrForeign = errors.New("the history of another ensemble")
	// ErrDuplicate means that a server is refused because another one has its id.
	ErrDuplicate = errors.New("another server has its id")
	// ErrEpochs is returned by New when the epochs contradict each other or the log.
	ErrEpochs = errors.New("epoch files contradict the data")
)
