package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/parallel"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A fleet has the servers of the inventory and their machines. It does not change once the session is open.
type fleet struct {
	*store
	events   *eventSender
	servers  []inventory.Server // all of the inventory
	all      []*machine         // in inventory order, including those that are away
	machines []*machine         // machines with chosen servers, in inventory order
	others   []*machine         // other machines, which are only read
	away     []Unreachable      // hosts without a connection
	only     []string           // names of the chosen servers, without those that are away; empty for all
}

func (fl *fleet) checkOnly() error {
	for _, name := range fl.only {
		if !slices.ContainsFunc(fl.servers, func(v inventory.Server) bool { return v.Name == name }) {
			var names []string
			for _, v := range fl.servers {
				names = append(names, v.Name)
			}
			return &problem.Problem{Op: "choose hosts", Err: fmt.Errorf("the inventory has no host %q", name),
				Do: "name one of " + strings.Join(names, ", ")}
		}
	}
	return nil
}

func (fl *fleet) chosen(v inventory.Server) bool {
	return len(fl.only) == 0 || slices.Contains(fl.only, v.Name)
}

// chosenNames returns the names of the servers to work on.
func (fl *fleet) chosenNames() []string {
	var out []string
	for _, v := range fl.servers {
		if fl.chosen(v) {
			out = append(out, v.Name)
		}
	}
	return out
}

func (fl *fleet) voters() int {
	n := 0
	for _, v := range fl.servers {
		n += b2i(v.Role == inventory.Participant)
	}
	return n
}

// group groups the servers by machine. Machines with a chosen server go to fl.machines, the rest to fl.others.
func (fl *fleet) group() []*machine {
	var all []*machine
	index := make(map[string]*machine)
	for _, v := range fl.servers {
		m := index[v.Machine()]
		if m == nil {
			m = &machine{store: fl.store, events: fl.events, local: v.Connection == inventory.ConnectLocal, current: make(map[string]inventory.Server),
				renamed: make(map[string]inventory.Server), lockDirs: make(lock.Dirs)}
			index[v.Machine()] = m
			all = append(all, m)
		}
		m.servers = append(m.servers, v)
	}
	for _, m := range all {
		m.name = m.servers[0].Name
		if m.local && len(m.servers) > 1 {
			m.name = "this machine"
		} else if len(m.servers) > 1 {
			m.name = m.servers[0].SSH.Address
		}
		if slices.ContainsFunc(m.servers, fl.chosen) {
			fl.machines = append(fl.machines, m)
		} else {
			fl.others = append(fl.others, m)
		}
	}
	return all
}

// each runs do for every machine, at most Parallel at the same time, and joins the errors in the order of the machines.
func (fl *fleet) each(ctx context.Context, machines []*machine, do func(context.Context, *machine) error) error {
	return parallel.Each(ctx, fl.parallel, machines, func(m *machine) string { return m.name }, do)
}

// connected returns all machines with a connection, in an order that is the same for every run. Of two runs that start
// at the same time, one therefore gets all locks.
func (fl *fleet) connected() []*machine {
	all := slices.Concat(fl.machines, fl.others)
	slices.SortStableFunc(all, func(a, b *machine) int { return cmp.Compare(a.servers[0].Machine(), b.servers[0].Machine()) })
	return all
}

// reached returns the machines with a connection.
func (fl *fleet) reached() []*machine {
	return slices.DeleteFunc(fl.connected(), func(m *machine) bool { return m.host == nil })
}

// serversOn returns the servers of the inventory on a machine, chosen or not.
func (fl *fleet) serversOn(m *machine) []inventory.Server {
	return slices.DeleteFunc(slices.Clone(fl.servers), func(v inventory.Server) bool { return v.Machine() != m.servers[0].Machine() })
}

// machineOf returns the machine of a server, or nil if there is no connection to it.
func (fl *fleet) machineOf(name string) *machine {
	for _, m := range slices.Concat(fl.machines, fl.others) {
		for _, v := range m.servers {
			if v.Name == name {
				return m
			}
		}
	}
	return nil
}

// connectedTo returns the machine of a server, chosen or not, or nil if there is no connection to it.
func (fl *fleet) connectedTo(v inventory.Server) *machine {
	for _, m := range slices.Concat(fl.machines, fl.others) {
		if m.host != nil && m.servers[0].Machine() == v.Machine() {
			return m
		}
	}
	return nil
}

// reaches reports whether the session has a connection to a server's host.
func (fl *fleet) reaches(v inventory.Server) bool {
	return slices.ContainsFunc(fl.machines, func(m *machine) bool { return m.servers[0].Machine() == v.Machine() })
}

// reachable returns the names of the servers of an inventory whose hosts can be reached, or nil if this is true for all.
// Others are the names of the rest.
func (fl *fleet) reachable(servers []inventory.Server) (names, others []string) {
	for _, v := range servers {
		known := slices.ContainsFunc(fl.servers, func(o inventory.Server) bool { return o.Machine() == v.Machine() })
		if known && !fl.reaches(v) {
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

func (fl *fleet) logFiles() string {
	var files []string
	for _, v := range fl.servers {
		if f := driver.LogPlace(v); fl.chosen(v) && !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return strings.Join(files, ", ")
}

// prefetch reads the files of each machine's servers with one command, and keeps them and all other facts until forget is called.
func (fl *fleet) prefetch(ctx context.Context) (forget func()) {
	machines := fl.reached()
	fl.answers, fl.keeps = make(map[question]answer), true
	_ = fl.each(ctx, machines, func(ctx context.Context, m *machine) error { // files that could not be read are read later, one by one
		var files []string
		for _, v := range fl.serversOn(m) {
			files = append(files, filesOf(v)...)
		}
		if dir := m.recordDir(); dir != "" {
			files = append(files, dir)
		}
		m.host.Refresh(ctx, files...)
		return nil
	})
	return func() {
		fl.answers, fl.keeps = nil, false
		for _, m := range machines {
			m.host.Forget()
		}
	}
}

// filesOf returns the files and directories that a plan reads for a server.
func filesOf(v inventory.Server) []string {
	files := []string{v.Paths.ConfDir, v.ConfigFile(), recordFile(v), authDir(v), v.Paths.LogDir, datamove.NoteFile(v), migration.File(v), profileFile, driver.InitFile(v.Service.Name)}
	files = append(files, backupJobFile(v), backupCopyFile(v), v.ManagedTLSDir())
	for _, dir := range datadir.Of(v) {
		files = append(files, dir, datadir.MarkFile(dir), path.Join(dir, "version-2"))
		files = append(files, path.Join(dir, "myid"), path.Join(dir, idName), path.Join(dir, "initialize"))
	}
	if a := v.Apache; a.IsSet() {
		files = append(files, a.Config, path.Join(a.DataDir, "myid"), path.Join(a.DataDir, "version-2"), path.Join(a.DataLogDir, "version-2"))
	}
	if v.TLS.ByZkctl() { // but not the key
		files = append(files, path.Join(v.ManagedTLSDir(), authority.ServerCertFile), path.Join(v.ManagedTLSDir(), authority.CertFile))
	}
	for _, name := range []string{"version-2/zkctl.format", "version-2/zkctl.origin", "version-2/currentEpoch"} {
		files = append(files, path.Join(v.Paths.DataDir, name))
	}
	for _, name := range []string{v.Service.Name, purgeName(v), backupName(v)} {
		files = append(files, driver.UnitFile(name+".service"), driver.UnitFile(name+".timer"), driver.CronFile(name))
	}
	return files
}

// newFleet returns the fleet of an inventory, without connections.
func newFleet(opts *Options, events *eventSender) (fl *fleet, err error) {
	fl = &fleet{store: &store{parallel: opts.Parallel}, events: events, only: opts.Only}
	if fl.servers, err = opts.Inventory.Resolve(nil); err != nil {
		return nil, err
	}
	fl.all = fl.group()
	return fl, fl.checkOnly()
}

// eachReached calls think for every server whose host has a connection, chosen or not, and joins the failures.
func (fl *fleet) eachReached(think func(*machine, inventory.Server)) {
	var errs []error
	for _, v := range fl.servers {
		if m := fl.connectedTo(v); m != nil {
			errs = append(errs, fl.try(func() { think(m, v) }))
		}
	}
	fl.fail(errors.Join(errs...))
}

// index returns the position of a server in the inventory, or -1.
func (fl *fleet) index(name string) int {
	return slices.IndexFunc(fl.servers, func(v inventory.Server) bool { return v.Name == name })
}
