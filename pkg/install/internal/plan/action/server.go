package action

import (
	"context"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/acltree"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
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
