package adoption

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// settingsOf returns the settings that zkctl's server keeps, and a line for each of the others.
func settingsOf(in oldinstall.Installation) (kept inventory.Config, dropped []string) {
	var text bytes.Buffer
	for _, p := range in.Properties {
		if p.Key != "dynamicConfigFile" {
			fmt.Fprintf(&text, "%s=%s\n", p.Key, strings.ReplaceAll(p.Value, `\`, `\\`))
		}
	}
	was, _, _ := config.Parse(in.ConfigFile, &text, config.Source{Name: "-D", Java: true, Properties: in.Flags})
	for _, e := range was.Explain() {
		if value, given := was.Raw[e.Key]; e.Note != "" {
			dropped = append(dropped, e.Key+": "+e.Note)
		} else if given {
			kept = append(kept, inventory.Setting{Key: e.Key, Value: value})
		}
	}
	return kept, dropped
}
