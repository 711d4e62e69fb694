package main

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/client"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/data"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/meta"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/observe"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/server"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmd/setup"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

func newApp(env cmdutil.Environment) *cli.App { return cmdutil.NewApp(env, commands(env)) }

// commands lists every command; the help shows them by group.
func commands(env cmdutil.Environment) []*cli.Command {
	return slices.Concat(
		group("Everyday",
			setup.InitCommand(env),
			setup.PlanCommand(env),
			setup.InstallCommand(env),
			observe.StatusCommand(env),
			observe.LeaderCommand(env),
			observe.DoctorCommand(env),
			data.PurgeCommand(env),
			data.BackupCommand(env),
		),
		group("Start, stop and upgrade",
			setup.StartCommand(env),
			setup.StopCommand(env),
			setup.RestartCommand(env),
			setup.UpgradeCommand(env),
			setup.RollbackCommand(env),
			setup.UninstallCommand(env),
		),
		group("Change an ensemble",
			setup.InventoryCommand(env),
			setup.RemoveCommand(env),
			setup.ReplaceCommand(env),
			setup.RenameCommand(env),
			setup.ReconfigCommand(env),
			setup.TLSCommand(env),
			setup.AdoptCommand(env),
			setup.MigrateCommand(env, observe.Diagnose),
		),
		group("Watch servers and clients",
			observe.TopCommand(env),
			observe.WebCommand(env),
			observe.ClientsCommand(env),
			observe.SessionsCommand(env),
			observe.WatchesCommand(env),
			observe.PingCommand(env),
			observe.WordCommand(env),
		),
		group("On call",
			observe.EventsCommand(env),
			observe.LogsCommand(env),
			observe.HistoryCommand(env),
			observe.SupportBundleCommand(env),
			data.RestoreCommand(env),
			data.RecoverCommand(env),
		),
		group("Use an ensemble",
			client.ZnodeCommand(env),
			client.ShellCommand(env),
			client.LockCommand(env),
			client.ElectCommand(env),
			client.RegisterCommand(env),
			client.MembersCommand(env),
			client.ConfigCommand(env),
			client.BenchCommand(env),
		),
		group("On one host",
			server.ServerCommand(env),
			server.TxnlogCommand(env),
			server.SnapshotCommand(env),
		),
		group("Other",
			meta.VersionCommand(env),
			meta.CompletionCommand(env),
			meta.ManCommand(env, newApp),
		),
	)
}

// group puts commands under one title of the help.
func group(title string, commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Category = title
	}
	return commands
}
