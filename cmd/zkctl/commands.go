package main

import "github.com/urfave/cli/v2"

func newApp(env environment) *cli.App { return assemble(env, commands(env)) }

// commands lists every command; the help shows them by group.
func commands(env environment) []*cli.Command {
	return []*cli.Command{
		initCommand(env),
		inventoryCommand(env),
		planCommand(env),
		installCommand(env),
		upgradeCommand(env),
		rollbackCommand(env),
		removeCommand(env),
		replaceCommand(env),
		renameCommand(env),
		reconfigCommand(env),
		tlsCommand(env),
		uninstallCommand(env),
		startCommand(env),
		stopCommand(env),
		restartCommand(env),
		statusCommand(env),
		topCommand(env),
		doctorCommand(env),
		supportBundleCommand(env),
		leaderCommand(env),
		historyCommand(env),
		eventsCommand(env),
		webCommand(env),
		logsCommand(env),
		clientsCommand(env),
		sessionsCommand(env),
		watchesCommand(env),
		pingCommand(env),
		wordCommand(env),
		purgeCommand(env),
		backupCommand(env),
		restoreCommand(env),
		recoverCommand(env),
		znodeCommand(env),
		shellCommand(env),
		lockCommand(env),
		electCommand(env),
		registerCommand(env),
		membersCommand(env),
		configCommand(env),
		benchCommand(env),
		serverCommand(env),
		txnlogCommand(env),
		snapshotCommand(env),
		versionCommand(env),
		completionCommand(env),
		manCommand(env, newApp),
	}
}
