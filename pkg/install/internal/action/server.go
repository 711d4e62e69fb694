package action

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strconv"
	"sync"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/event"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/live"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/restore"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Stop stops a server.
func Stop(v inventory.Server, systemd bool) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Driver(m.Installed(v), systemd).Stop(ctx) }
}

// ServerCommand runs a command of `zkctl server`. op is for the error.
func ServerCommand(v inventory.Server, op, verb string, args ...string) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		return m.Zkctl(v).Failed(op, m.Zkctl(v).Command(ctx, verb, args...))
	}
}

// SetACLs applies one of the rules.
func SetACLs(pr *live.Prober, rule acltree.Rule, all []acltree.Rule) Action {
	return func(ctx context.Context, _ *gather.Machine) error { return pr.SetACLs(ctx, rule, all) }
}

// FinishMove renames the directories of the former data of a server.
func FinishMove(server string, move *datamove.Move) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		notes, err := move.Finish(ctx)
		for _, n := range notes {
			m.Events.Note(event.PhaseVerify, server, n)
		}
		return err
	}
}

// Rescue lets a server write its data from its memory and stop. It completes started if that lacks the program.
func Rescue(v inventory.Server, argv []string, started map[string]string) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		// It runs as root if it can, because the server's account may not create the directories.
		_, err := m.Host.Run(ctx, transport.Command{Argv: argv, Dir: "/", Env: map[string]string{driver.PartOfRun: "1"}})
		if err == nil && m.Systemd(v) {
			err = Stop(v, true)(ctx, m) // systemd may not have noticed the end yet
		}
		if err == nil && started["zkctl"] == "" {
			started["zkctl"], err = m.Host.SHA256(ctx, v.Paths.Binary)
		}
		return m.Zkctl(v).Failed("rescue", err)
	}
}

// WriteMigration writes the record of a migration.
func WriteMigration(v inventory.Server, r migration.Record) Action {
	return func(ctx context.Context, m *gather.Machine) error { return r.Write(ctx, m.Host, v) }
}

// RestoreTarget returns a server whose data a restore or a recovery replaces with the program b. v has the paths that it uses.
func RestoreTarget(m *gather.Machine, b *spec.Binary, v inventory.Server) restore.Target {
	return restore.Target{Zkctl: m.Zkctl(v), Bring: func(ctx context.Context, dir string) (string, error) {
		program := path.Join(dir, "zkctl")
		if sum, err := m.Host.SHA256(ctx, program); err == nil && sum == b.SHA256 {
			return program, nil
		}
		return CopyProgramTo(ctx, m, b, v, dir)
	}}
}

// BringProgram makes sure that the host of a target has the program.
func BringProgram(t restore.Target) Action {
	return func(ctx context.Context, _ *gather.Machine) error {
		_, err := t.Program(ctx)
		return err
	}
}

// NewHistory gives the data of the source of a recovery a new number and epoch.
func NewHistory(t restore.Target, e *SharedEpoch) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		next, err := e.Get(ctx)
		if err != nil {
			return err
		}
		z := t.Zkctl
		if z.Server.Paths.Binary, err = t.Program(ctx); err != nil {
			return err
		}
		if err := cmp.Or(UnmarkSource(ctx, e.Hosts), m.Host.WriteFile(ctx, recovery.SourceMark(t.Server), nil, transport.FileMeta{Mode: 0o644})); err != nil {
			return err
		}
		if err := z.Command(ctx, "force-new-ensemble", "--expire-sessions", "--epoch", strconv.FormatInt(next, 10), "--yes"); err != nil {
			return &problem.Problem{Err: z.Failed("start a new history on", err), Do: "if its data are damaged, choose another server with --from"}
		}
		return t.Clean(ctx)
	}
}

// UnmarkSource removes the marks of this recovery and of interrupted ones.
func UnmarkSource(ctx context.Context, fl *gather.Fleet) error {
	return fl.Each(ctx, fl.Machines, func(ctx context.Context, m *gather.Machine) (err error) {
		for _, v := range m.Servers {
			err = errors.Join(err, hostfile.Remove(ctx, m.Host, recovery.SourceMark(m.Installed(v))))
		}
		return err
	})
}

// SharedEpoch is the epoch that all servers of one run get. It is chosen when the first of them needs it.
type SharedEpoch struct {
	Hosts *gather.Fleet
	Known int64

	once sync.Once
	next int64
	err  error
}

// Get returns the epoch. Call it when the servers are stopped.
func (e *SharedEpoch) Get(ctx context.Context) (int64, error) {
	e.once.Do(func() { e.next, e.err = e.nextEpoch(ctx, e.Known) })
	return e.next, e.err
}

// nextEpoch returns an epoch above known and above those on all connected hosts. Call it when the servers are stopped.
func (e *SharedEpoch) nextEpoch(ctx context.Context, known int64) (int64, error) {
	for _, v := range e.Hosts.Servers {
		m := e.Hosts.MachineOf(v.Name)
		if m == nil {
			continue
		}
		highest, err := datadir.HighestEpoch(ctx, m.Host, m.Installed(v))
		known = max(known, highest)
		if err != nil {
			return 0, &problem.Problem{Op: "read the epoch of", On: v.Name, Err: err}
		}
	}
	return epoch.Next(ctx, known)
}
