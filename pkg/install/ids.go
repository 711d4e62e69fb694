package install

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
)

// readIDs reads the ids on the hosts: each server's own id, and those that it lists for others.
func (es *ensembleState) readIDs() {
	es.own, es.records, es.claims = make(map[string]int), make(map[string]record), nil
	es.hosts.eachReached(func(m *machine, v inventory.Server) {
		if len(m.inFormerConfDirs(v)) > 0 { // its files have not moved yet
			_, v = m.installedAs(v)
		}
		if id := m.ownID(v); id != 0 {
			es.own[v.Name] = id
		}
		conf := m.readHostConfig(v.ConfigFile())
		es.records[v.Name] = m.record(v)
		es.claims = append(es.claims, serverid.Claims(v.Name, conf.file, conf.members, es.records[v.Name].Former)...)
	})
	es.claims = serverid.Sorted(es.claims)
}

// ownID reads the id of the server that a host has, or returns 0.
func (m *machine) ownID(v inventory.Server) int {
	if m.hasApache(v) {
		return m.myID(driver.AsApache(v))
	}
	if was, ok := m.renamed[v.Name]; ok && m.myID(v) == 0 { // its data may have yet to move
		return m.myID(was)
	}
	return m.myID(v)
}

// ids checks that no new server gets the id of a former server that still runs. It tries the election port, because only
// the leader listens on its quorum port.
func (i *inspector) ids() {
	for _, v := range i.m.servers {
		at := slices.IndexFunc(i.state.claims, func(c serverid.Claim) bool { return c.ID == v.ID && c.Address != serverid.AddressOf(v) })
		keeps := i.state.own[v.Name] != 0 && !i.gate.identity.Replaced(v.Name) // only its address changes, or it is a copy
		if at < 0 || keeps && i.state.found[v.Name].runs {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		c := i.state.claims[at]
		host, _, invalid := net.SplitHostPort(c.Address)
		if port := strconv.Itoa(cmp.Or(c.Election, v.Ports.Election)); !i.fail(invalid) && i.m.knock(host, port)[host+" "+port] == "open" {
			i.find(v.Name, Fail, "with the former inventory, run zkctl replace NAME --address ADDRESS, which stops that server, or zkctl uninstall --only NAME; or give this server an id that was never used",
				"id %d belongs to the server at %s, which still runs (%s)", v.ID, c.Address, c.Source)
			continue
		}
		if keeps {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		i.find(v.Name, Warn, "make sure that the former server does not start again", "id %d belonged to the server at %s (%s)", v.ID, c.Address, c.Source)
	}
}
