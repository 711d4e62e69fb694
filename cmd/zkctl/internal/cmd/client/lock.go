package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/ownclient"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/recipes"
)

// Exit statuses of zkctl lock and elect. The other ones are those of the command.
const (
	exitTaken = 8 // another client holds the lock
	exitLost  = 9 // the lock was lost, and the command was ended
)

// holdTimeout is the default session timeout of commands that hold something. An election or a server that is cut off
// must not cost the lock.
const holdTimeout = 30 * time.Second

// sessionFlag selects the session timeout.
func sessionFlag(d *time.Duration) cli.Flag {
	return &cli.DurationFlag{Name: "session-timeout", Value: holdTimeout, Destination: d, Action: target.Positive("session-timeout"),
		Usage: "`TIME` timeout of the ZooKeeper session"}
}

// Holder describes a client in the data of its znode. It is also part of the output of lock ls and elect who.
type Holder struct {
	Host    string `json:"host"`
	PID     int    `json:"pid"`
	User    string `json:"user"`
	Command string `json:"command"`
}

// newHolder describes this process. All who can read the znode see this, so it has the program without its arguments.
func newHolder(argv []string) Holder {
	h := Holder{PID: os.Getpid(), Command: argv[0]}
	h.Host, _ = os.Hostname()
	h.User = strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		h.User = u.Username
	}
	return h
}

func (h Holder) data() []byte {
	const most = 1000
	if len(h.Command) > most {
		h.Command = strings.ToValidUTF8(h.Command[:most], "") + "..."
	}
	data, _ := json.Marshal(h) // strings and a number
	return data
}

type lockOptions struct {
	env     cmdutil.Environment
	client  target.ClientFlags
	output  ui.Output
	shared  bool
	slots   int
	wait    time.Duration
	try     bool
	skip    bool
	atLeast time.Duration
	timeout time.Duration
}

// LockCommand returns zkctl lock.
func LockCommand(env cmdutil.Environment) *cli.Command {
	o := &lockOptions{env: env}
	return &cli.Command{
		Name: "lock", Usage: "run a command while holding a lock, or show who holds it",
		ArgsUsage: "ls PATH | PATH " + cmdutil.CommandUsage,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "shared", Usage: "share the lock with others that have this flag", Destination: &o.shared},
			&cli.IntFlag{Name: "slots", Usage: "`N` let up to N commands run at a time", Destination: &o.slots},
			&cli.DurationFlag{Name: "wait", Usage: "`TIME` how long to wait for the lock (default forever)", Destination: &o.wait, Action: target.Positive("wait")},
			&cli.BoolFlag{Name: "try", Usage: "do not wait for the lock", Destination: &o.try},
			&cli.BoolFlag{Name: "skip", Usage: "exit 0 silently if the lock is taken", Destination: &o.skip},
			&cli.DurationFlag{Name: "at-least", Usage: "`TIME` keep the lock for at least this time", Destination: &o.atLeast, Action: target.Positive("at-least")},
			sessionFlag(&o.timeout),
			o.output.Flag(),
		}, o.client.CreatorFlags()...),
		Action: func(c *cli.Context) error {
			if cmdutil.IsList(c.Args().First()) {
				return showQueue(c, "lock ls", &o.client, o.env, o.output)
			}
			path, err := commandPathArgument(c, "lock")
			if err != nil {
				return err
			}
			switch {
			case c.IsSet("slots") && o.slots < 1:
				return cmdutil.Usagef("--slots %d: at least 1", o.slots)
			case o.shared && o.slots > 0:
				return cmdutil.Usagef("--shared and --slots exclude each other")
			case (o.try || o.skip) && o.wait > 0:
				return cmdutil.Usagef("--wait excludes --try and --skip")
			case c.IsSet("output"):
				return cmdutil.Usagef("--output is for zkctl lock ls")
			}
			return o.runCommand(c.Context, path, cmdutil.CommandOf(c.Context))
		},
	}
}

// commandPathArgument returns the path in a command line like "lock PATH -- COMMAND".
func commandPathArgument(c *cli.Context, what string) (string, error) {
	path, argv := c.Args().First(), cmdutil.CommandOf(c.Context)
	switch {
	case c.NArg() > 1:
		return "", cmdutil.Usagef("%s: write -- before the command: zkctl %s %s -- %s", what, what, shellquote.Word(path), cmdutil.ShellWords(c.Args().Tail()))
	case path == "":
		return "", cmdutil.Usagef("%s: name the path of a znode and a command: zkctl %s /path -- COMMAND", what, what)
	case len(argv) == 0:
		return "", cmdutil.Usagef("%s %s: name a command: zkctl %s %s -- COMMAND", what, path, what, shellquote.Word(path))
	}
	return path, checkNode(what, path)
}

// checkNode checks the path of a znode below the root.
func checkNode(what, path string) error {
	if err := client.CheckPath(path); err != nil || path == "/" {
		return cmdutil.Usagef("%s %s: the path of a znode, like /jobs/backup", what, path)
	}
	if err := limit.CheckPath(path); err != nil {
		return cmdutil.Usagef("%s: %w", what, err)
	}
	return nil
}

func (o *lockOptions) runCommand(ctx context.Context, path string, argv []string) error {
	s, err := newSupervisor(o.env, argv)
	if err != nil {
		return err
	}
	defer s.close()
	request := recipes.Options{Data: newHolder(argv).data(), Try: o.try || o.skip, Renewed: s.renew}
	c, hold, err := s.acquire(ctx, o.wait, func(ctx context.Context, again bool) (*client.Client, error) {
		return reopen(ctx, o.env, &o.client, o.timeout, again)
	}, func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
		switch {
		case o.slots == 0 && !request.Try && heldOutside(ctx, o.env, c, path, o.shared):
			return nil, errNested
		case o.slots > 0:
			return recipes.Semaphore(ctx, c, path, o.slots, request)
		case o.shared:
			return recipes.SharedLock(ctx, c, path, request)
		}
		return recipes.Lock(ctx, c, path, request)
	})
	if o.skip && errors.Is(err, recipes.ErrTaken) {
		return nil
	}
	if err != nil {
		return lockFailed(ctx, path, err)
	}
	defer closeClient(o.env, c)
	free := time.Now().Add(o.atLeast)
	notifySystemd(o.env, sd.SdNotifyReady)
	status, err := s.run(hold, lockVariables(hold, path)...)
	notifySystemd(o.env, sd.SdNotifyStopping)
	if rest := time.Until(free); err == nil && rest > 0 {
		err = s.wait(context.WithoutCancel(ctx), pause(rest))
	}
	return finished("the lock "+path, status, err)
}

// errNested is the error of a command that would wait for the zkctl which runs it.
var errNested = fmt.Errorf("%w: an outer zkctl holds it until this command ends", recipes.ErrTaken)

// heldOutside reports whether a request would wait for the hold in [lockVariables].
func heldOutside(ctx context.Context, env cmdutil.Environment, c *client.Client, path string, shared bool) bool {
	if env.Getenv("ZKCTL_LOCK_PATH") != path {
		return false
	}
	queue, _ := recipes.Queue(ctx, c, path) // the request reports the error
	return slices.ContainsFunc(queue, func(r recipes.Request) bool {
		return r.Ahead == 0 && (!shared || !r.Shared) && strconv.FormatInt(r.Token, 10) == env.Getenv("ZKCTL_LOCK_TOKEN")
	})
}

// lockVariables returns the environment variables that tell a command about its lock.
func lockVariables(hold *recipes.Hold, path string) []string {
	return []string{"ZKCTL_LOCK_TOKEN=" + strconv.FormatInt(hold.Token(), 10), "ZKCTL_LOCK_PATH=" + path}
}

// finished returns the error for the end of a command.
func finished(what string, status int, err error) error {
	var lost lostError
	switch {
	case errors.As(err, &lost):
		return cmdutil.StatusError{Err: fmt.Errorf("%s was lost, and the command was ended: %w", what, lost.cause), Status: exitLost}
	case err != nil:
		return err
	case status != 0:
		return cmdutil.ExitError(status)
	}
	return nil
}

// lockFailed selects the exit status for a lock that was not acquired.
func lockFailed(ctx context.Context, path string, err error) error {
	if errors.Is(err, recipes.ErrTaken) || errors.Is(err, errWaited) {
		return cmdutil.StatusError{Err: &problem.Problem{Err: fmt.Errorf("lock %s: %w", path, err), Do: "zkctl lock ls " + shellquote.Word(path) + " shows who holds it"}, Status: exitTaken}
	}
	if errors.Is(err, recipes.ErrNumbersUsedUp) {
		return &problem.Problem{Err: err, Do: "use another path, or delete that znode while nobody holds the lock; tokens keep growing"}
	}
	return target.ClientStatus(ctx, err)
}

// errWaited is the cause when the time of --wait is over.
var errWaited = errors.New("it was not free in time")

// acquire gets a lock. If the session expires while it waits, it opens another one. The client must be closed.
func (s *supervisor) acquire(ctx context.Context, patience time.Duration, open func(ctx context.Context, again bool) (*client.Client, error),
	lock func(context.Context, *client.Client) (*recipes.Hold, error)) (c *client.Client, hold *recipes.Hold, err error) {
	err = s.wait(context.WithoutCancel(ctx), func(ctx context.Context) error {
		if patience > 0 {
			limited, cancel := context.WithTimeoutCause(ctx, patience, errWaited)
			defer cancel()
			ctx = limited
		}
		for again := false; ; again = true {
			if c, err = open(ctx, again); err != nil {
				return err
			}
			if hold, err = lock(ctx, c); err == nil {
				return nil
			}
			expired := forgotten(c.Err())
			_ = c.Close() // what it had ends with the session
			if !expired || ctx.Err() != nil {
				return err
			}
		}
	})
	if err != nil && hold != nil { // a signal came at the last moment
		_ = c.Close()
	}
	return c, hold, err
}

// reopen opens a session. If there was one before, it waits until a server is available.
func reopen(ctx context.Context, env cmdutil.Environment, f *target.ClientFlags, timeout time.Duration, again bool) (*client.Client, error) {
	for {
		c, err := f.Open(ownclient.With(ctx, false), env, timeout, nil) // it is part of an application
		if err == nil {
			go leaveWhenMoved(env, f, c)
		}
		if !again || !errors.Is(err, client.ErrNotConnected) || ctx.Err() != nil {
			return c, err
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// leaveWhenMoved ends a client that has had no answer for long while others can connect: the addresses of the servers have
// changed. The next client reads them again. After an outage of all servers, the session goes on.
func leaveWhenMoved(env cmdutil.Environment, f *target.ClientFlags, c *client.Client) {
	for {
		timeout := c.Session().Timeout
		silent := func() bool { return time.Since(c.LastAnswer()) > 2*timeout }
		select {
		case <-c.Done():
			return
		case <-time.After(timeout / 2):
		}
		if !silent() {
			continue
		}
		other, err := f.Open(context.Background(), env, 0, nil)
		if err != nil {
			continue
		}
		_ = other.Close() // it has nothing
		select {
		case <-c.Done():
			return
		case <-time.After(timeout / 2):
		}
		if silent() {
			c.Leave()
			return
		}
	}
}

// forgotten reports whether a session has ended although nobody asked for that.
func forgotten(err error) bool {
	return errors.Is(err, client.ErrSessionExpired) || errors.Is(err, client.ErrClosed)
}

// closeClient ends a session, which frees its locks at once.
func closeClient(env cmdutil.Environment, c *client.Client) {
	if err := c.Close(); err != nil {
		fmt.Fprintf(env.Stderr, "zkctl: %v; what it held is free after the session timeout\n", err)
	}
}
