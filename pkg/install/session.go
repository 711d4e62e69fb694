package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/parallel"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Connect function connects to the machine of a server. name identifies the machine in messages.
type Connect func(ctx context.Context, s inventory.Server, name string) (transport.Host, error)

// Options configure a [Session].
type Options struct {
	Inventory *inventory.Inventory
	Connect   Connect
	Binary    *Binary       // the program to install; nil if the operation installs nothing
	Only      []string      // names of the servers to change; empty for all
	Parallel  int           // number of machines to work on in parallel; 0 means 10
	Timeout   time.Duration // how long to wait for servers to serve; 0 means 2 minutes
	// Renamed has the former names of hosts by their current names. A new name is also recognized without it, unless the
	// path of the data directory contains the name.
	Renamed  map[string]string
	TakeOver bool // use data of another installation
	// IgnoreData lists data directories of earlier installations that are not to be used.
	IgnoreData []string
	// SkipUnreachable leaves out servers whose hosts cannot be reached, as if Only had the names of the others.
	SkipUnreachable bool
	// StartEmpty creates an empty ensemble even if its servers were started before and have lost their data.
	StartEmpty bool
	BreakLock  bool     // take the hosts' locks even if another zkctl holds them
	Owner      Owner    // noted in the locks and in changes.log
	Lock       bool     // hold the locks from the first plan until Close, and not only during Apply
	Command    string   // the command line without secrets; noted like Owner
	Version    string   // of zkctl; noted like Owner
	Reporter   Reporter // may be nil
	// Credentials may change the member list. PlanReplace needs them for servers with reconfigEnabled.
	Credentials Credentials
	Logger      *slog.Logger // debug messages; nil for none
	// Edit is a change of the inventory that is part of the plan of an installation. Inventory has it already.
	Edit *inventory.Edit
	// AllowDowngrade installs Binary even if it is older than the program on a host.
	AllowDowngrade bool
	// Revert goes on although the inventory is outdated: see [ErrOutdated].
	Revert bool
	// Unedited is the inventory as the user's files have it, if Inventory includes Edit. Edited is the inventory that a
	// change of one host leads to. Both may be nil. They tell an outdated file from a change that the command itself makes.
	Unedited, Edited *inventory.Inventory
}

// Owner identifies the running zkctl in the lock on each host.
type Owner struct {
	User, Host string
	PID        int
}

// A Session is one run on the machines of an inventory. It must not be used concurrently.
type Session struct {
	opts     Options
	events   eventSender
	servers  []inventory.Server   // all of the inventory
	machines []*machine           // machines with chosen servers, in inventory order
	others   []*machine           // other machines, which are only read
	records  map[string]record    // by server name
	members  membership           // of servers with reconfigEnabled
	own      map[string]int       // ids in the servers' myid files, by name
	claims   []serverid.Claim     // ids that servers list for each other
	found    map[string]hostState // by server name; without servers on hosts that are not connected
	levels   tlsplan.Stages       // see planLevels
	serving  map[string]bool      // servers that served at the last check, by name
	away     []Unreachable        // hosts without a connection
	isNew    bool                 // the ensemble has never had data
	poll     time.Duration        // interval in which servers are asked while waiting
	held     *lock.Set            // nil while the hosts are not locked
	history  *history             // nil except during Apply
	gate     admission
	parent   *Session // whose connections this session uses; nil for none
}

// Open connects to every machine and reads the ids of its servers. The error joins those of all machines, in inventory
// order. It matches [ErrMismatch] if the hosts do not belong to the inventory.
func Open(ctx context.Context, opts Options) (*Session, error) { return open(ctx, opts, nil) }

// open is Open for a session that shares the connections and the admission of parent, if that is not nil.
func open(ctx context.Context, opts Options, parent *Session) (*Session, error) {
	s, err := newSession(opts)
	if err != nil {
		return nil, err
	}
	if s.parent = parent; parent != nil {
		s.gate = admission{id: parent.gate.id, pass: parent.gate.pass, shared: true}
	}
	all := s.group()
	if err = s.connectAll(ctx, all); err == nil {
		err = s.withoutUnreachable(all)
	}
	if err == nil {
		err = s.resolve(ctx, all)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.open(s.gate.pass)
	return s, nil
}

// newSession returns a session without connections.
func newSession(opts Options) (*Session, error) {
	if opts.Parallel <= 0 {
		opts.Parallel = 10
	}
	if opts.Timeout <= 0 {
		opts.Timeout = 2 * time.Minute
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Session{opts: opts, events: eventSender{to: opts.Reporter, now: time.Now}, poll: 100 * time.Millisecond}
	var err error
	if s.servers, err = opts.Inventory.Resolve(nil); err != nil {
		return nil, err
	}
	return s, s.checkOnly()
}

// Close releases the locks and closes the connections.
func (s *Session) Close() error {
	s.unlockAll(context.Background())
	var errs []error
	for _, m := range append(slices.Clone(s.machines), s.others...) {
		if m.host != nil {
			errs = append(errs, m.host.Close())
		}
	}
	return errors.Join(errs...)
}

// Servers returns all servers of the inventory, with the ids that they have or will get.
func (s *Session) Servers() []inventory.Server { return s.servers }

func (s *Session) checkOnly() error {
	for _, name := range s.opts.Only {
		if !slices.ContainsFunc(s.servers, func(v inventory.Server) bool { return v.Name == name }) {
			var names []string
			for _, v := range s.servers {
				names = append(names, v.Name)
			}
			return &problem.Problem{Op: "choose hosts", Err: fmt.Errorf("the inventory has no host %q", name),
				Do: "name one of " + strings.Join(names, ", ")}
		}
	}
	return nil
}

func (s *Session) chosen(v inventory.Server) bool {
	return len(s.opts.Only) == 0 || slices.Contains(s.opts.Only, v.Name)
}

// group groups the servers by machine. Machines with a chosen server go to s.machines, the rest to s.others.
func (s *Session) group() []*machine {
	var all []*machine
	index := make(map[string]*machine)
	for _, v := range s.servers {
		m := index[v.Machine()]
		if m == nil {
			m = &machine{local: v.Connection == inventory.ConnectLocal, current: make(map[string]inventory.Server), lockDirs: make(lock.Dirs)}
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
		if slices.ContainsFunc(m.servers, s.chosen) {
			s.machines = append(s.machines, m)
		} else {
			s.others = append(s.others, m)
		}
	}
	return all
}

// connectAll connects to all machines. Some may be unreachable: see withoutUnreachable.
func (s *Session) connectAll(ctx context.Context, all []*machine) error {
	return s.each(ctx, all, func(ctx context.Context, m *machine) error {
		s.events.report(Event{Phase: PhaseConnect, Host: m.name, Kind: Begin, What: "connect"})
		if m.connectErr = s.connectOne(ctx, m); m.connectErr != nil {
			s.events.reportFailure(PhaseConnect, m.name, "connect", m.connectErr)
			if ctx.Err() != nil {
				return m.connectErr
			}
			return nil
		}
		s.events.report(Event{Phase: PhaseConnect, Host: m.name, Kind: Done, What: "connected"})
		return nil
	})
}

func (s *Session) connectOne(ctx context.Context, m *machine) error {
	if p := s.parent; p != nil && slices.ContainsFunc(p.servers, func(o inventory.Server) bool { return o.Machine() == m.servers[0].Machine() }) {
		for _, o := range p.machines {
			if o.servers[0].Machine() == m.servers[0].Machine() {
				m.host, m.facts = o.host.Share(), o.facts
				return nil
			}
		}
		return &problem.Problem{Op: "connect to", On: m.name, Err: errors.New("it could not be reached before")}
	}
	host, err := s.opts.Connect(ctx, m.servers[0], m.name)
	if err != nil {
		return err
	}
	facts, err := host.Facts(ctx)
	if err != nil {
		return errors.Join(err, host.Close())
	}
	m.host, m.facts = gate.Guard(host), facts
	return nil
}

// prefetch reads the files of each machine's servers with one command, so that the following steps are fast. They use
// the result until forget is called.
func (s *Session) prefetch(ctx context.Context) (forget func()) {
	machines := slices.DeleteFunc(append(slices.Clone(s.machines), s.others...), func(m *machine) bool { return m.host == nil })
	_ = s.each(ctx, machines, func(ctx context.Context, m *machine) error { // files that could not be read are read later, one by one
		var files []string
		for _, v := range s.servers {
			if v.Machine() == m.servers[0].Machine() {
				files = append(files, filesOf(v)...)
			}
		}
		if dir := m.recordDir(); dir != "" {
			files = append(files, dir)
		}
		m.host.Refresh(ctx, files...)
		return nil
	})
	return func() {
		for _, m := range machines {
			m.host.Forget()
		}
	}
}

// filesOf returns the files and directories that a plan reads for a server.
func filesOf(v inventory.Server) []string {
	files := []string{v.Paths.ConfDir, v.ConfigFile(), recordFile(v), v.Paths.LogDir, datamove.NoteFile(v), profileFile, driver.InitFile(v.Service.Name)}
	for _, dir := range datadir.Of(v) {
		files = append(files, dir, datadir.MarkFile(dir), path.Join(dir, "version-2"))
	}
	if v.TLS.IsManaged() { // but not the key
		files = append(files, path.Join(v.ManagedTLSDir(), authority.ServerCertFile), path.Join(v.ManagedTLSDir(), authority.CertFile))
	}
	for _, name := range []string{"myid", idName, "initialize", "version-2/zkctl.origin", "version-2/currentEpoch"} {
		files = append(files, path.Join(v.Paths.DataDir, name))
	}
	for _, name := range []string{v.Service.Name, purgeName(v)} {
		files = append(files, driver.UnitFile(name+".service"), driver.UnitFile(name+".timer"), driver.CronFile(name))
	}
	return files
}

// hasKnownIDs reports whether the ids of all servers of m are known from the inventory or from other hosts.
func (s *Session) hasKnownIDs(m *machine, installed map[string]int) bool {
	return !slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.ID == 0 && installed[v.Name] == 0 })
}

// resolve sets the ids of all servers, and then removes the servers that were not chosen from each machine.
func (s *Session) resolve(ctx context.Context, all []*machine) error {
	defer s.events.quietly(PhaseConnect, "", "read the ids of the servers")()
	defer s.prefetch(ctx)()
	s.records = make(map[string]record)
	err := s.identify(ctx)
	if err == nil && s.parent == nil {
		err = s.compare(job{})
	}
	if err != nil {
		return err
	}
	if s.servers, err = s.resolveServers(s.opts.Inventory, nil); err != nil {
		return err
	}
	for _, m := range all {
		m.servers = s.serversOn(m)
	}
	if err := s.findRenamed(ctx, all); err != nil {
		return err
	}
	if s.own, s.claims, err = s.readIDs(ctx, all); err != nil {
		return err
	}
	installed, err := serverid.Installed(s.opts.Inventory, s.servers, s.own, s.claims)
	if err != nil {
		return err
	}
	for _, m := range all { // a host may be unreachable if the ids of its servers are known
		if m.connectErr != nil && !s.hasKnownIDs(m, installed) {
			err = errors.Join(err, m.connectErr)
		}
	}
	if err == nil {
		var servers []inventory.Server
		if servers, err = s.resolveServers(s.opts.Inventory, installed); err == nil {
			s.servers = servers
		}
	}
	if err != nil {
		_, refusal := s.verdict(job{}) // an outdated inventory is the likely cause
		return cmp.Or(refusal, err)
	}
	for _, m := range s.machines {
		var mine []inventory.Server
		for _, v := range s.servers {
			if s.chosen(v) && slices.ContainsFunc(m.servers, func(o inventory.Server) bool { return o.Name == v.Name }) {
				mine = append(mine, v)
			}
		}
		m.servers = mine
	}
	return nil
}

// readID reads a server's id from its myid file. It returns 0 if there is none.
func readID(ctx context.Context, h transport.Host, v inventory.Server) (int, error) {
	file := path.Join(v.Paths.DataDir, "myid")
	text, err := h.ReadFile(ctx, file)
	switch {
	case hostfile.IsNotExist(err):
		return 0, nil
	case err != nil:
		return 0, err
	}
	id, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || id < 1 || id > 255 {
		return 0, &problem.Problem{Op: "read " + file + " on", On: v.Name,
			Err: fmt.Errorf("it contains %.20q, which is not an id from 1 to 255", text),
			Do:  "write the server's id into it, or remove it with the data directory if the data are not needed"}
	}
	return id, nil
}

// each runs do for every machine, at most Parallel at the same time, and joins the errors in the order of the machines.
func (s *Session) each(ctx context.Context, machines []*machine, do func(context.Context, *machine) error) error {
	return parallel.Each(ctx, s.opts.Parallel, machines, func(m *machine) string { return m.name }, do)
}

// connected returns all machines with a connection, in an order that is the same for every run. Of two runs that start
// at the same time, one therefore gets all locks.
func (s *Session) connected() []*machine {
	all := append(slices.Clone(s.machines), s.others...)
	slices.SortStableFunc(all, func(a, b *machine) int { return cmp.Compare(a.servers[0].Machine(), b.servers[0].Machine()) })
	return all
}

// serversOn returns the servers of the inventory on a machine, chosen or not.
func (s *Session) serversOn(m *machine) []inventory.Server {
	return slices.DeleteFunc(slices.Clone(s.servers), func(v inventory.Server) bool { return v.Machine() != m.servers[0].Machine() })
}

// machineOf returns the machine of a server, or nil if there is no connection to it.
func (s *Session) machineOf(name string) *machine {
	for _, m := range append(slices.Clone(s.machines), s.others...) {
		for _, v := range m.servers {
			if v.Name == name {
				return m
			}
		}
	}
	return nil
}
