package gate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Request is a command that wants to change hosts or to copy their data.
type Request struct {
	Inventory record.Revision  // as the user's files have it, with the user as its author
	Edited    *record.Revision // the same after the command's own edit; nil if it makes none
	Chosen    []string         // the servers to work on
	Leaves    bool             // it only stops or removes them
	Revert    bool             // the user knows that the inventory is outdated
}

// A Pass shows that the gate has admitted a command. Only [Identity.Admit] returns one that opens a [Host].
type Pass struct{ valid bool }

// Valid reports whether the gate issued the pass.
func (p Pass) Valid() bool { return p.valid }

// ErrOutdated means that an inventory would undo a change of the members, of TLS or of authentication.
var ErrOutdated = errors.New("the inventory is outdated")

// Undone returns the revisions whose changes the inventory lacks. There are none if a command is repeated that was
// interrupted before it edited the inventory.
func (id *Identity) Undone(r Request) ([]record.Undo, error) {
	if id.repeats(r) {
		return nil, nil
	}
	undone, err := record.Undone(id.Revisions, r.Inventory)
	return undone, unreadable(err)
}

// repeats reports whether the command's edit leads to the last revision.
func (id *Identity) repeats(r Request) bool {
	if len(id.Revisions) == 0 || r.Edited == nil {
		return false
	}
	same, err := record.Same(id.Revisions[len(id.Revisions)-1], *r.Edited)
	return same && err == nil
}

// KnowsFiles reports whether the last revision names its files. A host that then returns in an admitted inventory is meant to.
func (id *Identity) KnowsFiles() bool {
	return len(id.Revisions) > 0 && id.Revisions[len(id.Revisions)-1].Files != nil
}

func unreadable(err error) error {
	if err == nil {
		return nil
	}
	return &problem.Problem{Op: "read the inventory that the hosts have", Err: err, Do: "use the version of zkctl that last changed the ensemble, or a newer one"}
}

// Admit decides whether a command may go on.
func (id *Identity) Admit(r Request) (Pass, error) {
	undone, err := id.Undone(r)
	switch {
	case err != nil:
		return Pass{}, err
	case r.Revert || id.repeats(r):
		return Pass{true}, nil
	}
	if err := id.checkShare(); err != nil {
		return Pass{}, err
	}
	if r.Leaves && !slices.ContainsFunc(r.Chosen, id.isMember) {
		return Pass{true}, nil // only an outdated inventory can remove a host that returned after it was replaced
	}
	if err := cmp.Or(id.checkUndone(undone), id.checkFormer()); err != nil {
		return Pass{}, err
	}
	return Pass{true}, nil
}

func (id *Identity) checkUndone(undone []record.Undo) error {
	for _, u := range slices.Backward(undone) {
		if len(u.Topics) == 0 {
			continue
		}
		topics := lists.Map(u.Topics, func(t record.Topic) string { return string(t) })
		r := u.Revision
		when := "on " + r.Time.UTC().Format(time.DateTime) + " UTC"
		if r.EarlierUnknown {
			when += " or before"
		}
		do := id.pull() + " prints the current one; to undo the change on purpose, add --revert"
		if !r.Done {
			do = fmt.Sprintf("that run did not finish, so repeat it first: %q. %s --revision %d prints its inventory; to undo it, add --revert", r.Command, id.pull(), r.Number)
		}
		return &problem.Problem{Do: do,
			Err: fmt.Errorf("%w: it would undo a change of %s that %s made %s (revision %d)", ErrOutdated, strings.Join(topics, " and "), r.Author, when, r.Number)}
	}
	return nil
}

// pull returns the command that prints the current inventory.
func (id *Identity) pull() string { return "zkctl inventory pull " + id.Source() }

// Source returns the arguments for zkctl inventory pull that name a host with the newest revision.
func (id *Identity) Source() string {
	source, newest := shellquote.Word(id.servers[0].login()), 0
	for _, v := range id.servers {
		for _, in := range id.Own[v.Name] {
			n := len(in.Revisions)
			if n == 0 || in.Revisions[n-1].Number <= newest || id.ID != "" && in.EnsembleID != id.ID {
				continue
			}
			source, newest = shellquote.Word(v.login()), in.Revisions[n-1].Number
			if len(id.Others[v.Machine()]) > 0 {
				source += " --ensemble " + shellquote.Word(in.EnsembleID)
			}
			if id.ID == "" { // the hosts belong to different ensembles
				return source
			}
		}
	}
	return source
}

// checkShare refuses an inventory that has less than half of the voters of the ensemble on its hosts. Such a file is
// more likely that of another ensemble, with a wrong address.
func (id *Identity) checkShare() error {
	var refusal error
	for _, v := range id.servers {
		for _, in := range id.Own[v.Name] {
			voters := lists.Filter(in.Members, func(m Member) bool { return m.Voter })
			missing := lists.Map(slices.DeleteFunc(slices.Clone(voters), id.lists), Member.address)
			switch {
			case len(voters) == 0:
			case 2*len(missing) <= len(voters):
				return nil
			case refusal == nil:
				refusal = mismatch(wrongAddress, "%s belongs to an ensemble of %d voters, and the inventory lacks %s", v.host(), len(voters), strings.Join(missing, ", "))
			}
		}
	}
	return refusal
}

// lists reports whether the inventory has a member: at its address, or at another address of its host.
func (id *Identity) lists(m Member) bool {
	return slices.ContainsFunc(id.servers, func(v Wanted) bool {
		return serverid.AddressOf(v.Server) == m.Address || slices.ContainsFunc(id.Own[v.Name], func(in Installation) bool { return in.ID == m.ID })
	})
}

func (id *Identity) server(name string) Wanted {
	return id.servers[slices.IndexFunc(id.servers, func(v Wanted) bool { return v.Name == name })]
}

// Replaced reports whether another server has taken over the id in the data of a server.
func (id *Identity) Replaced(name string) bool { return id.replacedBy(id.server(name)) != "" }

// isMember reports whether a server is a member at the address that the inventory has. It is if that is unknown.
func (id *Identity) isMember(name string) bool {
	v := id.server(name)
	if id.Replaced(name) {
		return false
	}
	if len(id.Revisions) == 0 || id.isApplied(v) {
		return true
	}
	own := id.ownList(v) // the server may be a member under another address of its host
	listed := id.listedByOthers(v)
	if current := lists.Filter(id.servers, id.isApplied); len(current) > 0 { // hosts that a recovery has given up list each other
		listed = lists.Flat(current, id.ownList)
	}
	return slices.ContainsFunc(listed, func(m Member) bool { return m.ID == id.number(v) && slices.Contains(own, m) })
}

// isApplied reports whether the last revision has a server at its address.
func (id *Identity) isApplied(v Wanted) bool {
	return len(id.Revisions) > 0 && v.isIn(id.Revisions[len(id.Revisions)-1])
}

// number returns the id in the data of a server, or 0.
func (id *Identity) number(v Wanted) int {
	return lists.First(id.Own[v.Name], func(in Installation) bool { return in.HasData && in.ID != 0 }).ID
}

func (id *Identity) ownList(v Wanted) []Member {
	return lists.Flat(id.Own[v.Name], func(in Installation) []Member { return in.Members })
}

func (id *Identity) listedByOthers(v Wanted) []Member {
	return lists.Flat(lists.Filter(id.servers, func(o Wanted) bool { return o.Name != v.Name }), id.ownList)
}

// replacedBy returns the address of the server that has taken over the id of v, or "". It does not need revisions, so it
// also finds what an earlier release replaced. A server whose own list has the other address only gets a new one.
func (id *Identity) replacedBy(v Wanted) string {
	number, other := id.number(v), ""
	for _, m := range id.listedByOthers(v) {
		switch {
		case m.ID != number:
		case m.Address == serverid.AddressOf(v.Server) || slices.Contains(id.ownList(v), m):
			return ""
		default:
			other = m.Address
		}
	}
	if other == "" || id.isApplied(v) {
		return ""
	}
	return other
}

// checkFormer refuses an inventory with a server that was replaced.
func (id *Identity) checkFormer() error {
	for _, v := range id.servers {
		if other := id.replacedBy(v); other != "" {
			return &problem.Problem{Err: fmt.Errorf("%w: %s has the data of server %d, which was replaced by the server at %s", ErrOutdated, v.host(), id.number(v), other),
				Do: "repeat zkctl replace if it was interrupted; else use the current inventory, which " + id.pull() + " prints"}
		}
	}
	return nil
}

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
	return r.Lists(strings.ToLower(v.Address), strconv.Itoa(v.Ports.Quorum))
}

// Confirm refuses a member that the record of another host has named, unless its own host has it in the same ensemble.
func (id *Identity) Confirm(name, ensembleID string) error {
	if slices.ContainsFunc(id.Own[name], func(in Installation) bool { return in.EnsembleID == ensembleID }) {
		return nil
	}
	return mismatch("use the current inventory, which "+id.pull()+" prints", "%s has no server of this ensemble", id.server(name).host())
}
