package setup

import (
	"cmp"
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/pkg/install"
)

// serviceOptions are the flags of start, stop and restart.
type serviceOptions struct {
	hostrun.Options
	cmdutil.RescueOptions
	atOnce bool
	job    install.Maintenance
}

// ServiceReport is the output of start, stop and restart with -o json and yaml.
type ServiceReport struct {
	hostrun.Report
	Plan    install.Plan           `json:"plan"`
	Changed bool                   `json:"changed"`
	Result  install.Result         `json:"result"`
	Status  *health.EnsembleReport `json:"status,omitempty"` // absent after stop
}

func StartCommand(env cmdutil.Environment) *cli.Command {
	return serviceCommand(env, install.StartServers, "start", "start the servers that are down, and wait until they serve")
}

func StopCommand(env cmdutil.Environment) *cli.Command {
	return serviceCommand(env, install.StopServers, "stop", "stop the servers")
}

func RestartCommand(env cmdutil.Environment) *cli.Command {
	return serviceCommand(env, install.RestartServers, "restart", "restart the servers one by one, while the ensemble keeps serving")
}

func serviceCommand(env cmdutil.Environment, action install.Action, verb, usage string) *cli.Command {
	o := &serviceOptions{Options: hostrun.Options{Env: env, Command: verb, SkipAway: true}}
	flags := o.Flags()
	if action == install.StartServers {
		flags = append(flags, o.StartEmptyFlag(), hostrun.UnaskedFlag())
	} else {
		flags = append(flags, o.YesFlag())
	}
	if action == install.RestartServers {
		flags = append(flags, &cli.BoolFlag{Name: "at-once", Usage: "stop all, then start all; interrupts the service", Destination: &o.atOnce}, o.CloseFlag())
		flags = append(flags, o.RescueFlags("save the data of servers whose files are gone")...)
		flags = append(flags, o.maintenanceFlags()...)
	}
	run := hostrun.NoArguments(verb, "name the inventory with -i, and single hosts with --only", func(ctx context.Context) error {
		if o.Rescue && o.atOnce {
			return cmdutil.Usagef("--rescue leaves the servers alone that serve, so it takes no --at-once")
		}
		if err := o.CheckRescue(); err != nil {
			return err
		}
		report := &ServiceReport{}
		return o.Run(ctx, report, func(s *hostrun.Session) error { return o.steps(ctx, s, action, report) })
	})
	return &cli.Command{
		Name: verb, Usage: usage, Flags: append(flags, o.DryRunFlag()),
		Action: func(c *cli.Context) error {
			if err := o.checkMaintenance(c); err != nil {
				return err
			}
			return run(c)
		},
	}
}

func (o *serviceOptions) steps(ctx context.Context, s *hostrun.Session, action install.Action, report *ServiceReport) error {
	plan, err := o.plan(ctx, s, action)
	if err != nil {
		return err
	}
	report.Plan = plan
	if err := o.Announce(s, plan); err != nil || o.DryRun {
		return err
	}
	if !plan.Empty() {
		if action != install.StartServers {
			if err := o.Approve(ctx, s, fmt.Sprintf("Go ahead and %s?", o.Command)); err != nil {
				return err
			}
		}
		report.Changed = true
		if report.Result, err = o.apply(ctx, s, action, plan); err != nil {
			return o.Incomplete(s, report.Result, err)
		}
	}
	if action != install.StopServers {
		report.Status, err = o.Verify(ctx, s)
	}
	return cmp.Or(err, s.ReportUnreachable())
}

// plan returns the plan that is shown.
func (o *serviceOptions) plan(ctx context.Context, s *hostrun.Session, action install.Action) (install.Plan, error) {
	switch {
	case o.Rescue:
		return s.PlanRescue(ctx, o.NewDisk)
	case o.maintains():
		return s.PlanMaintenance(ctx, o.job)
	case o.atOnce:
		return s.PlanAction(ctx, install.RestartAtOnce)
	}
	return s.PlanAction(ctx, action)
}

// apply carries out the plan. With --at-once a restart stops all servers and then starts them.
func (o *serviceOptions) apply(ctx context.Context, s *hostrun.Session, action install.Action, plan install.Plan) (install.Result, error) {
	if action != install.RestartServers || !o.atOnce {
		return s.Apply(ctx, plan)
	}
	stop, err := s.PlanAction(ctx, install.StopServers)
	if err != nil {
		return install.Result{}, err
	}
	if result, err := s.Apply(ctx, stop); err != nil {
		return result, err
	}
	start, err := s.PlanAction(ctx, install.StartServers)
	if err != nil {
		return install.Result{}, err
	}
	return s.Apply(ctx, start)
}
