package compare

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A line is a line of zoo.cfg, a -D option or a default of the old server.
type line struct {
	name, value, source string
	key                 string // the key of zkctl's server that it sets
	ignored             string // why the old server ignored it, or ""
}

// oldServer is the configuration with which the old server ran.
type oldServer struct {
	*config.Config
	version    apache.Version
	workingDir string
	lines      []line
	effective  map[string]config.Effective
	java       map[string]string // the -D options that set no key
}

// readOld applies the rules of a release to a configuration. With an unknown version, it reads all keys of Apache ZooKeeper.
func readOld(c Config, version string) *oldServer {
	o := &oldServer{workingDir: c.WorkingDir, java: make(map[string]string)}
	o.version, _ = apache.ParseVersion(version)
	for _, p := range c.Flags {
		l := o.flag(p)
		if o.add(l); l.key == "" {
			o.java[l.name] = l.value
		}
	}
	for _, p := range c.Properties {
		o.add(o.property(p))
	}
	o.parse()
	for _, p := range defaultsOf(o.version, o.Config) {
		o.add(line{name: p.Key, key: p.Key, value: p.Value, source: FromDefault})
	}
	o.parse()
	o.applyOwnLine(c)
	return o
}

// unfollowed returns the setting of that name if it decides about trust in a way that a server with the configuration c cannot
// follow. Its Name is empty otherwise.
func (o *oldServer) unfollowed(c *config.Config, name string) config.Unfollowed {
	for _, u := range c.Unfollowed(o.java, nil) {
		if u.Name == name {
			return u
		}
	}
	return config.Unfollowed{}
}

// add adds a line, which overrides the earlier ones with its key.
func (o *oldServer) add(l line) {
	if l.key == "admin.enableServer" && o.version.Known() && !o.version.Before(10, 0) { // only true turns it on there
		l.value = strconv.FormatBool(strings.EqualFold(l.value, "true"))
	}
	if l.ignored == "" {
		o.lines = slices.DeleteFunc(o.lines, func(e line) bool { return e.name == l.name && e.source == l.source })
		if at := slices.IndexFunc(o.lines, func(e line) bool { return e.key == l.key && e.ignored == "" }); at >= 0 {
			o.lines[at].ignored = "the old server ignored it, because " + l.source + " sets it too"
		}
	}
	o.lines = lists.Add(o.lines, l)
}

func (o *oldServer) flag(p config.Property) line {
	l := line{name: p.Key, value: strings.TrimSpace(p.Value), source: FromFlag, key: keyOfFlag(p.Key)}
	bare := strings.TrimPrefix(p.Key, "zookeeper.")
	switch {
	case l.key != "":
		l.ignored = o.whyNotRead(l.key)
	case keyOfFlag(bare) != "":
		l.ignored = "the old server ignored it, because the option is -D" + bare
	case keyOfFlag("zookeeper."+bare) != "":
		l.ignored = "the old server ignored it, because the option is -Dzookeeper." + bare
	case isKey(bare):
		l.ignored = "the old server ignored it, because it reads this key only from zoo.cfg"
	default:
		l.ignored = whyUnknown(bare)
	}
	return l
}

func (o *oldServer) property(p config.Property) line {
	key := strings.TrimSpace(p.Key)
	l := line{name: key, key: key, value: strings.TrimSpace(p.Value), source: FromFile}
	bare, prefixed := strings.CutPrefix(key, "zookeeper.")
	switch {
	case !isKey(bare):
		l.key, l.ignored = "", whyUnknown(bare)
	case keyOfFlag(bare) == bare && keyOfFlag("zookeeper."+bare) == "":
		l.ignored = "the old server ignored it, because it reads only the option -D" + bare
	case prefixed:
		l.ignored = `the old server ignored it, because keys of zoo.cfg have no prefix "zookeeper."`
	default:
		l.ignored = o.whyNotRead(key)
	}
	return l
}

// whyNotRead returns why the old server ignored a key with the right spelling, or "".
func (o *oldServer) whyNotRead(key string) string {
	switch {
	case onlyZkctl(key):
		return "the old server ignored it, because only zkctl has this key; config in the inventory can set it"
	case !reads(o.version, key) && explain(parse(config.Property{Key: key}))[key].Note == "":
		return fmt.Sprintf("the old server ignored it, because %s does not have this key; config in the inventory can set it", o.version)
	}
	return ""
}

func whyUnknown(name string) string {
	switch {
	case name == "requireClientAuthScheme":
		return "Apache ZooKeeper ignores it, and accepts clients without a login; sessionRequireClientSASLAuth requires one"
	case among(name, "jaasLoginRenew kinit kerberos.minReLoginTimeMs"):
		return "zkctl renews its Kerberos tickets itself"
	}
	return "zkctl does not know this setting"
}

// isKey reports whether zkctl's server knows a key, with or without an effect.
func isKey(key string) bool {
	return config.Shown(key, "x") == "x" && !strings.HasPrefix(key, "zookeeper.") || keyOfFlag(key) == key && key != "" || keyOfFlag("zookeeper."+key) != ""
}

// keyOfFlag returns the key that an option -Dname sets, or "".
func keyOfFlag(name string) string {
	c, _, _ := config.Parse("", strings.NewReader(""), config.Source{Java: true, Properties: []config.Property{{Key: name}}})
	for key := range c.Raw {
		return key
	}
	return ""
}

// parse reads the lines that are in force.
func (o *oldServer) parse() {
	read := lists.Filter(o.lines, func(l line) bool { return l.ignored == "" })
	o.Config = parse(lists.Map(read, func(l line) config.Property { return config.Property{Key: l.key, Value: o.absolute(l.key, l.value)} })...)
	o.effective = explain(o.Config)
}

// absolute returns the value of a key that names a file as an absolute path, and other values as they are.
func (o *oldServer) absolute(key, value string) string {
	if value == "" || !among(key, jaasKey+" java.security.krb5.conf") && !strings.HasSuffix(key, "Store.location") && !strings.HasSuffix(key, "Store.passwordPath") {
		return value
	}
	if key == jaasKey { // Java also takes a URL, and a second equals sign
		value = strings.TrimPrefix(strings.TrimPrefix(value, "="), "file:")
	}
	if path.IsAbs(value) {
		return path.Clean(value)
	}
	return path.Join(o.workingDir, value)
}

// applyOwnLine adds what the server's line in the member list says about its ports.
func (o *oldServer) applyOwnLine(c Config) {
	self, listed := ownLine(c.Members(), Dir{MyID: strconv.Itoa(c.ID)})
	if !listed {
		return
	}
	derive := func(when bool, key, value string) {
		if _, set := o.Raw[key]; when && !set {
			o.add(line{name: key, key: key, value: value, source: FromMembers})
		}
	}
	derive(self.ClientPort != 0, "clientPort", strconv.Itoa(self.ClientPort))
	derive(!clientaddr.IsWildcard(self.ClientHost), "clientPortAddress", self.ClientHost)
	derive(self.SecureClientPort != 0, "secureClientPort", strconv.Itoa(self.SecureClientPort))
	derive(!clientaddr.IsWildcard(self.SecureClientHost), "secureClientPortAddress", self.SecureClientHost)
	derive(clientaddr.IsWildcard(self.Addresses[0].Host), "quorumListenOnAllIPs", "true")
	o.parse()
}

// parse returns the valid settings among properties.
func parse(properties ...config.Property) *config.Config {
	var text bytes.Buffer
	for _, p := range properties {
		if key := strings.TrimSpace(p.Key); key != "dynamicConfigFile" { // the parser must open no file
			fmt.Fprintf(&text, "%s=%s\n", Escape(key, " :=#!"), Escape(strings.TrimSpace(p.Value), ""))
		}
	}
	return validSettings(text.Bytes())
}

// validSettings returns the valid settings of a zoo.cfg. One beyond the limits has none. Its faults are reported elsewhere.
func validSettings(text []byte) *config.Config {
	c, _, _ := config.Parse("zoo.cfg", bytes.NewReader(text))
	if c == nil {
		c, _, _ = config.Parse("zoo.cfg", bytes.NewReader(nil))
	}
	return c
}

func explain(c *config.Config) map[string]config.Effective {
	all := make(map[string]config.Effective)
	for _, e := range c.Explain() {
		all[e.Key] = e
	}
	return all
}

// Escape returns a text as Java reads it from a properties file. It also escapes the characters in special.
func Escape(text, special string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < ' ' || unit > '~' || unit == '\\' || strings.ContainsRune(special, rune(unit)) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		} else {
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}
