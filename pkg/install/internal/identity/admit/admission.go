// Package admit locks the hosts, reads their identity, and opens them for changes when package gate has admitted the inventory.
package admit

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// An Admission reads the identity of the hosts, and asks package gate whether the inventory may be used.
type Admission struct {
	Opts  *spec.Options
	Hosts *gather.Fleet
	Locks *Locker

	Identity gate.Identity
	ID       string           // of the ensemble; a new one if the hosts have none
	Revision *record.Revision // the session's inventory; nil until it is needed
	Undone   []record.Undo    // what the inventory would undo
	Pass     gate.Pass
	under    *lock.Set // with which the pass was given
	Shared   bool      // the pass was given for the inventory that an operation changes into this one
	Revising bool      // the records were updated for a run that has not ended
}

// qualifiedService returns the default name of a server's service with the name of the ensemble in it.
func qualifiedService(v inventory.Server) string {
	return "zkctl-" + v.Ensemble + strings.TrimPrefix(v.Service.Name, "zkctl")
}

// Identify finds out which ensemble the hosts belong to.
func (ad *Admission) Identify(ctx context.Context) error {
	found := make(map[string][]gate.Installation)
	err := ad.Hosts.Decide(ctx, func() {
		for _, m := range ad.Hosts.Reached() {
			found[m.Servers[0].Machine()] = ad.readInstallations(m)
		}
	})
	wanted, invalid := ad.wanted()
	if err := cmp.Or(err, invalid); err != nil {
		return err
	}
	if ad.Identity, err = gate.Identify(wanted, found, ad.Opts.StartEmpty); err != nil {
		return err
	}
	for _, m := range ad.Hosts.Reached() {
		m.Own = ad.Identity.Own
	}
	if id := cmp.Or(ad.Identity.ID, ad.ID, ad.newID()); id != ad.ID {
		ad.ID, ad.Revision = id, nil
	}
	return nil
}

// wanted returns the servers as the inventory has them.
func (ad *Admission) wanted() ([]gate.Wanted, error) {
	inv := ad.Opts.Inventory
	servers, err := inv.Resolve(nil)
	out := make([]gate.Wanted, len(servers))
	for i, v := range servers {
		out[i] = gate.Wanted{Server: v, Listens: spec.PortNumbers(v), FormerName: ad.Opts.Renamed[v.Name]}
		if inv.Service.Name == "" && inv.Hosts[i].Service.Name == "" {
			out[i].QualifiedService = qualifiedService(v)
		}
	}
	return out, err
}

// ResolveServers resolves an inventory with the session's hosts, and gives them the service names that the gate chose.
func (ad *Admission) ResolveServers(inv *inventory.Inventory, ids map[string]int) ([]inventory.Server, error) {
	servers, err := inv.Resolve(ids)
	for i, v := range servers {
		if ad.Identity.Qualified[ad.Hosts.Servers[i].Name] {
			servers[i].Service.Name = qualifiedService(v)
		}
	}
	return servers, err
}

// HasServed reports whether a host has data from before this run.
func (ad *Admission) HasServed() bool {
	all := slices.Concat(slices.Collect(maps.Values(ad.Identity.Own))...)
	return slices.ContainsFunc(all, func(in gate.Installation) bool { return in.HasData && !in.Founding })
}

// newID returns an id for an ensemble without one. It is random if the ensemble is new.
func (ad *Admission) newID() string {
	if ad.HasServed() || ad.Opts.TakeOver || ad.Hosts.Servers[0].Apache.IsSet() {
		return ad.DerivedID()
	}
	var id [8]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

// DerivedID returns the id of an ensemble of an earlier release, or of Apache ZooKeeper. It follows from the members, so
// that upgrades of single hosts, and the backups before them, agree on it.
func (ad *Admission) DerivedID() string {
	members := lists.Map(ad.Hosts.Servers, func(v inventory.Server) string { return serverid.AddressOf(v) + " " + v.Paths.DataDir })
	slices.Sort(members)
	return spec.Digest([]byte(ad.Hosts.Servers[0].Ensemble + "\n" + strings.Join(members, "\n")))[:16]
}

// Author returns the author of the revisions of this run.
func (ad *Admission) Author() string { return ad.Opts.Owner.User + "@" + ad.Opts.Owner.Host }

// RevisionOf returns an inventory as a revision by this run.
func (ad *Admission) RevisionOf(inv *inventory.Inventory) (record.Revision, error) {
	if inv == ad.Opts.Inventory && ad.Revision != nil {
		return *ad.Revision, nil
	}
	servers, err := inv.Resolve(nil)
	if err != nil {
		return record.Revision{}, err
	}
	r, err := record.NewRevision(ad.ID, inv, servers)
	r.Author, r.Command, r.Files = ad.Author(), ad.Opts.Command, ad.Opts.InventoryFiles
	if err == nil && inv == ad.Opts.Inventory {
		ad.Revision = &r
	}
	return r, err
}

// Request describes the session and a job to the gate.
func (ad *Admission) Request(j spec.Intent) (r gate.Request, err error) {
	r = gate.Request{Chosen: ad.Hosts.ChosenNames(), Revert: ad.Opts.Revert}
	if r.Inventory, err = ad.RevisionOf(cmp.Or(ad.Opts.Unedited, ad.Opts.Inventory)); err != nil {
		return r, err
	}
	if ad.Opts.Unedited != nil || ad.Opts.Edited != nil || j.Edited != nil {
		edited, err := ad.RevisionOf(cmp.Or(j.Edited, ad.Opts.Edited, ad.Opts.Inventory))
		r.Edited = &edited
		return r, err
	}
	return r, nil
}

// Compare finds the revisions that the inventory would undo.
func (ad *Admission) Compare(j spec.Intent) error {
	r, err := ad.Request(j)
	if err != nil {
		return err
	}
	ad.Undone, err = ad.Identity.Undone(r)
	return err
}

// CheckPin fails if the inventory lacks the version pin that the hosts have recorded. The gate admits such an inventory,
// because it does harm only in a command that installs the program or records a revision.
func (ad *Admission) CheckPin() error {
	u := lists.Last(ad.Undone, func(u record.Undo) bool { return u.Pin != "" })
	if u.Pin == "" || ad.Opts.Revert {
		return nil
	}
	return &problem.Problem{Op: "check the version",
		Err: fmt.Errorf("the ensemble is pinned to version %s, but the inventory has %s", u.Pin, cmp.Or(ad.Hosts.Servers[0].Version, "no version")),
		Do:  "set version: " + u.Pin + " in the inventory; to change the pin on purpose, run zkctl upgrade, or add --revert"}
}

// Verdict asks the gate, with the facts of the last call of identify.
func (ad *Admission) Verdict(j spec.Intent) (gate.Pass, error) {
	if ad.Shared {
		return ad.Pass, nil
	}
	r, err := ad.Request(j)
	if err != nil {
		return gate.Pass{}, err
	}
	r.Leaves = j.Leaves()
	return ad.Identity.Admit(r)
}

// Admit reads the records of the hosts and asks the gate. The hosts refuse all changes until it has succeeded.
func (ad *Admission) Admit(ctx context.Context, j spec.Intent) error {
	if err := ad.Identify(ctx); err != nil {
		ad.Open(gate.Pass{})
		return err
	}
	shown := ad.Undone
	pass, err := ad.Verdict(j)
	if err == nil && !ad.Shared {
		err = ad.Compare(j)
	}
	if n := len(ad.Undone); err == nil && n > 0 && (len(shown) == 0 || shown[len(shown)-1].Revision.Number != ad.Undone[n-1].Revision.Number) {
		pass, err = gate.Pass{}, &problem.Problem{Err: fmt.Errorf("%w: %s has just changed the ensemble", gate.ErrOutdated, ad.Undone[n-1].Revision.Author), Do: "run the command again to see the change"}
	}
	ad.Open(pass)
	return err
}

// AdmitLocked is admit for an operation that may have been planned before the locks were taken.
func (ad *Admission) AdmitLocked(ctx context.Context, j spec.Intent) error {
	if ad.Pass.Valid() && (ad.Shared || ad.under == ad.Locks.Held) {
		return nil
	}
	defer ad.Hosts.Prefetch(ctx)()
	return ad.Admit(ctx, j)
}

// Open lets the hosts be changed if the pass is valid, and forbids that otherwise.
func (ad *Admission) Open(pass gate.Pass) {
	ad.Pass, ad.under = pass, ad.Locks.Held
	for _, h := range ad.Hosts.Connections() {
		h.Open(pass)
	}
}

// MissingMount describes the data directory of a server whose file system is missing, or returns "".
func (ad *Admission) MissingMount(name string) string {
	dirs := ad.Identity.Unmounted(name)
	switch {
	case len(dirs) == 0:
		return ""
	case dirs[0].Mount == "/":
		return dirs[0].Path + " was on the root file system, and another one is mounted over it"
	}
	return dirs[0].Path + " was on the file system at " + dirs[0].Mount + ", which is not mounted there now"
}

// Neighbours returns the installed servers of other ensembles on a machine, sorted by their zoo.cfg.
func (ad *Admission) Neighbours(m *gather.Machine) []gate.Installation {
	others := lists.Filter(ad.Identity.Others[m.Servers[0].Machine()], func(in gate.Installation) bool { return in.Installed && in.EnsembleID != ad.ID })
	slices.SortFunc(others, func(a, b gate.Installation) int { return cmp.Compare(a.ConfDir, b.ConfDir) })
	return others
}

// isInventory reports whether a revision has the settings of the session's inventory.
func (ad *Admission) isInventory(r record.Revision) bool {
	own, err := ad.RevisionOf(ad.Opts.Inventory)
	if ad.Hosts.Fail(err) {
		return false
	}
	same, err := record.Same(r, own)
	return !ad.Hosts.Fail(err) && same
}

// FindRenamed finds the servers that had another name when they were installed. Their former names are in the options, or
// in the marks of their data directories.
func (ad *Admission) FindRenamed() {
	was := *ad.Opts.Inventory
	was.Hosts = slices.Clone(was.Hosts)
	var renamed []int
	for i, v := range ad.Hosts.Servers {
		name := ad.Opts.Renamed[v.Name]
		if m := ad.Hosts.ConnectedTo(v); m != nil && name == "" {
			// An interrupted run may have changed only one of the marks.
			id, former := 0, cmp.Or(lists.Map(datadir.Of(v), func(dir string) string { return spec.NameIn(m.Read(datadir.MarkFile(dir)), v) })...)
			if former != "" && ad.Hosts.Index(former) < 0 && m.Try(func() { id = m.MyID(v) }) == nil && id != 0 && cmp.Or(was.Hosts[i].ID, id) == id {
				name = former
			}
		}
		if name != "" {
			was.Hosts[i].Name, renamed = name, append(renamed, i)
		}
	}
	if len(renamed) == 0 || !ad.Hosts.Sure() {
		return
	}
	servers, err := ad.ResolveServers(&was, nil)
	for _, i := range renamed {
		if m := ad.Hosts.ConnectedTo(ad.Hosts.Servers[i]); !ad.Hosts.Fail(err) && m != nil {
			m.Renamed[ad.Hosts.Servers[i].Name] = servers[i]
		}
	}
}

// IsApplied reports whether the inventory is that of the last complete revision, or of a later one. It is if the hosts have none.
func (ad *Admission) IsApplied() bool {
	for _, r := range slices.Backward(ad.Identity.Revisions) {
		if same := ad.isInventory(r); same || r.Done {
			return same
		}
	}
	return true
}
