package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// offline reports whether a command needs no session.
func offline(name string) bool {
	return slices.Contains([]string{"close", "connect", "help", "history", "printwatches", "quit", "redo", "version"}, name)
}

// builtins are the commands that need the state of a shell.
func (s *Shell) builtins() []command.Command {
	return slices.Concat([]command.Command{
		{
			Name: "connect", Args: "[HOST:PORT,...]", Usage: "open a new session, with these or the same servers", MaxArgs: 1, Run: s.connect,
			Help: "It ends the present session. The name of an inventory works, too.", Example: "connect zk1:2181,zk2:2181/app",
		},
		{
			Name: "close", Usage: "end the session",
			Run: func(context.Context, *command.Session, command.Args) error { return s.link.close() },
		},
		{
			Name: "quit", Aliases: []string{"exit"}, Usage: "end the session and the shell",
			Run: func(context.Context, *command.Session, command.Args) error { return errQuit },
		},
		{
			Name: "history", Args: "[N]", Usage: "print the last N commands (default 11) with the numbers for redo", MaxArgs: 1, Run: s.history,
		},
		{
			Name: "redo", Args: "NUMBER", Usage: "run a command of the history again", MinArgs: 1, MaxArgs: 1, Run: s.redo,
		},
		{
			Name: "version", Usage: "print the version of zkctl",
			Run: func(_ context.Context, to *command.Session, _ command.Args) error {
				_, err := fmt.Fprintln(to.Out, "zkctl "+s.Version)
				return err
			},
		},
		{
			Name: "help", Aliases: []string{"?"}, Args: "[COMMAND]", Usage: "list the commands, or describe one", MaxArgs: 1, Run: s.help, Example: "help get",
		},
	}, s.watchCommands(), s.sessionCommands())
}

// sessionCommands are about the identity and the ephemerals of the session.
func (s *Shell) sessionCommands() []command.Command {
	return []command.Command{
		{
			Name: "addauth", Args: "SCHEME CREDENTIALS", Usage: "add an identity to the session", MinArgs: 2, MaxArgs: 2,
			Help: "The history does not keep this command.", Example: "addauth digest user:password",
			Run: func(ctx context.Context, _ *command.Session, a command.Args) error {
				return s.link.addAuth(ctx, a.At(0), []byte(a.At(1)))
			},
		},
		{
			Name: "getEphemerals", Args: "[PATH]", Usage: "list the ephemeral znodes of this session", MaxArgs: 1, Example: "getEphemerals /app",
			Run: onPath(func(ctx context.Context, to *command.Session, _ command.Args, path string) error {
				paths, err := to.Client.Ephemerals(ctx, path)
				if err != nil {
					return explain(err, path)
				}
				slices.Sort(paths)
				_, err = fmt.Fprintln(to.Out, list(to, paths))
				return err
			}),
		},
	}
}

func (s *Shell) watchCommands() []command.Command {
	return []command.Command{
		{
			Name: "addWatch", Args: "PATH", Usage: "report all changes of a znode and of those below it", MinArgs: 1, MaxArgs: 1, Run: onPath(s.addWatch),
			Options: []command.Option{{Name: "m", Value: "MODE", Usage: "PERSISTENT: only of the znode and its children; PERSISTENT_RECURSIVE: the default"}},
			Help:    "It needs servers of version 3.6 or newer. The other commands set watches for one change with -w.",
			Example: "addWatch /app",
		},
		{
			Name: "removewatches", Args: "PATH", Usage: "end the watches of a znode", MinArgs: 1, MaxArgs: 1, Example: "removewatches /app",
			Run: func(_ context.Context, to *command.Session, a command.Args) error {
				path, err := existing(a.At(0))
				if err == nil && to.Unwatch(path) == 0 {
					err = failure{"No such watcher for " + shown(to, path), client.ErrNoWatcher}
				}
				return err
			},
		},
		{
			Name: "printwatches", Args: "[on|off]", Usage: "print the events of watches, or not", MaxArgs: 1,
			Run: func(_ context.Context, to *command.Session, a command.Args) error {
				on := strings.EqualFold(a.At(0), "on")
				switch {
				case len(a.Rest) == 0:
					state := "off"
					if s.watches.print(nil) {
						state = "on"
					}
					_, err := fmt.Fprintln(to.Out, "printwatches is "+state)
					return err
				case !on && !strings.EqualFold(a.At(0), "off"):
					return command.Usagef("printwatches %s: on or off", a.At(0))
				}
				s.watches.print(&on)
				return nil
			},
		},
	}
}

func (s *Shell) connect(ctx context.Context, _ *command.Session, a command.Args) error {
	if err := s.link.close(); err != nil {
		s.say("%v", err)
	}
	s.link.start(a.At(0))
	_, err := s.link.client(ctx)
	return err
}

func (s *Shell) addWatch(ctx context.Context, to *command.Session, a command.Args, path string) error {
	recursive := true
	switch mode := a.Options["m"]; mode {
	case "", "PERSISTENT_RECURSIVE":
	case "PERSISTENT":
		recursive = false
	default:
		return command.Usagef("-m %s: PERSISTENT or PERSISTENT_RECURSIVE", mode)
	}
	w, err := to.Client.AddWatch(ctx, path, recursive)
	if errors.Is(err, client.ErrUnimplemented) {
		return fmt.Errorf("the server is older than 3.6 and has no such watches; get -w, ls -w and stat -w work: %w", err)
	}
	if err != nil {
		return explain(err, path)
	}
	to.Watch(path, w)
	return nil
}

func (s *Shell) history(_ context.Context, to *command.Session, a command.Args) error {
	count := 11
	if len(a.Rest) > 0 {
		var err error
		if count, err = strconv.Atoi(a.At(0)); err != nil || count < 1 {
			return command.Usagef("history %s: not a number of at least 1", a.At(0))
		}
	}
	for i := max(0, len(s.typed)-count); i < len(s.typed); i++ {
		line := s.typed[i]
		if secret(line) {
			line = "addauth ..."
		}
		fmt.Fprintf(to.Out, "%d - %s\n", i, shown(to, line))
	}
	return nil
}

func (s *Shell) redo(ctx context.Context, to *command.Session, a command.Args) error {
	n, err := strconv.Atoi(a.At(0))
	if err != nil || n < 0 || n >= len(s.typed) {
		return command.Usagef("redo %s: history lists the numbers", a.At(0))
	}
	if !secret(s.typed[n]) {
		fmt.Fprintln(to.Err, shown(to, s.typed[n]))
	}
	return s.run(ctx, s.typed[n])
}

func (s *Shell) help(_ context.Context, to *command.Session, a command.Args) error {
	if len(a.Rest) > 0 {
		c, ok := find(s.commands, a.At(0))
		if !ok {
			return s.unknown(a.At(0))
		}
		return describe(to.Out, c)
	}
	var b strings.Builder
	width := 0
	for _, c := range s.commands {
		width = max(width, len(c.Name))
	}
	for _, c := range s.commands {
		fmt.Fprintf(&b, "%-*s  %s\n", width, c.Name, c.Usage)
	}
	b.WriteString("\nhelp COMMAND describes a command. Tab completes commands, options and paths.\n")
	_, err := io.WriteString(to.Out, b.String())
	return err
}

// describe prints the help of a command.
func describe(w io.Writer, c command.Command) error {
	var b strings.Builder
	name := c.Name
	if len(c.Options) > 0 {
		name += " [options]"
	}
	fmt.Fprintf(&b, "%s\n\n%s\n", c.Usage, strings.TrimSpace(name+" "+c.Args))
	width := 0
	for _, o := range c.Options {
		width = max(width, len(dashed(o)))
	}
	for _, o := range c.Options {
		fmt.Fprintf(&b, "  %-*s  %s\n", width, dashed(o), o.Usage)
	}
	if c.Help != "" {
		fmt.Fprintf(&b, "\n%s\n", c.Help)
	}
	if c.Example != "" {
		fmt.Fprintf(&b, "\nFor example: %s\n", c.Example)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
