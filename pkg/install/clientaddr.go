package install

import (
	"maps"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
)

// clientBook returns where the servers listen for clients. It returns nil if each server can tell that from its own
// zoo.cfg, because all have the same ports at their addresses in the member list.
func clientBook(servers []inventory.Server) clientaddr.Book {
	book, needed := make(clientaddr.Book), false
	for _, v := range servers {
		l := clientaddr.Listener{
			Host: boundHost(v, "clientPortAddress"), Port: plainPort(v),
			SecureHost: boundHost(v, "secureClientPortAddress"), SecurePort: v.Ports.SecureClient,
		}
		book[int64(v.ID)] = l
		needed = needed || l != clientaddr.Listener{Host: v.Address, Port: plainPort(servers[0]), SecureHost: v.Address, SecurePort: servers[0].Ports.SecureClient}
	}
	if !needed || len(servers) == 1 {
		return nil
	}
	return book
}

// boundHost returns the host at which other servers reach a port that key binds to an address.
func boundHost(v inventory.Server, key string) string {
	host, _ := v.Config.Get(key)
	if clientaddr.IsWildcard(host) || probe.NamesLoopback(host) && !probe.NamesLoopback(v.Address) {
		return v.Address
	}
	return host
}

// recordClients plans to update the client ports in the record of a server that keeps running. Each start writes them too.
func (p *planner) recordClients(v inventory.Server) {
	book, has := clientBook(p.hosts.servers), maps.Clone(p.state.records[v.Name].Clients)
	if book != nil { // a server that has left the inventory is a member until a reconfig, and its entry does no harm later
		maps.DeleteFunc(has, func(id int64, _ clientaddr.Listener) bool { _, listed := book[id]; return !listed })
	}
	if maps.Equal(has, book) {
		return
	}
	p.add(v.Name, "record the client ports of all servers in "+recordFile(v), doAfresh(func(m *machine) applier {
		rec := m.record(v)
		rec.Clients = book
		return doRecord(v, rec)
	}))
}
