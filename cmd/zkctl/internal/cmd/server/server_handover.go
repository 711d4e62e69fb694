package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/daemon"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// handOverWord begins the command on the server's socket; the number of the next leader follows.
const handOverWord = "hand-over "

// handOverPatience is long enough for every step of a hand-over with the usual tickTime.
const handOverPatience = 30 * time.Second

func serverHandOver(env cmdutil.Environment) *cli.Command {
	o := &serverOptions{env: env}
	to := 0
	return &cli.Command{
		Name: "hand-over", Usage: "make another server the leader in place of this one", ArgsUsage: "[zoo.cfg]",
		Description: "This server must lead, and the other one must follow it. Only root and the server's account may do this. " +
			"zkctl leader move does it for the hosts of an inventory.",
		Flags: append(o.configFlags(), &cli.IntFlag{Name: "to", Usage: "`ID` of the next leader, as in its myid file", Destination: &to}, hostrun.UnaskedFlag()),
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
	err := daemon.Command(ctx, filepath.Join(filepath.Dir(o.pidFile), daemon.ControlName), handOverWord+strconv.Itoa(to))
	op := fmt.Sprintf("make server %d the leader", to)
	var refusal daemon.Refusal
	switch {
	case errors.As(err, &refusal):
		text, do, _ := strings.Cut(string(refusal), tryMark)
		return &problem.Problem{Op: op, Err: errors.New(text), Do: do}
	case errors.Is(err, daemon.ErrNoControl):
		if pid, err := daemon.Running(o.pidFile); err == nil && pid != 0 {
			return &problem.Problem{Op: op, Err: fmt.Errorf("process %d is of an older zkctl, or is standalone", pid), Do: "restart the server with this version, then try again"}
		}
		return &problem.Problem{Op: op, Err: errors.New("no server runs with " + o.config), Do: "run this on the host of the leader, which zkctl leader prints"}
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EACCES):
		return &problem.Problem{Op: op, Err: err, Do: "run it as the account that the server runs as, or with sudo"}
	case err != nil:
		return &problem.Problem{Op: op, Err: err}
	}
	_, err = fmt.Fprintf(o.env.Stdout, "server %d takes over the lead\n", to)
	return err
}

// control carries out a command from the server's socket.
func control(ctx context.Context, srv *server.Server, command string) error {
	number, ok := strings.CutPrefix(command, handOverWord)
	to, err := strconv.ParseInt(number, 10, 64)
	if !ok || err != nil {
		return fmt.Errorf("unknown command %.40q", command)
	}
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	err = srv.HandOver(ctx, to)
	switch {
	case errors.Is(err, zab.ErrNotLeader):
		return errors.New("this server does not lead" + tryMark + "run this on the host of the leader, which zkctl leader prints")
	case errors.Is(err, zab.ErrSuccessor):
		return errors.New(err.Error() + tryMark + "zkctl status, then name a follower that runs this version of zkctl")
	}
	return err
}
