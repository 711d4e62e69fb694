package setup

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
)

// PlanCommand returns zkctl plan.
func PlanCommand(env cmdutil.Environment) *cli.Command {
	o := &installOptions{Options: hostrun.Options{Env: env, Command: "plan", DryRun: true}}
	return &cli.Command{
		Name: "plan", Usage: "show what install would change",
		Description: installDescription,
		Flags:       o.flags(),
		Action: hostrun.NoArguments("plan", hostrun.NameInventory, func(ctx context.Context) error {
			if err := cmdutil.UseDefaultInventory(o.Env, &o.Inventories); err != nil {
				return err
			}
			return o.run(ctx)
		}),
	}
}
