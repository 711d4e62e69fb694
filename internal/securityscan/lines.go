package securityscan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
)

// lines are the changes of the inventory that close the findings.
type lines struct {
	managedTLS, secureOnly bool
	superUser, required    bool
	paths                  []string // that need an ACL
	config                 inventory.Config
}

// maxPaths limits the entries of auth.acls.
const maxPaths = 20

func (l *lines) set(key, value string) {
	l.config = append(l.config, inventory.Setting{Key: key, Value: value})
}

// text returns the lines as YAML. It leaves out what the inventory has already.
func (l *lines) text(servers []Server) string {
	var has inventory.Server
	if len(servers) > 0 && servers[0].Entry != nil {
		has = *servers[0].Entry
	}
	var out []string
	section := func(name string, body []string) {
		if len(body) > 0 {
			out = append(out, name+":\n  "+strings.Join(body, "\n  ")+"\n")
		}
	}
	// A server that has no port for TLS yet cannot close the other one.
	ports, hosts := l.ports(servers)
	if (l.managedTLS || l.secureOnly && len(ports) == 0) && !has.TLS.ByZkctl() {
		section("tls", append(removals(has, "ssl.", "sslQuorum", "portUnification"), "managed: true"))
	}
	if len(ports) > 0 && !has.Ports.OnlySecure() {
		notes := append(removals(has, "client.portUnification"), "# If the inventory sets ports.client, for all hosts or for one, remove it.")
		if slices.ContainsFunc(servers, func(s Server) bool { return s.Entry != nil && removals(*s.Entry, "clientPortAddress") != nil }) {
			notes = append(notes, "# In config, rename clientPortAddress to secureClientPortAddress.")
		}
		section("ports", append(notes, ports...))
		section("hosts", hosts)
	}
	section("auth", l.auth(has))
	settings := lists.Map(l.config, func(s inventory.Setting) string { return s.Key + ": " + strconv.Quote(s.Value) })
	section("config", settings)
	return strings.Join(out, "")
}

// removals returns a comment that names the keys under config with one of the prefixes.
func removals(has inventory.Server, prefixes ...string) []string {
	var keys []string
	for _, s := range has.Config {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s.Key, p) }) {
			keys = append(keys, s.Key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return []string{"# Remove from config: " + strings.Join(keys, ", ")}
}

// ports returns the lines that close the plain client port. If the servers have different ports for TLS, hosts has them.
func (l *lines) ports(servers []Server) (ports, hosts []string) {
	var numbers []int
	for _, s := range servers {
		if c := s.Host.Config; c != nil && c.SecureClientPort > 0 {
			numbers = append(numbers, c.SecureClientPort)
			hosts = append(hosts, fmt.Sprintf("- {name: %q, ports: {secureClient: %d}}", s.Name, c.SecureClientPort))
		}
	}
	const only = "secureOnly: true # when all clients use TLS"
	switch {
	case !l.secureOnly || len(numbers) == 0:
		return nil, nil
	case len(slices.Compact(numbers)) == 1:
		return []string{fmt.Sprintf("secureClient: %d", numbers[0]), only}, nil
	}
	return []string{only}, hosts
}

func (l *lines) auth(has inventory.Server) []string {
	var out []string
	a := has.Auth
	admin := cmp.Or(a.SuperUser, "admin")
	if (l.superUser || l.required || len(l.paths) > 0) && a.SuperUser == "" {
		out = append(removals(has, "java.security.auth.", "superUser", "authProvider.", "sasl."), "superUser: "+admin)
		if _, ok := a.User(admin); !ok {
			out = append(out, "users: # and one for each client; put a long random password into each file",
				"  - name: "+admin, "    password: {file: hosts-secrets/admin}")
		}
	}
	if l.required && !a.IsRequired() {
		out = append(append(out, removals(has, "enforce.auth.", "sessionRequireClientSASLAuth")...), "required: true # when all clients log in")
	}
	paths := slices.DeleteFunc(slices.Clone(l.paths), func(p string) bool {
		return slices.ContainsFunc(a.ACLs, func(e inventory.SubtreeACL) bool {
			return strings.HasPrefix(p+"/", strings.TrimSuffix(e.Path, "/")+"/")
		})
	})
	if len(paths) > 0 {
		out = append(out, "acls: # add the users of each subtree first, or they are locked out")
	}
	for _, p := range paths[:min(len(paths), maxPaths)] {
		p = strconv.Quote(strings.ReplaceAll(p, "${", "$${"))
		out = append(out, fmt.Sprintf("  - {path: %s, acl: [%q]}", p, "sasl:"+admin+":cdrwa"))
	}
	return out
}
