// Package reach says how far back the files of the servers let zkctl znode log and znode restore go.
package reach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
)

// The keys in the answer to envi.
const (
	Key          = "zkctl.undo.since"     // the result of [Start] for this server alone, in RFC 3339
	StretchesKey = "zkctl.undo.stretches" // see [Format]
)

// A Stretch is a part of the history that one server has without a gap: a snapshot, and the logs that follow it. A
// server begins another one when its leader sends it a snapshot.
type Stretch struct {
	First int64     `json:"first"` // the zxid of the snapshot
	Last  int64     `json:"last"`
	Since time.Time `json:"since"` // the first whole second after the snapshot was complete
}

// Start returns the time from which on the stretches of some servers together have all of the history, or zero.
func Start(stretches []Stretch) (since time.Time) {
	var first int64
	for i, s := range slices.SortedFunc(slices.Values(stretches), func(a, b Stretch) int { return cmp.Compare(b.Last, a.Last) }) {
		if i == 0 {
			first, since = s.First, s.Since
		}
		if s.Last < first {
			break
		}
		if first = min(first, s.First); s.Since.Before(since) {
			since = s.Since
		}
	}
	return since
}

// Format returns the stretches as words such as 0x100000002-0x200000007@1767225600.
func Format(stretches []Stretch) string {
	return strings.Join(lists.Map(stretches, func(s Stretch) string { return fmt.Sprintf("%#x-%#x@%d", s.First, s.Last, s.Since.Unix()) }), " ")
}

// Parse returns the stretches in a result of Format, or none if it is something else.
func Parse(text string) (stretches []Stretch) {
	for word := range strings.FieldsSeq(text) {
		var s Stretch
		var seconds int64
		if _, err := fmt.Sscanf(word, "0x%x-0x%x@%d", &s.First, &s.Last, &seconds); err != nil {
			return nil
		}
		s.Since = time.Unix(seconds, 0).UTC()
		stretches = append(stretches, s)
	}
	return stretches
}
