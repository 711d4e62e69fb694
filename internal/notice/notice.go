// Package notice lets servers that zkctl recover has given up learn that, so that they stop serving the old data.
//
// A server of the recovered ensemble has a [Sender], and each member has a [Receiver]. Notices travel over the election port, after
// the same TLS handshake and login as votes. A server obeys only if it has the ensemble id and the history that the notice names,
// and if its [Outages] show that it did not serve when the recovery was made, and that the source of the recovery has not voted
// with the old history since. If it has served since, it also needs to know that no quorum served then. Otherwise the recovery may
// have been a rehearsal on a copy, and both sides only report that there are two histories. They do so too after an operator has
// revoked the recovery.
package notice

import (
	"bytes"
	"encoding/json"
	"time"
)

// A Notice says that a recovery has given up a server.
type Notice struct {
	Ensemble string        `json:"ensemble"`
	History  uint64        `json:"history"`
	ID       int           `json:"id"`
	Age      time.Duration `json:"age"`  // of the recovery; the two hosts need not have the same time
	Stop     bool          `json:"stop"` // as far as the sender knows, no server has served meanwhile
	Asks     bool          `json:"asks"` // the sender waits for an [Answer]

	Source *int  `json:"source,omitempty"`     // see givenup.Entry
	Zxid   int64 `json:"zxid,string,omitzero"` // the sender's last one
	Down   []int `json:"down"`                 // the servers that have answered WasDown; nil from 0.5.0
}

// An Answer is what a [Sender] has learned about a server.
type Answer int

// The answers. A Receiver sends Stranger, WasDown, Served or Unproven.
const (
	Silent   Answer = iota // it cannot be reached, or has no leader and knows no notices
	Stranger               // it has another ensemble id or history
	WasDown                // it did not serve when the recovery was made
	Served                 // it did, cannot tell, or has another reason to go on
	Ignores                // it has the old history and a leader, and its release knows no notices
	Unproven               // it was down and has served since, and those who are not known to have been down are a quorum
)

// head begins a frame. To Apache's servers and earlier releases it is a notification with an unknown state, which they ignore.
const head = "zkgu\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" +
	"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"

// Frame returns the content of a frame on the election port.
func Frame[T Notice | Answer](message T) []byte {
	text, _ := json.Marshal(message) // both types always have a JSON form
	return append([]byte(head), text...)
}

// Parse is the reverse of [Frame]. ok is false if the frame has something else.
func Parse[T Notice | Answer](frame []byte) (message T, ok bool) {
	text, ok := bytes.CutPrefix(frame, []byte(head))
	return message, ok && json.Unmarshal(text, &message) == nil
}
