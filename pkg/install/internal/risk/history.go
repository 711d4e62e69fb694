package risk

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Displacing returns the servers that still have the history from before a recovery, and one with the newer history, which
// they could outvote. hasDropped reports whether a server has taken an id out of its member list.
func Displacing(facts []safety.Server, hasDropped func(server string, id int) bool) (kept safety.Server, old []string) {
	for _, kept := range facts {
		for _, f := range facts {
			known := kept.History != 0 || kept.InMemory && f.Serves // the number is gone with the files
			if known && f.History != 0 && f.History != kept.History && f.Zxid < kept.Zxid && hasDropped(kept.Name, f.ID) {
				old = append(old, f.Name)
			}
		}
		if len(old) > 0 {
			return kept, old
		}
	}
	return safety.Server{}, nil
}

// GivenUp refuses to add the servers of [Displacing] again.
func GivenUp(facts []safety.Server, hasDropped func(server string, id int) bool) safety.Answer {
	kept, old := Displacing(facts, hasDropped)
	if len(old) == 0 {
		return safety.Answer{}
	}
	return safety.Answer{
		Why: fmt.Sprintf("the data of %s were given up, and %s has a newer history, which they could displace", humanize.List(old), kept.Name),
		Do: "while " + kept.Name + " serves, run zkctl install --revert, which sets the old data aside; or by hand: zkctl stop --revert --only " + strings.Join(old, " --only ") +
			", then zkctl server rejoin --force --yes --config ZOO.CFG on each of these hosts, and this command again (docs/disasters.md, If the lost hosts return)",
	}
}
