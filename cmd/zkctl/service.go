package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/install"
)

// serviceOptions are the flags of start, stop and restart.
type serviceOptions struct {
	hostOptions
	rescueOptions
	atOnce bool
}

// serviceReport is the output of start, stop and restart with -o json and yaml.
type serviceReport struct {
	hostReport
	Plan    install.Plan    `json:"plan"`
	Changed bool            `json:"changed"`
	Result  install.Result  `json:"result"`
	Status  *ensembleReport `json:"status,omitempty"` // absent after stop
}

func startCommand(env environment) *cli.Command {
	return serviceCommand(env, install.StartServers, "start", "start the servers that are down, and wait until they serve")
}

func stopCommand(env environment) *cli.Command {
	return serviceCommand(env, install.StopServers, "stop", "stop the servers")
}

func restartCommand(env environment) *cli.Command {
	return serviceCommand(env, install.RestartServers, "restart", "restart the servers one by one, while the ensemble keeps serving")
}

func serviceCommand(env environment, action install.Action, verb, usage string) *cli.Command {
	o := &serviceOptions{hostOptions: hostOptions{env: env, command: verb, skipAway: true}}
	flags := o.flags()
	if action == install.StartServers {
		flags = append(flags, o.startEmptyFlag(), unaskedFlag())
	} else {
		flags = append(flags, o.yesFlag())
	}
	if action == install.RestartServers {
		flags = append(flags, &cli.BoolFlag{Name: "at-once", Usage: "stop all, then start all; interrupts the service", Destination: &o.atOnce})
		flags = append(flags, o.rescueFlags("save the data of servers whose files are gone")...)
	}
	return &cli.Command{
		Name: verb, Category: groupOnCall, Usage: usage, Flags: append(flags, o.dryRunFlag()),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("%s takes no argument; name the inventory with -i, and single hosts with --only", verb)
			}
			if o.rescue && o.atOnce {
				return usagef("--rescue leaves the servers alone that serve, so it takes no --at-once")
			}
			if err := o.checkRescue(); err != nil {
				return err
			}
			report := &serviceReport{}
			return o.run(c.Context, report, func(s *hostSession) error { return o.steps(c.Context, s, action, report) })
		},
	}
}

func (o *serviceOptions) steps(ctx context.Context, s *hostSession, action install.Action, report *serviceReport) error {
	plan, err := o.plan(ctx, s, action)
	if err != nil {
		return err
	}
	report.Plan = plan
	if o.output == outputTable {
		s.console.say("")
		if err := printPlan(o.env.stdout, o.env.screen(), plan); err != nil {
			return err
		}
	}
	if o.dryRun {
		return nil
	}
	if !plan.Empty() {
		if action != install.StartServers {
			if err := o.approve(ctx, s, fmt.Sprintf("Go ahead and %s?", o.command)); err != nil {
				return err
			}
		}
		report.Changed = true
		if report.Result, err = o.apply(ctx, s, action, plan); err != nil {
			return o.incomplete(s, report.Result, err)
		}
	}
	if action != install.StopServers {
		report.Status, err = o.verify(ctx, s)
	}
	return cmp.Or(err, s.reportUnreachable())
}

// plan returns the plan that is shown.
func (o *serviceOptions) plan(ctx context.Context, s *hostSession, action install.Action) (install.Plan, error) {
	switch {
	case o.rescue:
		return s.PlanRescue(ctx, o.newDisk)
	case o.atOnce:
		return s.PlanAction(ctx, install.RestartAtOnce)
	}
	return s.PlanAction(ctx, action)
}

// apply carries out the plan. With --at-once a restart stops all servers and then starts them.
func (o *serviceOptions) apply(ctx context.Context, s *hostSession, action install.Action, plan install.Plan) (install.Result, error) {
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
