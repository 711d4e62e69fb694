package server

import (
	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/install"
)

// serverSendHistory returns the command that zkctl znode runs on the hosts to read earlier states.
func serverSendHistory(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: install.PastCommand, Hidden: true, Usage: "send the history of a subtree to zkctl znode", ArgsUsage: "REQUEST DATADIR [DATALOGDIR]",
		Action: func(c *cli.Context) error {
			if c.NArg() < 2 {
				return cmdutil.Usagef("server %s: only zkctl znode runs this command", install.PastCommand)
			}
			target.YieldMemory()
			return past.Send(c.Context, env.Stdout, []byte(c.Args().First()), c.Args().Tail()...)
		},
	}
}
