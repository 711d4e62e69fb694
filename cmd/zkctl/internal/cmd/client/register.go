package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/ownclient"
	"github.com/zkctl/zkctl/internal/procgroup"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

type registerOptions struct {
	env     cmdutil.Environment
	client  target.ClientFlags
	name    string
	data    string
	check   string
	every   time.Duration
	timeout time.Duration
}

// RegisterCommand returns zkctl register.
func RegisterCommand(env cmdutil.Environment) *cli.Command {
	o := &registerOptions{env: env}
	return &cli.Command{
		Name: "register", Usage: "list this host or service while it runs",
		ArgsUsage: "PATH | PATH " + cmdutil.CommandUsage,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` name of the entry", DefaultText: "the host's name", Destination: &o.name},
			&cli.StringFlag{Name: "data", Usage: "`TEXT` data of the entry, such as an address", Destination: &o.data},
			&cli.StringFlag{Name: "check", Usage: "`COMMAND` shell command; exit status 0 means healthy", Destination: &o.check},
			&cli.DurationFlag{Name: "every", Usage: "`TIME` interval and time limit of the check", Value: 5 * time.Second, Destination: &o.every, Action: target.Positive("every")},
			sessionFlag(&o.timeout),
		}, o.client.CreatorFlags()...),
		Action: func(c *cli.Context) error {
			path, argv := c.Args().First(), cmdutil.CommandOf(c.Context)
			switch {
			case c.NArg() > 1:
				return cmdutil.Usagef("register: write -- before the command: zkctl register %s -- %s", shellquote.Word(path), cmdutil.ShellWords(c.Args().Tail()))
			case path == "":
				return cmdutil.Usagef("register: name the path of the list: zkctl register /services/web --data ADDRESS")
			case argv != nil && len(argv) == 0:
				return cmdutil.Usagef("register %s: no command after --", path)
			case c.IsSet("every") && o.check == "":
				return cmdutil.Usagef("--every needs --check")
			}
			if err := checkNode("register", path); err != nil {
				return err
			}
			if o.name == "" {
				host, err := os.Hostname()
				if err != nil {
					return fmt.Errorf("%w; use --name", err)
				}
				o.name = host
			}
			if strings.Contains(o.name, "/") || client.CheckPath(path+"/"+o.name) != nil {
				return cmdutil.Usagef("--name %s: not a name for a znode", o.name)
			}
			return o.runCommand(c.Context, path, argv)
		},
	}
}

func (o *registerOptions) runCommand(ctx context.Context, path string, argv []string) error {
	s, err := newSupervisor(o.env, argv)
	if err != nil {
		return err
	}
	defer s.close()
	if err := o.checkClient(ctx); err != nil {
		return err
	}
	state := &registrationState{env: o.env, node: path + "/" + o.name}
	entry := recipes.Registration{Path: path, Name: o.name, Data: []byte(o.data), Changed: state.changed,
		Open: func(ctx context.Context) (*client.Client, error) {
			return reopen(ctx, o.env, &o.client, o.timeout, false)
		}}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	ended := make(chan error, 1)
	keep := func() { ended <- o.keep(ctx, entry, state) }
	if len(argv) == 0 {
		err = s.wait(ctx, func(ctx context.Context) error {
			go keep()
			<-ctx.Done()
			return nil
		})
	} else {
		go keep()
		var status int
		status, err = s.run(nil)
		err = finished("", status, err)
	}
	notifySystemd(o.env, sd.SdNotifyStopping)
	cancel()
	if left := <-ended; left != nil {
		fmt.Fprintf(o.env.Stderr, "zkctl: %v; %s is there until the session timeout is over\n", left, state.node)
	}
	return err
}

// loginPatience is how long the command waits for a server to accept the login. It starts also while none answers.
const loginPatience = time.Second

// checkClient finds the mistakes that waiting does not repair.
func (o *registerOptions) checkClient(ctx context.Context) error {
	if _, err := o.client.Config(ctx, o.env); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, loginPatience)
	defer cancel()
	c, err := o.client.Open(ownclient.With(ctx, false), o.env, o.timeout, nil) // it is part of an application
	if err == nil {
		_, err = c.Stat(ctx, "/")
		_ = c.Close() // it has nothing
	}
	if target.Refused(err) {
		return target.ClientStatus(ctx, err)
	}
	return nil
}

// keep keeps the entry until ctx ends, but only while the check succeeds.
func (o *registerOptions) keep(ctx context.Context, entry recipes.Registration, state *registrationState) error {
	if o.check == "" {
		return entry.Keep(ctx)
	}
	tick := time.NewTicker(o.every)
	defer tick.Stop()
	stop := func() error { return nil }
	for healthy := false; ; {
		err := o.healthy(ctx)
		switch {
		case ctx.Err() != nil:
			return stop()
		case err != nil && healthy:
			state.changed(err)
			_ = stop() // the next attempt waits for an entry that is left
			healthy, stop = false, func() error { return nil }
		case err != nil:
			state.changed(err)
		case !healthy:
			healthy = true
			inner, cancel := context.WithCancel(ctx)
			ended := make(chan error, 1)
			go func() { ended <- entry.Keep(inner) }()
			stop = func() error {
				cancel()
				return <-ended
			}
		}
		select {
		case <-ctx.Done():
			return stop()
		case <-tick.C:
		}
	}
}

// healthy runs the check.
func (o *registerOptions) healthy(ctx context.Context) error {
	out, err := o.runCheck(ctx)
	if err == nil {
		return nil
	}
	line, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if line != "" {
		line = ": " + line
	}
	return fmt.Errorf("the check failed: %w%s", err, line)
}

// runCheck runs the check and returns the start of its output. None of its processes stays.
func (o *registerOptions) runCheck(ctx context.Context) ([]byte, error) {
	in, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }()
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	check, err := procgroup.Start(procgroup.Command{Path: "/bin/sh", Args: []string{"sh", "-c", o.check}, Env: os.Environ(), Files: []*os.File{in, w, w}})
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	output := make(chan []byte, 1)
	go func() {
		start, _ := io.ReadAll(io.LimitReader(r, 1000))
		_, _ = io.Copy(io.Discard, r)
		output <- start
	}()
	select {
	case status := <-check.Ended:
		if status.Signaled() {
			err = fmt.Errorf("signal: %v", status.Signal())
		} else if status.ExitStatus() != 0 {
			err = cmdutil.ExitError(status.ExitStatus())
		}
	case <-time.After(o.every):
		err = fmt.Errorf("no result in %v", o.every)
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	check.Kill()
	_ = r.SetReadDeadline(time.Now().Add(time.Second)) // a process of another user may keep the pipe
	return <-output, err
}

// registrationState tells the user and systemd about the entry.
type registrationState struct {
	env  cmdutil.Environment
	node string

	mu    sync.Mutex
	ready bool   // it existed once
	last  string // message
}

func (r *registrationState) changed(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := r.node + " exists"
	if err != nil {
		text = fmt.Sprintf("%s is not listed now: %v", r.node, err)
	}
	if text == r.last {
		return
	}
	if err != nil || r.last != "" {
		fmt.Fprintf(r.env.Stderr, "zkctl: %s\n", ui.PlainText(text))
	}
	r.last = text
	if err == nil && !r.ready {
		r.ready = true
		notifySystemd(r.env, sd.SdNotifyReady)
	}
}
