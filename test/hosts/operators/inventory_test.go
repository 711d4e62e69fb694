package operators

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// A sheet is the text of an inventory. It never changes.
type sheet struct {
	text    string
	members []member
	tls     bool
	apache  bool // it describes servers of Apache ZooKeeper, so a migration is not finished

	file string // its name if it is not hosts.yaml
	kind string // "outdated", "mistaken" or ""
}

// A member is an entry of hosts in an inventory.
type member struct {
	Name    string
	Address string
	ID      int
	Role    string `yaml:",omitempty"`
}

// An entry is a member with its engine, which is no part of its identity.
type entry struct {
	member `yaml:",inline"`
	Engine string `yaml:",omitempty"`
}

// document is an inventory as the test edits it. It keeps the keys that zkctl has added.
type document struct {
	Rest   map[string]yaml.Node `yaml:",inline"`
	Config map[string]string
	Hosts  []entry
}

func (w *world) firstSheet(c *cluster, hosts []*host) *sheet {
	var b strings.Builder
	if c.name != "" {
		fmt.Fprintf(&b, "name: %s\n", c.name)
	}
	b.WriteString("ssh: {user: root, connectTimeout: 3s}\n")
	if c.secured {
		b.WriteString(security)
	}
	if c.portOffset != 0 {
		fmt.Fprintf(&b, "ports: {client: %d, quorum: %d, election: %d}\n", c.port(), 2888+c.portOffset, 3888+c.portOffset)
		fmt.Fprintf(&b, "paths: {binary: %s, confDir: %s, dataDir: %s, dataLogDir: %s, logDir: %s}\n",
			c.binary, c.confDir(), c.dataDir(), c.txnDir(), c.logDir())
	}
	fmt.Fprintf(&b, "config:\n  tickTime: 500\n  initLimit: 20\n  syncLimit: 5\n  preAllocSize: 64\n  quorumListenOnAllIPs: %t\nhosts:\n", c.listenAll)
	for i, h := range hosts {
		h.owner.Store(c)
		fmt.Fprintf(&b, "  - name: %s%d\n    address: %s\n    id: %d\n", c.hostPrefix, i+1, h.Addr, i+1)
	}
	return w.parse(b.String())
}

func (w *world) parse(text string) *sheet {
	var doc struct {
		Hosts  []member
		TLS    struct{ Managed bool }
		Apache struct{ Config string }
	}
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil || len(doc.Hosts) == 0 {
		w.fail("this is not an inventory (%v):\n%s", err, text)
	}
	return &sheet{text: text, members: doc.Hosts, tls: doc.TLS.Managed, apache: doc.Apache.Config != ""}
}

// edit returns a changed copy of an inventory.
func (w *world) edit(s *sheet, change func(*document)) *sheet {
	var doc document
	must(w.t, yaml.Unmarshal([]byte(s.text), &doc))
	change(&doc)
	text, err := yaml.Marshal(doc)
	must(w.t, err)
	return w.parse(string(text))
}

// as returns the inventory as a file that is not the current one.
func (s sheet) as(kind, file string) *sheet {
	s.kind, s.file = kind, file
	return &s
}

var comment = regexp.MustCompile(`(?m)(^| )#.*`)

// oneLine returns the inventory in YAML's flow style, without comments.
func (s *sheet) oneLine() string {
	var doc yaml.Node
	if yaml.Unmarshal([]byte(comment.ReplaceAllString(s.text, "")), &doc) != nil {
		return s.text
	}
	doc.Content[0].Style = yaml.FlowStyle
	text, _ := yaml.Marshal(&doc) // it was just read
	return strings.Join(strings.Fields(string(text)), " ")
}

// like reports whether two inventories have the same members and agree on TLS.
func (s *sheet) like(other *sheet) bool {
	return s.tls == other.tls && len(s.members) == len(other.members) &&
		!slices.ContainsFunc(s.members, func(m member) bool { return !slices.Contains(other.members, m) })
}

func (s *sheet) voters() int {
	return len(where(s.members, func(m member) bool { return m.Role != "observer" }))
}

// someSheet returns the inventory that an operator uses: the current one, an earlier one, or one with a wrong address.
func (w *world) someSheet(c *cluster) *sheet {
	outdated, mistaken := 15, 8
	if w.justChanged(c) {
		outdated = 55
	}
	if w.twins {
		mistaken = 20
	}
	switch n := w.rand.IntN(100); {
	case n < mistaken:
		return w.mistaken(c)
	case n < mistaken+outdated && len(c.versions) > 1:
		return w.outdated(c)
	}
	return c.current()
}

// justChanged reports whether a recent step has changed the members or TLS, so that others still have the file from before.
func (w *world) justChanged(c *cluster) bool { return c.changed > 0 && w.step-c.changed <= 3 }

// outdated returns an earlier inventory, mostly the last one.
func (w *world) outdated(c *cluster) *sheet {
	n := len(c.versions) - 2
	if w.chance(40) {
		n = w.rand.IntN(n + 1)
	}
	s := c.versions[n].as("outdated", fmt.Sprintf("version%d.yaml", n+1))
	w.tell("%s/%s is an earlier inventory, with %v", c.label, s.file, s.members)
	return s
}

// mistaken returns the current inventory with one address of the other ensemble.
func (w *world) mistaken(c *cluster) *sheet {
	foreign := where(w.other(c).current().members, func(m member) bool { return !slices.Contains(w.members(c), w.hostAt(m.Address)) })
	if len(foreign) == 0 {
		return c.current()
	}
	wrong := pick(w, foreign)
	// A copied line has the same id in both files, which is harder to notice.
	at := slices.IndexFunc(c.current().members, func(m member) bool { return m.ID == wrong.ID })
	if at < 0 || w.chance(25) {
		at = w.rand.IntN(len(c.current().members))
	}
	s := w.edit(c.current(), func(d *document) { d.Hosts[at].Address = wrong.Address }).as("mistaken", "mistaken.yaml")
	w.tell("%s/%s gives %s the address %s, which is %s of %s", c.label, s.file, s.members[at].Name, wrong.Address, wrong.Name, w.other(c).label)
	return s
}

// applied makes an inventory the current one.
func (w *world) applied(c *cluster, text string) {
	if text == c.current().text {
		return
	}
	s := w.parse(text)
	if !s.like(c.current()) {
		c.changed = w.step
	}
	c.versions = append(c.versions, s)
}
