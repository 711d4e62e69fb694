package main

import (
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
	return []*cli.Command{
		setup.InitCommand(env),
		setup.AdoptCommand(env),
		setup.MigrateCommand(env),
		setup.InventoryCommand(env),
		setup.PlanCommand(env),
		setup.InstallCommand(env),
		setup.UpgradeCommand(env),
		setup.RollbackCommand(env),
		setup.RemoveCommand(env),
		setup.ReplaceCommand(env),
		setup.RenameCommand(env),
		setup.ReconfigCommand(env),
		setup.TLSCommand(env),
		setup.UninstallCommand(env),
		oncall.StartCommand(env),
		oncall.StopCommand(env),
		oncall.RestartCommand(env),
		oncall.StatusCommand(env),
		oncall.TopCommand(env),
		oncall.DoctorCommand(env),
		oncall.SupportBundleCommand(env),
		oncall.LeaderCommand(env),
		oncall.HistoryCommand(env),
		oncall.EventsCommand(env),
		oncall.WebCommand(env),
		oncall.LogsCommand(env),
		oncall.ClientsCommand(env),
		oncall.SessionsCommand(env),
		oncall.WatchesCommand(env),
		oncall.PingCommand(env),
		oncall.WordCommand(env),
		oncall.PurgeCommand(env),
		oncall.BackupCommand(env),
		oncall.RestoreCommand(env),
		oncall.RecoverCommand(env),
		use.ZnodeCommand(env),
		use.ShellCommand(env),
		use.LockCommand(env),
		use.ElectCommand(env),
		use.RegisterCommand(env),
		use.MembersCommand(env),
		use.ConfigCommand(env),
		use.BenchCommand(env),
		host.ServerCommand(env),
		host.TxnlogCommand(env),
		host.SnapshotCommand(env),
		meta.VersionCommand(env),
		meta.CompletionCommand(env),
		meta.ManCommand(env, newApp),
	}
}
