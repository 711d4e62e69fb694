package client

import (
	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

// ConfigCommand returns zkctl config.
func ConfigCommand(env cmdutil.Environment) *cli.Command {
	return &cli.Command{
		Name: "config", Usage: "keep configuration files up to date from znodes",
		Subcommands: []*cli.Command{configRenderCommand(env), configSetCommand(env)},
	}
}
