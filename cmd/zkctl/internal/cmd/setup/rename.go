package setup

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
)

// RenameCommand returns zkctl rename.
func RenameCommand(env cmdutil.Environment) *cli.Command {
	o := newHostChange(env, "rename", "Rename %s?")
	return &cli.Command{
		Name: "rename", Usage: "give a host another name; its server keeps id and data", ArgsUsage: "OLD NEW",
		Flags: o.flags(),
		Action: func(c *cli.Context) error {
			if c.Args().Len() != 2 {
				return cmdutil.Usagef("rename takes the name of a host and its new name: zkctl rename OLD NEW -i hosts.yaml")
			}
			to := c.Args().Get(1)
			if to == c.Args().First() {
				return cmdutil.Usagef("%s has that name already", to)
			}
			o.newName = to
			o.edit = func(src inventory.Source, name string) ([]byte, error) { return inventory.RenameHost(src, name, to) }
			o.plan = func(ctx context.Context, s *hostrun.Session, name string, after *inventory.Inventory) (*install.HostChange, error) {
				return s.PlanRename(ctx, name, to, after)
			}
			return o.run(c.Context, c.Args().First())
		},
	}
}
