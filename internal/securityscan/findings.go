package securityscan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A Report says what is open.
type Report struct {
	Findings []doctor.Finding // the most dangerous first
	Notes    []string         // what could not be examined
	Lines    string           // YAML to add to the inventory; "" if there is none
}

// judge collects a Report.
type judge struct {
	Facts
	found []doctor.Finding
	lines lines
}

// Judge returns what is open.
func Judge(f Facts) Report {
	j := &judge{Facts: f}
	for _, check := range []func(){j.betweenServers, j.logins, j.acls, j.digests, j.clientPorts, j.http, j.words, j.secrets} {
		check()
	}
	return Report{Findings: j.found, Notes: f.notes(), Lines: j.lines.text(f.Servers)}
}

// add adds a finding.
func (j *judge) add(code doctor.Code, on, what, advice string, commands ...string) {
	j.found = append(j.found, doctor.Finding{Code: code, Severity: doctor.Warning, On: on, What: what, Why: reasons()[code], Advice: advice, Commands: commands})
}

// where adds one finding for all servers to which it applies, and reports whether there are any.
func (j *judge) where(applies func(Server) bool, code doctor.Code, what, advice string) bool {
	names := lists.Map(lists.Filter(j.Servers, applies), func(s Server) string { return s.Name })
	switch len(names) {
	case 0:
		return false
	case len(j.Servers):
		j.add(code, "", what, advice)
	case 1:
		j.add(code, names[0], what, advice)
	default:
		j.add(code, "", "on "+humanize.List(names)+", "+what, advice)
	}
	return true
}

// configured returns a test that is false for servers whose configuration is unknown.
func configured(test func(*config.Config) bool) func(Server) bool {
	return func(s Server) bool { return s.Host.Config != nil && test(s.Host.Config) }
}

func onlyTLSBetween(c *config.Config) bool {
	return c.QuorumTLS.Enabled && !c.QuorumTLS.PortUnification
}

func offersTLS(c *config.Config) bool {
	listed := slices.ContainsFunc(c.Servers, func(s config.Server) bool { return s.SecureClientPort > 0 })
	return c.SecureClientPort > 0 || c.TLS.PortUnification || listed && c.TLS.KeyStore.Location != ""
}

// hasPlainPort reports whether a server has a client port without TLS, in zoo.cfg or in the member list.
func hasPlainPort(c *config.Config) bool {
	return c.ClientPort > 0 || slices.ContainsFunc(c.Servers, func(s config.Server) bool { return s.ClientPort > 0 })
}

func (j *judge) betweenServers() {
	j.where(configured(func(c *config.Config) bool {
		return c.Distributed() && !c.QuorumAuth.ServerRequireSasl && (!onlyTLSBetween(c) || !strings.EqualFold(c.QuorumTLS.ClientAuth, "need"))
	}), serversOpen, "the ports for other servers ask for no password, ticket or certificate",
		"zkctl install generates a password for the servers, unless the inventory has auth.servers.open or keys quorum.auth.*, or a migration is not finished")
	// While no client can use TLS, the same data cross the network in the clear anyway. That has its own finding, with the same cure.
	j.lines.managedTLS = j.where(configured(func(c *config.Config) bool { return c.Distributed() && offersTLS(c) && !onlyTLSBetween(c) }),
		serversPlain, "the ports for other servers accept connections without TLS", "set tls.managed")
}

// anonymous reports whether a server serves clients that have neither logged in nor shown a certificate.
func anonymous(s Server) bool {
	c := s.Host.Config
	switch {
	case c != nil && !hasPlainPort(c) && strings.EqualFold(c.TLS.ClientAuth, "need"):
		return false
	case s.Door.Tried:
		return s.Door.Anonymous
	}
	return c != nil && admits(c, "ip") // every connection has that scheme
}

// admits reports whether a login of a scheme is enough to be served.
func admits(c *config.Config, scheme string) bool {
	return !c.SASL.RequireClientAuth && (!c.EnforceAuthEnabled || slices.Contains(c.EnforceAuthSchemes, scheme))
}

// madeUp reports whether a server requires a login, but accepts one that nobody has configured.
func madeUp(s Server) bool {
	if c := s.Host.Config; c != nil && !s.Door.Tried {
		return !admits(c, "ip") && admits(c, "digest") && c.DigestAuthEnabled
	}
	return s.Door.MadeUp
}

func (j *judge) logins() {
	open := j.where(anonymous, loginOptional, "clients need no login", "give each client a user in auth.users, then set auth.required")
	weak := j.where(madeUp, madeUpLogin, "a digest login that was made up counts as a login",
		"use auth.users and auth.required instead of enforce.auth.schemes. They check digest logins too")
	j.lines.required = open || weak
	j.lines.superUser = j.where(func(s Server) bool {
		c := s.Host.Config
		protects := !anonymous(s) || j.Tree.Denied > 0 || !slices.Contains(j.Tree.Writable, "/") // else no ACL can be in the way
		return c != nil && protects && c.SuperDigest == "" && len(c.SuperUsers) == 0 && c.X509SuperUser == "" && c.SASL.SuperPassword == ""
	}, noSuperUser, "there is no super user", "set auth.superUser")
}

func (j *judge) acls() {
	if j.where(configured(func(c *config.Config) bool { return c.SkipACL }), aclsSkipped, "skipACL is on, so no ACL applies", "set skipACL to no under config") {
		j.lines.set("skipACL", "no")
	}
	j.where(configured(func(c *config.Config) bool { return c.ReconfigEnabled && (c.SkipACL || j.Tree.Reconfig) }), reconfigOpen,
		"reconfigEnabled is on, and everybody may write /zookeeper/config", "turn skipACL off, and give that znode the ACL world:anyone:r with zkctl znode setAcl")
	const advice = "name the users of each subtree in auth.acls, and install that. Clients create open znodes unless they are set up to give them ACLs"
	who, strangers := "every client that has logged in", slices.ContainsFunc(j.Servers, func(s Server) bool { return anonymous(s) || madeUp(s) })
	if strangers {
		who = "everybody"
	}
	if open := j.Tree.Writable; len(open) > 0 {
		j.add(znodesWritable, "", who+" may change "+some(open), advice)
		j.lines.paths = slices.DeleteFunc(slices.Clone(open), isSystem)
		if len(j.lines.paths) < len(open) && !slices.Contains(open, "/") { // an entry for a quota would create it again
			j.lines.paths = append(j.lines.paths, "/zookeeper")
		}
	}
	if open := j.Tree.Readable; len(open) > 0 && strangers {
		j.add(znodesReadable, "", "everybody may read "+some(open), "set auth.required, or "+advice)
		j.lines.paths = append(j.lines.paths, open...)
	}
	// An entry of auth.acls would create them again, and for good.
	j.lines.paths = slices.DeleteFunc(j.lines.paths, func(p string) bool { return slices.Contains(j.Tree.Ephemeral, p) })
}

// digests finds entries for a present or removed user whose password no server has.
func (j *judge) digests() {
	var users, paths []string
	for _, e := range j.Tree.Digests {
		ours, valid := false, false
		for _, s := range j.Servers {
			ids := s.Host.Digests[e.User]
			ours = ours || ids != nil || e.WithSASL && s.Host.Digests != nil
			valid = valid || slices.Contains(ids, e.ID)
		}
		if ours && !valid {
			users, paths = append(users, e.User), append(paths, e.Path)
		}
	}
	if slices.Sort(users); len(paths) > 0 {
		j.add(removedPassword, "", "a removed password of "+some(slices.Compact(users))+" still opens "+some(slices.Compact(paths)),
			"replace the digest entries by sasl:USER, with zkctl znode setAcl or auth.acls")
	}
}

// some lists the first paths.
func some(paths []string) string {
	const most = 5
	if len(paths) > most {
		paths = append(paths[:most:most], fmt.Sprintf("%d more", len(paths)-most))
	}
	return humanize.List(paths)
}

func (j *judge) clientPorts() {
	if j.where(configured(func(c *config.Config) bool { return !offersTLS(c) }), clientsPlain, "clients cannot use TLS",
		"set tls.managed, and move the clients to the new port") {
		j.lines.managedTLS = true
	}
	j.lines.secureOnly = j.where(func(s Server) bool {
		if c := s.Host.Config; c != nil {
			return offersTLS(c) && hasPlainPort(c)
		}
		return s.Door.Tried && s.Door.Plain
	}, plainPort, "a client port accepts connections without TLS", "move the clients to TLS, then set ports.secureOnly")
}

func loopback(host string) bool {
	addr, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return host == "localhost" || err == nil && addr.IsLoopback()
}

func (j *judge) http() {
	if j.where(configured(func(c *config.Config) bool {
		return c.Admin.Enabled && !loopback(c.Admin.Address) && (!c.Admin.ForceHTTPS || !c.Admin.NeedClientAuth)
	}), httpExposed, "the AdminServer does not listen on loopback only", "set admin.serverAddress under config; zkctl web reaches it over SSH") {
		j.lines.set("admin.serverAddress", "127.0.0.1")
	}
	if j.where(configured(func(c *config.Config) bool {
		anybody := c.Metrics.Port > 0 || c.MetricsSecurePort > 0 && c.MetricsTLS.ClientAuth != "need"
		return c.Metrics.Prometheus() && anybody && !loopback(c.Metrics.Host)
	}),
		httpExposed, "the port for metrics does not listen on loopback only", "set metricsProvider.httpHost under config, or let a firewall admit only Prometheus") {
		j.lines.set("metricsProvider.httpHost", "127.0.0.1")
	}
}

func (j *judge) words() {
	if j.where(configured(func(c *config.Config) bool {
		return !c.WordsCheckACL && slices.ContainsFunc([]string{"dump", "wchc", "wchp"}, c.WordAllowed)
	}), wordsNamePaths, "the word dump, wchc or wchp names znodes, whatever their ACLs",
		"set 4lw.checkACL under config. With Apache's servers, remove these words from 4lw.commands.whitelist") {
		j.lines.set("4lw.checkACL", "true")
	}
}

func (j *judge) secrets() {
	const advice = "take away the permission, and replace the secrets if others use the machine"
	for _, s := range j.Servers {
		if files := s.Host.Readable; len(files) > 0 {
			command := "chmod o= " + shellquote.Paths(files...)
			if strings.HasPrefix(s.There, "ssh ") {
				command = shellquote.Remote(append([]string{"chmod", "o="}, files...)...)
			}
			j.add(secretReadable, s.Name, "every account can read "+humanize.List(files), advice+". The server's account must be the owner or in the group",
				strings.TrimSpace(s.There+" "+command))
		}
	}
	if len(j.Local) > 0 {
		j.add(secretReadable, "", "on this machine, the modes let every account read "+humanize.List(j.Local), advice, "chmod o= "+shellquote.Paths(j.Local...))
	}
	users := lists.Flat(j.Servers, func(s Server) []string { return s.Host.Previous })
	j.where(func(s Server) bool { return len(s.Host.Previous) > 0 }, previousPassword,
		"the previous password of "+humanize.List(slices.Compact(slices.Sorted(slices.Values(users))))+" is still accepted",
		"when the clients have the new one, remove previousPassword from the inventory, and install it")
}

// notes say what could not be examined.
func (f Facts) notes() []string {
	notes, unread := []string{}, []string(nil)
	for _, s := range f.Servers {
		switch {
		case s.Host.Err != nil:
			notes = append(notes, fmt.Sprintf("the settings and files of %s were not examined: %v", s.Name, s.Host.Err))
		case s.Host.Config == nil:
			unread = append(unread, s.Name)
		case s.Host.Changed:
			notes = append(notes, fmt.Sprintf("the zoo.cfg of %s is newer than its process, which may run with other settings", s.Name))
		}
		if s.Door.Err != nil {
			notes = append(notes, fmt.Sprintf("%s was not tried as a client: %v", s.Name, s.Door.Err))
		}
	}
	if len(unread) > 0 {
		notes = append(notes, "the settings and files of "+humanize.List(unread)+" were not examined: that needs an inventory")
	}
	switch t := f.Tree; {
	case t.Err != nil:
		notes = append(notes, fmt.Sprintf("the ACLs were not examined: %v", t.Err))
	case t.Cut:
		notes = append(notes, fmt.Sprintf("only the ACLs of the first %s were examined; zkctl znode find -acl world:anyone / reads all", humanize.Count(t.Seen, "znode")))
	}
	if n := f.Tree.Denied; n > 0 {
		notes = append(notes, fmt.Sprintf("nothing below %s was examined, because this login may not read there", humanize.Count(n, "protected znode")))
	}
	return notes
}

// Complete reports whether every server that can be examined with these flags was examined.
func (f Facts) Complete() bool {
	return f.Tree.Err == nil && !slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Host.Err != nil || s.Door.Err != nil })
}
