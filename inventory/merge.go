package inventory

import "slices"

// mergeTrees merges over into base and returns the result. Mappings are merged by key and hosts by name. All other
// values are replaced. Either argument may be nil. base is modified.
func mergeTrees(base, over *node) *node {
	switch {
	case base == nil || base.kind == null:
		return over
	case over == nil || over.kind == null:
		return base
	case base.kind != mapping || over.kind != mapping || over.whole:
		return over
	}
	for _, p := range over.pairs {
		at := slices.IndexFunc(base.pairs, func(b pair) bool { return b.key.text == p.key.text })
		switch {
		case at < 0:
			base.pairs = append(base.pairs, p)
		case p.key.text == "hosts":
			base.pairs[at].value = mergeHosts(base.pairs[at].value, p.value)
		default:
			base.pairs[at] = pair{p.key, mergeTrees(base.pairs[at].value, p.value)}
		}
	}
	return base
}

// mergeHosts merges the hosts of over into those of base. Hosts with a new name are appended.
func mergeHosts(base, over *node) *node {
	if base.kind != sequence || over.kind != sequence {
		return mergeTrees(base, over)
	}
	known := len(base.items)
	for _, h := range over.items {
		name := hostName(h)
		at := slices.IndexFunc(base.items[:known], func(b *node) bool { return name != "" && hostName(b) == name })
		if at < 0 {
			base.items = append(base.items, h)
		} else {
			base.items[at] = mergeTrees(base.items[at], h)
		}
	}
	return base
}

// hostName returns the name of a host entry, or else its address, or else "".
func hostName(h *node) string {
	for _, key := range []string{"name", "address"} {
		if n := h.get(key); n != nil && n.kind == scalar {
			return n.text
		}
	}
	return ""
}
