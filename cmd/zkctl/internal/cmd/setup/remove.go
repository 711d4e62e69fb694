package setup

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
)

// RemoveCommand returns zkctl remove.
func RemoveCommand(env cmdutil.Environment) *cli.Command {
	o := newHostChange(env, "remove", "Remove %s?")
	o.edit = inventory.RemoveHost
	return &cli.Command{
		Name: "remove", Usage: "remove a host from the running ensemble and from the inventory", ArgsUsage: "HOST",
		Flags: o.flags(o.AuthFlag()),
		Action: func(c *cli.Context) error {
			if c.Args().Len() != 1 {
				return cmdutil.Usagef("remove takes one host: zkctl remove HOST -i hosts.yaml")
			}
			creds, err := o.Credentials(o.Env)
			if err != nil {
				return err
			}
			o.plan = func(ctx context.Context, s *hostrun.Session, name string, after *inventory.Inventory) (*install.HostChange, error) {
				return s.PlanRemove(ctx, name, after, creds)
			}
			return o.run(c.Context, c.Args().First())
		},
	}
}
