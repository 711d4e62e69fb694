package install

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Session is one run on the machines of an inventory. It must not be used concurrently.
type Session struct {
	opts   Options
	events *spec.Sender
	parent *Session // whose connections this session uses; nil for none

	// The parts: see the comment of the package.
	hosts  *gather.Fleet
	locks  *admit.Locker
	gate   *admit.Admission
	state  *facts.Ensemble
	prober *live.Prober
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
	all := s.hosts.All
	if err = s.hosts.WithoutUnreachable(all, s.opts.SkipUnreachable); err == nil {
		err = s.resolve(ctx, all)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.gate.Open(s.gate.Pass)
	return s, nil
}

// openAll connects to all machines. A machine that cannot be reached stays in the session, without a host.
func openAll(ctx context.Context, opts Options, parent *Session) (*Session, error) {
	s, err := newSession(opts)
	if err != nil {
		return nil, err
	}
	if s.parent = parent; parent != nil {
		s.gate.ID, s.gate.Pass, s.gate.Shared = parent.gate.ID, parent.gate.Pass, true
	}
	err = s.hosts.Each(ctx, s.hosts.All, func(ctx context.Context, m *gather.Machine) error {
		end := s.events.Begin(ctx, PhaseConnect, m.Name, "connect")
		if m.ConnectErr = end("connected", s.connectOne(ctx, m)); ctx.Err() != nil {
			return m.ConnectErr
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if opts.FollowMembers != nil && parent == nil {
		return s.followMembers(ctx)
	}
	return s, nil
}

// newSession returns a session without connections.
func newSession(opts Options) (*Session, error) {
	if opts.Inventory == nil {
		return nil, errors.New("install: Options.Inventory is not set")
	}
	if opts.Connect == nil {
		opts.Connect = Connector{}.Connect
	}
	if opts.Parallel <= 0 {
		opts.Parallel = 10
	}
	if opts.Timeout <= 0 {
		opts.Timeout = 2 * time.Minute
	}
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	events := &spec.Sender{To: opts.Reporter, Now: time.Now}
	hosts, err := gather.NewFleet((*spec.Options)(&opts), events)
	if err != nil {
		return nil, err
	}
	s := &Session{opts: opts, events: events, hosts: hosts, state: &facts.Ensemble{Hosts: hosts}}
	s.locks = &admit.Locker{Opts: (*spec.Options)(&s.opts), Events: events, Hosts: hosts}
	s.gate = &admit.Admission{Opts: (*spec.Options)(&s.opts), Hosts: hosts, Locks: s.locks}
	s.prober = &live.Prober{Events: events, Hosts: hosts, State: s.state, Timeout: opts.Timeout, Poll: 100 * time.Millisecond}
	return s, nil
}

// Close releases the locks and closes the connections.
func (s *Session) Close() error {
	s.locks.UnlockAll(context.Background())
	return errors.Join(lists.Map(s.hosts.Reached(), func(m *gather.Machine) error { return m.Host.Close() })...)
}

// Servers returns all servers of the inventory, with the ids that they have or will get.
func (s *Session) Servers() []inventory.Server { return s.hosts.Servers }

func (s *Session) connectOne(ctx context.Context, m *gather.Machine) error {
	if p := s.parent; p != nil && slices.ContainsFunc(p.hosts.Servers, m.Has) {
		if o := lists.First(p.hosts.Machines, func(o *gather.Machine) bool { return o.Has(m.Servers[0]) }); o != nil {
			m.Host, m.Facts = o.Host.Share(), o.Facts
			return nil
		}
		return &problem.Problem{Op: "connect to", On: m.Name, Err: errors.New("it could not be reached before"), Do: "make the host reachable"}
	}
	host, err := s.opts.Connect(ctx, m.Servers[0], m.Name)
	if err != nil {
		return err
	}
	facts, err := host.Facts(ctx)
	if err != nil {
		return errors.Join(err, host.Close())
	}
	m.Host, m.Facts = gate.Guard(host), facts
	return nil
}

// identify finds the ensemble on the hosts, and what the user's inventory would undo.
func (s *Session) identify(ctx context.Context) error {
	if err := s.gate.Identify(ctx); err != nil || s.parent != nil {
		return err
	}
	return s.gate.Compare(spec.Intent{})
}

// resolve sets the ids of all servers, and then removes the servers that were not chosen from each machine.
func (s *Session) resolve(ctx context.Context, all []*gather.Machine) error {
	defer s.events.Quietly(PhaseConnect, "", "read the ids of the servers")()
	if forget := s.hosts.Prefetch(ctx); !s.opts.KeepFacts || s.parent != nil {
		defer forget()
	}
	err := s.identify(ctx)
	if err != nil {
		return err
	}
	if s.hosts.Servers, err = s.gate.ResolveServers(s.opts.Inventory, nil); err != nil {
		return err
	}
	for _, m := range all {
		m.Servers = s.hosts.ServersOn(m)
	}
	if err := s.hosts.Decide(ctx, s.gate.FindRenamed, s.state.ReadIDs); err != nil {
		return err
	}
	installed, err := serverid.Installed(s.opts.Inventory, s.hosts.Servers, s.state.Own, s.state.Claims)
	if err != nil {
		return err
	}
	for _, m := range all { // a host may be unreachable if the ids of its servers are known
		if m.ConnectErr != nil && !m.HasKnownIDs(installed) {
			err = errors.Join(err, m.ConnectErr)
		}
	}
	if err == nil {
		var servers []inventory.Server
		if servers, err = s.gate.ResolveServers(s.opts.Inventory, installed); err == nil {
			s.hosts.Servers = servers
		}
	}
	if err != nil {
		_, refusal := s.gate.Verdict(spec.Intent{}) // an outdated inventory is the likely cause
		return cmp.Or(refusal, err)
	}
	for _, m := range s.hosts.Machines {
		m.Servers = lists.Filter(s.hosts.ServersOn(m), s.hosts.Chosen)
	}
	s.state.Migrations.Plain = s.hosts.Servers
	return s.hosts.Decide(ctx, s.state.ReadMigrations)
}

// EnsembleID returns the id of the ensemble. If the hosts have none yet, it is the one that the next installation or
// upgrade gives them.
func (s *Session) EnsembleID() string { return s.gate.ID }

// Undone returns the revisions whose changes the inventory lacks, the oldest first.
func (s *Session) Undone() []Undo { return s.gate.Undone }

// Unreachable returns the hosts that this session works without, in inventory order.
func (s *Session) Unreachable() []Unreachable { return s.hosts.Away }

// CanServe reports whether enough voters for a quorum run, after the servers of the last plan were started.
func (s *Session) CanServe() bool {
	return safety.Quorum(s.state.Servers, func(f safety.Server) bool {
		return f.Runs || f.Serves || slices.Contains(s.hosts.ChosenNames(), f.Name)
	})
}

// Status returns the current status of every server of the inventory.
func (s *Session) Status(ctx context.Context) fourletter.Ensemble {
	defer s.events.Quietly(PhasePlan, "", "ask the servers for their state")()
	_, statuses := s.prober.Statuses(ctx)
	statuses, _ = s.prober.ForClients(ctx, statuses) // the statuses have the errors
	return fourletter.Evaluate(statuses, s.hosts.Voters())
}

// Via returns a dialer for the ports of a server. It uses the connection to its host if the network does not lead there.
func (s *Session) Via(v inventory.Server) fourletter.Dialer {
	way, _ := s.prober.Way(v)
	return way
}

// Verify waits until there is a leader and every server of the inventory serves. The leader may be a server that was taken
// out of the inventory and is still a member. Verify gives up after the session's timeout. It returns the last status of
// the ensemble, also with an error.
func (s *Session) Verify(ctx context.Context) (fourletter.Ensemble, error) {
	return s.prober.Verify(ctx)
}

// Complaints returns the last warning or error in the log of each server that does not serve. Logs that cannot be read
// are skipped.
func (s *Session) Complaints(ctx context.Context, e fourletter.Ensemble) []string {
	return s.prober.Complaints(ctx, e)
}

func (s *Session) inputs() plan.Inputs {
	return plan.Inputs{Opts: (*spec.Options)(&s.opts), Events: s.events, Hosts: s.hosts, Locks: s.locks, Gate: s.gate, State: s.state, Prober: s.prober}
}

// followMembers returns a connected session for the current members: see [Options].FollowMembers. If that is not s, it closes s.
func (s *Session) followMembers(ctx context.Context) (*Session, error) {
	opts, warning := s.opts, ""
	if opts.Inventory, warning = s.currentMembers(ctx); opts.Inventory == nil {
		return s, nil
	}
	opts.FollowMembers(warning)
	opts.FollowMembers = nil
	if err := s.Close(); err != nil {
		return nil, err
	}
	next, err := openAll(ctx, opts, nil)
	if err != nil {
		return nil, err
	}
	defer next.hosts.Prefetch(ctx)()
	err = next.gate.Identify(ctx)
	for _, v := range next.hosts.Servers {
		known := slices.ContainsFunc(s.hosts.Servers, func(o inventory.Server) bool { return o.Name == v.Name && o.Machine() == v.Machine() })
		if err == nil && !known && next.hosts.ConnectedTo(v) != nil {
			err = next.gate.Identity.Confirm(v.Name, s.gate.ID)
		}
	}
	if err != nil {
		return nil, errors.Join(err, next.Close())
	}
	return next, nil
}

// currentMembers asks the gate for the inventory to go on with. After an error it returns nil: the admission reports it.
func (s *Session) currentMembers(ctx context.Context) (inv *inventory.Inventory, warning string) {
	defer s.hosts.Prefetch(ctx)()
	if s.gate.Identify(ctx) != nil {
		return nil, ""
	}
	r, err := s.gate.Request(spec.Intent{})
	if err != nil {
		return nil, ""
	}
	return s.gate.Identity.Follow(r, s.opts.Inventory)
}

// A Connector connects to machines as the inventory describes them: over SSH or locally, and as root if required.
type Connector struct {
	Dialer   *transport.Dialer
	Prompter transport.Prompter // asks for the sudo password on this machine; may be nil
}

// Connect implements [Connect].
func (c Connector) Connect(ctx context.Context, s inventory.Server, name string) (transport.Host, error) {
	if err := s.Need("ssh", "paths", "service"); err != nil {
		return nil, err
	}
	if s.Connection == inventory.ConnectLocal {
		host := transport.Local(name, c.Prompter)
		if s.SSH.Sudo != nil && *s.SSH.Sudo {
			return host.Root(ctx)
		}
		return host, nil
	}
	host, err := c.Dialer.Dial(ctx, loginTarget(s, name))
	if err != nil || s.SSH.Sudo != nil && !*s.SSH.Sudo {
		return host, err
	}
	root, err := host.Root(ctx)
	if err != nil {
		return nil, errors.Join(err, host.Close())
	}
	return root, nil
}

// loginTarget returns the SSH target of a server.
func loginTarget(s inventory.Server, name string) transport.Target {
	l := s.SSH
	t := transport.Target{Name: name, Address: l.Address, User: l.User, Port: l.Port,
		IdentityFiles: l.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout}
	for _, b := range l.Bastions {
		t.Bastions = append(t.Bastions, transport.Target{Address: b.Address, User: b.User, Port: b.Port,
			IdentityFiles: b.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout})
	}
	return t
}
