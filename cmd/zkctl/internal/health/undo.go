package health

import (
	"fmt"
	"io"
	"time"
)

// undoSince returns the earliest time whose state one of the servers has on disk. It is zero if none tells.
func (s *Survey) undoSince() (since time.Time) {
	for _, m := range s.Members {
		if !m.UndoSince.IsZero() && (since.IsZero() || m.UndoSince.Before(since)) {
			since = m.UndoSince
		}
	}
	return since
}

// WriteUndoReach prints how far back znode restore can go, if that is known.
func WriteUndoReach(w io.Writer, prefix string, since time.Time) {
	if !since.IsZero() {
		fmt.Fprintf(w, "%sundo reaches back to %s\n", prefix, ago(since))
	}
}
