package setup

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
)

// ReplaceCommand returns zkctl replace.
func ReplaceCommand(env cmdutil.Environment) *cli.Command {
	o := newHostChange(env, "replace", "Replace %s?")
	o.plan = func(ctx context.Context, s *hostrun.Session, name string, after *inventory.Inventory) (*install.HostChange, error) {
		return s.PlanReplace(ctx, name, after)
	}
	address := ""
	return &cli.Command{
		Name: "replace", Usage: "install a server again that has lost its machine or disk", ArgsUsage: "HOST",
		Flags: o.flags(o.AuthFlag(), &cli.StringFlag{Name: "address", Usage: "`ADDRESS` address of the new machine", Destination: &address}),
		Action: func(c *cli.Context) (err error) {
			if c.Args().Len() != 1 {
				return cmdutil.Usagef("replace takes one host: zkctl replace HOST --address NEW -i hosts.yaml")
			}
			if o.SuperUser, err = o.Credentials(o.Env); err != nil {
				return err
			}
			if c.IsSet("address") {
				if address == "" {
					return cmdutil.Usagef("--address is empty; name the new machine, or leave it out to install the same one again")
				}
				o.edit = func(src inventory.Source, name string) ([]byte, error) {
					return inventory.SetHostAddress(src, name, address)
				}
			}
			return o.run(c.Context, c.Args().First())
		},
	}
}
