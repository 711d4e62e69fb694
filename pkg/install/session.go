package install

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Session is one run on the machines of an inventory. It must not be used concurrently.
type Session struct {
	scope
	changedBackups bool // the last plan that was applied changes scheduled backups
}

// Open connects to every machine and reads the ids of its servers. The error joins those of all machines, in inventory
// order. It matches [ErrMismatch] if the hosts do not belong to the inventory.
func Open(ctx context.Context, opts Options) (*Session, error) {
	s, err := openAll(ctx, opts)
	if err != nil {
		return nil, err
	}
	if err = s.hosts.WithoutUnreachable(opts.SkipUnreachable); err == nil {
		end := s.events.Quietly(PhaseConnect, "", "read the ids of the servers")
		err = s.resolve(ctx)
		end()
	}
	if err != nil {
		_ = s.Close() // nothing was changed
		return nil, err
	}
	return s, nil
}

// openAll connects to all machines. A machine that cannot be reached stays in the session, without a host.
func openAll(ctx context.Context, opts Options) (*Session, error) {
	if opts.Inventory == nil {
		return nil, errors.New("install: Options.Inventory is not set")
	}
	own, events := opts.complete(), senderTo(opts.Reporter)
	hosts, err := gather.NewFleet(own, events)
	if err != nil {
		return nil, err
	}
	s := &Session{scope: newScope(own, events, hosts, &admit.Holding{})}
	if err := s.connect(ctx, events); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if opts.FollowMembers != nil {
		return s.followMembers(ctx, opts)
	}
	return s, nil
}

// Close releases the locks and closes the connections.
func (s *Session) Close() error {
	if !s.gate.Shared { // else the locks belong to the session that has planned a HostChange
		s.locks.UnlockAll(context.Background())
	}
	return errors.Join(lists.Map(s.hosts.Connections(), (*gate.Host).Close)...)
}

// Servers returns all servers of the inventory, with the ids that they have or will get.
func (s *Session) Servers() []inventory.Server { return s.hosts.Servers }

// EnsembleID returns the id of the ensemble. If the hosts have none yet, it is the one that the next installation or
// upgrade gives them.
func (s *Session) EnsembleID() string { return s.gate.ID }

// Undone returns the revisions whose changes the inventory lacks, the oldest first.
func (s *Session) Undone() []Undo {
	return lists.Map(s.gate.Undone, func(u record.Undo) Undo {
		return Undo{u.Revision.Number, u.Revision.Author, u.Revision.Time, u.Revision.Command, u.Changes}
	})
}

// An Unreachable is a host to which no connection could be opened, or a sick one.
type Unreachable struct {
	Host    string   `json:"host"`    // the machine
	Servers []string `json:"servers"` // its servers; they may still run
	Error   string   `json:"error"`
	// Sick means that the host answers, but that a disk is full, read-only or hung. Its servers can only be stopped.
	Sick bool `json:"sick,omitempty"`
}

// Unreachable returns the hosts that this session works without, in inventory order.
func (s *Session) Unreachable() []Unreachable {
	return lists.Map(s.hosts.Away, func(u gather.Unreachable) Unreachable { return Unreachable(u) })
}

// CanServe reports whether enough voters for a quorum run, after the servers of the last plan were started.
func (s *Session) CanServe() bool {
	return safety.Quorum(s.state.Servers, func(f safety.Server) bool {
		return f.Runs || f.Serves || slices.Contains(s.hosts.ChosenNames(), f.Name)
	})
}

// Status returns the current status of every server of the inventory.
func (s *Session) Status(ctx context.Context) fourletter.Ensemble {
	defer s.events.Quietly(PhasePlan, "", "ask the servers for their state")()
	statuses, _ := s.prober.ForClients(ctx, s.prober.Statuses(ctx)) // the statuses have the errors
	return fourletter.Evaluate(statuses, s.hosts.Voters())
}

// Via returns a dialer for the ports of a server. It uses the connection to its host if the network does not lead there.
func (s *Session) Via(v inventory.Server) fourletter.Dialer {
	way, _ := s.prober.Way(v)
	return way
}

// Verify waits until there is a leader and every server of the inventory serves. The leader may be a server that was taken
// out of the inventory and is still a member. Verify gives up after the session's timeout. It returns the last status of
// the ensemble, also with an error. After a change of the scheduled backups, it also waits until the servers have noticed it.
func (s *Session) Verify(ctx context.Context) (fourletter.Ensemble, error) {
	e, err := s.prober.Verify(ctx)
	if err == nil && s.changedBackups && reportsBackupFault(e) {
		_ = spec.Until(ctx, backupJobDelay, time.Second/2, func() bool { // a fault that stays belongs to the new job
			if now := s.Status(ctx); ctx.Err() == nil {
				e = now
			}
			return !reportsBackupFault(e)
		})
	}
	return e, err
}

// backupJobDelay is the time for which a server may still report on a backup job that was changed or removed. It reads the
// job every five seconds.
const backupJobDelay = 6 * time.Second

// reportsBackupFault reports whether a server says that its scheduled backup has failed or is overdue.
func reportsBackupFault(e fourletter.Ensemble) bool {
	return slices.ContainsFunc(e.Members, func(m fourletter.Member) bool {
		return m.Backup != nil && (m.Backup.Error != "" || time.Now().After(m.Backup.Deadline))
	})
}

// Complaints returns the last warning or error in the log of each server that does not serve. Logs that cannot be read
// are skipped.
func (s *Session) Complaints(ctx context.Context, e fourletter.Ensemble) []string {
	return s.prober.Complaints(ctx, e)
}

// followMembers returns a connected session for the current members: see [Options].FollowMembers. If that is not s, it closes s.
func (s *Session) followMembers(ctx context.Context, opts Options) (*Session, error) {
	var warning string
	if opts.Inventory, warning = s.currentMembers(ctx); opts.Inventory == nil {
		return s, nil
	}
	opts.FollowMembers(warning)
	opts.FollowMembers = nil
	if err := s.Close(); err != nil {
		return nil, err
	}
	next, err := openAll(ctx, opts)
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
		host := c.Dialer.Local(loginTarget(s, name), c.Prompter)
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
	t := transport.Target{Name: name, Address: l.Address, User: l.User, Port: l.Port, Client: l.Client,
		IdentityFiles: l.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout}
	if l.Password.IsSet() {
		t.Password = &transport.Password{From: "ssh.password", Read: l.Password.Read}
	}
	if l.SudoPassword.IsSet() {
		t.SudoPassword = &transport.Password{From: "ssh.sudoPassword", Read: l.SudoPassword.Read}
	}
	for _, b := range l.Bastions {
		t.Bastions = append(t.Bastions, transport.Target{Address: b.Address, User: b.User, Port: b.Port,
			IdentityFiles: b.IdentityFiles, KnownHosts: l.KnownHosts, ConnectTimeout: l.ConnectTimeout})
	}
	return t
}
