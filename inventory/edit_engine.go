package inventory

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// EditEngine plans a change of the engine of some hosts, or of all hosts if none are named. If the hosts have that engine
// already, the text stays the same. See [NewEdit].
func EditEngine(paths []string, engine Engine, hosts ...string) (*Edit, error) {
	return NewEdit(paths, cmp.Or(strings.Join(hosts, ", "), "hosts"), func(src Source) ([]byte, error) {
		if len(paths) > 1 { // the top level of one file also applies to the hosts of the others
			return setHostEngines(src, engine, hosts)
		}
		return SetEngine(src, engine, hosts...)
	})
}

// SetEngine returns the text of an inventory file in which some hosts have an engine, or all hosts if none are named. A
// host only has the key if it differs from the top level, and the top level changes when all hosts agree. Everything else
// stays as it is. If the file lacks one of the hosts, the error is [ErrNoHost].
func SetEngine(src Source, engine Engine, hosts ...string) ([]byte, error) {
	var err error
	if src.Text, err = setHostEngines(src, engine, hosts); err != nil {
		return nil, err
	}
	tree := parseTree(newDocument(src), &report{})
	top, items := engineOf(tree, EngineZkctl), tree.get("hosts").items
	if top != engine && !slices.ContainsFunc(items, func(h *node) bool { return engineOf(h, top) != engine }) {
		if src.Text, err = setEngineKey(src, topLevel, engine); err != nil {
			return nil, err
		}
		top = engine
	}
	for i, h := range items {
		if engineOf(h, "") == top && top == engine {
			if src.Text, err = removeKey(src, i, "engine"); err != nil {
				return nil, err
			}
		}
	}
	return src.Text, nil
}

// engineOf returns the key engine of a mapping, or else a default.
func engineOf(n *node, otherwise Engine) Engine {
	if v := n.get("engine"); v != nil {
		return Engine(v.text)
	}
	return otherwise
}

// setHostEngines sets the key under each of the hosts, or under all if none are named.
func setHostEngines(src Source, engine Engine, names []string) ([]byte, error) {
	e, tree, err := openEditor(src)
	if err != nil {
		return nil, err
	}
	var chosen []int
	for _, name := range names {
		host, err := newEditor(src, name)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, host.at)
	}
	if e.list == nil || tree.get("hosts") == nil || len(tree.get("hosts").items) == 0 {
		return nil, ErrNoHost
	}
	for i := range tree.get("hosts").items {
		if len(names) == 0 || slices.Contains(chosen, i) {
			if src.Text, err = setEngineKey(src, i, engine); err != nil {
				return nil, err
			}
		}
	}
	return src.Text, nil
}

// EditWithoutApache plans the removal of the keys apache and engine. If the inventory has neither, the error is
// [ErrNoHost]. See [NewEdit].
func EditWithoutApache(paths []string) (*Edit, error) { return NewEdit(paths, "apache", RemoveApache) }

// RemoveApache returns the text of an inventory file without the keys apache and engine, and without the comments inside
// them. Everything else stays as it is. If the file has neither key, the error is [ErrNoHost].
func RemoveApache(src Source) ([]byte, error) {
	_, tree, err := openEditor(src)
	if err != nil {
		return nil, err
	}
	before, last := src.Text, topLevel
	if hosts := tree.get("hosts"); hosts != nil {
		last = len(hosts.items) - 1
	}
	for at := last; at >= topLevel; at-- { // backwards, because an alias follows its anchor
		for _, key := range []string{"apache", "engine"} {
			if src.Text, err = removeKey(src, at, key); err != nil {
				return nil, err
			}
		}
	}
	if bytes.Equal(before, src.Text) {
		return nil, ErrNoHost
	}
	return src.Text, nil
}

// topLevel stands for the top level of a file where the index of a host is expected.
const topLevel = -1

// openEditor returns an editor for a whole file, and the tree of the file.
func openEditor(src Source) (*editor, *node, error) {
	e, tree, err := parseForEdit(src)
	if err != nil {
		return nil, nil, err
	}
	var root yaml.Node
	if err := yaml.Unmarshal(e.doc.text, &root); err != nil || tree == nil || tree.kind != mapping {
		return nil, nil, errors.Join(err, ErrNoHost)
	}
	e.root = root.Content[0]
	_, e.list = child(e.root, "hosts")
	return e, tree, nil
}

// mapping returns the top level or a host, as it is written and in the tree.
func (e *editor) mapping(tree *node, at int) (*yaml.Node, *node, error) {
	if at == topLevel {
		return e.root, tree, nil
	}
	if e.list == nil || e.list.Kind != yaml.SequenceNode || e.list.Content[at].Kind != yaml.MappingNode || len(e.list.Content[at].Content) == 0 {
		return nil, nil, editError(tree.get("hosts").items[at].problem("write it out, and repeat the command", "this host is empty or written with an alias"))
	}
	return e.list.Content[at], tree.get("hosts").items[at], nil
}

// setEngineKey changes or adds the key engine at the top level or under a host.
func setEngineKey(src Source, at int, engine Engine) ([]byte, error) {
	e, want, err := openEditor(src)
	if err != nil {
		return nil, err
	}
	written, n, err := e.mapping(want, at)
	if err != nil || engineOf(n, "") == engine {
		return src.Text, err
	}
	n.pairs = slices.DeleteFunc(n.pairs, func(p pair) bool { return p.key.text == "engine" })
	n.pairs = append(n.pairs, pair{&node{text: "engine"}, &node{text: string(engine)}})
	if _, value := child(written, "engine"); value != nil {
		start := e.offset(value)
		return e.replace(start, e.scalarEnd(start, value), want, e.word(string(engine)))
	}
	next := written.Content[0]
	if len(written.Content) > 2 { // after the name
		next = written.Content[2]
	}
	start := e.offset(next)
	return e.replace(start, start, want, e.word("engine")+": "+e.word(string(engine))+e.between(written))
}

// removeKey removes a key with its value from the top level or from a host, if it is there.
func removeKey(src Source, at int, key string) ([]byte, error) {
	e, want, err := openEditor(src)
	if err != nil {
		return nil, err
	}
	if at != topLevel && want.get("hosts").items[at].get(key) == nil || at == topLevel && want.get(key) == nil {
		return src.Text, nil
	}
	written, n, err := e.mapping(want, at)
	if err != nil {
		return nil, err
	}
	k, _ := child(written, key)
	if k == nil {
		return nil, e.byHand(written, "%s is written with an alias", key)
	}
	n.pairs = slices.DeleteFunc(n.pairs, func(p pair) bool { return p.key.text == key })
	start, end := e.entry(written, slices.Index(written.Content, k))
	return e.replace(start, end, want, "")
}

// entry returns the part of the text that has key i of a mapping and its value.
func (e *editor) entry(n *yaml.Node, i int) (start, end int) {
	key, value := n.Content[i], n.Content[i+1]
	start = e.offset(key)
	if start < 0 {
		return -1, -1
	}
	flow, ownLine := n.Style&yaml.FlowStyle != 0, len(bytes.TrimSpace(e.text[e.lines[key.Line-1]:start])) == 0
	switch {
	case (flow || !ownLine) && i+2 < len(n.Content):
		return start, e.offset(n.Content[i+2])
	case flow && value.Kind == yaml.MappingNode:
		return bytes.LastIndexByte(e.text[:start], ','), flowEnd(e.text, e.offset(value))
	case flow:
		return bytes.LastIndexByte(e.text[:start], ','), e.scalarEnd(e.offset(value), value)
	}
	last := key.Line
	for l := last + 1; l < len(e.lines); l++ {
		rest := bytes.TrimLeft(e.line(l), " \t")
		if len(bytes.TrimSpace(rest)) == 0 {
			continue
		}
		if len(e.line(l))-len(rest) < key.Column && rest[0] != '}' {
			break
		}
		last = l
	}
	blank := func(l int) bool { return l >= 1 && l < len(e.lines) && len(bytes.TrimSpace(e.line(l))) == 0 }
	if blank(key.Line-1) && blank(last+1) { // one blank line is enough between its neighbors
		last++
	}
	return e.lines[key.Line-1], e.lines[last]
}
