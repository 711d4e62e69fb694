package compare

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Fate is what becomes of a setting of the old server.
type Fate string

// The fates of a setting.
const (
	Kept        Fate = "kept"
	Meaningless Fate = "meaningless" // the old server ignored it, or it tunes something that zkctl does not have
	Unsupported Fate = "unsupported"
	Changed     Fate = "changed" // zkctl supports it, and has another value
)

// The sources of a setting.
const (
	FromFile    = "zoo.cfg"
	FromMembers = "member list" // the server's own line
	FromFlag    = "-D"
	FromJVM     = "JVM"
	FromDefault = "default"
)

// A Setting is a setting of the old server, and what becomes of it. It has no secrets.
type Setting struct {
	Key           string `json:"key"` // as zkctl's zoo.cfg has it; as it was written, if it had no effect
	Value         string `json:"value"`
	Source        string `json:"source"`
	Fate          Fate   `json:"fate"`
	ClientsNotice bool   `json:"clients_notice"` // clients or the other servers would see a difference
	Note          string `json:"note"`           // never empty unless it is kept
}

// Line returns the entry of an inventory's config that keeps a changed setting, or "" if there is none to show.
func Line(s Setting) string {
	if s.Fate != Changed || s.Value == "" || elsewhere(s.Key) || s.Key == "secureClientPort" || strings.Contains(s.Value, secret.Masked) {
		return ""
	}
	return s.Key + ": " + scalar(s.Value)
}

// Settings compares an old server with zkctl's. It lists each key of zoo.cfg, each -D option, each other option of the JVM,
// and the defaults that differ. version is that of the old server, or "". zooCfg is the file of zkctl's server.
func Settings(old Config, jvm []string, version string, zooCfg []byte) []Setting {
	return readOld(old, version).settings(jvm, readNew(zooCfg))
}

// Keep returns the settings with which zkctl's server behaves as the old one, with their secrets. It leaves out those that
// have a place of their own in an inventory.
func Keep(old Config, version string) []config.Property {
	o := readOld(old, version)
	var out []config.Property
	for _, l := range o.lines {
		if _, lost := o.lost(l); !lost && l.source != FromMembers && !elsewhere(l.key) && o.value(l.key) != "" {
			out = append(out, config.Property{Key: l.key, Value: o.value(l.key)})
		}
	}
	return out
}

// elsewhere reports whether a key is compared on its own, or has a replacement in the inventory.
func elsewhere(key string) bool {
	return among(key, "dataDir dataLogDir dynamicConfigFile peerType clientPort version server.* autopurge.*")
}

// newServer is the configuration of zkctl's server.
type newServer struct {
	*config.Config
	effective map[string]config.Effective
}

func readNew(zooCfg []byte) newServer {
	c := validSettings(zooCfg)
	return newServer{c, explain(c)}
}

// valueOf returns the value that a server uses for a key, in the usual spelling and without a mask.
func valueOf(c *config.Config, effective map[string]config.Effective, key string) string {
	value := effective[key].Value
	switch {
	case strings.Contains(value, secret.Masked):
		return c.Raw[key]
	case key == whitelistKey && c.WordAllowed("*"):
		return "*"
	}
	return value
}

func (n newServer) value(key string) string { return valueOf(n.Config, n.effective, key) }

// value returns the value for zkctl's server.
func (o *oldServer) value(key string) string {
	value := valueOf(o.Config, o.effective, key)
	if among(key, "metricsProvider.httpPort metricsProvider.httpsPort") && o.Raw[key] == "-1" {
		return "" // an inventory leaves out a port that is off
	}
	if strings.HasSuffix(key, ".enabledProtocols") {
		return strings.Join(slices.DeleteFunc(strings.Split(value, ","), isOldTLS), ",")
	}
	return value
}

func isOldTLS(protocol string) bool { return among(protocol, "SSL* TLSv1 TLSv1.1") }

func shown(key, value string) string { return secret.Text(secret.Settings, secret.Value(key, value)) }

func (o *oldServer) settings(jvm []string, now newServer) []Setting {
	var out []Setting
	for _, l := range o.lines {
		s, lost := o.lost(l)
		if !lost {
			s = o.compare(l.key, l.source, now)
		}
		out = append(out, s)
	}
	for _, key := range slices.Sorted(maps.Keys(now.effective)) {
		_, given := o.Raw[key]
		_, set := now.Raw[key]
		if given || !set || elsewhere(key) || key == "compatibleWith" || now.effective[key].Note != "" {
			continue
		}
		if s := o.compare(key, FromDefault, now); s.Fate != Kept {
			out = append(out, s)
		}
	}
	return slices.Concat(out, strictnessOf(o.version, o.Config), quorumPortOf(now), lists.Map(jvm, jvmOption))
}

// lost describes a line that no setting of zkctl's server can keep, and reports whether it is one.
func (o *oldServer) lost(l line) (Setting, bool) {
	if s, ok := o.javaFlag(l); ok {
		return s, true
	}
	if l.ignored != "" {
		return Setting{Key: l.name, Value: config.Shown(l.name, l.value), Source: l.source, Fate: Meaningless, Note: l.ignored}, true
	}
	s := Setting{Key: l.key, Value: shown(l.key, l.value), Source: l.source, Fate: Unsupported}
	if s.Note = o.whyUnsupported(l.key, l.value); s.Note != "" {
		s.ClientsNotice = !among(l.key, "observerMasterPort metricsProvider.className")
		return s, true
	}
	s.Fate, s.Note = Meaningless, o.effective[l.key].Note
	switch {
	case l.key == "auditlog.file":
		s.Note = "the audit log goes to the server's log, unless config in the inventory has auditlog.file"
	case l.key == "audit.impl.class":
		s.Note = "zkctl has one way to write the audit log"
	case elsewhere(l.key):
		s.Note = ""
	}
	return s, s.Note != ""
}

// whyUnsupported returns why zkctl's server cannot do what a value asks for, or "".
func (o *oldServer) whyUnsupported(key, value string) string {
	const noClasses = "zkctl cannot load Java classes"
	if lost := o.unfollowed(o.Config, key); lost.Name != "" {
		return "it " + lost.Problem + "; " + lost.Do
	}
	switch class := strings.TrimPrefix(value, "org.apache.zookeeper.server.auth."); {
	case value == "":
	case among(key, "authProvider.*") && !among(class, `SASLAuthenticationProvider X509AuthenticationProvider
		DigestAuthenticationProvider IPAuthenticationProvider EnsembleAuthenticationProvider`):
		return noClasses + ", so ACLs with its scheme would match no client"
	case key == "metricsProvider.className" && o.Metrics.ClassName != value,
		key == "audit.impl.class" && o.AuditEnabled && !among(value, "org.apache.zookeeper.audit.*"):
		return noClasses
	case key == "electionAlg" && value != "3":
		return "zkctl has only the algorithm 3; change the old servers to it first"
	case key == "oraclePath", key == "observerMasterPort" && value != "0":
		return o.effective[key].Note
	case o.usesTLSOf(key):
		return whyNoTLS(path.Ext(key), value)
	}
	return ""
}

// usesTLSOf reports whether a key belongs to a kind of TLS that is on.
func (o *oldServer) usesTLSOf(key string) bool {
	if among(key, "ssl.quorum.*") {
		return o.QuorumTLS.Enabled || o.QuorumTLS.PortUnification || o.Admin.Enabled && (o.Admin.ForceHTTPS || o.Admin.PortUnification)
	}
	return among(key, "ssl.*") && o.TLS.Enabled || among(key, "metricsProvider.ssl.*") && o.MetricsTLS.Enabled
}

// whyNoTLS is whyUnsupported for the last part of a key of TLS.
func whyNoTLS(part, value string) string {
	switch {
	case part == ".authProvider" && value != "x509":
		return "zkctl cannot load Java classes, so it would check certificates in the usual way"
	case among(part, ".crl .ocsp") && strings.EqualFold(value, "true"):
		return "zkctl would accept revoked certificates"
	case part == ".type" && strings.EqualFold(value, "BCFKS"), part == ".location" && strings.HasSuffix(value, ".bcfks"):
		return "zkctl does not read BCFKS; convert the store to PKCS12 or PEM"
	case part == ".protocol" && isOldTLS(value):
		return "zkctl speaks only TLS 1.2 and 1.3"
	}
	return ""
}

// compare describes a key that both servers have.
func (o *oldServer) compare(key, source string, now newServer) Setting {
	was, is := valueOf(o.Config, o.effective, key), now.value(key)
	s := Setting{Key: key, Value: shown(key, cmp.Or(was, o.Raw[key])), Source: source, Fate: Kept}
	switch {
	case among(key, "autopurge.*"):
		s.Note = "purge in the inventory replaces it"
	case among(key, "dataDir dataLogDir"):
		s.Note = "paths in the inventory replaces it"
	case elsewhere(key) && key != "clientPort":
		s.Note = "hosts in the inventory replaces it"
	case was != is && !o.equivalent(key, now):
		s.Fate, s.ClientsNotice, s.Note = Changed, o.noticed(key, now), "zkctl's server has "+cmp.Or(shown(key, is), "no value")
		if secret.In(key, is) && is != "" {
			s.Note = "zkctl's server has another value"
		}
		if more := o.opens(key, now); more != "" {
			s.ClientsNotice, s.Note = true, s.Note+": "+more
		}
		if harm(key) != "" {
			s.Note += ": " + harm(key)
		}
	}
	return s
}

// equivalent reports whether different values of a key have the same effect.
func (o *oldServer) equivalent(key string, now newServer) bool {
	switch {
	case among(key, "clientPortAddress secureClientPortAddress admin.serverAddress metricsProvider.httpHost") &&
		clientaddr.IsWildcard(o.value(key)) && clientaddr.IsWildcard(now.value(key)):
		return true
	case among(key, "admin.*") && !o.Admin.Enabled && !now.Admin.Enabled:
		return true
	case key == whitelistKey:
		return allows(now.Config, o.Whitelist) && allows(o.Config, now.Whitelist)
	case among(key, "authProvider.*"):
		class := cmp.Or(o.Raw[key], now.Raw[key])
		has := func(p config.Pair) bool { return p.Value == class }
		return slices.ContainsFunc(o.AuthProviders, has) && slices.ContainsFunc(now.AuthProviders, has)
	case among(key, "superUser*"):
		return slices.Equal(o.SuperUsers, now.SuperUsers)
	case among(key, "sessionRequireClientSASLAuth enforce.auth.*"):
		return slices.Equal(requiredSchemes(o.Config), requiredSchemes(now.Config))
	}
	return false
}

func allows(c *config.Config, words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !c.WordAllowed(w) })
}

// requiredSchemes returns the schemes of which a client needs one.
func requiredSchemes(c *config.Config) []string {
	switch {
	case c.SASL.RequireClientAuth:
		return []string{"sasl"}
	case c.EnforceAuthEnabled:
		return slices.Sorted(slices.Values(c.EnforceAuthSchemes))
	}
	return nil
}

// noticed reports whether clients or the other servers would see that a key has changed. More room for them does not count.
func (o *oldServer) noticed(key string, now newServer) bool {
	lower := func(was, is int) bool { return is > 0 && (was <= 0 || is < was) }
	switch {
	case key == whitelistKey:
		return !allows(now.Config, o.Whitelist)
	case key == "maxClientCnxns":
		return lower(o.MaxClientCnxns, now.MaxClientCnxns)
	case key == "maxCnxns":
		return lower(o.MaxCnxns, now.MaxCnxns)
	case among(key, "admin.*"):
		return o.Admin.Enabled && !apache.KeyOf(key).Unseen
	case among(key, "metricsProvider.*"):
		return o.Metrics.Prometheus()
	}
	return !apache.KeyOf(key).Unseen
}

// harm returns how data is lost if a server starts with another value for a key, or "".
func harm(key string) string {
	switch {
	case among(key, "group.* weight.*"):
		return "the servers would count their votes in different ways"
	case among(key, "extendedTypesEnabled emulate353TTLNodes"):
		return "znodes with a TTL would be lost"
	}
	return ""
}
