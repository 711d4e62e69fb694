package inventory

import (
	"strings"
)

// expander replaces ${NAME} and ${NAME:-default} in values. $${ is a literal ${.
type expander struct {
	lookup func(string) (string, bool)
	r      *report

	allowUnset bool
	unset      unsetValues // not yet reported to r
	wrong      int         // references so far that are invalid or not set
}

func newExpander(lookup func(string) (string, bool), r *report) *expander {
	if lookup == nil {
		lookup = func(string) (string, bool) { return "", false }
	}
	return &expander{lookup: lookup, r: r}
}

// tree expands every value below n, which is the value of key. Keys stay as they are.
func (e *expander) tree(n *node, key string) {
	if n == nil {
		return
	}
	for _, p := range n.pairs {
		e.tree(p.value, strings.TrimPrefix(join(key, p.key.text), "hosts."))
	}
	for _, item := range n.items {
		e.tree(item, key)
	}
	if n.kind == scalar && !n.raw && strings.Contains(n.text, "${") {
		n.text = e.text(n, key)
	}
}

func (e *expander) text(n *node, key string) string {
	var out strings.Builder
	rest := n.text
	for {
		i := strings.Index(rest, "${")
		if i < 0 {
			out.WriteString(rest)
			return out.String()
		}
		if i > 0 && rest[i-1] == '$' {
			out.WriteString(rest[:i-1] + "${")
			rest = rest[i+2:]
			continue
		}
		out.WriteString(rest[:i])
		rest = rest[i:]
		end := strings.IndexByte(rest, '}')
		if end < 0 {
			n.bad = true
			e.r.fault(e.find(n, rest), "write $${ for a literal ${", "${ has no closing }")
			out.WriteString(rest)
			return out.String()
		}
		out.WriteString(e.variable(n, key, rest[:end+1]))
		rest = rest[end+1:]
	}
}

// variable returns the value of ref, which has the form "${...}".
func (e *expander) variable(n *node, key, ref string) string {
	name, fallback, hasFallback := strings.Cut(ref[2:len(ref)-1], ":-")
	if !variableName.MatchString(name) {
		n.bad = true
		e.r.fault(e.find(n, ref), "write $${ for a literal ${", "%q is not the name of an environment variable", name)
		return ref
	}
	if key == copyKey && name == backupFileVariable {
		return ref
	}
	value, set := e.lookup(name)
	switch {
	case set && (value != "" || !hasFallback):
		return value
	case hasFallback:
		return fallback
	}
	at := e.find(n, ref)
	problem := at.brief("environment variable " + name + " is not set")
	if e.wrong <= maxProblems {
		problem = at.problem("set it, or give a default: ${"+name+":-value}", problem.Message)
	}
	if e.allowUnset && mayBeUnset(key) {
		e.unset = append(e.unset, unsetValue{key, problem})
		if isAuthFile(key) {
			return "$" + name // the section auth would not be valid without the file
		}
	} else {
		e.r.add(&e.r.faults, problem)
	}
	n.bad = true
	return ref
}

// find returns the position of a wrong reference in n. The search is slow, so after many it returns n.
func (e *expander) find(n *node, ref string) *node {
	if e.wrong++; e.wrong > maxProblems {
		return n
	}
	return n.find(ref)
}

// find returns the position of a part of a value's text. If the file spells the text differently, for example with
// escapes, it returns n.
func (n *node) find(part string) *node {
	part, _, _ = strings.Cut(part, "\n")
	for i := n.line; i >= 1 && i <= len(n.src.lines); i++ {
		line := []rune(n.src.lines[i-1])
		from := 0
		if i == n.line {
			from = min(n.col-1, len(line))
		}
		if at := strings.Index(string(line[from:]), part); at >= 0 {
			return n.src.at(i, from+len([]rune(string(line[from:])[:at]))+1)
		}
	}
	return n
}
