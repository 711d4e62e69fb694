package givenup

import "time"

// The files in the version-2 of a member's dataDir.
const (
	// ServedName says when the member did not serve, and has a [State].
	ServedName = "zkctl.served"
	// RevokeName is an empty file with which an operator revokes all earlier recoveries for this member. The server removes it.
	RevokeName = "zkctl.revoke"
)

// A State says whether a member is given up.
type State struct {
	GivenUp uint64 `json:"givenUp,string,omitempty"` // the number of the history that a recovery has given up
	Stop    Stop   `json:"stop,omitzero"`            // 0.5.0 does not record it
}

// A Stop is what both sides had when a member obeyed a notice.
type Stop struct {
	At        time.Time `json:"at"`
	Recovered time.Time `json:"recovered"`
	By        string    `json:"by"`            // the host that sent the notice
	Theirs    int64     `json:"theirs,string"` // its last zxid; 0 if it did not tell
	Own       int64     `json:"own,string"`
}

// Void is the cause of the condition two-histories on a member that knows that it is not given up: the recovery was revoked, or was
// made on a copy.
const Void = "recovery-void"
