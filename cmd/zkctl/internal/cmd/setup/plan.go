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
		Flags: append(o.flags(), &cli.BoolFlag{Name: "exit-code", Usage: "exit 3 if there is something to change", Destination: &o.exitCode}),
		Action: hostrun.NoArguments("plan", hostrun.NameInventory, func(ctx context.Context) error {
			if err := cmdutil.UseDefaultInventory(o.Env, &o.Inventories); err != nil {
				return err
			}
			return o.run(ctx)
		}),
	}
}
