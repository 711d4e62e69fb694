package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Fleet has the servers of the inventory and their machines. It does not change once the session is open.
type Fleet struct {
	*store
	events   *spec.Sender
	Servers  []inventory.Server // all of the inventory
	All      []*Machine         // in inventory order, including those that are away
	Machines []*Machine         // machines with chosen servers, in inventory order
	Others   []*Machine         // other machines, which are only read
	Away     []Unreachable      // hosts without a connection, and sick ones with chosen servers
	Only     []string           // names of the chosen servers, without those that are away; empty for all
	sick     []string           // see SickServers
	stops    bool               // the session only stops servers
}

// NewFleet returns the fleet of an inventory, without connections.
func NewFleet(opts *spec.Options, events *spec.Sender) (*Fleet, error) {
	return newFleet(&store{parallel: opts.Parallel}, opts, events)
}

// With returns the fleet for other options, with the store and the connections of fl. A machine that fl knows and does not
// work on counts as unreachable.
func (fl *Fleet) With(opts *spec.Options) (*Fleet, error) {
	fl.Forget() // some facts about a server depend on the inventory
	next, err := newFleet(fl.store, opts, fl.events)
	if err != nil {
		return nil, err
	}
	for _, m := range next.All {
		switch o := lists.First(fl.All, func(o *Machine) bool { return o.Has(m.Servers[0]) }); {
		case slices.Contains(fl.Machines, o):
			m.Host, m.Facts, m.LockDirs, m.damaged = o.Host.Share(), o.Facts, o.LockDirs, o.damaged
		case o != nil && o.Sick != nil:
			m.ConnectErr = o.Sick
		case o != nil:
			m.ConnectErr = &problem.Problem{Op: "connect to", On: m.Name, Err: errors.New("it could not be reached before"), Do: "make the host reachable"}
		}
	}
	return next, nil
}

func newFleet(facts *store, opts *spec.Options, events *spec.Sender) (fl *Fleet, err error) {
	fl = &Fleet{store: facts, events: events, Only: opts.Only, stops: opts.OnlyStops}
	if fl.Servers, err = opts.Inventory.Resolve(nil); err != nil {
		return nil, err
	}
	fl.All = fl.group()
	for _, name := range fl.Only {
		if fl.Index(name) < 0 {
			return nil, &problem.Problem{Op: "choose hosts", Err: fmt.Errorf("the inventory has no host %q", name), Do: "name one of " + strings.Join(spec.Names(fl.Servers), ", ")}
		}
	}
	return fl, nil
}

// Unreachable has the fields of [install.Unreachable], which describes them.
type Unreachable struct {
	Host    string
	Servers []string
	Error   string
	Sick    bool
}

// ChosenOfZkctl returns the chosen servers that are not Apache's.
func (fl *Fleet) ChosenOfZkctl() []inventory.Server {
	return lists.Filter(spec.OfZkctl(fl.Servers), fl.Chosen)
}

// Chosen reports whether the run works on a server.
func (fl *Fleet) Chosen(v inventory.Server) bool {
	return len(fl.Only) == 0 || slices.Contains(fl.Only, v.Name)
}

// ChosenNames returns the names of the servers to work on.
func (fl *Fleet) ChosenNames() []string { return spec.Names(lists.Filter(fl.Servers, fl.Chosen)) }

// Voters returns the number of participants in the inventory, as a status counts them.
func (fl *Fleet) Voters() int {
	voters := lists.Filter(fl.Servers, func(v inventory.Server) bool { return v.Role == inventory.Participant })
	return majority.VotesOf(fl.Servers[0].Config).Counted(len(voters))
}

// group groups the servers by machine. Machines with a chosen server go to fl.machines, the rest to fl.others.
func (fl *Fleet) group() []*Machine {
	var all []*Machine
	for _, v := range fl.Servers {
		m := lists.First(all, func(m *Machine) bool { return m.Has(v) })
		if m == nil {
			m = &Machine{store: fl.store, Events: fl.events, Local: v.Connection == inventory.ConnectLocal, current: make(map[string]inventory.Server),
				Renamed: make(map[string]inventory.Server), LockDirs: make(lock.Dirs)}
			all = append(all, m)
		}
		m.Servers = append(m.Servers, v)
	}
	for _, m := range all {
		m.Name = m.Servers[0].Name
		if m.Local && len(m.Servers) > 1 {
			m.Name = "this machine"
		} else if len(m.Servers) > 1 {
			m.Name = m.Servers[0].SSH.Address
		}
		if slices.ContainsFunc(m.Servers, fl.Chosen) {
			fl.Machines = append(fl.Machines, m)
		} else {
			fl.Others = append(fl.Others, m)
		}
	}
	return all
}

// Each runs do for every machine, at most Parallel at the same time, and joins the errors in the order of the machines.
func (fl *Fleet) Each(ctx context.Context, machines []*Machine, do func(context.Context, *Machine) error) error {
	return parallel.Each(ctx, fl.parallel, machines, func(m *Machine) string { return m.Name }, do)
}

// Connected returns all machines with a connection, in an order that is the same for every run. Of two runs that start
// at the same time, one therefore gets all locks.
func (fl *Fleet) Connected() []*Machine {
	all := slices.Concat(fl.Machines, fl.Others)
	slices.SortStableFunc(all, func(a, b *Machine) int { return cmp.Compare(a.Servers[0].Machine(), b.Servers[0].Machine()) })
	return all
}

// Reached returns the machines with a connection.
func (fl *Fleet) Reached() []*Machine {
	return slices.DeleteFunc(fl.Connected(), func(m *Machine) bool { return m.Host == nil })
}

// ServersOn returns the servers of the inventory on a machine, chosen or not.
func (fl *Fleet) ServersOn(m *Machine) []inventory.Server { return lists.Filter(fl.Servers, m.Has) }

// MachineOf returns the machine of a server, or nil if there is no connection to it.
func (fl *Fleet) MachineOf(name string) *Machine {
	return lists.First(slices.Concat(fl.Machines, fl.Others), func(m *Machine) bool { return slices.Contains(spec.Names(m.Servers), name) })
}

// ConnectedTo returns the machine of a server, chosen or not, or nil if there is no connection to it.
func (fl *Fleet) ConnectedTo(v inventory.Server) *Machine {
	return lists.First(slices.Concat(fl.Machines, fl.Others), func(m *Machine) bool { return m.Host != nil && m.Has(v) })
}

// Reachable returns the names of the servers of an inventory whose hosts can be reached, or nil if this is true for all.
// Others are the names of the rest.
func (fl *Fleet) Reachable(servers []inventory.Server) (names, others []string) {
	for _, v := range servers {
		if at := slices.IndexFunc(fl.All, func(m *Machine) bool { return m.Has(v) }); at >= 0 && !slices.Contains(fl.Machines, fl.All[at]) {
			others = append(others, v.Name)
		} else {
			names = append(names, v.Name)
		}
	}
	if len(others) == 0 {
		names = nil
	}
	return names, others
}

// LogFiles says where the chosen servers write their messages.
func (fl *Fleet) LogFiles() string {
	return strings.Join(lists.Unique(lists.Map(lists.Filter(fl.Servers, fl.Chosen), driver.LogPlace)), ", ")
}

// Prefetch reads the files of each machine's servers with one command, and keeps them and all other facts until forget is called.
func (fl *Fleet) Prefetch(ctx context.Context) (forget func()) {
	if fl.keeps {
		return func() {} // they are kept for longer
	}
	fl.answers, fl.keeps = make(map[question]answer), true
	_ = fl.Each(ctx, fl.Reached(), func(ctx context.Context, m *Machine) error { // files that could not be read are read later, one by one
		var files []string
		for _, v := range fl.ServersOn(m) {
			files = append(files, spec.FilesOf(v)...)
			m.Host.Expect(v.Paths.Binary)
		}
		if dir := m.RecordDir(); dir != "" {
			files = append(files, dir)
		}
		m.Host.Refresh(ctx, files...)
		return nil
	})
	return fl.Forget
}

// Forget discards all facts.
func (fl *Fleet) Forget() {
	fl.answers, fl.keeps = nil, false
	for _, m := range fl.Reached() {
		m.Host.Forget()
	}
}

// EachReached calls think for every server whose host has a connection, chosen or not, and joins the failures.
func (fl *Fleet) EachReached(think func(*Machine, inventory.Server)) {
	TryEach(fl, fl.Servers, func(v inventory.Server) {
		if m := fl.ConnectedTo(v); m != nil {
			think(m, v)
		}
	})
}

// Index returns the position of a server in the inventory, or -1.
func (fl *Fleet) Index(name string) int {
	return slices.IndexFunc(fl.Servers, func(v inventory.Server) bool { return v.Name == name })
}

// LostConfig reports whether a chosen server has no zoo.cfg, beside which the files for TLS and logins were.
func (fl *Fleet) LostConfig() (lost bool) {
	fl.EachReached(func(m *Machine, v inventory.Server) { lost = lost || fl.Chosen(v) && !m.AnyExists(v.ConfigFile()) })
	return lost
}

// GrowsByRestart reports whether a server is the only one, and needs a restart to get other members.
func (fl *Fleet) GrowsByRestart(v inventory.Server) bool {
	return len(fl.Servers) == 1 && !(spec.NeverStandalone(v) && spec.Reconfigures(v))
}

// ManagedTLS reports whether the inventory says that zkctl installs the certificates: its own or the operator's.
func (fl *Fleet) ManagedTLS() bool { return fl.Servers[0].TLS.ByZkctl() }

// IsAway reports whether a server's host cannot be reached.
func (fl *Fleet) IsAway(v inventory.Server) bool {
	return slices.ContainsFunc(fl.Away, func(u Unreachable) bool { return slices.Contains(u.Servers, v.Name) })
}

// WithoutUnreachable removes the machines without a connection from the session. It fails if one of them has a chosen
// server, unless skip allows to leave that server out. With skip, sick machines are only read.
func (fl *Fleet) WithoutUnreachable(skip bool) error {
	var reached, left []string
	var errs []error
	var out []*Machine
	for _, m := range fl.All {
		chosen := spec.Names(lists.Filter(m.Servers, fl.Chosen))
		if m.ConnectErr == nil && (m.Sick == nil || !skip || len(chosen) == 0) {
			reached = append(reached, chosen...)
			continue
		}
		why := cmp.Or(m.ConnectErr, m.Sick)
		fl.Away = append(fl.Away, Unreachable{m.Name, spec.Names(m.Servers), why.Error(), m.Sick != nil && len(chosen) > 0})
		if len(chosen) > 0 {
			out, left, errs = append(out, m), append(left, spec.Names(m.Servers)...), append(errs, why)
		}
		if m.Sick != nil {
			fl.sick = append(fl.sick, chosen...)
		}
	}
	fl.Others = slices.DeleteFunc(append(fl.Others, out...), func(m *Machine) bool { return m.ConnectErr != nil })
	switch {
	case len(errs) == 0:
		return nil
	case len(reached) == 0 && len(fl.Others) > 0 && len(fl.sick) > 0 && fl.stops && skip:
		reached = fl.sick // because an empty list would choose all
	case len(reached) == 0 && len(fl.Others) > 0 && len(fl.sick) == 0:
		return &problem.Problem{Err: errors.Join(errs...), Do: "zkctl remove takes out a host that is gone for good"}
	case len(reached) == 0:
		return errors.Join(errs...)
	case !skip:
		return &problem.Problem{Err: errors.Join(errs...), Do: "to go on without " + strings.Join(left, ", ") + ", which an installed ensemble allows, add --only " + strings.Join(reached, " --only ")}
	}
	fl.Machines = slices.DeleteFunc(fl.Machines, func(m *Machine) bool { return slices.Contains(out, m) })
	fl.Only = reached
	return nil
}

// ReadPrograms reads the digests of the installed programs, which takes longest. A later lookup reports the errors.
func (fl *Fleet) ReadPrograms() {
	for _, m := range fl.Machines {
		for _, file := range m.ProgramPaths() {
			_ = m.Try(func() { m.Sum(file) })
		}
	}
}
