package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/install"
)

// leaderMoveReport is the output of leader move with -o json and -o yaml.
type leaderMoveReport struct {
	hostReport
	install.LeaderMove
	Changed bool            `json:"changed"`
	Result  *install.Result `json:"result,omitempty"` // absent if the plan was not carried out
	Leader  string          `json:"leader"`           // who leads at the end; "" if no server does
}

// moveOnly are the flags of zkctl leader that only its word move takes.
var moveOnly = []string{"yes", "dry-run", "accept-new-host-keys", "same-password", "break-lock", "revert"}

func (o *leaderOptions) moveFlags() []cli.Flag {
	h := &o.move
	flags := slices.DeleteFunc(h.flags(), func(f cli.Flag) bool { return !slices.Contains(moveOnly, f.Names()[0]) })
	return append(flags, h.yesFlag(), h.dryRunFlag())
}

// moveLeader runs zkctl leader move [TO].
func (o *leaderOptions) moveLeader(c *cli.Context, to []string) error {
	if len(to) > 1 {
		return usagef("leader move takes one host, or none to choose the best follower")
	}
	for _, f := range o.targets.flags() {
		if name := f.Names()[0]; c.IsSet(name) && name != "inventory" && name != "timeout" {
			return usagef("leader move takes no flag --%s; name the inventory with -i", name)
		}
	}
	h := &o.move
	h.inventories, h.output, h.timeout, h.parallel = o.targets.inventories, o.output, 2*time.Minute, 10
	if c.IsSet("timeout") {
		h.timeout = o.targets.timeout
	}
	name := ""
	if len(to) > 0 {
		name = to[0]
	}
	report := &leaderMoveReport{}
	return h.run(c.Context, report, func(s *hostSession) error { return handOver(c.Context, h, s, name, report) })
}

func handOver(ctx context.Context, o *hostOptions, s *hostSession, to string, report *leaderMoveReport) (err error) {
	if report.LeaderMove, err = s.PlanLeader(ctx, to); err != nil {
		report.Leader = report.From
		return fmt.Errorf("nothing was changed: %w", err)
	}
	report.Leader = report.From
	show := io.Discard
	if o.output == outputTable {
		show = o.env.stdout
		s.console.say("")
	}
	if report.From == report.To {
		_, err := fmt.Fprintf(show, "nothing to do: %s leads\n", report.From)
		return err
	}
	shown := report.Plan
	shown.Hosts = slices.DeleteFunc(slices.Clone(shown.Hosts), func(h install.HostPlan) bool { return len(h.Changes) == 0 })
	if err := printPlan(show, o.env.screen(), shown); err != nil || o.dryRun {
		return err
	}
	if err := o.approve(ctx, s, fmt.Sprintf("Make %s the leader?", report.To)); err != nil {
		return err
	}
	result, leader, err := s.ApplyLeader(ctx, report.LeaderMove)
	report.Result, report.Leader, report.Changed = &result, leader, leader != "" && leader != report.From
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(show, "%s leads; before, it was %s\n", leader, report.From)
	return err
}
