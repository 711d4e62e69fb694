package target

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/hostread"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// SSHDialer returns a dialer with the user's settings for SSH. prompter and logger may be nil.
func SSHDialer(env cmdutil.Environment, prompter transport.Prompter, acceptNew bool, logger *slog.Logger) *transport.Dialer {
	home := env.Getenv("HOME")
	opts := transport.Options{
		Home: home, AgentSocket: env.Getenv("SSH_AUTH_SOCK"),
		ConfigFiles: []string{filepath.Join(home, ".ssh", "config"), "/etc/ssh/ssh_config"},
		Prompter:    prompter, AcceptNewHostKeys: acceptNew, Logger: logger, Client: env.Getenv("ZKCTL_SSH_CLIENT"),
	}
	opts.Askpass, _ = os.Executable() // without it, ssh asks nothing
	if file := env.Getenv(cmdutil.SudoPasswordFileEnv); file != "" {
		opts.SudoPassword = &transport.Password{From: "$" + cmdutil.SudoPasswordFileEnv, Read: inventory.Secret{File: file}.Read}
	} else if env.Getenv(cmdutil.SudoPasswordEnv) != "" {
		opts.SudoPassword = &transport.Password{From: "$" + cmdutil.SudoPasswordEnv, Read: inventory.Secret{Env: cmdutil.SudoPasswordEnv}.Read}
	}
	if u, err := user.Current(); err == nil {
		opts.LocalUser = u.Username
	}
	return transport.NewDialer(opts)
}

// Reach is [Flags.Selected] for servers that will be asked. Those of an inventory are reached through SSH if the
// network does not lead to them.
func (f *Flags) Reach(ctx context.Context, env cmdutil.Environment) (Selection, error) {
	s, err := f.Selected(env)
	if err != nil || s.Targets[0].Server == nil || f.noCommands != nil { // an inventory that may run nothing causes no login either
		return s, err
	}
	only := env.Getenv(route.Env)
	switch only {
	case "network":
		return s, nil
	case "", "ssh":
	default:
		return s, cmdutil.Usagef("$%s is %q; set it to ssh or network, or leave it empty", route.Env, only)
	}
	host := f.Hosts
	if host == nil {
		needsRoot := slices.ContainsFunc(s.Targets, func(t Target) bool { return t.Lacks != nil || t.borrowsKey() }) // for the server's own certificate
		s.logins = cmdutil.Invoked(ctx).LoginsFor(s.Flag, func() *route.Logins { return f.newLogins(ctx, env, s.Targets, only != "", needsRoot) })
		host = s.logins.Host
	}
	memory := new(route.Memory)
	if s.logins != nil {
		memory = &s.logins.Memory
	}
	for i, t := range s.Targets {
		s.Targets[i].Way = &route.Way{Memory: memory, Server: *t.Server, Timeout: f.Timeout, OnlySSH: only != "",
			Host: func(ctx context.Context) (transport.Host, error) { return host(ctx, *t.Server) }}
		if t.borrowsKey() {
			s.Targets[i].Way.ReadKey = hostread.Key
			s.Targets[i].TLS = s.Targets[i].Way.Secure(t.TLS)
		}
	}
	return s, nil
}

// borrowsKey reports whether a target of an inventory needs a client certificate that neither a flag nor the inventory names.
func (t Target) borrowsKey() bool {
	return t.TLS != nil && t.TLS.GetClientCertificate == nil && hostread.LendsKey(*t.Server)
}

// ReachHosts is [Flags.Reach] for a command that may also need [Selection.Machine] or [Selection.Host].
func (f *Flags) ReachHosts(ctx context.Context, env cmdutil.Environment) (Selection, error) {
	s, err := f.Reach(ctx, env)
	if err == nil && s.Targets[0].Server != nil && f.noCommands == nil {
		s.roots = f.newLogins(ctx, env, s.Targets, true, true)
	}
	return s, err
}

// StopAsking keeps the logins of [Selection.Machine] from asking the user, because the command needs the terminal.
func (s Selection) StopAsking() { s.roots.StopAsking() }

func thisMachine() transport.Host { return transport.Local("this host", nil) }

// newLogins prepares the logins to the hosts. They last until the command ends.
func (f *Flags) newLogins(ctx context.Context, env cmdutil.Environment, targets []Target, certain, needsRoot bool) *route.Logins {
	run := cmdutil.Invoked(ctx)
	if f.connect == nil {
		var prompter transport.Prompter
		if run.Terminal = cmp.Or(run.Terminal, ui.TerminalPrompter(env)); run.Terminal != nil {
			prompter = transport.Remember(politePrompter{run.Terminal}, run.OnePassword)
		}
		connector := install.Connector{Dialer: SSHDialer(env, prompter, run.AcceptNew, nil), Prompter: prompter}
		f.connect = connector.Connect
		run.Closers = append(run.Closers, func() { _ = connector.Dialer.Close() })
	}
	l := &route.Logins{Certain: certain || needsRoot}
	for _, t := range targets {
		l.Addresses = append(l.Addresses, t.Address)
	}
	l.Connect = func(v inventory.Server, ask bool) (transport.Host, error) {
		if !needsRoot {
			v.SSH.Sudo = new(false)
		}
		ctx, cancel := run.Lasting(ctx)
		defer cancel()
		if !ask {
			ctx, cancel = context.WithTimeout(context.WithValue(ctx, unasked{}, true), f.Timeout)
			defer cancel()
		}
		return f.connect(ctx, v, v.Name)
	}
	run.Closers = slices.Insert(run.Closers, 0, l.Close) // before the dialer
	return l
}

// unasked is the key that marks the context of a login which must not ask the user.
type unasked struct{}

// A politePrompter respects [unasked].
type politePrompter struct{ transport.Prompter }

func (p politePrompter) Ask(ctx context.Context, q transport.Question) (string, error) {
	if ctx.Value(unasked{}) != nil {
		return "", transport.ErrNotAnswered
	}
	return p.Prompter.Ask(ctx, q)
}

// Settle chooses the way to each server now, and reports whether one leads through SSH. It is for commands that measure
// times or take over the terminal.
func (s Selection) Settle(ctx context.Context) (tunneled bool) {
	Each(s.Targets, func(_ int, t Target) {
		if t.Way == nil || t.Server.Connection == inventory.ConnectLocal {
			return
		}
		if _, err := t.Way.Host(ctx); err != nil { // the network works, or the request will have the error
			return
		}
		if conn, err := t.Way.Dial(ctx, t.Address); err == nil {
			_ = conn.Close() // nothing was sent
		}
	})
	s.logins.StopAsking()
	return slices.ContainsFunc(s.Targets, func(t Target) bool { return t.Way.Tunneled() })
}

// SettleToMeasure is [Selection.Settle] with a warning about SSH.
func (s Selection) SettleToMeasure(ctx context.Context, env cmdutil.Environment) {
	if s.Settle(ctx) {
		fmt.Fprintln(env.Stderr, "zkctl: warning: the servers are reached through SSH, which the times include")
	}
}

// ShutOut reports for each target that was asked whether only its own host reaches its client port.
func ShutOut(ctx context.Context, targets []Target) []bool {
	ways := lists.Map(targets, func(t Target) *route.Way { return t.Way })
	shut := make([]bool, len(targets))
	Each(targets, func(i int, t Target) { shut[i] = t.Lacks == nil && t.Way.ShutsOut(ctx, t.Address, ways) })
	return shut
}
