// Package action has the changes that a plan can make. An operation only creates them; package execute makes them.
package action

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Call calls a function that knows its host.
func Call(do func(context.Context) error) Action {
	return func(ctx context.Context, _ *gather.Machine) error { return do(ctx) }
}

// Here calls a function that changes this machine.
func Here(do func() error) Action {
	return func(context.Context, *gather.Machine) error { return do() }
}

// All makes changes one after another, until one fails.
func All(all ...Action) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		for _, do := range all {
			if err := do(ctx, m); err != nil {
				return err
			}
		}
		return nil
	}
}

// OrElse makes a change, and undoes it if it fails.
func OrElse(do, undo Action) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		if err := do(ctx, m); err != nil {
			return errors.Join(err, undo(context.WithoutCancel(ctx), m))
		}
		return nil
	}
}

// Afresh chooses the change when it is made, with new facts. That is for files that the run or a server may have changed by then.
func Afresh(choose func(*gather.Machine) Action) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		var do Action
		if err := m.Look(ctx, func(m *gather.Machine) { do = choose(m) }); err != nil {
			return err
		}
		return do(ctx, m)
	}
}

// Run runs a command.
func Run(argv ...string) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Run(ctx, argv...) }
}

// Write writes a file.
func Write(file string, data []byte, meta transport.FileMeta) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Host.WriteFile(ctx, file, data, meta) }
}

// Record writes the record of a server.
func Record(v inventory.Server, rec gather.Record) Action {
	return Write(spec.RecordFile(v), rec.Text(), transport.FileMeta{Mode: 0o644})
}

// SetMeta sets the mode and the owner of a file.
func SetMeta(file string, meta transport.FileMeta) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Host.SetMeta(ctx, file, meta) }
}

// MakeDir creates a directory, or takes it over if the run has created it for a lock or as a parent.
func MakeDir(dir string, meta transport.FileMeta) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		others := lists.Flat(m.Servers, func(v inventory.Server) []string {
			return []string{spec.RecordFile(v), v.Paths.Binary, v.Paths.LogDir, v.Paths.DataDir, v.Paths.DataLogDir, v.Backup.Dir, spec.AuditFile(v), m.RecordDir()}
		})
		mayExist := slices.ContainsFunc(others, func(other string) bool { return strings.HasPrefix(other, dir+"/") })
		if err := m.Host.MkdirAll(ctx, dir, meta); err != nil || !mayExist {
			return err
		}
		if m.LockDirs.Has(dir) { // copies of data create their directories concurrently, and must only read the map
			delete(m.LockDirs, dir)
		}
		return m.Host.SetMeta(ctx, dir, meta)
	}
}

// Remove removes a file, if it exists.
func Remove(file string) Action {
	return func(ctx context.Context, m *gather.Machine) error { return hostfile.Remove(ctx, m.Host, file) }
}

// RemoveAll removes a directory with its content.
func RemoveAll(dir string) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Host.RemoveAll(ctx, dir) }
}

// RemoveEmpty is [gather.Machine.RemoveEmpty].
func RemoveEmpty(dir string) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.RemoveEmpty(ctx, dir) }
}

// Tidy is [RemoveEmpty] for a directory that may as well stay, as when it is read-only or a link.
func Tidy(dir string) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		_ = m.RemoveEmpty(ctx, dir)
		return nil
	}
}

// Clear removes the entries of dir for which ours is true. Then it removes dir and the server's base directory if they
// are empty.
func Clear(v inventory.Server, dir string, ours func(name string) bool) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		entries, err := m.Host.ReadDir(ctx, dir)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		slices.SortStableFunc(entries, func(a, b transport.FileInfo) int { // the mark last
			return spec.Count(a.Name == ".zkctl") - spec.Count(b.Name == ".zkctl")
		})
		for _, e := range entries {
			if err == nil && (ours(e.Name) || transport.IsTemporary(e.Name)) {
				err = m.Host.RemoveAll(ctx, path.Join(dir, e.Name))
			}
		}
		if err != nil {
			return err
		}
		return m.RemoveFolders(ctx, v, dir)
	}
}

// LeaveConfDir lets the directory of a server's zoo.cfg go with the lock in it, if it is empty by then.
func LeaveConfDir(v inventory.Server) Action {
	return func(_ context.Context, m *gather.Machine) error {
		m.LockDirs.Add(v, "")
		return nil
	}
}

// Crontab edits the login user's crontab as it is then: see [driver.WithLine].
func Crontab(words []string, line string) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		return m.On().EditCrontab(ctx, func(text string) string { return driver.WithLine(text, words, line) })
	}
}

// An Action makes one change on a machine. It is idempotent.
type Action func(context.Context, *gather.Machine) error

// Discard removes temporary files, even if the run was cancelled.
func Discard(ctx context.Context, h driver.Host, file string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lock.Grace)
	defer cancel()
	if err := h.Conn.RemoveAll(ctx, file); err != nil {
		return err
	}
	return trust(ctx, h) // a program may have been among them
}

// Stop stops a server.
func Stop(v inventory.Server, systemd bool) Action {
	return func(ctx context.Context, m *gather.Machine) error { return m.Driver(m.Installed(v), systemd).Stop(ctx) }
}

// StopSick stops a server on a sick host. systemd is as for [Stop].
func StopSick(s gather.SickServer, systemd bool, ensembleID string) Action {
	return func(ctx context.Context, _ *gather.Machine) error {
		if s.Machine.Hung != nil {
			return s.StopHung(ctx, ensembleID)
		}
		return Stop(s.Server, systemd)(ctx, s.Machine)
	}
}

// UnlessServes makes the failure of a stop a mere warning, unless the server still serves.
func UnlessServes(pr *live.Prober, v inventory.Server, stop Action) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		err := stop(ctx, m)
		if err == nil || ctx.Err() != nil || pr.Statuses(ctx)[pr.Hosts.Index(v.Name)].State == fourletter.Serving {
			return err
		}
		pr.Events.Note(spec.PhaseApply, v.Name, "warning: "+err.Error()+"; it does not serve, so the run goes on. Switch the host off")
		return nil
	}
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
			m.Events.Note(spec.PhaseVerify, server, n)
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
func WriteMigration(v inventory.Server, r migrate.Record) Action {
	return func(ctx context.Context, m *gather.Machine) error { return r.Write(ctx, m.Host, v) }
}
