package inventory

import (
	"slices"

	"gopkg.in/yaml.v3"
)

// EditManagedTLS plans a change of tls.managed in the files of an inventory. The key is changed where it is set, or added
// to the last file that lists hosts. See [NewEdit].
func EditManagedTLS(paths []string, on bool) (*Edit, error) {
	return editLast(paths, "tls.managed", func(src Source) ([]byte, error) { return SetManagedTLS(src, on) })
}

// SetManagedTLS returns the text of an inventory file with another value of tls.managed. Everything else stays as it is,
// byte for byte. If there is nothing to change, the error is [ErrNoHost]. A file without the key only gets it if it lists
// hosts.
func SetManagedTLS(src Source, on bool) ([]byte, error) {
	e, tree, err := parseForEdit(src)
	if err != nil {
		return nil, err
	}
	word := map[bool]string{true: "true", false: "false"}[on]
	now := tree.get("tls").get("managed")
	if now != nil && now.text == word || now == nil && (!on || tree.get("hosts") == nil) {
		return nil, ErrNoHost
	}
	if err := e.parseRoot(); err != nil {
		return nil, err
	}
	return e.setManaged(word)
}

func (e *editor) setManaged(word string) ([]byte, error) {
	want := e.parse(e.src)
	section := want.get("tls")
	value := pair{&node{text: "managed"}, &node{text: word}}
	_, tls := child(e.root, "tls")
	if section == nil || section.kind != mapping || tls == nil || tls.Kind != yaml.MappingNode || len(tls.Content) == 0 {
		want.pairs = slices.DeleteFunc(want.pairs, func(p pair) bool { return p.key.text == "tls" })
		want.pairs = append(want.pairs, pair{&node{text: "tls"}, &node{kind: mapping, pairs: []pair{value}}})
		return e.addManaged(want, tls, word)
	}
	if at := slices.IndexFunc(section.pairs, func(p pair) bool { return p.key.text == "managed" }); at >= 0 {
		section.pairs[at] = value
		_, n := child(tls, "managed")
		if n == nil {
			return nil, e.byHand(tls, "tls.managed cannot be changed automatically")
		}
		start := e.offset(n)
		return e.replace(start, e.scalarEnd(start, n), want, word)
	}
	section.pairs = append(section.pairs, value)
	start := e.offset(tls.Content[0])
	return e.replace(start, start, want, e.word("managed")+": "+word+e.between(tls))
}

// addManaged adds the section tls: in the place of an empty one, or above the hosts and the comments that belong to them.
func (e *editor) addManaged(want *node, empty *yaml.Node, word string) ([]byte, error) {
	flow := "{" + e.word("managed") + ": " + word + "}"
	if empty != nil {
		start := e.offset(empty)
		if empty.Value == "" && empty.Kind == yaml.ScalarNode { // "tls:" without a value
			key, _ := child(e.root, "tls")
			start = e.offset(key) + len("tls:")
			return e.replace(start, start, want, " "+flow)
		}
		if empty.Kind == yaml.ScalarNode { // null
			return e.replace(start, e.scalarEnd(start, empty), want, flow)
		}
		return e.replace(start, max(flowEnd(e.text, start), start+len(empty.Value)), want, flow)
	}
	hosts, _ := child(e.root, "hosts")
	if e.root.Style&yaml.FlowStyle != 0 {
		start := e.offset(hosts)
		return e.replace(start, start, want, e.word("tls")+": "+flow+", ")
	}
	line := hosts.Line
	for line > 1 && len(e.line(line-1)) > hosts.Column-1 && e.line(line - 1)[hosts.Column-1] == '#' {
		line--
	}
	br := e.lineBreak()
	section := "tls:" + br + "  managed: " + word + br
	for _, start := range []int{e.lines[line-1], e.offset(hosts)} {
		if text, err := e.replace(start, start, want, section+br, section); err == nil {
			return text, nil
		}
	}
	return nil, e.byHand(hosts, "tls: {managed: %s} cannot be added automatically", word)
}

// child returns a key of a mapping and its value, or nil.
func child(n *yaml.Node, key string) (k, v *yaml.Node) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i], n.Content[i+1]
		}
	}
	return nil, nil
}
