package install

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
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
	// Credentials may change the member list. PlanReplace needs them for servers with reconfigEnabled. A migration
	// logs in with them to compare the trees.
	Credentials Credentials
	Logger      *slog.Logger // debug messages; nil for none
	// Edit is a change of the inventory that is part of the plan of an installation. Inventory has it already.
	Edit *inventory.Edit
	// AllowDowngrade installs Binary even if it is older than the program on a host.
	AllowDowngrade bool
	// AllowLockout changes the logins even if connected clients cannot log in afterwards: see [Plan].LockedOut.
	AllowLockout bool
	// Revert goes on although the inventory is outdated: see [ErrOutdated].
	Revert bool
	// FollowMembers lets a routine job go on with the current members if the inventory lacks a change of them. It is called
	// with a warning then. If it is nil, such an inventory is refused.
	FollowMembers func(warning string)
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
	opts   Options
	events *eventSender
	parent *Session // whose connections this session uses; nil for none

	// The parts: see the comment of the package.
	hosts  *fleet
	locks  *locker
	gate   *admission
	state  *ensembleState
	prober *prober
	ledger *ledger
}

// Open connects to every machine and reads the ids of its servers. The error joins those of all machines, in inventory
// order. It matches [ErrMismatch] if the hosts do not belong to the inventory.
func Open(ctx context.Context, opts Options) (*Session, error) { return open(ctx, opts, nil) }

// open is Open for a session that shares the connections and the admission of parent, if that is not nil.
func open(ctx context.Context, opts Options, parent *Session) (*Session, error) {
	s, err := openAll(ctx, opts, parent)
	if err != nil {
		return nil, err
	}
	all := s.hosts.all
	if err = s.hosts.withoutUnreachable(all, s.opts.SkipUnreachable); err == nil {
		err = s.resolve(ctx, all)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.gate.open(s.gate.pass)
	return s, nil
}

// openAll connects to all machines. A machine that cannot be reached stays in the session, without a host.
func openAll(ctx context.Context, opts Options, parent *Session) (*Session, error) {
	s, err := newSession(opts)
	if err != nil {
		return nil, err
	}
	if s.parent = parent; parent != nil {
		s.gate.id, s.gate.pass, s.gate.shared = parent.gate.id, parent.gate.pass, true
	}
	if err := s.connectAll(ctx, s.hosts.all); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if opts.FollowMembers != nil && parent == nil {
		return s.followMembers(ctx)
	}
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
	events := &eventSender{to: opts.Reporter, now: time.Now}
	hosts, err := newFleet(&opts, events)
	if err != nil {
		return nil, err
	}
	s := &Session{opts: opts, events: events, hosts: hosts, state: &ensembleState{hosts: hosts}}
	s.locks = &locker{opts: &s.opts, events: events, hosts: hosts}
	s.gate = &admission{opts: &s.opts, events: events, hosts: hosts, locks: s.locks}
	s.prober = &prober{events: events, hosts: hosts, state: s.state, timeout: opts.Timeout, poll: 100 * time.Millisecond}
	s.ledger = &ledger{inputs: s.inputs(), locks: s.locks}
	return s, nil
}

// Close releases the locks and closes the connections.
func (s *Session) Close() error {
	s.locks.unlockAll(context.Background())
	var errs []error
	for _, m := range append(slices.Clone(s.hosts.machines), s.hosts.others...) {
		if m.host != nil {
			errs = append(errs, m.host.Close())
		}
	}
	return errors.Join(errs...)
}

// Servers returns all servers of the inventory, with the ids that they have or will get.
func (s *Session) Servers() []inventory.Server { return s.hosts.servers }

// connectAll connects to all machines. Some may be unreachable: see withoutUnreachable.
func (s *Session) connectAll(ctx context.Context, all []*machine) error {
	return s.hosts.each(ctx, all, func(ctx context.Context, m *machine) error {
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
	if p := s.parent; p != nil && slices.ContainsFunc(p.hosts.servers, func(o inventory.Server) bool { return o.Machine() == m.servers[0].Machine() }) {
		for _, o := range p.hosts.machines {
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

// hasKnownIDs reports whether the ids of all servers of m are known from the inventory or from other hosts.
func (m *machine) hasKnownIDs(installed map[string]int) bool {
	return !slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.ID == 0 && installed[v.Name] == 0 })
}

// resolve sets the ids of all servers, and then removes the servers that were not chosen from each machine.
func (s *Session) resolve(ctx context.Context, all []*machine) error {
	defer s.events.quietly(PhaseConnect, "", "read the ids of the servers")()
	defer s.hosts.prefetch(ctx)()
	err := s.gate.identify(ctx)
	if err == nil && s.parent == nil {
		err = s.gate.compare(intent{})
	}
	if err != nil {
		return err
	}
	if s.hosts.servers, err = s.gate.resolveServers(s.opts.Inventory, nil); err != nil {
		return err
	}
	for _, m := range all {
		m.servers = s.hosts.serversOn(m)
	}
	if err := s.hosts.decide(ctx, s.gate.findRenamed, s.state.readIDs); err != nil {
		return err
	}
	installed, err := serverid.Installed(s.opts.Inventory, s.hosts.servers, s.state.own, s.state.claims)
	if err != nil {
		return err
	}
	for _, m := range all { // a host may be unreachable if the ids of its servers are known
		if m.connectErr != nil && !m.hasKnownIDs(installed) {
			err = errors.Join(err, m.connectErr)
		}
	}
	if err == nil {
		var servers []inventory.Server
		if servers, err = s.gate.resolveServers(s.opts.Inventory, installed); err == nil {
			s.hosts.servers = servers
		}
	}
	if err != nil {
		_, refusal := s.gate.verdict(intent{}) // an outdated inventory is the likely cause
		return cmp.Or(refusal, err)
	}
	for _, m := range s.hosts.machines {
		m.servers = slices.DeleteFunc(s.hosts.serversOn(m), func(v inventory.Server) bool { return !s.hosts.chosen(v) })
	}
	s.state.migrations.plain = s.hosts.servers
	return s.hosts.decide(ctx, s.state.readMigrations)
}

// EnsembleID returns the id of the ensemble. If the hosts have none yet, it is the one that the next installation or
// upgrade gives them.
func (s *Session) EnsembleID() string { return s.gate.id }

// Undone returns the revisions whose changes the inventory lacks, the oldest first.
func (s *Session) Undone() []Undo { return s.gate.undone }

// Unreachable returns the hosts that this session works without, in inventory order.
func (s *Session) Unreachable() []Unreachable { return s.hosts.away }

// CanServe reports whether enough voters for a quorum run, after the servers of the last plan were started.
func (s *Session) CanServe() bool {
	n := 0
	for _, v := range s.hosts.servers {
		n += b2i(v.Role == inventory.Participant && (s.hosts.chosen(v) || s.state.found[v.Name].runs || s.state.serving[v.Name]))
	}
	return n > s.hosts.voters()/2
}

// Status returns the current status of every server of the inventory.
func (s *Session) Status(ctx context.Context) fourletter.Ensemble {
	defer s.events.quietly(PhasePlan, "", "ask the servers for their state")()
	_, statuses := s.prober.statuses(ctx)
	statuses, _ = s.prober.forClients(ctx, statuses) // the statuses have the errors
	return fourletter.Evaluate(statuses, s.hosts.voters())
}

// Verify waits until there is a leader and every server of the inventory serves. The leader may be a server that was taken
// out of the inventory and is still a member. Verify gives up after the session's timeout. It returns the last status of
// the ensemble, also with an error.
func (s *Session) Verify(ctx context.Context) (fourletter.Ensemble, error) {
	return s.prober.verify(ctx)
}

// Complaints returns the last warning or error in the log of each server that does not serve. Logs that cannot be read
// are skipped.
func (s *Session) Complaints(ctx context.Context, e fourletter.Ensemble) []string {
	return s.prober.complaints(ctx, e)
}
