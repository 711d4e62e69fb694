package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

type electOptions struct {
	env     cmdutil.Environment
	client  target.ClientFlags
	output  ui.Output
	again   bool
	timeout time.Duration
}

// ElectCommand returns zkctl elect.
func ElectCommand(env cmdutil.Environment) *cli.Command {
	o := &electOptions{env: env}
	return &cli.Command{
		Name: "elect", Usage: "run a command on one of several hosts, the leader",
		ArgsUsage: "who PATH | PATH " + cmdutil.CommandUsage,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "again", Usage: "go on after the command has ended", Destination: &o.again},
			sessionFlag(&o.timeout),
			o.output.Flag(),
		}, o.client.CreatorFlags()...),
		Action: func(c *cli.Context) error {
			if word := c.Args().First(); word == "who" || cmdutil.IsList(word) {
				return showQueue(c, "elect who", &o.client, o.env, o.output)
			}
			path, err := commandPathArgument(c, "elect")
			if err != nil {
				return err
			}
			if c.IsSet("output") {
				return cmdutil.Usagef("--output is for zkctl elect who")
			}
			return o.runCommand(c.Context, path, cmdutil.CommandOf(c.Context))
		},
	}
}

// againPause is the time before a leader whose command has ended joins the election again.
const againPause = time.Second

func (o *electOptions) runCommand(ctx context.Context, path string, argv []string) error {
	s, err := newSupervisor(o.env, argv)
	if err != nil {
		return err
	}
	defer s.close()
	request := recipes.Options{Data: newHolder(argv).data(), Renewed: s.renew}
	for again := false; ; again = true {
		c, hold, err := s.acquire(ctx, 0, func(ctx context.Context, later bool) (*client.Client, error) {
			return reopen(ctx, o.env, &o.client, o.timeout, again || later)
		}, func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
			if heldOutside(ctx, o.env, c, path, false) {
				return nil, errNested
			}
			return recipes.Lead(ctx, c, path, request)
		})
		if err != nil {
			return lockFailed(ctx, path, err)
		}
		notifySystemd(o.env, sd.SdNotifyReady)
		status, err := s.run(hold, lockVariables(hold, path)...)
		closeClient(o.env, c)
		var lost lostError
		var by cmdutil.Signaled
		switch {
		case s.ending != 0:
			return finished("the leadership at "+path, status, err)
		case errors.As(err, &lost):
			fmt.Fprintf(o.env.Stderr, "zkctl: the leadership at %s was lost, and the command was ended: %v; waiting again\n", path, lost.cause)
			continue
		case !o.again, err != nil && !errors.As(err, &by):
			return finished("the leadership at "+path, status, err)
		}
		if err := s.wait(context.WithoutCancel(ctx), pause(againPause)); err != nil {
			return err
		}
	}
}

// pause returns a function that waits for a time or the end of its context.
func pause(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
		return nil
	}
}
