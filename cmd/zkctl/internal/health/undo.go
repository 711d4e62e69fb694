package health

import (
	"fmt"
	"io"
	"time"

	"github.com/zkctl/zkctl/internal/wire/reach"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// undoSince returns the time from which on the servers that serve have all of the history together. It is zero if none
// tells where its gaps are.
func (s *Survey) undoSince() time.Time {
	var stretches []reach.Stretch
	for _, m := range s.Members {
		if m.State == fourletter.Serving && !m.ReadOnly {
			stretches = append(stretches, m.Stretches...)
		}
	}
	return reach.Start(stretches)
}

// WriteUndoReach prints how far back znode restore can go, if that is known.
func WriteUndoReach(w io.Writer, prefix string, since time.Time) {
	if !since.IsZero() {
		fmt.Fprintf(w, "%sundo reaches back to %s\n", prefix, ago(since))
	}
}
