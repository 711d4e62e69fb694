package record

import (
	"cmp"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/inventory"
)

// WithMembers returns a copy of an inventory with the members of the revision. Its purge keeps what either of them keeps.
// The revision comes from a host, so it cannot name keys, bastions or anything else on the operator's machine.
func (r Revision) WithMembers(own *inventory.Inventory) (*inventory.Inventory, error) {
	current, err := r.Parse()
	if err != nil {
		return nil, err
	}
	now, err1 := current.Resolve(nil)
	before, err2 := own.Resolve(nil)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	remote := slices.ContainsFunc(before, func(v inventory.Server) bool { return v.Connection != inventory.ConnectLocal })
	var most inventory.Purge // for a new name, which may be that of a renamed host
	for _, v := range before {
		most.Keep, most.KeepFor = max(most.Keep, v.Purge.Keep), max(most.KeepFor, v.Purge.KeepFor)
	}
	out := *own
	out.Hosts = nil
	for i, recorded := range current.Hosts {
		h, purge := recorded, most
		h.Connection, h.TLS, h.SSH = now[i].Connection, inventory.TLS{}, inventory.SSH{User: h.SSH.User, Port: h.SSH.Port}
		at := slices.IndexFunc(before, func(v inventory.Server) bool { return v.Name == now[i].Name })
		if at >= 0 {
			h.Settings, purge = own.Hosts[at].Settings, before[at].Purge
		} else if remote && h.Connection == inventory.ConnectLocal {
			return nil, errors.New(now[i].Name + " is on the machine of another operator")
		}
		if at < 0 || before[at].Address != now[i].Address {
			h.SSH.Address = recorded.SSH.Address
		}
		h.Ports.Quorum, h.Ports.Election = now[i].Ports.Quorum, now[i].Ports.Election
		h.Purge.Keep, h.Purge.KeepFor = max(purge.Keep, now[i].Purge.Keep), max(purge.KeepFor, now[i].Purge.KeepFor)
		out.Hosts = append(out.Hosts, h)
	}
	return &out, nil
}
