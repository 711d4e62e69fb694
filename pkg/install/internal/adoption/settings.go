package adoption

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
)

// secrets returns the keys that are kept, but not printed.
func secrets(m *member) []string {
	var out []string
	for _, s := range m.in.Kept() {
		if secret.In(s.Key, s.Value) {
			out = append(out, s.Key)
		}
	}
	return out
}

// lost returns a line for each reason why settings of a server have a fate, with their keys.
func lost(in oldinstall.Installation, fate takeover.Fate) []string {
	var notes []string
	keys := make(map[string][]string)
	for _, s := range takeover.Settings(in.Config(), in.JVM, in.Version, nil) { // these fates do not depend on the new zoo.cfg
		if s.Fate != fate || slices.Contains(keys[s.Note], s.Key) {
			continue
		}
		if keys[s.Note] == nil {
			notes = append(notes, s.Note)
		}
		keys[s.Note] = append(keys[s.Note], s.Key)
	}
	for i, note := range notes {
		notes[i] = strings.Join(keys[note], ", ") + ": " + note
	}
	return notes
}
