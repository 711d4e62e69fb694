package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// Inventory returns the text of the ensemble's inventory, and warnings for the user.
func (e *Ensemble) Inventory() (text string, warnings []string) {
	keys := make(map[*member]entries)
	for _, m := range e.members {
		keys[m] = e.keysOf(m)
	}
	warnings = slices.Concat(e.collect(e.warningsOf), e.tlsWarnings, e.collect(e.listDifferences), e.settingDifferences(keys))
	top := e.shared(keys)
	w := &writer{}
	w.comment("", "An ensemble of Apache ZooKeeper, as zkctl adopt found it.")
	w.WriteString("#\n#   zkctl status -i hosts.yaml              zkctl operates the servers as they are\n" +
		"#   zkctl migrate -i hosts.yaml --dry-run   shows how it would replace them\n")
	if len(warnings) > 0 {
		w.WriteString("#\n")
	}
	w.list("", "Warnings:", warnings)
	w.WriteString("\nname: zookeeper\nengine: apache\n")
	w.entries("", top.in(""))
	w.section("ssh", "", top)
	w.WriteString("\napache:\n")
	w.comment("  ", "The old server. zkctl migrate --finish removes this section.")
	w.entries("  ", top.in("apache"))
	w.list("  ", "Found on the hosts:", e.collect(surroundings))
	w.section("ports", "", top)
	w.section("paths", "The directories of zkctl's server.", top)
	w.section("service", "", top)
	w.section("config", "The settings of zoo.cfg and the -D flags.", top)
	w.list("  ", "Secrets are not printed. They stay on the hosts, where zkctl migrate carries them over:", e.collect(secrets))
	w.list("  ", "Not supported by zkctl's server:", e.collect(func(m *member) []string { return lost(m.in, compare.Unsupported) }))
	w.list("  ", "Without meaning for zkctl's server:", e.collect(func(m *member) []string { return lost(m.in, compare.Meaningless) }))
	w.section("purge", "", top)
	w.section("tls", "How zkctl's own commands connect. The files are on this machine.", top)
	e.writeLogin(w)
	w.WriteString("\nhosts:\n")
	for _, m := range e.members {
		w.host(m, slices.DeleteFunc(keys[m], func(k entry) bool { return slices.Contains(top, k) }))
	}
	return w.String(), warnings
}

// shared returns the entries for the top level: for each key that all members have, the value that most of them have.
func (e *Ensemble) shared(keys map[*member]entries) entries {
	var top entries
	for _, k := range keys[e.members[0]] {
		var all entries
		for _, m := range e.members {
			if at := slices.IndexFunc(keys[m], func(o entry) bool { return o.section == k.section && o.key == k.key }); at >= 0 {
				all = append(all, keys[m][at])
			}
		}
		best, n := lists.Commonest(all, func(k entry) string { return k.value + "\n" + k.comment })
		if len(all) == len(e.members) && 2*n > len(all) {
			top = append(top, best)
		}
	}
	return top
}

// in returns the entries of a section.
func (list entries) in(section string) entries {
	return slices.DeleteFunc(slices.Clone(list), func(k entry) bool { return k.section != section })
}

// writeLogin says how zkctl's own commands get in, if that needs more than an address.
func (e *Ensemble) writeLogin(w *writer) {
	service, required := e.service(), requiresLogin(e.first.in)
	off := "# "
	if required {
		off = ""
	}
	switch {
	case service != "":
		w.WriteString("\n")
		w.comment("", "Clients log in with Kerberos. With this section, zkctl's own commands use your ticket of kinit, or else a keytab on this machine. The servers keep their JAAS file.")
		fmt.Fprintf(w, "%[1]sauth:\n%[1]s  login:\n%[1]s    service: %s\n%[1]s    # principal: NAME@REALM\n%[1]s    # keytab: NAME.keytab\n", off, scalar(service))
	case required:
		w.WriteString("\n")
		w.comment("", "Clients must log in with SASL. For zkctl's own commands, name a user of the servers' JAAS file here, or set ZKCTL_AUTH=sasl:USER:PASSWORD. The servers keep that file.")
		w.WriteString("# auth:\n#   login: {user: NAME, password: {file: PATH}}\n")
	}
	if e.first.securePort() != "" && e.Files == nil {
		w.WriteString("\n")
		w.comment("", "To let zkctl's own commands use the port with TLS, name PEM files on this machine.")
		w.WriteString("# tls: {ca: ca.pem, cert: zkctl.pem, key: zkctl.key}\n")
	}
}

// A writer writes YAML with comments.
type writer struct{ strings.Builder }

// width is the length at which comments are wrapped.
const width = 110

// wrap writes a text as lines. The first starts with first, and the others with rest.
func (w *writer) wrap(first, rest, text string) {
	line, empty := first, true
	for _, word := range strings.Fields(plaintext.Of(text)) {
		if !empty && len(line)+1+len(word) > width {
			w.WriteString(line + "\n")
			line = rest
		}
		line, empty = line+" "+word, false
	}
	w.WriteString(line + "\n")
}

func (w *writer) comment(indent, text string) { w.wrap(indent+"#", indent+"#", text) }

// list writes a comment with items, if there are any.
func (w *writer) list(indent, title string, items []string) {
	if len(items) > 0 {
		w.comment(indent, title)
	}
	for _, item := range items {
		w.wrap(indent+"#   -", indent+"#    ", item)
	}
}

func (w *writer) entries(indent string, list entries) {
	for _, k := range list {
		fmt.Fprintf(w, "%s%s: %s", indent, scalar(k.key), scalar(k.value))
		if k.comment != "" {
			w.WriteString("  # " + plaintext.Of(k.comment))
		}
		w.WriteString("\n")
	}
}

// section writes a section of the top level, unless it is empty.
func (w *writer) section(name, comment string, top entries) {
	if len(top.in(name)) == 0 {
		return
	}
	w.WriteString("\n")
	if comment != "" {
		w.comment("", comment)
	}
	w.WriteString(name + ":\n")
	w.entries("  ", top.in(name))
}

// host writes a member with the entries in which it differs from the top level.
func (w *writer) host(m *member, own entries) {
	fmt.Fprintf(w, "  - name: %s\n", scalar(m.name))
	var first entries
	first.add("", "address", m.address(), "")
	first.add("", "clientAddress", m.client, "")
	first.add("", "id", number(m.id), "")
	if role := m.line.Role.String(); role != "participant" {
		first.add("", "role", role, "")
	}
	if m.login.Address != m.address() && !m.login.Local {
		first.add("ssh", "address", m.login.Address, "")
	}
	own = append(first, own...)
	w.entries("    ", own.in(""))
	for _, name := range []string{"ssh", "apache", "ports", "paths", "service", "config", "purge", "tls"} {
		if len(own.in(name)) > 0 {
			w.WriteString("    " + name + ":\n")
			w.entries("      ", own.in(name))
		}
	}
}

var plain = regexp.MustCompile(`^[A-Za-z0-9_/]([A-Za-z0-9_/.,=@{}+ -]*[A-Za-z0-9_/.}])?$`)

// scalar returns a text as YAML that an inventory reads back as that text.
func scalar(text string) string {
	if text = strings.ReplaceAll(text, "${", "$${"); plain.MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(strings.ToValidUTF8(text, "?"))
}
