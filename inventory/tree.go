package inventory

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Limits for one file after its aliases are expanded. Without them, a small file could become huge.
const (
	maxNodes = 20_000
	maxDepth = 64
	maxText  = 4 << 20  // bytes of all keys and values
	maxValue = 64 << 10 // bytes of one, which each host may get a copy of
)

// kind is the kind of a node.
type kind int

const (
	scalar kind = iota
	null
	mapping
	sequence
)

// node is a YAML value with its position.
type node struct {
	kind  kind
	bad   bool   // a fault was already reported for it
	whole bool   // a later file replaces it, and is not merged with it
	raw   bool   // variables in text are not expanded
	text  string // value of a scalar after unquoting and expanding variables
	pairs []pair // entries of a mapping, in order
	items []*node

	harmless bool // text is no secret, whatever else is in its line

	src       *document
	line, col int
}

// pair is one entry of a mapping.
type pair struct{ key, value *node }

// document is the text of one file.
type document struct {
	name   string
	dir    string // directory for relative paths
	lines  []string
	shown  []string // the lines without secrets; see masked
	hidden []int    // the numbers of lines that may have a secret without its key
	text   []byte   // in UTF-8
	// invalidUTF8 reports whether the text has bytes that are not valid UTF-8. They were replaced with U+FFFD.
	invalidUTF8 bool
}

// get returns the value of key in a mapping, or nil.
func (n *node) get(key string) *node {
	if n == nil {
		return nil
	}
	for _, p := range n.pairs {
		if p.key.text == key {
			return p.value
		}
	}
	return nil
}

// problem returns a Problem at the position of n. If n is nil, the Problem has no position.
func (n *node) problem(hint, message string) Problem {
	p := Problem{Message: message, Hint: hint}
	if n == nil || n.src == nil {
		return p
	}
	p.Position = Position{File: n.src.name, Line: n.line, Column: n.col}
	if n.line >= 1 && n.line <= len(n.src.lines) {
		p.Source = n.src.lines[n.line-1]
		p.hidden = strings.TrimSpace(n.src.masked(n.line)) == secret.Masked
		quoted := strings.NewReplacer(strconv.Quote(n.text), strconv.Quote(n.masked()))
		p.Message, p.Hint = quoted.Replace(p.Message), quoted.Replace(p.Hint)
	}
	return p
}

// brief is like problem, but leaves out the line, which is slow to mask. It does not mask the message either.
func (n *node) brief(message string) Problem {
	p := Problem{Message: message, bare: true}
	if n != nil && n.src != nil {
		p.Position = Position{File: n.src.name, Line: n.line, Column: n.col}
	}
	return p
}

// masked returns the text of n without secrets. n must have a line.
func (n *node) masked() string {
	line := []rune(n.src.lines[n.line-1])
	if start := string(line[:min(n.col, len(line))]); n.text != "" && !n.harmless && !strings.HasPrefix(n.src.masked(n.line), start) {
		return secret.Masked
	}
	return secret.Text(secret.Settings, n.text)
}

// masked returns a line without secrets. The key of a secret may be in an earlier line.
func (d *document) masked(line int) string {
	if slices.Contains(d.hidden, line) {
		return secret.Masked
	}
	if d.shown == nil {
		var text strings.Builder
		for _, l := range d.lines {
			if !strings.HasPrefix(strings.TrimSpace(l), "#") { // a key in a comment has no value in the next lines
				text.WriteString(l)
			}
			text.WriteByte('\n')
		}
		d.shown = strings.Split(secret.Text(secret.YAML, text.String()), "\n")
	}
	return d.shown[line-1]
}

// lookalike returns the first character in a value that only looks like ASCII.
func (n *node) lookalike() (textfile.Sign, bool) {
	if n == nil || n.kind != scalar {
		return textfile.Sign{}, false
	}
	return textfile.Lookalike(n.text)
}

// describe returns what the node is, for messages.
func (n *node) describe() string {
	switch n.kind {
	case mapping:
		return "a mapping"
	case sequence:
		return "a list"
	case null:
		return "nothing"
	default:
		return strconv.Quote(n.text)
	}
}

// newDocument decodes a file's text and splits it into lines.
func newDocument(s Source) *document {
	d := &document{name: s.Name, dir: s.Dir, text: textfile.Decode(s.Text)}
	if d.invalidUTF8 = !utf8.Valid(d.text); d.invalidUTF8 {
		d.text = bytes.ToValidUTF8(d.text, []byte(string(utf8.RuneError)))
	}
	d.lines = strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(d.text)), "\n")
	return d
}

// parseTree parses one YAML document. It returns nil if the text is empty or not valid YAML. Errors are added to r.
func parseTree(doc *document, r *report) *node {
	dec := yaml.NewDecoder(bytes.NewReader(doc.text))
	var root yaml.Node
	err := dec.Decode(&root)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		doc.reportSyntaxError(err, r)
		return nil
	}
	b := &treeBuilder{doc: doc, r: r}
	tree := b.build(&root, 0)
	var second yaml.Node
	if err := dec.Decode(&second); err == nil {
		r.fault(doc.at(second.Line, second.Column), "pass more files with -i", "an inventory must be one YAML document, but a second one starts here")
	} else if !errors.Is(err, io.EOF) {
		doc.reportSyntaxError(err, r)
	}
	return tree
}

// at returns a node that only has a position.
func (d *document) at(line, col int) *node {
	return &node{src: d, line: max(line, 1), col: max(col, 1)}
}

// treeBuilder converts the nodes of yaml.v3. It expands aliases and merge keys, and reports duplicate keys.
type treeBuilder struct {
	doc   *document
	r     *report
	nodes int
	text  int
}

// fits counts a node with a text of that size, and reports whether the file is still within the limits.
func (b *treeBuilder) fits(n *node, size, depth int) bool {
	const hint = "list only the servers of one ensemble, and set what they share at the top level"
	b.nodes, b.text = b.nodes+1, b.text+size
	switch {
	case b.r.tooLarge != nil:
		return false
	case b.nodes > maxNodes || depth > maxDepth:
		b.r.tooLarge = beyondLimit(n, hint, "the file expands to more than %d values or %d levels", maxNodes, maxDepth)
	case b.text > maxText:
		b.r.tooLarge = beyondLimit(n, hint, "the file expands to more than %d MiB", maxText>>20)
	case size > maxValue:
		b.r.tooLarge = beyondLimit(n, "shorten it", "this value has %d bytes; the limit is %d KiB", size, maxValue>>10)
	default:
		return true
	}
	b.r.add(&b.r.faults, b.r.tooLarge.Problems[0])
	return false
}

func (b *treeBuilder) build(y *yaml.Node, depth int) *node {
	n := &node{src: b.doc, line: y.Line, col: y.Column}
	if !b.fits(n, len(y.Value), depth) {
		n.kind = null
		return n
	}
	switch y.Kind {
	case yaml.DocumentNode:
		return b.build(y.Content[0], depth)
	case yaml.AliasNode:
		return b.build(y.Alias, depth+1)
	case yaml.MappingNode:
		n.kind = mapping
		b.mapping(n, y, depth)
	case yaml.SequenceNode:
		n.kind = sequence
		for _, c := range y.Content {
			if b.r.tooLarge != nil {
				break
			}
			n.items = append(n.items, b.build(c, depth+1))
		}
	default:
		b.scalar(n, y)
	}
	return n
}

// scalar sets the value of n from y. An anchor or a tag without a value counts as null. Its text stays in n for a hint,
// because the user may have meant it as a string.
func (b *treeBuilder) scalar(n *node, y *yaml.Node) {
	own := strings.HasPrefix(y.Tag, "!") && !strings.HasPrefix(y.Tag, "!!")
	switch {
	case own && y.Value == "" && y.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0:
		n.kind, n.text = null, y.Tag
	case y.Tag == "!!null" && y.Anchor != "":
		n.kind, n.text = null, "&"+y.Anchor
	case y.Tag == "!!null":
		n.kind, n.text = null, y.Value
	default:
		n.text = y.Value
	}
	if b.doc.invalidUTF8 && strings.ContainsRune(n.text, utf8.RuneError) {
		n.bad = true
		b.r.fault(n, "save the file as UTF-8", "this text is not valid UTF-8")
	}
}

// mapping sets the entries of n from y. The mapping's own keys override those of a merge (<<).
func (b *treeBuilder) mapping(n *node, y *yaml.Node, depth int) {
	var merged []pair
	lines := make(map[string]int) // key -> line number
	for i := 0; i+1 < len(y.Content) && b.r.tooLarge == nil; i += 2 {
		key, value := b.build(y.Content[i], depth+1), b.build(y.Content[i+1], depth+1)
		switch {
		case y.Content[i].Tag == "!!merge":
			merged = append(merged, b.merged(value)...)
		case key.kind == mapping || key.kind == sequence:
			b.r.fault(key, "", "a key must be a plain word")
		default:
			if line, again := lines[key.text]; again {
				b.r.fault(key, "", "duplicate key %q; it is already set on line %d", key.text, line)
				continue
			}
			lines[key.text] = key.line
			n.pairs = append(n.pairs, pair{key, value})
		}
	}
	for _, p := range merged {
		if _, set := lines[p.key.text]; !set {
			lines[p.key.text] = p.key.line
			n.pairs = append(n.pairs, p)
		}
	}
}

// merged returns the entries of a merge key. If it lists several mappings, the first one has priority.
func (b *treeBuilder) merged(value *node) []pair {
	switch value.kind {
	case mapping:
		return value.pairs
	case sequence:
		return lists.Flat(value.items, b.merged)
	default:
		b.r.fault(value, "", "<< must refer to a mapping, such as *name for the one with the anchor &name")
		return nil
	}
}
