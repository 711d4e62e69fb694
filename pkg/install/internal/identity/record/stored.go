package record

import (
	"maps"
	"regexp"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
)

// Releases up to 0.5.0 parse all revisions as inventories, and can change nothing if they refuse one. So a line that the first release
// with revisions does not accept is stored as a comment. Those releases keep it when they write the record.
const newerMark = "#newer: "

var (
	newerLine  = regexp.MustCompile(`(?m)^( +)(control: |open: |keepFor: 0$|(?:zookeeper\.)?autopurge\.purgeInterval: "?[^\n]*[A-Za-z])|^(version: )`)
	markedLine = regexp.MustCompile(`(?m)^( *)` + newerMark)
)

// stored returns a revision as a record has it.
func (r Revision) stored() Revision {
	r.Inventory = newerLine.ReplaceAllString(r.Inventory, "${1}"+newerMark+"${2}${3}")
	return r
}

// loaded is the reverse of stored.
func (r Revision) loaded() Revision {
	r.Inventory = markedLine.ReplaceAllString(r.Inventory, "${1}")
	return r
}

// allHosts is the name under which [Revision].Values has those that all hosts share.
const allHosts = "*"

// values returns the settings of a revision by host and key. The inventory is only parsed if an earlier release has written the record.
func (r Revision) values() (map[string]map[string]string, error) {
	out := make(map[string]map[string]string)
	if r.Values == nil {
		servers, err := r.Servers()
		for _, v := range servers {
			out[v.Name] = valuesOf(v)
			maps.DeleteFunc(out[v.Name], func(_, value string) bool { return value == "" })
		}
		return out, err
	}
	for host, own := range r.Values {
		if host != allHosts {
			out[host] = make(map[string]string)
			maps.Copy(out[host], r.Values[allHosts])
			maps.Copy(out[host], own)
		}
	}
	return out, nil
}

// withShared moves the values that all hosts share to allHosts.
func withShared(values map[string]map[string]string) map[string]map[string]string {
	hosts := slices.Collect(maps.Values(values))
	shared := maps.Clone(lists.First(hosts, func(map[string]string) bool { return true }))
	for _, own := range hosts {
		maps.DeleteFunc(shared, func(key, value string) bool { return own[key] != value })
	}
	for _, own := range hosts {
		maps.DeleteFunc(own, func(key, _ string) bool { return shared[key] != "" })
	}
	values[allHosts] = shared
	return values
}

// Lists reports whether the revision has a server with this address and quorum port.
func (r Revision) Lists(address, port string) bool {
	all, _ := r.values() // Undone reports the error
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), func(own map[string]string) bool {
		return own[addressKey] == address && own["ports.quorum"] == port
	})
}
