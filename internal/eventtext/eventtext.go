// Package eventtext is the only reader of the sentences in a server's record of events. All releases write the cause of an
// event only as text, so servers must keep the words that it looks for.
package eventtext

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A Reason is the kind of an event's cause.
type Reason int

// The reasons on which decisions depend.
const (
	Other          Reason = iota
	HandedOver            // the leader gave its role to another server
	MembersChanged        // a new member list needs another leader
	LostContact           // a quorum has left a silent leader
	Crashed               // the run before a start was killed or crashed
	Rebooted              // that run ended with its host
)

// ReasonOf returns the reason of an event.
func ReasonOf(e events.Event) Reason {
	switch {
	case e.Kind == events.Start && strings.HasPrefix(e.Cause, "the host "):
		return Rebooted
	case e.Kind == events.Start && e.Cause != "":
		return Crashed
	case e.Cause == zab.HandedOver:
		return HandedOver
	case e.Cause == zab.MembersChanged:
		return MembersChanged
	case strings.HasPrefix(e.Cause, "a quorum lost contact"):
		return LostContact
	}
	return Other
}

var serverNumber = regexp.MustCompile(`\bserver \d+\b`)

// Named replaces "server 3" in a text with the name of that server, unless name returns "".
func Named(text string, name func(id int64) string) string {
	return serverNumber.ReplaceAllStringFunc(text, func(found string) string {
		id, err := strconv.ParseInt(strings.TrimPrefix(found, "server "), 10, 64)
		if err != nil {
			return found
		}
		return cmp.Or(name(id), found)
	})
}
