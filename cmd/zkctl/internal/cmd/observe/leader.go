package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// LeaderReport is the output of leader with -o json and -o yaml.
type LeaderReport struct {
	Name    string `json:"name"`    // as the inventory calls it, else the address
	Address string `json:"address"` // host:port for clients
	ID      *int   `json:"id"`      // the number in its myid; null if not known
	Role    string `json:"role"`    // leader or standalone
	Zxid    string `json:"zxid"`    // last transaction, in hexadecimal with 0x
	Epoch   uint32 `json:"epoch"`   // that of the zxid
}

type leaderOptions struct {
	env     cmdutil.Environment
	targets target.Flags
	output  ui.Output
	move    hostrun.Options // of leader move
}

// LeaderCommand returns zkctl leader.
func LeaderCommand(env cmdutil.Environment) *cli.Command {
	o := &leaderOptions{env: env, targets: target.Flags{OnHosts: true}, move: hostrun.Options{Env: env, Command: "leader", SkipAway: true}}
	return &cli.Command{
		Name: "leader", Usage: "print the leader, or make another server the leader",
		ArgsUsage: "[move [HOST]]",
		Flags:     append(append(o.targets.Flags(), o.output.Flag()), o.moveFlags()...),
		Action: func(c *cli.Context) error {
			if c.Args().First() == "move" {
				return o.moveLeader(c, c.Args().Tail())
			}
			for _, name := range moveOnly {
				if c.IsSet(name) {
					return cmdutil.Usagef("--%s is for zkctl leader move", name)
				}
			}
			if c.Args().Present() {
				return cmdutil.Usagef("leader takes no arguments but move; name servers with --servers %s", shellquote.Word(strings.Join(c.Args().Slice(), ",")))
			}
			return o.run(c.Context)
		},
	}
}

func (o *leaderOptions) run(ctx context.Context) error {
	chosen, err := o.targets.Reach(ctx, o.env)
	if err != nil {
		return err
	}
	s := health.Ask(ctx, chosen, o.targets.Timeout)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	i := s.Leads()
	if i < 0 && s.Verdict == fourletter.Degraded {
		return &problem.Problem{Op: "leader", Err: errors.New(strings.Join(s.Reasons, "; ")), Do: "name all servers of the ensemble; see zkctl status"}
	}
	if i >= 0 && s.Verdict != fourletter.Down {
		if err := o.print(s, i); err != nil {
			return err
		}
	}
	if s.Verdict != fourletter.Healthy {
		if err := s.WriteVerdict(o.env.Stderr, ui.Screen{}); err != nil {
			return err
		}
	}
	return s.Exit()
}

func (o *leaderOptions) print(s *health.Survey, i int) error {
	server := s.Server(i)
	report := LeaderReport{server.Name, server.Address, server.ID, *server.Role, *server.Zxid, *server.Epoch}
	return o.output.Print(o.env.Stdout, report, func(w io.Writer) error {
		line := server.Address
		if server.Name != server.Address {
			line = server.Name + " " + server.Address
		}
		_, err := fmt.Fprintln(w, line)
		return err
	})
}
