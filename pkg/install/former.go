package install

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
)

// former warns of servers that the inventory no longer has, but that still run. They are known from the member lists of
// the others. An installation takes them out of these lists, but it cannot stop them.
func (i *inspector) former() {
	if i.m != i.hosts.machines[0] { // it is the same for all machines
		return
	}
	var argv []string
	names := make(map[string]string) // "host port" -> server
	for _, v := range i.hosts.servers {
		if reconfigures(v) {
			return // the check of the membership warns of them
		}
		for _, m := range i.state.found[v.Name].conf.members {
			if slices.ContainsFunc(i.hosts.servers, func(o inventory.Server) bool { return int64(o.ID) == m.ID }) || len(m.Addresses) == 0 {
				continue
			}
			a := m.Addresses[0]
			key := a.Host + " " + strconv.Itoa(a.ElectionPort)
			if names[key] == "" {
				argv = append(argv, a.Host, strconv.Itoa(a.ElectionPort))
			}
			names[key] = fmt.Sprintf("server %d at %s", m.ID, net.JoinHostPort(a.Host, strconv.Itoa(a.QuorumPort)))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(names)) {
		if i.m.knock(argv...)[key] == "open" {
			i.find(i.m.name, Warn, "put the host back into the inventory, and remove it with zkctl remove NAME -i FILE, which stops the server too",
				"%s is not in the inventory any more, and still runs", names[key])
		}
	}
}
