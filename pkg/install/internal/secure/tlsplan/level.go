// Package tlsplan decides, without I/O, in which stages TLS between the servers is switched on and off, when a server
// needs a new certificate, and whether the servers trust each other while their authority changes.
package tlsplan

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
)

// A Level says how a server connects to the others. Servers work together if their levels differ by 1 at most, so an
// ensemble changes its level in steps, each with a restart of one server after another.
type Level int

// The levels.
const (
	Off       Level = iota // without TLS
	Accepted               // without TLS, but it also accepts connections with TLS
	Preferred              // with TLS, but it also accepts connections without TLS
	Required               // only with TLS
)

// Found describes the TLS settings in the zoo.cfg of a host.
type Found struct {
	Level    Level
	Settings inventory.Config // all except those of the level
	Store    string           // key store for connections between the servers
	Clients  string           // key store for clients
}

// Read reads the TLS settings of a zoo.cfg.
func Read(all inventory.Config) Found {
	f := Found{Store: all.Value("ssl.quorum.keyStore.location"), Clients: all.Value("ssl.keyStore.location")}
	switch uses, both := all.Is("sslQuorum", "true"), all.Is("portUnification", "true"); {
	case uses && both:
		f.Level = Preferred
	case uses:
		f.Level = Required
	case both:
		f.Level = Accepted
	}
	f.Settings = lists.Filter(all, func(c inventory.Setting) bool {
		return strings.HasPrefix(c.Key, "ssl.") || slices.Contains([]string{"secureClientPort", "secureClientPortAddress", "client.certReload", "sslQuorumReloadCertFiles"}, c.Key)
	})
	return f
}

func clampLevel(l Level) Level { return min(max(l, Off), Required) }

// A Server is what [Plan] needs to know of a server.
type Server struct {
	Name      string
	Chosen    bool // the run may change it
	Installed bool // its host was reached, and has a zoo.cfg
	Runs      bool
	Level     Level // with which it runs, or with which it would start
}

// Stages has the levels of the servers by name: after the first restarts of a run, and after each stage that follows.
type Stages []map[string]Level

// goal returns the level at the end of the switch.
func goal(managed bool) Level {
	if managed {
		return Required
	}
	return Off
}

// Plan returns the stages that switch TLS on if managed is true, and off otherwise. If there is nothing to change, the current
// levels are the only stage. away tells that some hosts cannot be reached.
func Plan(servers []Server, managed, away bool) Stages {
	now, installed := make(map[string]Level), []Level{}
	for _, v := range servers {
		if !v.Installed {
			continue
		}
		installed = append(installed, v.Level)
		if v.Runs || !v.Chosen { // the others start with the planned files
			now[v.Name] = v.Level
		}
	}
	if away && len(installed) > 0 { // it differs by 1 at most
		now[""] = clampLevel(slices.Max(installed) - 1)
		if !managed {
			now[""] = clampLevel(slices.Min(installed) + 1)
		}
	}
	var stages Stages
	for {
		next := nextLevels(servers, now, goal(managed))
		if len(stages) > 0 && maps.Equal(next, now) {
			return stages
		}
		stages, now = append(stages, next), next
	}
}

// nextLevels returns the levels after the next stage on the way to end.
func nextLevels(servers []Server, now map[string]Level, end Level) map[string]Level {
	next, to := maps.Clone(now), end
	if levels := slices.Collect(maps.Values(now)); len(levels) > 0 && len(servers) > 1 {
		to = clampLevel(slices.Min(levels) + 1)
		if end == Off {
			to = clampLevel(slices.Max(levels) - 1)
		}
	}
	for _, v := range servers {
		has, ok := now[v.Name]
		switch {
		case !v.Chosen:
		case !ok:
			next[v.Name] = to
		case end == Off:
			next[v.Name] = min(has, to)
		default:
			next[v.Name] = max(has, to)
		}
	}
	return next
}

// Complete reports whether the stages lead to the end of the switch on all servers. No stages do.
func (s Stages) Complete(managed bool) bool {
	if len(s) == 0 {
		return true
	}
	for name, level := range s[len(s)-1] {
		if name != "" && level != goal(managed) { // "" stands for the hosts that cannot be reached
			return false
		}
	}
	return true
}

// Config returns the settings of a server at a level. wanted are those of the inventory. While TLS is switched off, the server
// keeps those that it has.
func Config(wanted inventory.Config, has Found, level Level, managed bool) inventory.Config {
	out := wanted
	if !managed {
		if level == Off {
			return out
		}
		out = out.With(has.Settings)
	}
	out = out.With(inventory.Config{{Key: "sslQuorum", Value: strconv.FormatBool(level >= Preferred)}})
	if level != Required {
		out = out.With(inventory.Config{{Key: "portUnification", Value: "true"}})
	}
	return out
}

// Reason describes the restart of a server for a level.
func Reason(level Level, managed bool) string {
	if managed {
		return "TLS between the servers, step " + map[Level]string{
			Accepted: "1 of 3: accept it", Preferred: "2 of 3: connect with it", Required: "3 of 3: accept nothing else"}[level]
	}
	return "no TLS between the servers, step " + cmp.Or(map[Level]string{
		Preferred: "1 of 3: accept connections without it", Accepted: "2 of 3: connect without it"}[level], "3 of 3: remove it")
}
