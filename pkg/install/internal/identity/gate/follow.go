package gate

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
)

// Follow returns the inventory with the current members and a warning, if it lacks a finished change of the members. In all
// other cases it returns nil, and [Identity.Admit] decides on the inventory as it is.
func (id *Identity) Follow(r Request, own *inventory.Inventory) (current *inventory.Inventory, warning string) {
	undone, err := id.Undone(r)
	if err != nil || r.Revert || !slices.ContainsFunc(undone, func(u record.Undo) bool { return slices.Contains(u.Topics, record.Members) }) {
		return nil, ""
	}
	// A file of another ensemble, with one wrong address, must not lead to all hosts of this one.
	last := id.Revisions[len(id.Revisions)-1]
	if !last.Done || slices.ContainsFunc(id.servers, id.wasNeverMember) {
		return nil, ""
	}
	if current, err = last.WithMembers(own); err != nil {
		return nil, ""
	}
	return current, fmt.Sprintf("the inventory is outdated, so the members of revision %d are used; %s prints the current one", last.Number, id.pull())
}

func (id *Identity) wasNeverMember(v Wanted) bool {
	return !slices.ContainsFunc(id.Revisions, v.isIn)
}

// isIn reports whether a revision has the server at its address.
func (v Wanted) isIn(r record.Revision) bool {
	servers, _ := r.Servers() // Undone reports the error
	return slices.ContainsFunc(servers, func(o inventory.Server) bool { return serverid.AddressOf(o) == serverid.AddressOf(v.Server) })
}

// Confirm refuses a member that the record of another host has named, unless its own host has it in the same ensemble.
func (id *Identity) Confirm(name, ensembleID string) error {
	if slices.ContainsFunc(id.Own[name], func(in Installation) bool { return in.EnsembleID == ensembleID }) {
		return nil
	}
	return mismatch("use the current inventory, which "+id.pull()+" prints", "%s has no server of this ensemble", id.server(name).host())
}
