package install

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A tlsLevel says how a server connects to the others. Servers work together if their levels differ by 1 at most, so an
// ensemble changes its level in steps, each with a restart of one server after another.
type tlsLevel int

const (
	tlsOff       tlsLevel = iota // without TLS
	tlsAccepted                  // without TLS, but it also accepts connections with TLS
	tlsPreferred                 // with TLS, but it also accepts connections without TLS
	tlsRequired                  // only with TLS
)

// tlsFound describes the TLS settings in the zoo.cfg of a host.
type tlsFound struct {
	level    tlsLevel
	settings inventory.Config // all except those of the level
	store    string           // key store for connections between the servers
	clients  string           // key store for clients
}

// settingsOf returns the settings of a zoo.cfg.
func settingsOf(props []config.Property) inventory.Config {
	var all inventory.Config
	for _, p := range props { // the last line with a key is valid
		key := strings.TrimPrefix(strings.TrimSpace(p.Key), "zookeeper.")
		all = all.With(inventory.Config{{Key: key, Value: strings.TrimSpace(p.Value)}})
	}
	return all
}

// readTLS reads the TLS settings of a zoo.cfg.
func readTLS(props []config.Property) tlsFound {
	all := settingsOf(props)
	on := func(key string) bool {
		value, _ := all.Get(key)
		return strings.EqualFold(value, "true")
	}
	var f tlsFound
	switch both := on("portUnification"); {
	case on("sslQuorum") && both:
		f.level = tlsPreferred
	case on("sslQuorum"):
		f.level = tlsRequired
	case both:
		f.level = tlsAccepted
	}
	for _, c := range all {
		if strings.HasPrefix(c.Key, "ssl.") || slices.Contains([]string{"secureClientPort", "secureClientPortAddress", "client.certReload", "sslQuorumReloadCertFiles"}, c.Key) {
			f.settings = append(f.settings, c)
		}
	}
	f.store, _ = f.settings.Get("ssl.quorum.keyStore.location")
	f.clients, _ = f.settings.Get("ssl.keyStore.location")
	return f
}

// storeOf returns the key store of a server with managed TLS.
func storeOf(v inventory.Server) string { return path.Join(v.ManagedTLSDir(), authority.StoreFile) }

// usesManaged reports whether a server uses the certificates of zkctl, with the zoo.cfg on its host.
func (h hostState) usesManaged() bool {
	return h.conf.tls.store != "" && h.conf.tls.store == storeOf(h.current)
}

// managedTLS reports whether the inventory says that zkctl creates the certificates.
func (s *Session) managedTLS() bool { return s.servers[0].TLS.IsManaged() }

// runningLevel returns the level with which a server runs, or with which it would start.
func (s *Session) runningLevel(v inventory.Server) tlsLevel {
	h := s.found[v.Name]
	if h.runs && s.records[v.Name].Started != nil {
		return s.records[v.Name].TLS
	}
	return h.conf.tls.level
}

// planLevels sets the levels of the servers after this plan, and after each stage that follows it. If there is nothing to
// change, the current levels are the only ones. s.levels is nil if zkctl does not manage TLS.
func (s *Session) planLevels() {
	s.levels = nil
	managed := s.managedTLS()
	used := slices.ContainsFunc(s.servers, func(v inventory.Server) bool {
		return s.found[v.Name].usesManaged() || s.runningLevel(v) != tlsOff && s.records[v.Name].TLS != tlsOff
	})
	if !managed && !used {
		return
	}
	now, installed := make(map[string]tlsLevel), []tlsLevel{}
	for _, v := range s.servers {
		h, ok := s.found[v.Name]
		if !ok || h.conf.file == "" {
			continue
		}
		installed = append(installed, s.runningLevel(v))
		if h.runs || !s.chosen(v) { // the others start with the planned files
			now[v.Name] = s.runningLevel(v)
		}
	}
	end := map[bool]tlsLevel{true: tlsRequired, false: tlsOff}[managed]
	if len(s.away) > 0 && len(installed) > 0 { // it differs by 1 at most
		now[""] = clampLevel(slices.Max(installed) - 1)
		if !managed {
			now[""] = clampLevel(slices.Min(installed) + 1)
		}
	}
	for {
		next := s.nextLevels(now, end)
		if len(s.levels) > 0 && maps.Equal(next, now) {
			return
		}
		s.levels, now = append(s.levels, next), next
	}
}

// nextLevels returns the levels after the next stage on the way to end.
func (s *Session) nextLevels(now map[string]tlsLevel, end tlsLevel) map[string]tlsLevel {
	next, to := maps.Clone(now), end
	if levels := slices.Collect(maps.Values(now)); len(levels) > 0 && len(s.servers) > 1 {
		to = clampLevel(slices.Min(levels) + 1)
		if end == tlsOff {
			to = clampLevel(slices.Max(levels) - 1)
		}
	}
	for _, v := range s.servers {
		has, ok := now[v.Name]
		switch {
		case !s.chosen(v):
		case !ok:
			next[v.Name] = to
		case end == tlsOff:
			next[v.Name] = min(has, to)
		default:
			next[v.Name] = max(has, to)
		}
	}
	return next
}

func clampLevel(l tlsLevel) tlsLevel { return min(max(l, tlsOff), tlsRequired) }

// levelsComplete reports whether the plan leads to the end of the switch on all servers.
func (s *Session) levelsComplete() bool {
	if len(s.levels) == 0 {
		return true
	}
	end := map[bool]tlsLevel{true: tlsRequired, false: tlsOff}[s.managedTLS()]
	last := s.levels[len(s.levels)-1]
	return !slices.ContainsFunc(s.servers, func(v inventory.Server) bool {
		level, ok := last[v.Name]
		return ok && level != end
	})
}

// configAt returns the settings of a server for a stage of the plan.
func (s *Session) configAt(v inventory.Server, stage int) inventory.Config {
	if len(s.levels) == 0 {
		return v.Config
	}
	out, level := v.Config, s.levels[stage][v.Name]
	if !s.managedTLS() {
		if level == tlsOff {
			return out
		}
		out = out.With(s.found[v.Name].conf.tls.settings)
	}
	out = out.With(inventory.Config{{Key: "sslQuorum", Value: map[bool]string{true: "true", false: "false"}[level >= tlsPreferred]}})
	if level != tlsRequired {
		out = out.With(inventory.Config{{Key: "portUnification", Value: "true"}})
	}
	return out
}

// levelReason describes the restart of a server for a level.
func (s *Session) levelReason(level tlsLevel) string {
	if s.managedTLS() {
		return "TLS between the servers, step " + map[tlsLevel]string{
			tlsAccepted: "1 of 3: accept it", tlsPreferred: "2 of 3: connect with it", tlsRequired: "3 of 3: accept nothing else"}[level]
	}
	return "no TLS between the servers, step " + cmp.Or(map[tlsLevel]string{
		tlsPreferred: "1 of 3: accept connections without it", tlsAccepted: "2 of 3: connect without it"}[level], "3 of 3: remove it")
}
