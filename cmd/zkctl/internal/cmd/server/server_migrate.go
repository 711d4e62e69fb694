package server

import (
	"encoding/json"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/datacopy"
)

// serverMigrateData returns the command that zkctl migrate runs on the hosts.
func serverMigrateData(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: datacopy.Command, Hidden: true, Usage: "copy or compare data for zkctl migrate", ArgsUsage: "REQUEST",
		Action: func(c *cli.Context) error {
			var r datacopy.Request
			if c.NArg() != 1 || json.Unmarshal([]byte(c.Args().First()), &r) != nil {
				return cmdutil.Usagef("server %s: only zkctl migrate runs this command", datacopy.Command)
			}
			return datacopy.Serve(c.Context, r).Write(env.Stdout)
		},
	}
}
