package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

const onLeader = "run this on the host of the leader, which zkctl leader prints"

// handOverPatience is long enough for every step of a hand-over with the usual tickTime.
const handOverPatience = 30 * time.Second

func serverHandOver(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	to := 0
	return &cli.Command{
		Name: "hand-over", Usage: "make another server the leader in place of this one", ArgsUsage: "[zoo.cfg]",
		Flags: append(o.configFlags(), &cli.IntFlag{Name: "to", Usage: "`ID` id of the next leader, as in its myid file", Destination: &to}, hostrun.UnaskedFlag()),
		Action: func(c *cli.Context) error {
			if to < 1 {
				return cmdutil.Usagef("server hand-over: name the next leader, as in --to 2")
			}
			if _, err := o.loadRunning(c); err != nil {
				return err
			}
			return o.handOver(c.Context, to)
		},
	}
}

func (o *serverOptions) handOver(ctx context.Context, to int) error {
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	_, err := o.ask(ctx, fmt.Sprintf("make server %d the leader", to), handOverWord+" "+strconv.Itoa(to), onLeader)
	if p, ok := errors.AsType[*problem.Problem](err); ok && errors.Is(err, errOlderServer) {
		p.Do = "restart the server with this version, then try again"
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(o.env.Stdout, "server %d takes over the lead\n", to)
	return err
}

// handOverTo is the server's part of the command.
func handOverTo(ctx context.Context, srv *server.Server, to int64) error {
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	err := srv.HandOver(ctx, to)
	switch {
	case errors.Is(err, zab.ErrNotLeader):
		return errors.New("this server does not lead")
	case errors.Is(err, zab.ErrSuccessor):
		return errors.New(err.Error() + tryMark + "zkctl status, then name a follower that runs this version of zkctl")
	}
	return err
}
