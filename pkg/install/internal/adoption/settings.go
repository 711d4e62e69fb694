package adoption

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
)

// keptSettings returns the settings that zkctl's server keeps, with their secrets.
func keptSettings(in oldinstall.Installation) inventory.Config {
	var kept inventory.Config
	for _, p := range takeover.Keep(in.Config(), in.Version) {
		kept = append(kept, inventory.Setting{Key: p.Key, Value: p.Value})
	}
	return kept
}

// secrets returns the keys that are kept, but not printed.
func secrets(m *member) []string {
	var out []string
	for _, s := range keptSettings(m.in) {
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
