package takeover

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// elsewhere reports whether a key is compared on its own, or has a replacement in the inventory.
func elsewhere(key string) bool {
	return slices.Contains([]string{"dataDir", "dataLogDir", "dynamicConfigFile", "peerType", "clientPort"}, key) ||
		strings.HasPrefix(key, "server.") || strings.HasPrefix(key, "autopurge.")
}

// harm returns how data is lost if a server starts with another value for a key, or "".
func harm(key string) string {
	switch {
	case strings.HasPrefix(key, "group."), strings.HasPrefix(key, "weight."):
		return "the servers would count their votes in different ways"
	case key == "extendedTypesEnabled", key == "emulate353TTLNodes":
		return "znodes with a TTL would be lost"
	}
	return ""
}

// settingsOf returns the settings of the old server that the new one would not have.
func (c comparison) settingsOf(old Config) []Difference {
	data, _ := old.Dirs()
	self, _ := ownLine(old.Members(), c.dir(data))
	var out []Difference
	port, _ := strconv.Atoi(old.Get("clientPort"))
	if port = cmp.Or(port, self.ClientPort); port != 0 && (port != c.Server.Ports.Client || c.Server.Ports.OnlySecure()) {
		out = append(out, warn(set(c.Server, fmt.Sprintf("ports: {client: %d}", port)), "clients connect to port %d according to %s, but the new server would not listen there", port, old.File))
	}
	if host := self.ClientHost; host != "" && old.Get("clientPortAddress") == "" && !slices.ContainsFunc(c.resolve(host), netip.Addr.IsUnspecified) {
		old.Properties = append(slices.Clone(old.Properties), config.Property{Key: "clientPortAddress", Value: host})
	}

	// Both servers are checked for faults elsewhere. The valid settings are enough here.
	was, _, _ := config.Parse(old.File, bytes.NewReader(text(old.Properties)), config.Source{Name: "-D", Java: true, Properties: old.Flags})
	now, _, _ := config.Parse(c.Server.ConfigFile(), bytes.NewReader(c.ZooCfg))
	wanted := make(map[string]config.Effective)
	for _, e := range now.Explain() {
		wanted[e.Key] = e
	}
	var dropped, lines []string
	anySecret := false
	for _, e := range was.Explain() {
		_, given := was.Raw[e.Key]
		hidden := secret.In(e.Key, was.Raw[e.Key])
		same := e.Value == wanted[e.Key].Value && (!hidden || was.Raw[e.Key] == now.Raw[e.Key])
		if same || e.Note != "" || elsewhere(e.Key) || !given && harm(e.Key) == "" {
			continue
		}
		value := cmp.Or(was.Raw[e.Key], e.Value)
		if hidden {
			value, anySecret = "SECRET", true
		}
		line := e.Key + ": " + scalar(value)
		switch {
		case harm(e.Key) == "":
			dropped, lines = append(dropped, e.Key), append(lines, line)
		case e.Value != "false":
			out = append(out, refuse(addConfig(line), "%s has %s=%s, and the inventory does not: %s", old.File, e.Key, value, harm(e.Key)))
		}
	}
	if len(dropped) > 0 {
		do := addConfig(lines...)
		if anySecret {
			do += ", with the old values in place of SECRET"
		}
		out = append(out, warn(do, "the inventory drops or changes settings of the old server (%s and its -D options): %s", old.File, strings.Join(dropped, ", ")))
	}
	return out
}

func addConfig(lines ...string) string {
	return fmt.Sprintf(`set "config: {%s}" in the inventory`, strings.Join(lines, ", "))
}

// text returns properties as a zoo.cfg that names no dynamic file, so that the parser opens none.
func text(properties []config.Property) []byte {
	var b bytes.Buffer
	escape := func(s string) {
		for _, unit := range utf16.Encode([]rune(strings.TrimSpace(s))) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	for _, p := range properties {
		if key := strings.TrimSpace(p.Key); key != "dynamicConfigFile" {
			escape(key)
			b.WriteByte('=')
			escape(p.Value)
			b.WriteByte('\n')
		}
	}
	return b.Bytes()
}
