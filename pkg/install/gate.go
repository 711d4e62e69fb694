package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Errors of the check that every operation passes before it changes hosts or copies their data.
var (
	// ErrMismatch means that a host has another ensemble or another server than the inventory says.
	ErrMismatch = gate.ErrMismatch
	// ErrOutdated means that the inventory would undo a change of the members, of TLS or of authentication. See
	// [Options].Revert.
	ErrOutdated = gate.ErrOutdated
)

// An Undo is a revision of the inventory whose changes the session's inventory lacks.
type Undo struct {
	Revision int       `json:"revision"`
	Author   string    `json:"author"` // user@machine
	Time     time.Time `json:"time"`   // UTC
	Command  string    `json:"command,omitempty"`
	Changes  []string  `json:"changes"` // what an installation would do to them
}

// An admission reads the identity of the hosts, and asks package gate whether the inventory may be used.
type admission struct {
	opts   *Options
	events *eventSender
	hosts  *fleet
	locks  *locker

	identity gate.Identity
	id       string               // of the ensemble; a new one if the hosts have none
	revision *hostrecord.Revision // the session's inventory; nil until it is needed
	undone   []Undo
	pass     gate.Pass
	under    *lock.Set // with which the pass was given
	shared   bool      // the pass is that of the session that opened this one
}

// identify finds out which ensemble the hosts belong to.
func (ad *admission) identify(ctx context.Context) error {
	found := make(map[string][]gate.Installation)
	err := ad.hosts.decide(ctx, func() {
		for _, m := range ad.hosts.reached() {
			found[m.servers[0].Machine()] = ad.readInstallations(m)
		}
	})
	if err != nil {
		return err
	}
	wanted, err := ad.wanted()
	if err != nil {
		return err
	}
	if ad.identity, err = gate.Identify(wanted, found, ad.opts.StartEmpty); err != nil {
		return err
	}
	for _, m := range ad.hosts.reached() {
		m.own = ad.identity.Own
	}
	if id := cmp.Or(ad.identity.ID, ad.id, ad.newID()); id != ad.id {
		ad.id, ad.revision = id, nil
	}
	return nil
}

// wanted returns the servers as the inventory has them.
func (ad *admission) wanted() ([]gate.Wanted, error) {
	inv := ad.opts.Inventory
	servers, err := inv.Resolve(nil)
	out := make([]gate.Wanted, len(servers))
	for i, v := range servers {
		out[i] = gate.Wanted{Server: v, Listens: portNumbers(v), FormerName: ad.opts.Renamed[v.Name]}
		if inv.Service.Name == "" && inv.Hosts[i].Service.Name == "" {
			out[i].QualifiedService = qualifiedService(v)
		}
	}
	return out, err
}

func portNumbers(v inventory.Server) []int {
	var ports []int
	for _, p := range portsOf(v) {
		ports = append(ports, p.port)
	}
	return ports
}

// qualifiedService returns the default name of a server's service with the name of the ensemble in it.
func qualifiedService(v inventory.Server) string {
	return "zkctl-" + v.Ensemble + strings.TrimPrefix(v.Service.Name, "zkctl")
}

// resolveServers resolves an inventory with the session's hosts, and gives them the service names that the gate chose.
func (ad *admission) resolveServers(inv *inventory.Inventory, ids map[string]int) ([]inventory.Server, error) {
	servers, err := inv.Resolve(ids)
	for i, v := range servers {
		if ad.identity.Qualified[ad.hosts.servers[i].Name] {
			servers[i].Service.Name = qualifiedService(v)
		}
	}
	return servers, err
}

// hasServed reports whether a host has data from before this run.
func (ad *admission) hasServed() bool {
	for _, own := range ad.identity.Own {
		if slices.ContainsFunc(own, func(in gate.Installation) bool { return in.HasData && !in.Founding }) {
			return true
		}
	}
	return false
}

// newID returns an id for an ensemble without one. It is random if the ensemble is new.
func (ad *admission) newID() string {
	if ad.hasServed() || ad.opts.TakeOver || ad.hosts.servers[0].Apache.IsSet() {
		return ad.derivedID()
	}
	var id [8]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

// derivedID returns the id of an ensemble of an earlier release, or of Apache ZooKeeper. It follows from the members, so
// that upgrades of single hosts, and the backups before them, agree on it.
func (ad *admission) derivedID() string {
	members := []string{ad.hosts.servers[0].Ensemble}
	for _, v := range ad.hosts.servers {
		members = append(members, serverid.AddressOf(v)+" "+v.Paths.DataDir)
	}
	slices.Sort(members[1:])
	return digest([]byte(strings.Join(members, "\n")))[:16]
}

// revisionOf returns an inventory as a revision by this run.
func (ad *admission) revisionOf(inv *inventory.Inventory) (hostrecord.Revision, error) {
	if inv == ad.opts.Inventory && ad.revision != nil {
		return *ad.revision, nil
	}
	servers, err := inv.Resolve(nil)
	if err != nil {
		return hostrecord.Revision{}, err
	}
	r, err := hostrecord.NewRevision(ad.id, inv, servers)
	r.Author, r.Command = ad.opts.Owner.User+"@"+ad.opts.Owner.Host, ad.opts.Command
	if err == nil && inv == ad.opts.Inventory {
		ad.revision = &r
	}
	return r, err
}

// request describes the session and a job to the gate.
func (ad *admission) request(j intent) (r gate.Request, err error) {
	r = gate.Request{Chosen: ad.hosts.chosenNames(), Revert: ad.opts.Revert}
	if r.Inventory, err = ad.revisionOf(cmp.Or(ad.opts.Unedited, ad.opts.Inventory)); err != nil {
		return r, err
	}
	if ad.opts.Unedited != nil || ad.opts.Edited != nil || j.edited != nil {
		edited, err := ad.revisionOf(cmp.Or(j.edited, ad.opts.Edited, ad.opts.Inventory))
		r.Edited = &edited
		return r, err
	}
	return r, nil
}

// compare finds the revisions that the inventory would undo.
func (ad *admission) compare(j intent) error {
	r, err := ad.request(j)
	if err != nil {
		return err
	}
	undone, err := ad.identity.Undone(r)
	ad.undone = nil
	for _, u := range undone {
		ad.undone = append(ad.undone, Undo{u.Revision.Number, u.Revision.Author, u.Revision.Time, u.Revision.Command, u.Changes})
	}
	return err
}

// verdict asks the gate, with the facts of the last call of identify.
func (ad *admission) verdict(j intent) (gate.Pass, error) {
	if ad.shared {
		return ad.pass, nil
	}
	r, err := ad.request(j)
	if err != nil {
		return gate.Pass{}, err
	}
	r.Leaves = j.leaves()
	return ad.identity.Admit(r)
}

// admit reads the records of the hosts and asks the gate. The hosts refuse all changes until it has succeeded.
func (ad *admission) admit(ctx context.Context, j intent) error {
	if err := ad.identify(ctx); err != nil {
		ad.open(gate.Pass{})
		return err
	}
	shown := ad.undone
	pass, err := ad.verdict(j)
	if err == nil && !ad.shared {
		err = ad.compare(j)
	}
	if n := len(ad.undone); err == nil && n > 0 && (len(shown) == 0 || shown[len(shown)-1].Revision != ad.undone[n-1].Revision) {
		pass, err = gate.Pass{}, &problem.Problem{Err: fmt.Errorf("%w: %s has just changed the ensemble", ErrOutdated, ad.undone[n-1].Author), Do: "run the command again to see the change"}
	}
	ad.open(pass)
	return err
}

// admitLocked is admit for an operation that may have been planned before the locks were taken.
func (ad *admission) admitLocked(ctx context.Context, j intent) error {
	if ad.pass.Valid() && (ad.shared || ad.under == ad.locks.held) {
		return nil
	}
	defer ad.hosts.prefetch(ctx)()
	return ad.admit(ctx, j)
}

func (ad *admission) open(pass gate.Pass) {
	ad.pass, ad.under = pass, ad.locks.held
	for _, m := range ad.hosts.reached() {
		m.host.Open(pass)
	}
}

// leaves reports whether an operation only stops or removes servers.
func (j intent) leaves() bool {
	return len(j.asks) == 1 && slices.Contains([]safety.Kind{safety.Stop, safety.Uninstall, safety.Delete}, j.asks[0])
}

// missingMount describes the data directory of a server whose file system is missing, or returns "".
func (ad *admission) missingMount(name string) string {
	dirs := ad.identity.Unmounted(name)
	switch {
	case len(dirs) == 0:
		return ""
	case dirs[0].Mount == "/":
		return dirs[0].Path + " was on the root file system, and another one is mounted over it"
	}
	return dirs[0].Path + " was on the file system at " + dirs[0].Mount + ", which is not mounted there now"
}

// neighbours returns the installed servers of other ensembles on a machine, sorted by their zoo.cfg.
func (ad *admission) neighbours(m *machine) []gate.Installation {
	others := slices.DeleteFunc(slices.Clone(ad.identity.Others[m.servers[0].Machine()]), func(in gate.Installation) bool {
		return !in.Installed || in.EnsembleID == ad.id
	})
	slices.SortFunc(others, func(a, b gate.Installation) int { return cmp.Compare(a.ConfDir, b.ConfDir) })
	return others
}

// sharingNotes says which other ensembles use a program that the plan replaces.
func (ad *admission) sharingNotes(plan Plan) []string {
	var notes []string
	for i, m := range ad.hosts.machines {
		replaces := slices.ContainsFunc(plan.Hosts[i].Changes, func(c Change) bool { return c.Step == "binary" || c.Step == "program" })
		for _, in := range ad.neighbours(m) {
			note := fmt.Sprintf("ensemble %s uses %s too, and runs the new program from its next restart; set paths.binary to keep them apart", in.Ensemble, in.Binary)
			if replaces && !slices.Contains(notes, note) && slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.Paths.Binary == in.Binary }) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}

// isInventory reports whether a revision has the settings of the session's inventory.
func (ad *admission) isInventory(r hostrecord.Revision) bool {
	own, err := ad.revisionOf(ad.opts.Inventory)
	if ad.hosts.fail(err) {
		return false
	}
	same, err := hostrecord.Same(r, own)
	return !ad.hosts.fail(err) && same
}
