package compare

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Members returns the differences between the members of the inventory and those in the zoo.cfg of a known server. h needs only
// the names, and the data directory of that server.
func Members(h Host, w Wanted, old Config) []Difference { return comparison{h, w}.membersOf(old) }

// membersOf compares the servers with those in a zoo.cfg.
func (c comparison) membersOf(old Config) []Difference {
	dataPath, _ := old.Dirs()
	data, list := c.dir(dataPath), old.Members()
	switch {
	case len(list) > 1:
		return c.members(list, data, old.File)
	case len(list) == 0 && old.Get("dynamicConfigFile") != "":
		return append(c.membersByData(data), warn("", "%s names the member list %s, which is missing or empty", old.File, old.Path("dynamicConfigFile")))
	case len(list) == 0 && !data.Elected.IsZero() && len(c.Servers) == 1:
		return []Difference{warn("check that no other server of that ensemble runs", "the server is standalone according to %s, but its data comes from an ensemble", old.File)}
	}
	return c.standalone(data, "according to "+old.File)
}

// membersByData compares the servers with what the data says about its ensemble.
func (c comparison) membersByData(data Dir) []Difference {
	voters := slices.DeleteFunc(slices.Clone(c.Servers), func(v inventory.Server) bool { return v.Role == inventory.Observer })
	switch {
	case data.Elected.IsZero():
		return c.standalone(data, "according to its data")
	case len(data.Members) > 0:
		out := c.members(data.Members, data, "the newest snapshot in "+data.Path)
		if len(out) > 0 {
			out[len(out)-1].Do += "; the members may have changed after that snapshot: " + c.supplyConfig()
		}
		return out
	case len(voters) == 1:
		return []Difference{refuse("add all servers of that ensemble to hosts in the inventory, with their ids; "+c.supplyConfig(),
			"the data in %s belongs to a member of an ensemble (it has version-2/currentEpoch), but in the inventory %s votes alone: it would serve beside the other members",
			data.Path, voters[0].Name)}
	}
	return []Difference{warn("check that hosts in the inventory has all servers of the ensemble, with their ids, addresses and ports",
		"the data in %s belongs to a member of an ensemble, but does not say who the other members are", data.Path)}
}

// standalone checks the servers that the inventory adds to one that had no ensemble. Only empty servers copy its data.
func (c comparison) standalone(data Dir, source string) []Difference {
	if len(c.Servers) == 1 || !data.Snapshots && !data.Logs && !c.dir(c.Server.Paths.DataLogDir).Logs {
		return nil
	}
	what := fmt.Sprintf("the old server is standalone %s, but the inventory has %d servers", source, len(c.Servers))
	if c.OthersEmpty && data.Elected.IsZero() && c.Server.Role != inventory.Observer {
		return []Difference{warn("", "%s: the others will copy its data", what)}
	}
	return []Difference{refuse(fmt.Sprintf("take it over with an inventory whose only host is %s, and add empty servers afterwards", c.Server.Name), "%s", what)}
}

// members compares the servers with a member list. data is the directory of the old server on this host.
func (c comparison) members(list []config.Server, data Dir, source string) []Difference {
	self, listed := ownLine(list, data)
	pairs := c.pair(list, self, listed)
	var out []Difference
	for _, m := range list {
		line := fmt.Sprintf("%s has server.%d=%s", source, m.ID, m)
		v, ok := pairs[m.ID]
		keys := c.keysOf(m, v, listed && m.ID == self.ID)
		switch {
		case m.ID < 1 || m.ID > 255:
			out = append(out, refuse("give that server another id before you take over the ensemble", "%s, but an inventory has ids from 1 to 255", line))
		case !ok:
			out = append(out, refuse(fmt.Sprintf(`add "- {name: %s, %s}" to hosts in the inventory`, c.newName(m), keys), "%s, which is not in the inventory", line))
		case keys != "":
			out = append(out, refuse(set(v, keys), "%s, but in the inventory %s is server.%d=%s", line, v.Name, v.ID, serverid.Member(v)))
		}
	}
	for _, v := range c.Servers {
		if !paired(pairs, v) {
			out = append(out, refuse(fmt.Sprintf("remove host %s from the inventory, and add it when all servers are taken over", v.Name),
				"%s does not have %s (server.%d=%s)", source, v.Name, v.ID, serverid.Member(v)))
		}
	}
	return out
}

// ownLine returns the member whose id is in the myid of a directory.
func ownLine(list []config.Server, data Dir) (config.Server, bool) {
	id, err := strconv.ParseInt(data.MyID, 10, 64)
	self := lists.First(list, func(m config.Server) bool { return err == nil && m.ID == id })
	return self, len(self.Addresses) > 0
}

// pair returns the server of the inventory that stands for each member, by the member's id.
func (c comparison) pair(list []config.Server, self config.Server, listed bool) map[int64]inventory.Server {
	pairs := make(map[int64]inventory.Server)
	if listed {
		pairs[self.ID] = c.Server
	}
	host := func(m config.Server, v inventory.Server) bool { return c.sameHost(m, v, v.Name == c.Server.Name) }
	for _, match := range []func(config.Server, inventory.Server) bool{
		func(m config.Server, v inventory.Server) bool {
			return host(m, v) && m.Addresses[0].QuorumPort == v.Ports.Quorum
		},
		func(m config.Server, v inventory.Server) bool { return host(m, v) && m.ID == int64(v.ID) },
		host,
		func(m config.Server, v inventory.Server) bool { return m.ID == int64(v.ID) },
	} {
		for _, m := range list {
			for _, v := range c.Servers {
				if _, done := pairs[m.ID]; !done && !paired(pairs, v) && match(m, v) {
					pairs[m.ID] = v
				}
			}
		}
	}
	return pairs
}

func paired(pairs map[int64]inventory.Server, v inventory.Server) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(pairs)), func(o inventory.Server) bool { return o.Name == v.Name })
}

// keysOf returns the keys that make a host of the inventory equal to a member. v is zero if there is no such host.
func (c comparison) keysOf(m config.Server, v inventory.Server, own bool) string {
	var keys []string
	a := m.Addresses[0]
	if v.Name == "" || !c.sameHost(m, v, own || v.Name == c.Server.Name) {
		keys = append(keys, "address: "+scalar(a.Host))
	}
	if m.ID != int64(v.ID) {
		keys = append(keys, fmt.Sprintf("id: %d", m.ID))
	}
	samePorts := func(a config.Address) bool {
		return a.QuorumPort == v.Ports.Quorum && a.ElectionPort == v.Ports.Election
	}
	if !slices.ContainsFunc(m.Addresses, samePorts) {
		client := ""
		if v.Name == "" && m.ClientPort != 0 {
			client = fmt.Sprintf("client: %d, ", m.ClientPort)
		}
		keys = append(keys, fmt.Sprintf("ports: {%squorum: %d, election: %d}", client, a.QuorumPort, a.ElectionPort))
	}
	if m.Role != serverid.Member(v).Role {
		keys = append(keys, "role: "+m.Role.String())
	}
	return strings.Join(keys, ", ")
}

// newName returns a name for a member that no host of the inventory has.
func (c comparison) newName(m config.Server) string {
	name := fmt.Sprintf("zk%d", m.ID)
	for slices.ContainsFunc(c.Servers, func(v inventory.Server) bool { return v.Name == name }) {
		name += "b"
	}
	return name
}

// sameHost reports whether a member's line and a server of the inventory mean the same host. The own line of a server
// says where it listens, which need not be where the others reach it.
func (c comparison) sameHost(m config.Server, v inventory.Server, own bool) bool {
	now := c.resolve(v.Address)
	for _, a := range m.Addresses {
		was := c.resolve(a.Host)
		switch {
		case strings.EqualFold(strings.TrimSuffix(a.Host, "."), strings.TrimSuffix(v.Address, ".")),
			slices.ContainsFunc(was, func(a netip.Addr) bool { return slices.Contains(now, a) }):
			return true
		case !own:
		case slices.ContainsFunc(was, netip.Addr.IsUnspecified),
			c.isLoopbackName(a.Host) && c.isHere(now), c.isLoopbackName(v.Address) && c.isHere(was),
			c.isHere(was) && !c.isHere(now): // behind NAT
			return true
		}
	}
	return false
}

// isLoopbackName reports whether the host resolves a name to itself, as Debian does with the host's own name.
func (c comparison) isLoopbackName(host string) bool {
	return slices.ContainsFunc(c.Names[host], netip.Addr.IsLoopback)
}

// isHere reports whether one of the addresses belongs to the host.
func (c comparison) isHere(addresses []netip.Addr) bool {
	return slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.IsLoopback() || slices.Contains(c.Own, a) })
}

func (c comparison) resolve(host string) []netip.Addr {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a.Unmap()}
	}
	return c.Names[host]
}
