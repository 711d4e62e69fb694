package compare

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
)

// protection returns what is open if a server loses the old value of a key, or "".
func (o *oldServer) protection(key string) string {
	on := strings.EqualFold(o.Raw[key], "true")
	switch {
	case among(key, "sessionRequireClientSASLAuth enforce.auth.*") && requiredSchemes(o.Config) != nil:
		return "clients would need no login"
	case among(key, "quorum.auth.enableSasl quorum.auth.learnerRequireSasl quorum.auth.serverRequireSasl") && on:
		return "servers would not log in to each other"
	case key == "sslQuorum" && on:
		return "servers would talk without TLS"
	case key == "secureClientPort" && o.SecureClientPort != 0, key == "client.portUnification" && on:
		return "clients could not use TLS"
	case among(key, "admin.forceHttps admin.needClientAuth") && on:
		return "the AdminServer would be open"
	case key == "metricsProvider.httpsPort" && o.MetricsTLS.Enabled:
		return "metrics would be served without TLS"
	case among(key, "ssl.server.trustStore.location ssl.quorum.server.trustStore.location") && o.Raw[key] != "":
		return "certificates of other authorities would be accepted"
	case among(key, "ssl.crl ssl.ocsp ssl.quorum.crl ssl.quorum.ocsp") && on:
		return "revoked certificates would be accepted"
	case key == jaasKey:
		return "nobody could log in with SASL"
	}
	return ""
}

// losses collects the settings that are lost in the same way.
type losses struct {
	keys, lines, reasons []string
	secrets              bool
}

func (l *losses) add(o *oldServer, s Setting, reason string) {
	value := o.value(s.Key)
	if secret.In(s.Key, value) {
		value, l.secrets = "SECRET", true
	}
	l.keys, l.lines = append(l.keys, s.Key), append(l.lines, s.Key+": "+scalar(value))
	if reason != "" {
		l.reasons = lists.Add(l.reasons, reason)
	}
}

// describe returns one difference for all the settings, if there are any. It is a refusal if there are reasons against the loss.
func (l *losses) describe(old Config, otherwise string) []Difference {
	if len(l.keys) == 0 {
		return nil
	}
	do := fmt.Sprintf(`set "config: {%s}" in the inventory`, strings.Join(l.lines, ", "))
	if l.secrets {
		do += ", with the old values in place of SECRET"
	}
	d := warn(do+otherwise, "the inventory drops or changes settings of the old server (%s and its -D options): %s", old.File, strings.Join(l.keys, ", "))
	if d.Refuse = len(l.reasons) > 0; d.Refuse {
		d.What += "; " + strings.Join(l.reasons, ", and ")
	}
	return []Difference{d}
}

// settingsOf returns the settings of the old server that the new one would not have.
func (c comparison) settingsOf(old Config) []Difference {
	data, _ := old.Dirs()
	old.ID, _ = strconv.Atoi(c.dir(data).MyID)
	o, now := readOld(old, ""), readNew(c.ZooCfg)
	out := append(c.purgeOf(o, c.dir(data)), c.clientPortOf(o, old.File)...)
	var harmful, open, dropped losses
	for _, s := range o.settings(nil, now) {
		_, set := now.Raw[s.Key]
		protection := o.protection(s.Key)
		switch {
		case s.Fate == Kept || s.Fate == Meaningless || elsewhere(s.Key) || !s.ClientsNotice && s.Source != FromFile && s.Source != FromFlag:
		case s.Fate == Unsupported:
			out = append(out, o.unsupported(s, now))
		case harm(s.Key) != "" && s.Value != "false":
			harmful.add(o, s, harm(s.Key))
		case protection != "" && !set && !protects(now, s.Key):
			open.add(o, s, protection)
		case s.Source != FromDefault || o.wasIgnored(s.Key) || s.Key == "tickTime" && set:
			dropped.add(o, s, "")
		}
	}
	const onPurpose = "; to drop one on purpose, set it to false there, or remove it from the old server's files"
	return slices.Concat(out, harmful.describe(old, ""), open.describe(old, onPurpose), dropped.describe(old, ""))
}

// unsupported describes a setting that the new server cannot have. It is a refusal if that server would trust others.
func (o *oldServer) unsupported(s Setting, now newServer) Difference {
	d := warn("", "zkctl does not support %s=%s of the old server: %s", s.Key, s.Value, s.Note)
	_, set := now.Raw[s.Key]
	_, ofJava := o.java[s.Key]
	switch {
	case o.protection(s.Key) != "" && !set:
		d.Refuse, d.Do = true, fmt.Sprintf(`to go on without it, set "config: {%s: false}" in the inventory`, s.Key)
	case ofJava && o.unfollowed(now.Config, s.Key).Name == "": // the inventory replaces it
	case s.Key == "ssl.authProvider", o.unfollowed(o.Config, s.Key).Name != "":
		d.Refuse, d.Do = true, "to go on without it, remove it from the old server's files"
	}
	return d
}

// protects reports whether the new server has other keys for the protection that a key gave.
func protects(now newServer, key string) bool {
	return among(key, "sessionRequireClientSASLAuth enforce.auth.*") && requiredSchemes(now.Config) != nil ||
		among(key, "secureClientPort client.portUnification") && now.TLS.Enabled
}

// wasIgnored reports whether the old server had a line for a key, and ignored it.
func (o *oldServer) wasIgnored(key string) bool {
	return slices.ContainsFunc(o.lines, func(l line) bool { return l.ignored != "" && strings.TrimPrefix(l.name, "zookeeper.") == key })
}

func (c comparison) clientPortOf(o *oldServer, file string) []Difference {
	if port := o.ClientPort; port != 0 && (port != c.Server.Ports.Client || c.Server.Ports.OnlySecure()) {
		return []Difference{warn(set(c.Server, fmt.Sprintf("ports: {client: %d}", port)), "clients connect to port %d according to %s, but the new server would not listen there", port, file)}
	}
	return nil
}

// purgeOf warns of a purge that keeps fewer snapshots than the old one. A cleanup job shows in the number that it has left.
func (c comparison) purgeOf(o *oldServer, data Dir) []Difference {
	p := c.Server.Purge
	keep, key := p.Keep, "purge: {keep: %d}"
	if p.Enabled == nil || !*p.Enabled {
		now := readNew(c.ZooCfg)
		if now.PurgeInterval == 0 {
			return nil
		}
		keep, key = now.PurgeRetainCount, "config: {autopurge.snapRetainCount: %d}"
	}
	had, verb := data.SnapshotCount, "has"
	if o.PurgeInterval > 0 {
		had, verb = o.PurgeRetainCount, "keeps"
	}
	if keep >= had {
		return nil
	}
	return []Difference{warn(`set "`+fmt.Sprintf(key, had)+`" in the inventory, and remove the old server's cleanup job if it has one`,
		"the old server %s %d snapshots, but the purge of the inventory would delete all but %d", verb, had, keep)}
}
