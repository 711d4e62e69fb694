package adoption

import (
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
)

// settingsOf returns the settings that zkctl's server keeps, and lines that name the others.
func settingsOf(in oldinstall.Installation) (kept inventory.Config, dropped []string) {
	for _, p := range takeover.Keep(in.Config(), in.Version) {
		kept = append(kept, inventory.Setting{Key: p.Key, Value: p.Value})
	}
	var notes []string
	keys := make(map[string]string)
	for _, s := range takeover.Settings(in.Config(), in.JVM, in.Version, nil) {
		switch {
		case s.Fate != takeover.Meaningless && s.Fate != takeover.Unsupported:
		case slices.Contains(notes, s.Note):
			keys[s.Note] += ", " + s.Key
		default:
			notes, keys[s.Note] = append(notes, s.Note), s.Key
		}
	}
	for _, note := range notes {
		dropped = append(dropped, keys[note]+": "+note)
	}
	return kept, dropped
}
