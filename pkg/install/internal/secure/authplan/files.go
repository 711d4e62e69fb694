package authplan

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

// DirName is the directory beside zoo.cfg in which zkctl keeps the files for logins.
const DirName = "managed-auth"

// GuardName is an empty directory in DirName, which exists while the servers have a generated password. Releases before 0.7.0
// would remove that password, because no inventory names it. They read every entry of DirName first, and stop at this one.
const GuardName = "use-zkctl-0.7.0-or-newer"

// ServerUser is the name with which the servers log in to each other.
const ServerUser = "zkctl-server"

// The keys of zoo.cfg that name files.
const (
	KeyJAAS = "java.security.auth.login.config"
	KeyKrb5 = "java.security.krb5.conf"
	// KeyServersJAAS names the file with the logins of the servers, if KeyJAAS names a file of the operator.
	KeyServersJAAS = "quorum.auth.jaasFile"
)

const (
	keyProvider  = "authProvider.sasl"
	keySuper     = "superUser"
	keyDigest    = "sasl.acceptDigestLogin"
	keyWords     = "4lw.checkACL"
	keyEnforce   = "enforce.auth.enabled"
	keySchemes   = "enforce.auth.schemes"
	keyOffer     = "quorum.auth.enableSasl"
	keyUse       = "quorum.auth.learnerRequireSasl"
	keyRequire   = "quorum.auth.serverRequireSasl"
	keyPrincipal = "quorum.auth.kerberos.servicePrincipal"
)

// A User logs in with a password. Previous is a second one, or "".
type User struct{ Name, Password, Previous string }

// Kerberos is what a server needs for Kerberos. It is zero if the server has none.
type Kerberos struct {
	Principal      string
	Keytab, Config []byte // Config is nil for the krb5.conf of the host
}

// Clients describes the logins that a server offers to clients.
type Clients struct {
	Users     []User
	SuperUser string
	Kerberos  bool
}

// User returns the user with a name, or the zero user.
func (c Clients) User(name string) User {
	return lists.First(c.Users, func(u User) bool { return u.Name == name })
}

// accepts reports whether a user can log in with a password.
func (c Clients) accepts(name, password string) bool {
	u := c.User(name)
	return password != "" && (password == u.Password || password == u.Previous)
}

// Offers reports whether a client can log in as every user of wanted, with the password that is wanted.
func (c Clients) Offers(wanted Clients) bool {
	return (c.Kerberos || !wanted.Kerberos) && !slices.ContainsFunc(wanted.Users, func(u User) bool { return !c.accepts(u.Name, u.Password) })
}

// A Version is one set of a server's files for logins. The files of a version never change, and zoo.cfg names the version. So
// one write of zoo.cfg switches all of them, and its former text switches them back. While they are in use, only a keytab gains
// keys, and the users of clients change: the server reads these without a restart.
type Version struct {
	Dir    string
	Number int // from 1
}

// VersionOf returns the version to which a JAAS file belongs, and false if zkctl did not name the file.
func VersionOf(file string) (v Version, ok bool) {
	v.Dir = path.Dir(file)
	_, err := fmt.Sscanf(path.Base(file), "jaas-%d.conf", &v.Number)
	return v, err == nil && path.Base(v.Dir) == DirName && v.JAAS() == file
}

// JAAS returns the path of the JAAS file.
func (v Version) JAAS() string { return fmt.Sprintf("%s/jaas-%d.conf", v.Dir, v.Number) }

func (v Version) keytab() string { return fmt.Sprintf("%s/server-%d.keytab", v.Dir, v.Number) }
func (v Version) krb5() string   { return fmt.Sprintf("%s/krb5-%d.conf", v.Dir, v.Number) }

// Content is all that a server's settings and files for logins are made of.
type Content struct {
	Setup    Setup
	Clients  Clients
	Kerberos Kerberos
	Apart    bool // the operator has a JAAS file for the clients: see KeyServersJAAS
}

// A File is a file of a version.
type File struct {
	Path  string
	Data  []byte
	About string // describes the content without secrets
}

// NeedsKerberos reports whether the server needs a keytab.
func (c Content) NeedsKerberos() bool {
	return c.Setup.Servers.Kerberos() || c.Setup.Clients != Off && c.Clients.Kerberos
}

// DiffersOnlyInUsers reports whether two contents for clients have the same settings, and the same JAAS file but for their users.
func (c Content) DiffersOnlyInUsers(other Content, v Version) bool {
	sameSettings := slices.Equal(c.Settings(v), other.Settings(v))
	other.Clients.Users = c.Clients.Users
	return c.Setup.Clients != Off && sameSettings && bytes.Equal(c.jaas(v), other.jaas(v))
}

// Files returns the files of a version. There are none if all logins are off.
func (c Content) Files(v Version) []File {
	if c.Setup == (Setup{}) {
		return nil
	}
	var files []File
	if c.NeedsKerberos() {
		files = append(files, File{v.keytab(), c.Kerberos.Keytab, "the keys of " + c.Kerberos.Principal})
		if c.Kerberos.Config != nil {
			files = append(files, File{v.krb5(), c.Kerberos.Config, "the settings of Kerberos"})
		}
	}
	var who []string
	if c.Setup.Clients != Off {
		who = lists.Map(c.Clients.Users, func(u User) string { return u.Name })
		if c.Clients.Kerberos {
			who = append(who, "clients with Kerberos")
		}
	}
	if c.Setup.Servers.Level != Off {
		who = append(who, "the servers")
	}
	return append(files, File{v.JAAS(), c.jaas(v), "the logins of " + strings.Join(who, ", ")})
}

// Settings returns the keys of zoo.cfg for a version.
func (c Content) Settings(v Version) inventory.Config {
	var out inventory.Config
	set := func(on bool, key, value string) {
		if on && value != "" {
			out = append(out, inventory.Setting{Key: key, Value: value})
		}
	}
	clients, servers := c.Setup.Clients, c.Setup.Servers
	set(c.Setup != Setup{} && !c.Apart, KeyJAAS, v.JAAS())
	set(c.Setup != Setup{} && c.Apart, KeyServersJAAS, v.JAAS())
	set(c.NeedsKerberos() && c.Kerberos.Config != nil, KeyKrb5, v.krb5())
	set(clients != Off, keyProvider, "org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	set(clients != Off, keySuper, c.Clients.SuperUser)
	set(clients != Off && len(c.Clients.Users) > 0, keyDigest, "true")
	set(clients != Off, keyWords, "true") // the default whitelist has dump and mntr
	set(clients == Required, keyEnforce, "true")
	set(clients == Required, keySchemes, "sasl")
	set(servers.Level >= Offered, keyOffer, "true")
	set(servers.Level >= Used, keyUse, "true")
	set(servers.Level >= Required, keyRequire, "true")
	set(true, keyPrincipal, cmp.Or(servers.Uses.Kerberos, servers.Also.Kerberos))
	return out
}

// Managed returns those settings of a zoo.cfg that [Content.Settings] may have made, in their order. It returns nil if zkctl
// does not manage the logins there.
func Managed(all inventory.Config) inventory.Config {
	if _, ok := VersionOf(ServersFile(all)); !ok {
		return nil
	}
	keys := []string{KeyJAAS, KeyKrb5, keyProvider, keySuper, keyDigest, keyWords, keyEnforce, keySchemes, keyOffer, keyUse, keyRequire, keyPrincipal}
	if all.Value(KeyServersJAAS) != "" {
		keys = []string{KeyServersJAAS, keyOffer, keyUse, keyRequire}
	}
	var out inventory.Config
	for _, key := range keys {
		if value, ok := all.Get(key); ok {
			out = append(out, inventory.Setting{Key: key, Value: value})
		}
	}
	return out
}

// ServersFile returns the JAAS file from which a server takes the logins between the servers.
func ServersFile(all inventory.Config) string {
	return cmp.Or(all.Value(KeyServersJAAS), all.Value(KeyJAAS))
}

// CheckPassword returns why a JAAS file cannot hold a password, or nil.
func CheckPassword(password string) error {
	switch {
	case strings.Contains(password, "${"):
		return errors.New("it contains ${, which begins a property in a JAAS file")
	case !utf8.ValidString(password):
		return errors.New("it is not UTF-8")
	}
	return nil
}

// head begins a JAAS file. The checksum of the rest follows it, and shows whether somebody has edited the file.
const head = "// Written by zkctl from the section auth of the inventory. Do not edit. Checksum: "

func signed(body []byte) []byte { return fmt.Appendf(nil, "%s%x\n%s", head, sha256.Sum256(body), body) }

func (c Content) jaas(v Version) []byte {
	var b bytes.Buffer
	section := func(name string, kerberos bool, digest []string) {
		fmt.Fprintf(&b, "%s {\n", name)
		if kerberos {
			fmt.Fprintf(&b, "    com.sun.security.auth.module.Krb5LoginModule required\n    useKeyTab=true storeKey=true useTicketCache=false\n    %s\n    %s;\n",
				Option("keyTab", v.keytab()), Option("principal", c.Kerberos.Principal))
		}
		if len(digest) > 0 {
			fmt.Fprintf(&b, "    org.apache.zookeeper.server.auth.DigestLoginModule required\n    %s;\n", strings.Join(digest, "\n    "))
		}
		b.WriteString("};\n")
	}
	if c.Setup.Clients != Off {
		section("Server", c.Clients.Kerberos, userOptions(c.Clients.Users))
	}
	if p := c.Setup.Servers; p.Level != Off {
		section("QuorumServer", p.Kerberos(), userOptions(p.users()))
		if p.Uses.Kerberos != "" {
			section("QuorumLearner", true, nil)
		} else {
			section("QuorumLearner", false, []string{Option("username", p.Uses.User), Option("password", p.Uses.Password)})
		}
	}
	return signed(b.Bytes())
}

// users returns the users as which other servers may log in.
func (p Peering) users() []User {
	if p.Uses.User != "" && p.Uses.User == p.Also.User {
		return []User{{p.Uses.User, p.Uses.Password, p.Also.Password}}
	}
	users := []User{{Name: p.Uses.User, Password: p.Uses.Password}, {Name: p.Also.User, Password: p.Also.Password}}
	return slices.DeleteFunc(users, func(u User) bool { return u.Name == "" })
}

func userOptions(users []User) (options []string) {
	for _, u := range users {
		options = append(options, Option("user_"+u.Name, u.Password))
		if u.Previous != "" {
			options = append(options, Option("previous_"+u.Name, u.Previous))
		}
	}
	return options
}

// Option returns an option as a JAAS file has it.
func Option(key, value string) string { return Word(key) + "=" + quote(value) }

var plainWord = regexp.MustCompile(`^[A-Za-z][\w.-]*$`)

// Word quotes a name for a JAAS file, if that is necessary.
func Word(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return quote(name)
}

// quote returns a text in quotes, with the escapes of java.io.StreamTokenizer.
func quote(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&b, `\%03o`, r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}

// Found describes the logins in the files of a host. They need not be zkctl's.
type Found struct {
	Content         // without the data of the files of Kerberos
	Keytab   string // its path
	Readable bool   // the JAAS file has all that zoo.cfg needs
	Edited   bool   // zkctl wrote the JAAS file, and somebody has changed it
}

// ReadServers is [Read] for the logins between the servers alone. text is that of the [ServersFile].
func ReadServers(all inventory.Config, text []byte) Found {
	if !all.Is(keyOffer, "true") {
		return Found{Readable: true}
	}
	f := Read(all.With(inventory.Config{{Key: KeyJAAS, Value: ServersFile(all)}}), text)
	f.Clients, f.Setup.Clients = Clients{}, Off
	return f
}

// Read reads the settings of a zoo.cfg, and the text of the JAAS file that it names.
func Read(all inventory.Config, text []byte) Found {
	on := func(key string) bool { return all.Is(key, "true") }
	var f Found
	if all.Value(KeyJAAS) == "" {
		return Found{Readable: true}
	}
	file, err := jaas.Parse(all.Value(KeyJAAS), text)
	if err != nil || len(file.Names()) == 0 {
		return f
	}
	_, body, _ := bytes.Cut(text, []byte("\n"))
	f.Edited = Managed(all) != nil && !bytes.Equal(signed(body), text)
	if section, ok := file.Section(cmp.Or(all.Value("sasl.serverconfig"), "Server")); ok {
		f.Clients = Clients{Users: f.read(section), SuperUser: all.Value(keySuper), Kerberos: section.Kerberos()}
		if f.Setup.Clients = Offered; on(keyEnforce) || on("sessionRequireClientSASLAuth") {
			f.Setup.Clients = Required
		}
	}
	if f.Readable = true; !on(keyOffer) {
		return f
	}
	level := Offered
	if on(keyRequire) {
		level = Required
	} else if on(keyUse) {
		level = Used
	}
	server, _ := file.Section(cmp.Or(all.Value("quorum.auth.server.saslLoginContext"), "QuorumServer"))
	learner, _ := file.Section(cmp.Or(all.Value("quorum.auth.learner.saslLoginContext"), "QuorumLearner"))
	f.Setup.Servers, f.Readable = f.readPeering(level, server, learner, Login{Kerberos: cmp.Or(all.Value(keyPrincipal), "zkquorum/localhost")})
	return f
}

// readPeering reads the sections for servers. ticket is the login of a section with Kerberos. It returns false if the server
// would refuse itself.
func (f *Found) readPeering(level Level, server, learner jaas.Section, ticket Login) (Peering, bool) {
	var accepted []Login
	for _, u := range f.read(server) {
		if accepted = append(accepted, Login{User: u.Name, Password: u.Password}); u.Previous != "" {
			accepted = append(accepted, Login{User: u.Name, Password: u.Previous})
		}
	}
	if server.Kerberos() {
		accepted = append(accepted, ticket)
	}
	p := Peering{Level: level, Uses: ticket}
	if !learner.Kerberos() {
		user, password, _ := learner.Login() // without them, it is not among the accepted ones
		p.Uses = Login{User: user, Password: password}
	}
	p.Also = lists.Last(accepted, func(l Login) bool { return l != p.Uses })
	return p, slices.Contains(accepted, p.Uses)
}

// read returns the users of a section, and notes its principal and keytab.
func (f *Found) read(section jaas.Section) (users []User) {
	options := make(map[string]string)
	for _, m := range section.Modules {
		for _, o := range m.Options {
			options[o.Key] = o.Value
		}
	}
	if section.Kerberos() {
		f.Kerberos.Principal, f.Keytab = options["principal"], options["keyTab"]
	}
	for _, key := range slices.Sorted(maps.Keys(options)) {
		if name, ok := strings.CutPrefix(key, "user_"); ok {
			users = append(users, User{name, options[key], options["previous_"+name]})
		}
	}
	return users
}

// ServicePrincipal returns the principal by which the servers ask for tickets for each other.
func ServicePrincipal(servers []inventory.Server) (string, error) {
	first := servers[0].Auth.Kerberos.Principal
	pattern := func(v inventory.Server) string {
		return strings.Replace(v.Auth.Kerberos.Principal, "/"+v.Address+"@", "/_HOST@", 1)
	}
	switch {
	case !strings.Contains(first, "/"):
		return "", fmt.Errorf("the principal %s has no host", first)
	case !slices.ContainsFunc(servers, func(v inventory.Server) bool { return pattern(v) != pattern(servers[0]) }):
		return pattern(servers[0]), nil
	case !slices.ContainsFunc(servers, func(v inventory.Server) bool { return v.Auth.Kerberos.Principal != first }):
		return first, nil
	}
	return "", fmt.Errorf("a server knows only the addresses of the others, so it cannot find principals such as %s", first)
}
