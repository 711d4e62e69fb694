package inventory

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/client"
)

var (
	// userName matches the names that can be part of a key in a JAAS file, and of an ACL.
	userName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	// principalName matches NAME[/HOST][@REALM].
	principalName = regexp.MustCompile(`^[^/@\s"\\]+(/[^/@\s"\\]+)?(@[^/@\s"\\]+)?$`)
)

// auth checks the section auth. It asks the places whether a key is set, because a value with a fault stays empty.
func (c *checker) auth(servers []Server) {
	a, places := c.inv.Auth, c.inv.places
	c.users()
	c.kerberos()
	c.login()
	c.acls(servers)
	if places.at("auth.servers.password") != nil && a.Servers.UsesKerberos() {
		c.r.fault(places.at("auth.servers.kerberos"), "remove one of the two", "the servers use either a password or Kerberos")
	}
	if a.Servers.IsOpen() && (places.at("auth.servers.password") != nil || a.Servers.UsesKerberos()) {
		c.r.fault(places.at("auth.servers.open"), "remove one of the two", "the servers are either open, or have a login")
	}
	if a.SuperUser != "" && !c.hasKerberos() {
		c.knownUser(places.at("auth.superUser"), a.SuperUser)
	}
	if a.IsRequired() && !c.hasKerberos() {
		switch at := places.at("auth.required"); {
		case !c.hasUsers():
			c.r.fault(at, "add auth.users or auth.kerberos", "clients must log in, but nobody can")
		case places.at("auth.superUser", "auth.login.user") == nil:
			c.r.fault(at, "set auth.superUser or auth.login.user to one of the users", "clients must log in, but zkctl's own commands have no user")
		}
	}
	for i, server := range servers {
		for _, s := range server.Config {
			if instead := a.contradicts(strings.TrimPrefix(s.Key, javaPrefix), s.Value); instead != "" {
				at := places.at(join(hostPath(i), "config."+s.Key), "config."+s.Key)
				c.r.fault(at, "remove it, or "+instead, "%s contradicts %s", s.Key, instead)
			}
		}
	}
}

// hasKerberos reports whether the file has keys under auth.kerberos.
func (c *checker) hasKerberos() bool {
	n := c.inv.places.at("auth.kerberos")
	return n != nil && n.kind != null && (n.kind != mapping || len(n.pairs) > 0)
}

// hasUsers reports whether the file has anything under auth.users.
func (c *checker) hasUsers() bool {
	n := c.inv.places.at("auth.users")
	return n != nil && n.kind != null && (n.kind != sequence || len(n.items) > 0)
}

// jaasKey returns a key of auth because of which zkctl writes the JAAS file, or "".
func (a Auth) jaasKey() string {
	switch {
	case len(a.Users) > 0:
		return "auth.users"
	case a.Kerberos.IsSet():
		return "auth.kerberos"
	case a.Servers.IsSet():
		return "auth.servers"
	}
	return ""
}

// contradicts returns the key of auth that a setting of zoo.cfg contradicts, or "".
func (a Auth) contradicts(key, value string) string {
	jaas := a.jaasKey()
	_, hasSuper := a.User("super")
	switch {
	case strings.HasPrefix(key, "quorum.auth.") && a.Servers.IsSet():
		return "auth.servers"
	case key == "java.security.auth.login.config", key == "sasl.serverconfig", strings.HasPrefix(key, "quorum.auth."):
		return jaas // zkctl writes the JAAS file
	case key == "superUser" && a.SuperUser != "":
		return "auth.superUser"
	case (strings.HasPrefix(key, "enforce.auth.") || key == "sessionRequireClientSASLAuth") && a.Required != nil:
		return "auth.required"
	case key == "SASLAuthenticationProvider.superPassword" && hasSuper:
		return "auth.users"
	case key == "java.security.krb5.conf" && a.Kerberos.Config != "":
		return "auth.kerberos.config"
	case key == "4lw.checkACL" && value == "false" && (len(a.Users) > 0 || a.Kerberos.IsSet()):
		return jaas
	case key == "skipACL" && value == "yes" && len(a.ACLs) > 0:
		return "auth.acls"
	}
	return ""
}

// complete reports the keys that the mapping at path lacks. what names it.
func (c *checker) complete(path, what string, keys ...string) {
	for _, key := range keys {
		n := c.inv.places.at(path)
		misspelled := func(p pair) bool {
			return c.inv.places.at(path+"."+p.key.text) == nil && closest(p.key.text, keys) == key
		}
		if (n.kind == mapping || n.kind == null) && n.get(key) == nil && !slices.ContainsFunc(n.pairs, misspelled) {
			c.r.fault(n, "", "%s has no %s", what, key)
		}
	}
}

func (c *checker) users() {
	first := make(map[string]*node)
	for i, u := range c.inv.Auth.Users {
		path := fmt.Sprintf("auth.users[%d]", i)
		c.complete(path, "this user", "name", "password")
		switch at := c.inv.places.at(path + ".name"); {
		case u.Name == "":
		case !userName.MatchString(u.Name):
			c.r.fault(at, "use letters, digits, '_', '-' and '.'; a Kerberos principal needs no entry here", "%q cannot be the name of a user", u.Name)
		case first[u.Name] != nil:
			c.r.fault(at, "for a second password, set previousPassword", "two users have the name %q; the other is at %s:%d", u.Name, first[u.Name].src.name, first[u.Name].line)
		default:
			first[u.Name] = at
		}
	}
}

// knownUser reports a name that is not in auth.users.
func (c *checker) knownUser(at *node, name string) {
	names := lists.Map(c.inv.Auth.Users, func(u User) string { return u.Name })
	if slices.Contains(names, name) || slices.Contains(names, "") || len(names) == 0 && c.hasUsers() { // these have faults of their own
		return
	}
	hint := cmp.Or(didYouMean(name, names), "add the user there, with a password")
	c.r.fault(at, hint, "%s is not in auth.users", name)
}

func (c *checker) kerberos() {
	a, places := c.inv.Auth, c.inv.places
	if c.hasKerberos() {
		c.complete("auth.kerberos", "auth.kerberos", "principal", "keytab")
	} else if a.Servers.UsesKerberos() {
		c.r.fault(places.at("auth.servers.kerberos"), "set auth.kerberos.principal and auth.kerberos.keytab", "the servers have no Kerberos principals")
	}
	for key, name := range map[string]string{"auth.kerberos.principal": a.Kerberos.Principal, "auth.login.principal": a.Login.Principal, "auth.login.service": a.Login.Service} {
		if name != "" && !principalName.MatchString(name) {
			c.r.fault(places.at(key), "write NAME@REALM or NAME/HOST@REALM", "%q is not a Kerberos principal", name)
		}
	}
}

func (c *checker) login() {
	places := c.inv.places
	user, kerberos := places.at("auth.login.user"), places.at("auth.login.principal", "auth.login.keytab", "auth.login.service")
	password, service := places.at("auth.login.password"), places.at("auth.login.service")
	switch {
	case user != nil && kerberos != nil:
		c.r.fault(kerberos, "remove one of the two", "zkctl logs in either as a user or as a Kerberos principal")
	case password != nil && c.hasUsers():
		c.r.fault(places.keys["auth.login.password"], "remove it", "the passwords are under auth.users")
	case password != nil:
		c.complete("auth.login", "auth.login", "user")
	case c.inv.Auth.Login.User != "" && !c.hasUsers():
		c.r.fault(user, "set auth.login.password, or add the user to auth.users", "%s has no password", c.inv.Auth.Login.User)
	case c.inv.Auth.Login.User != "":
		c.knownUser(user, c.inv.Auth.Login.User)
	case kerberos != nil && !c.hasKerberos() && c.hasUsers():
		c.r.fault(kerberos, "set auth.kerberos, or auth.login.user instead", "the servers do not accept Kerberos")
	case service != nil && c.hasKerberos():
		c.r.fault(service, "remove it", "auth.kerberos.principal is the principal of the servers")
	case places.at("auth.login.keytab") != nil:
		c.complete("auth.login", "auth.login", "principal")
	}
}

func (c *checker) acls(servers []Server) {
	places, first := c.inv.places, make(map[string]*node)
	plugins := len(servers) > 0 && slices.ContainsFunc(servers[0].Config, func(s Setting) bool { return strings.Contains(s.Key, "authProvider.") })
	for i, subtree := range c.inv.Auth.ACLs {
		path := fmt.Sprintf("auth.acls[%d]", i)
		c.complete(path, "this entry", "path", "acl")
		switch at := places.at(path + ".path"); {
		case subtree.Path == "":
		case client.CheckPath(subtree.Path) != nil:
			c.r.fault(at, "write it like /kafka/brokers, without a slash at the end", "%q is not the path of a znode", subtree.Path)
		case subtree.Path == "/zookeeper/config":
			c.r.fault(at, "remove the entry; zkctl znode setAcl changes that ACL", "zkctl install leaves the ACL of %s alone", subtree.Path)
		case first[subtree.Path] != nil:
			c.r.fault(at, "put all its entries into one list", "%s has two ACLs; the other is at %s:%d", subtree.Path, first[subtree.Path].src.name, first[subtree.Path].line)
		default:
			first[subtree.Path] = at
		}
		if at := places.at(path + ".acl"); at != nil && len(subtree.ACL) == 0 {
			c.r.fault(at, "write entries such as sasl:NAME:cdrwa or world:anyone:r", "an ACL needs at least one entry")
		}
		for j, text := range subtree.ACL {
			if text != "" {
				c.aclEntries(places.at(fmt.Sprintf("%s.acl[%d]", path, j)), text, plugins)
			}
		}
	}
	if len(c.inv.Auth.ACLs) > 0 && places.at("auth.superUser") == nil {
		c.r.warn(places.keys["auth.acls"], "set auth.superUser", "without a super user, zkctl cannot change an ACL that does not give it the permissions r and a")
	}
}

// aclEntries checks one string of an ACL. plugins is true if zoo.cfg adds schemes.
func (c *checker) aclEntries(at *node, text string, plugins bool) {
	entries, err := acl.Parse(text)
	if err != nil {
		c.r.fault(at, "", "%v", err)
	}
	for _, e := range entries {
		switch scheme, id := e.ID.Scheme, e.ID.ID; {
		case scheme == "auth":
			c.r.fault(at, "name the user: sasl:NAME:"+acl.Letters(e.Perms), "the scheme auth would stand for whoever runs zkctl install")
		case !slices.Contains(aclSchemes(), scheme):
			if hint := didYouMean(scheme, aclSchemes()); !plugins {
				c.r.fault(at, hint, "%s is not a scheme of ACLs; there are %s", scheme, strings.Join(aclSchemes(), ", "))
			}
		case id == "":
			c.r.fault(at, "write SCHEME:ID:PERMISSIONS", "this entry of the ACL names nobody")
		case scheme == "sasl" && !c.hasKerberos():
			c.knownUser(at, id)
		case scheme == "world" && id != "anyone":
			c.r.fault(at, "write world:anyone:"+acl.Letters(e.Perms), "the only id of the scheme world is anyone")
		case scheme == "digest" && !acl.HasHash(id):
			c.r.fault(at, "for a user of auth.users, write sasl:NAME:"+acl.Letters(e.Perms), "an id of the scheme digest is NAME:HASH")
		case scheme == "ip" && !isNetwork(id):
			c.r.fault(at, "write it like 10.0.0.5 or 10.0.0.0/24", "%s is not an IP address or a network", id)
		}
	}
}

func aclSchemes() []string { return []string{"sasl", "world", "ip", "x509", "digest"} }

func isNetwork(text string) bool {
	_, _, err := net.ParseCIDR(text)
	return err == nil || net.ParseIP(text) != nil
}
