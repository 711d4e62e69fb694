package effect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Votes says how much each voter counts. With the zero value, a quorum is a majority.
type Votes struct{ groups, weights map[zab.Sid]int64 }

// VotesOf reads the keys group.N and weight.N. It ignores invalid ones, with which no server starts.
func VotesOf(settings inventory.Config) Votes {
	v := Votes{make(map[zab.Sid]int64), make(map[zab.Sid]int64)}
	for _, s := range settings {
		kind, suffix, _ := strings.Cut(s.Key, ".")
		number, err := strconv.ParseInt(suffix, 10, 64)
		if err != nil {
			continue
		}
		for word := range strings.SplitSeq(s.Value, ":") {
			switch value, err := strconv.ParseInt(strings.TrimSpace(word), 10, 64); {
			case err != nil:
			case kind == "group":
				v.groups[zab.Sid(value)] = number
			case kind == "weight":
				v.weights[zab.Sid(number)] = value
			}
		}
	}
	return v
}

func (v Votes) weighted() bool { return len(v.groups) > 0 }

// QuorumWithout reports whether the voters have a quorum while some are absent, by the rule of the servers.
func (v Votes) QuorumWithout(voters, absent []int) bool {
	e := zab.Ensemble{Groups: v.groups, Weights: v.weights}
	for _, id := range voters {
		e.Voters = append(e.Voters, zab.Sid(id))
	}
	return e.HasQuorum(func(id zab.Sid) bool { return !slices.Contains(absent, int(id)) })
}
