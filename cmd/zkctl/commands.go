package main

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/host"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/meta"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/oncall"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/setup"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/use"
)

func newApp(env cmdutil.Environment) *cli.App { return cmdutil.NewApp(env, commands(env)) }

// commands lists every command; the help shows them by group.
func commands(env cmdutil.Environment) []*cli.Command {
	return slices.Concat(
		group("Everyday",
			setup.InitCommand(env),
			setup.PlanCommand(env),
			setup.InstallCommand(env),
			oncall.StatusCommand(env),
			oncall.LeaderCommand(env),
			oncall.DoctorCommand(env),
			oncall.PurgeCommand(env),
			oncall.BackupCommand(env),
		),
		group("Start, stop and upgrade",
			oncall.StartCommand(env),
			oncall.StopCommand(env),
			oncall.RestartCommand(env),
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
			setup.MigrateCommand(env, oncall.Diagnose),
		),
		group("Watch servers and clients",
			oncall.TopCommand(env),
			oncall.WebCommand(env),
			oncall.ClientsCommand(env),
			oncall.SessionsCommand(env),
			oncall.WatchesCommand(env),
			oncall.PingCommand(env),
			oncall.WordCommand(env),
		),
		group("On call",
			oncall.EventsCommand(env),
			oncall.LogsCommand(env),
			oncall.HistoryCommand(env),
			oncall.SupportBundleCommand(env),
			oncall.RestoreCommand(env),
			oncall.RecoverCommand(env),
		),
		group("Use an ensemble",
			use.ZnodeCommand(env),
			use.ShellCommand(env),
			use.LockCommand(env),
			use.ElectCommand(env),
			use.RegisterCommand(env),
			use.MembersCommand(env),
			use.ConfigCommand(env),
			use.BenchCommand(env),
		),
		group("On one host",
			host.ServerCommand(env),
			host.TxnlogCommand(env),
			host.SnapshotCommand(env),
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
