package inventory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/pkg/textfile"
)

// ErrNoHost means that an inventory file does not define a host.
var ErrNoHost = errors.New("the file has no such host")

// RemoveHost returns the text of an inventory file without one of its hosts. Everything else stays as it is, byte for
// byte. Hosts without a name are found by their address. If the host cannot be removed safely, for example because other
// hosts refer to an anchor in it, the error names the line to edit by hand. If the file does not define the host, the
// error is [ErrNoHost].
func RemoveHost(src Source, name string) ([]byte, error) {
	e, err := newEditor(src, name)
	if err != nil {
		return nil, err
	}
	if len(e.list.Content) == 1 {
		return nil, editError(e.doc.at(e.item().Line, e.item().Column).problem("zkctl uninstall removes the whole ensemble", name+" is the only host of this file"))
	}
	start, end := e.blockItem()
	if e.list.Style&yaml.FlowStyle != 0 {
		start, end = e.flowItem()
	}
	want := e.parse(src)
	hosts := want.get("hosts")
	hosts.items = slices.Delete(hosts.items, e.at, e.at+1)
	return e.replace(start, end, want, "")
}

// RenameHost is like [RemoveHost], but it changes the name of a host.
func RenameHost(src Source, name, to string) ([]byte, error) {
	e, err := newEditor(src, name)
	if err != nil {
		return nil, err
	}
	return e.set("name", to)
}

// SetHostAddress is like [RemoveHost], but it changes the address of a host. It fails if the host also has an ssh.address
// or a clientAddress, because these probably change as well.
func SetHostAddress(src Source, name, to string) ([]byte, error) {
	e, err := newEditor(src, name)
	if err != nil {
		return nil, err
	}
	host := e.parse(src).get("hosts").items[e.at]
	for _, n := range []*node{host.get("ssh").get("address"), host.get("clientAddress")} {
		if n != nil {
			return nil, editError(n.problem("change all of them by hand, and run zkctl install", name+" has more than one address"))
		}
	}
	return e.set("address", to)
}

// editError is a [Problem] that a user must solve in an editor.
type editError Problem

func (e editError) Error() string { return Problem(e).String() }

// editor changes the text of one host, or of the whole inventory.
type editor struct {
	src   Source
	doc   *document
	text  []byte     // decoded
	lines []int      // offsets of the lines in it
	root  *yaml.Node // nil for a change of one host
	list  *yaml.Node
	at    int // index of the host in the list
}

func newEditor(src Source, name string) (*editor, error) {
	e, tree, err := parseForEdit(src)
	if err != nil {
		return nil, err
	}
	hosts := tree.get("hosts")
	if hosts == nil || hosts.kind != sequence {
		return nil, ErrNoHost
	}
	e.at = slices.IndexFunc(hosts.items, func(h *node) bool { return entryName(h) == name })
	if e.at < 0 {
		if at := slices.IndexFunc(hosts.items, func(h *node) bool { return strings.Contains(entryName(h), "${") }); at >= 0 {
			return nil, editError(hosts.items[at].problem("edit this host by hand, and run zkctl install", "the name of a host comes from an environment variable"))
		}
		return nil, ErrNoHost
	}
	var root yaml.Node
	if err := yaml.Unmarshal(e.doc.text, &root); err != nil {
		return nil, err // not reached: parseTree has parsed it
	}
	_, e.list = child(root.Content[0], "hosts")
	if e.list == nil || e.list.Kind != yaml.SequenceNode || e.item().Kind != yaml.MappingNode {
		return nil, editError(hosts.items[e.at].problem("edit it by hand, and run zkctl install", "this host is written with an alias"))
	}
	return e, nil
}

func (e *editor) item() *yaml.Node { return e.list.Content[e.at] }

// byHand returns an error at the position of a node.
func (e *editor) byHand(at *yaml.Node, format string, args ...any) error {
	return editError(e.doc.at(at.Line, at.Column).problem("edit it by hand, and run zkctl install", fmt.Sprintf(format, args...)))
}

func (e *editor) parse(src Source) *node { return parseTree(newDocument(src), &report{}) }

// replace replaces a part of the text with the first text that leads to the wanted tree.
func (e *editor) replace(start, end int, want *node, texts ...string) ([]byte, error) {
	for _, with := range texts {
		if start < 0 || end < start || end > len(e.text) {
			break
		}
		src := e.src
		src.Text = textfile.Splice(e.src.Text, start, end, with)
		r := &report{}
		if got := parseTree(newDocument(src), r); len(r.faults) == 0 && got.equal(want) {
			return src.Text, nil
		}
	}
	if e.root != nil {
		return nil, e.byHand(e.root, "this file cannot be changed automatically")
	}
	return nil, e.byHand(e.item(), "this host cannot be changed automatically")
}

// equal reports whether two trees have the same content. The order of keys does not matter.
func (n *node) equal(o *node) bool {
	if n == nil || o == nil {
		return n == o
	}
	if n.kind != o.kind || n.text != o.text || len(n.pairs) != len(o.pairs) {
		return false
	}
	for _, p := range n.pairs {
		if !p.value.equal(o.get(p.key.text)) {
			return false
		}
	}
	return slices.EqualFunc(n.items, o.items, (*node).equal)
}

// set changes a key of the host, or adds it as the first one.
func (e *editor) set(key, value string) ([]byte, error) {
	want := e.parse(e.src)
	host := want.get("hosts").items[e.at]
	quoted := strconv.Quote(value)
	if at := slices.IndexFunc(host.pairs, func(p pair) bool { return p.key.text == key }); at >= 0 {
		host.pairs[at].value = &node{text: value}
	} else {
		host.pairs = append(host.pairs, pair{&node{text: key}, &node{text: value}})
	}
	item := e.item()
	if _, old := child(item, key); old != nil {
		start := e.offset(old)
		end := e.scalarEnd(start, old)
		if end > start && e.text[start] == '\'' {
			return e.replace(start, end, want, "'"+value+"'", quoted)
		}
		if end > start && e.text[start] == '"' {
			return e.replace(start, end, want, quoted)
		}
		return e.replace(start, end, want, value, quoted)
	}
	start, between := e.offset(item.Content[0]), e.between(item)
	return e.replace(start, start, want, e.word(key)+": "+e.word(value)+between, key+": "+quoted+between)
}

// isJSON reports whether the file is JSON. It must stay JSON, because other programs may read it.
func (e *editor) isJSON() bool { return json.Valid(e.text) }

// word returns a key or a simple string as this file has to write it.
func (e *editor) word(s string) string {
	if e.isJSON() {
		return strconv.Quote(s)
	}
	return s
}

// between returns the text between a new first entry of a mapping and the next one.
func (e *editor) between(n *yaml.Node) string {
	if n.Style&yaml.FlowStyle != 0 {
		return ", "
	}
	return e.lineBreak() + strings.Repeat(" ", n.Content[0].Column-1)
}

// lineBreak returns the first line break of the text.
func (e *editor) lineBreak() string {
	at := bytes.IndexAny(e.text, "\r\n")
	if at >= 0 && bytes.HasPrefix(e.text[at:], []byte("\r\n")) {
		return "\r\n"
	}
	if at >= 0 {
		return string(e.text[at : at+1])
	}
	return "\n"
}

// lineStarts returns the offsets of the lines as YAML counts them. The last one is the end of the text.
func lineStarts(text []byte) []int {
	out := []int{0}
	for i := 0; i < len(text); i++ {
		rest := text[i:]
		switch {
		case bytes.HasPrefix(rest, []byte("\r\n")), bytes.HasPrefix(rest, []byte("\u0085")):
			i++
		case bytes.HasPrefix(rest, []byte("\u2028")), bytes.HasPrefix(rest, []byte("\u2029")):
			i += 2
		case rest[0] != '\r' && rest[0] != '\n':
			continue
		}
		out = append(out, i+1)
	}
	if out[len(out)-1] != len(text) {
		out = append(out, len(text))
	}
	return out
}

// offset returns the offset of a node in the text.
func (e *editor) offset(n *yaml.Node) int {
	if n.Line < 1 || n.Line >= len(e.lines) {
		return -1
	}
	at := e.lines[n.Line-1]
	for range n.Column - 1 {
		_, size := utf8.DecodeRune(e.text[at:])
		at += size
	}
	return at
}

// scalarEnd returns the end of a scalar that starts at an offset, or -1 if it is not written in a simple way.
func (e *editor) scalarEnd(start int, n *yaml.Node) int {
	if n.Kind != yaml.ScalarNode || start < 0 || start >= len(e.text) {
		return -1
	}
	if q := e.text[start]; q == '"' || q == '\'' {
		return quotedEnd(e.text, start)
	}
	if n.Value == "" || !bytes.HasPrefix(e.text[start:], []byte(n.Value)) {
		return -1
	}
	return start + len(n.Value)
}

// quotedEnd returns the end of the quoted scalar at start.
func quotedEnd(text []byte, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch {
		case text[start] == '"' && text[i] == '\\':
			i++
		case text[i] == text[start]:
			return i + 1 // in single quotes, '' starts the next part
		}
	}
	return -1
}

// blockItem returns the lines of the host in a list with a dash for each host. Blank lines and comments after the host
// belong to it only if they are indented further than the dash.
func (e *editor) blockItem() (start, end int) {
	first, dash := e.item().Line, e.list.Column-1
	for ; first >= 1; first-- {
		if line := e.line(first); len(line) > dash && line[dash] == '-' && len(bytes.TrimLeft(line, " ")) == len(line)-dash {
			break
		}
	}
	if first < 1 {
		return -1, -1
	}
	last := first
	for l := first + 1; l < len(e.lines); l++ {
		line := e.line(l)
		rest := bytes.TrimLeft(line, " \t")
		if len(bytes.TrimSpace(rest)) == 0 {
			continue
		}
		if len(line)-len(rest) <= dash {
			break
		}
		last = l
	}
	return e.lines[first-1], e.lines[last]
}

// line returns a line with its line break.
func (e *editor) line(number int) []byte {
	if number >= len(e.lines) {
		return nil
	}
	return e.text[e.lines[number-1]:e.lines[number]]
}

// flowItem returns the part of a list in brackets that has the host and its comma. If the host has lines of its own, the
// part consists of these lines.
func (e *editor) flowItem() (start, end int) {
	start = e.offset(e.item())
	if start < 0 || start >= len(e.text) || e.text[start] != '{' {
		return -1, -1
	}
	if end = flowEnd(e.text, start); end < 0 {
		return -1, -1
	}
	after := end + len(e.text[end:]) - len(bytes.TrimLeft(e.text[end:], " \t"))
	comma := after < len(e.text) && e.text[after] == ','
	if comma {
		after++
	} else if e.isJSON() && e.at > 0 { // JSON allows no comma after the last host
		return bytes.LastIndexByte(e.text[:start], ','), end
	}
	after += len(e.text[after:]) - len(bytes.TrimLeft(e.text[after:], " \t"))
	from, _ := slices.BinarySearch(e.lines, start+1)
	to, _ := slices.BinarySearch(e.lines, end+1)
	to = min(to, len(e.lines)-1)
	alone := len(bytes.TrimSpace(e.text[e.lines[from-1]:start])) == 0
	if rest := bytes.TrimSpace(e.text[after:e.lines[to]]); alone && (len(rest) == 0 || rest[0] == '#') {
		return e.lines[from-1], e.lines[to]
	}
	if comma {
		return start, after
	}
	if before := bytes.TrimRight(e.text[:start], " \t"); bytes.HasSuffix(before, []byte(",")) {
		start = len(before) - 1
	}
	return start, end
}

// flowEnd returns the end of the mapping in braces that starts at an offset.
func flowEnd(text []byte, start int) int {
	depth := 0
	before := byte(' ') // the last character that is not white space
	for i := start; i < len(text); i++ {
		c := text[i]
		switch {
		case (c == '"' || c == '\'') && strings.IndexByte("{[,:", before) >= 0:
			end := quotedEnd(text, i)
			if end < 0 {
				return -1
			}
			i = end - 1
		case c == '#' && strings.IndexByte(" \t\r\n", text[i-1]) >= 0:
			for i+1 < len(text) && text[i+1] != '\n' && text[i+1] != '\r' {
				i++
			}
			continue
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
		if strings.IndexByte(" \t\r\n", c) < 0 {
			before = c
		}
	}
	return -1
}

// parseForEdit returns an editor that knows the lines of a valid file, and the tree of the file.
func parseForEdit(src Source) (*editor, *node, error) {
	e := &editor{src: src, doc: newDocument(src), text: textfile.Decode(src.Text)}
	e.lines = lineStarts(e.text)
	r := &report{}
	tree := parseTree(e.doc, r)
	return e, tree, r.err(nil)
}
