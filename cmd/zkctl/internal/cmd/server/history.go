package server

import (
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
)

// recorded makes a command for one server add itself to the changes.log on this host. Commands that zkctl runs for a
// change of several hosts are not added, because that run has its own entries.
func recorded(env cmdutil.Environment, command *cli.Command) *cli.Command {
	action := command.Action
	command.Action = func(c *cli.Context) error {
		err := action(c)
		var usage cmdutil.UsageError
		lists := command.Name == "replaced" && c.Args().First() != "restore"
		if lists || errors.As(err, &usage) {
			return err
		}
		file := c.String("config")
		if c.Args().Present() && command.ArgsUsage == zooCfgArgs {
			file = c.Args().First()
		}
		hostrun.RecordHere(c.Context, env, file, "server "+command.Name, err)
		return err
	}
	return command
}
