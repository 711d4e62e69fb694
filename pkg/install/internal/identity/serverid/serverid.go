// Package serverid finds the ids of servers from what their hosts list for each other, without I/O. An id never changes, and
// stays reserved when its server leaves.
package serverid

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A Claim is a statement on some host that the server at an address has an id.
type Claim struct {
	ID       int
	Address  string // host:port of the quorum port
	Source   string // such as "server.2 in /etc/zkctl/zoo.cfg on zk1"
	Former   bool   // the server left the ensemble
	Election int    // its election port; 0 if unknown
}

// Address returns the address of a quorum port as zoo.cfg lists it.
func Address(host string, port int) string {
	return strings.ToLower(net.JoinHostPort(host, strconv.Itoa(port)))
}

// AddressOf returns the address of the quorum port of a server.
func AddressOf(v inventory.Server) string { return Address(v.Address, v.Ports.Quorum) }

// Claims returns the ids in a server's zoo.cfg, and those of servers that it listed earlier.
func Claims(name, zooCfg string, members []config.Server, former map[string]string) []Claim {
	var out []Claim
	for _, m := range members {
		for _, a := range m.Addresses {
			out = append(out, Claim{int(m.ID), Address(a.Host, a.QuorumPort), fmt.Sprintf("server.%d in %s on %s", m.ID, zooCfg, name), false, a.ElectionPort})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(former)) {
		if n, err := strconv.Atoi(id); err == nil {
			out = append(out, Claim{n, former[id], fmt.Sprintf("a server that %s listed earlier", name), true, 0})
		}
	}
	return out
}

// Former returns the quorum addresses of all servers that a server listed at any time and no longer lists, by
// id. Their ids stay reserved, because they may still run.
func Former(former map[string]string, before []config.Server, now []inventory.Server) map[string]string {
	out := make(map[string]string)
	maps.Copy(out, former)
	for _, m := range before {
		if len(m.Addresses) > 0 {
			out[strconv.FormatInt(m.ID, 10)] = Address(m.Addresses[0].Host, m.Addresses[0].QuorumPort)
		}
	}
	for _, v := range now {
		delete(out, strconv.Itoa(v.ID))
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// IsFor reports whether the claim is about the address of a server.
func (c Claim) IsFor(v inventory.Server) bool { return c.Address == AddressOf(v) }

// Installed finds the ids of servers for which the inventory has none. A server keeps the id in its myid file, or
// else the one that other servers list for its address. The result also contains the ids of servers that are not in the
// inventory, under the source of the claim, so that no new server gets them. own has the ids in the myid files.
func Installed(inv *inventory.Inventory, servers []inventory.Server, own map[string]int, claims []Claim) (map[string]int, error) {
	installed, taken := maps.Clone(own), slices.Collect(maps.Values(own))
	var errs []error
	for i, v := range servers {
		if inv.Hosts[i].ID != 0 || own[v.Name] != 0 {
			continue
		}
		var first Claim
		for _, c := range claims {
			switch {
			case !c.IsFor(v) || slices.Contains(taken, c.ID):
			case first.ID == 0:
				first = c
			case first.ID != c.ID:
				errs = append(errs, &problem.Problem{Op: "find the id of", On: v.Name, Err: fmt.Errorf("%d according to %s, but %d according to %s", first.ID, first.Source, c.ID, c.Source),
					Do: fmt.Sprintf("set the right one in the inventory: id: %d or id: %d", first.ID, c.ID)})
			}
		}
		if first.ID != 0 {
			installed[v.Name] = first.ID
		}
	}
	known := slices.Collect(maps.Values(installed))
	for _, c := range claims {
		if given := slices.ContainsFunc(inv.Hosts, func(h inventory.Host) bool { return h.ID != 0 && h.ID == c.ID }); !given && !slices.Contains(known, c.ID) {
			installed[c.Source+" ("+c.Address+")"] = c.ID
			known = append(known, c.ID)
		}
	}
	return installed, errors.Join(errs...)
}

// Check fails if a chosen server has another id than the other servers list for its address.
func Check(inv *inventory.Inventory, servers []inventory.Server, claims []Claim, chosen func(inventory.Server) bool) error {
	var errs []error
	for i, v := range servers {
		source := "the inventory"
		if inv.Hosts[i].ID == 0 {
			source = "myid on its host"
		}
		if c := lists.First(claims, func(c Claim) bool { return c.IsFor(v) && c.ID != v.ID && !c.Former }); c != (Claim{}) && chosen(v) {
			errs = append(errs, &problem.Problem{Op: "give an id to", On: v.Name, Err: fmt.Errorf("%d according to %s, but %d according to %s", v.ID, source, c.ID, c.Source),
				Do: fmt.Sprintf("ids never change: set id: %d in the inventory, or remove the server from the ensemble first", c.ID)})
		}
	}
	return errors.Join(errs...)
}

// AtNewAddress returns the id of a server that gets a new address. After an interruption, only the new address may be known to
// the others.
func AtNewAddress(claims []Claim, was, is inventory.Server) int {
	return cmp.Or(lists.First(claims, func(c Claim) bool { return c.IsFor(is) && !c.Former }).ID, was.ID)
}

// Member returns a server of an inventory as an entry of a member list, without the client port.
func Member(v inventory.Server) config.Server {
	role := config.Participant
	if v.Role == inventory.Observer {
		role = config.Observer
	}
	return config.Server{ID: int64(v.ID), Role: role, Addresses: []config.Address{{Host: v.Address, QuorumPort: v.Ports.Quorum, ElectionPort: v.Ports.Election}}}
}

// MembersOf returns the valid lines server.N of a configuration.
func MembersOf(props []config.Property) (members []config.Server) {
	for _, p := range props {
		number, ok := strings.CutPrefix(strings.TrimSpace(p.Key), "server.")
		if id, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
			if member, err := config.ParseServer(id, strings.TrimSpace(p.Value)); err == nil {
				members = append(members, member)
			}
		}
	}
	return members
}
