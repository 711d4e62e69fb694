package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Errors that servers return. Test for them with [errors.Is].
const (
	ErrNoNode              = proto.ErrNoNode              // the znode does not exist, or its parent, for a new one
	ErrNodeExists          = proto.ErrNodeExists          // the znode exists already
	ErrNoAuth              = proto.ErrNoAuth              // the ACL does not permit it
	ErrBadVersion          = proto.ErrBadVersion          // the znode has another version than the one given
	ErrNotEmpty            = proto.ErrNotEmpty            // the znode to delete has children
	ErrNoChildrenEphemeral = proto.ErrNoChildrenEphemeral // an ephemeral znode cannot have children
	ErrInvalidACL          = proto.ErrInvalidACL          // the ACL is empty, or has an identity that the server refuses
	ErrBadArguments        = proto.ErrBadArguments        // the path or another argument is invalid
	ErrQuotaExceeded       = proto.ErrQuotaExceeded       // a hard quota does not allow it
	ErrSystem              = proto.ErrSystem              // the server cannot do it; for a write, a zkctl leader is usually at its memory limit
	ErrNotReadOnly         = proto.ErrNotReadOnly         // the server has no quorum and serves only reads
	ErrUnimplemented       = proto.ErrUnimplemented       // the server does not know the operation, or does not allow it
	ErrNoWatcher           = proto.ErrNoWatcher           // there is no such watch
	ErrAuthFailed          = proto.ErrAuthFailed          // the server refused the credentials
	ErrLoginRequired       = proto.ErrRequireSASL         // the server serves only clients that have logged in
	ErrSessionExpired      = proto.ErrSessionExpired      // the session has ended, with its ephemerals and watches
	ErrReconfigDisabled    = proto.ErrReconfigDisabled    // the servers have reconfigEnabled=false
	ErrReconfigInProgress  = proto.ErrReconfigInProgress  // another change of the members is under way
	ErrNewConfigNoQuorum   = proto.ErrNewConfigNoQuorum   // too few of the new members follow the leader
	ErrThrottled           = proto.ErrThrottled           // the server had too many requests
)

var (
	// ErrClosed is returned after [Client.Close].
	ErrClosed = errors.New("the client is closed")
	// ErrNotConnected is wrapped when a request was not sent because no server accepted a connection in time.
	ErrNotConnected = errors.New("no connection to a server")
	// ErrConnectionLost is wrapped when the connection was lost after a write was sent.
	ErrConnectionLost = errors.New("the connection was lost")
	// ErrTooLarge is wrapped in addition if the request was larger than servers accept by default.
	ErrTooLarge = errors.New("the request is probably too large")
	// ErrReplyTooLarge is wrapped if an answer is larger than [Config.MaxReply], or if the connections keep ending within
	// one above [DefaultMaxReply]. Test for it first: as for all lost answers, [ErrConnectionLost] is wrapped too.
	ErrReplyTooLarge = errors.New("the answer is too large")
	// ErrMaybeWritten is true for the errors of writes whose result is unknown: the request was sent, but no answer came.
	// The change may have been made, or may still be made. Read the znode to find out.
	ErrMaybeWritten = errors.New("the write may have happened")
)

// Error is the error of a request.
type Error struct {
	Op    string // the operation, such as "create"
	Path  string // of the znode, as the caller knows it; may be empty
	Err   error  // the cause: one of the errors of this package, or that of the context
	Maybe bool   // the write may have happened, see [ErrMaybeWritten]
}

// Error returns one line, such as "set /a: bad version".
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Op)
	if e.Path != "" {
		fmt.Fprintf(&b, " %s", e.Path)
	}
	fmt.Fprintf(&b, ": %v", e.Err)
	if e.Maybe {
		fmt.Fprintf(&b, " (%v)", ErrMaybeWritten)
	}
	return b.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is [ErrMaybeWritten] and the write may have happened. [errors.Is] also examines the cause.
func (e *Error) Is(target error) bool { return e.Maybe && target == ErrMaybeWritten }
