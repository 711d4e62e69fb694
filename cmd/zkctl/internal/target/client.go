package target

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// maxReply is the largest answer that commands accept: the most that the protocol can carry.
const maxReply = math.MaxInt32

// ClientFlags are the flags of commands that use the ensemble as a client: which servers, with which credentials.
type ClientFlags struct {
	Targets Flags
	auth    AuthFlags
	chroot  string
	origin  *ClientFlags     // the flags of the first ensemble, if these are for another one
	acls    client.ACLPolicy // nil without --acl
	typed   []client.ACL     // the value of --acl, unless it is inherit

	last atomic.Pointer[Selection] // of the latest configuration
}

func (f *ClientFlags) Flags() []cli.Flag {
	return append(f.Targets.Flags(), f.auth.AuthFlag(),
		&cli.StringFlag{Name: "chroot", Usage: "`ZNODE` treat this znode as the root", Destination: &f.chroot})
}

// Client returns the flags of a client with these credentials.
func (o *AuthFlags) Client(targets Flags) *ClientFlags {
	return &ClientFlags{Targets: targets, auth: AuthFlags{AuthFile: o.AuthFile}}
}

// CreatorFlags returns the flags of a command that creates znodes.
func (f *ClientFlags) CreatorFlags() []cli.Flag {
	return append(f.Flags(), &cli.StringFlag{
		Name: "acl", Usage: "`ACL` ACL of new znodes, such as sasl:app:cdrwa",
		Action: func(_ *cli.Context, text string) (err error) {
			if f.acls, err = acl.NewPolicy(text); err != nil {
				return cmdutil.Usagef("--acl: %w", err)
			}
			f.typed, _ = acl.Parse(text) // inherit is no ACL
			return nil
		},
	})
}

// Open starts a session with the selected servers. They are those of hosts.yaml or of this host's zoo.cfg if no flag names
// others. timeout is the session timeout to ask for, or 0.
func (f *ClientFlags) Open(ctx context.Context, env cmdutil.Environment, timeout time.Duration, onState func(client.State)) (*client.Client, error) {
	cfg, who, err := f.config(ctx, env)
	if err != nil {
		return nil, err
	}
	cfg.Timeout, cfg.OnState = timeout, onState
	logins := f.last.Load().logins
	defer logins.StopAsking()
	ctx, cancel := logins.WithTimeout(ctx, f.Targets.Timeout)
	defer cancel()
	c, err := client.Open(ctx, cfg)
	switch {
	case errors.Is(err, client.ErrNotConnected):
		err = &problem.Problem{Err: err, Do: cmp.Or(f.last.Load().tlsRemedy(err), "zkctl doctor examines the servers")}
	case errors.Is(err, client.ErrAuthFailed):
		err = &problem.Problem{Err: err, Do: who.Remedy}
	}
	return c, err
}

// tlsRemedy returns the remedy for a failed handshake, and "" for other errors.
func (s Selection) tlsRemedy(err error) string {
	var failed interface{ Server() string }
	known := errors.As(err, &failed)
	t := s.Targets[max(0, slices.IndexFunc(s.Targets, func(t Target) bool { return known && t.Address == failed.Server() }))]
	host, port, _ := net.SplitHostPort(t.Address) // it was dialed
	do := fourletter.TLSAdvice(host, port, err)
	if errors.As(err, new(x509.UnknownAuthorityError)) && t.Server != nil && t.Server.TLS.ByZkctl() {
		do = install.TLSFiles(*t.Server).CA + " may be outdated: get the present files from whoever replaced the authority, or " + do
	}
	return do
}

// ACLChecker returns a function that warns of the mistakes in an ACL that the user has typed.
func (f *ClientFlags) ACLChecker(env cmdutil.Environment) func([]client.ACL) {
	return func(list []client.ACL) { warnOfACL(env, *cmp.Or(f.last.Load(), &Selection{}), list) }
}

func warnOfACL(env cmdutil.Environment, s Selection, list []client.ACL) {
	var users []string
	if len(s.Targets) > 0 && s.Targets[0].Server != nil && !s.Targets[0].Server.Auth.Kerberos.IsSet() {
		for _, u := range s.Targets[0].Server.Auth.Users {
			users = append(users, u.Name)
		}
	}
	for _, text := range acl.Doubts(list, users) {
		fmt.Fprintln(env.Stderr, "zkctl: warning: "+ui.PlainText(text))
	}
}

// Config returns the configuration for the selected servers.
func (f *ClientFlags) Config(ctx context.Context, env cmdutil.Environment) (client.Config, error) {
	cfg, _, err := f.config(ctx, env)
	return cfg, err
}

// ConfigToMeasure is Config with [Selection.SettleToMeasure].
func (f *ClientFlags) ConfigToMeasure(ctx context.Context, env cmdutil.Environment) (client.Config, error) {
	cfg, err := f.Config(ctx, env)
	if err == nil {
		f.last.Load().SettleToMeasure(ctx, env)
	}
	return cfg, err
}

func (f *ClientFlags) config(ctx context.Context, env cmdutil.Environment) (client.Config, Login, error) {
	selected, err := f.Targets.Reach(ctx, env)
	if err != nil {
		return client.Config{}, Login{}, err
	}
	who, err := f.login(ctx, env, selected)
	if err != nil {
		return client.Config{}, Login{}, err
	}
	noteLogin(ctx, who)
	if f.last.Swap(&selected) == nil {
		f.ACLChecker(env)(f.typed)
	}
	cfg := client.Config{MaxReply: maxReply}
	if cfg.Chroot, err = f.Chroot(); err != nil {
		return client.Config{}, Login{}, err
	}
	if cfg.ACLs = f.acls; f.acls == nil {
		cfg.ACLs = &acl.Warner{Warn: func(text string) { fmt.Fprintln(env.Stderr, "zkctl: warning: "+ui.PlainText(text)) }}
	}
	settings := make(map[string]fourletter.Client) // they differ in the way, and in the name that is expected in the certificate
	for _, t := range selected.Targets {
		cfg.Servers = append(cfg.Servers, t.Address)
		settings[t.Address] = t.Client(0)
	}
	givenUp := selected.givenUp(ctx, env)
	cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := settings[address].Dial(ctx, address)
		if err == nil && slices.Contains(givenUp(), address) {
			return nil, errors.Join(errors.New("zkctl recover has given it up"), conn.Close())
		}
		return conn, err
	}
	return who.AddTo(cfg), who, nil
}

// Exit statuses of commands that use an ensemble as clients, in addition to the common ones.
const (
	ExitNotFound     = 5 // the znode does not exist
	exitNoPermission = 6 // the ACL or the credentials do not allow it
	exitUnreachable  = 7 // no server answered in time
)

// PermissionRemedy says what to do if an ACL forbids a request.
const PermissionRemedy = "name a file with credentials with --auth-file; zkctl znode getAcl PATH shows who may do what"

// ClientStatus selects the exit status for an error of a client.
func ClientStatus(ctx context.Context, err error) error {
	if problem.Remedy(err) == "" && loginOf(ctx).IsSet() {
		err = WithPermissionRemedy(ctx, err, PermissionRemedy)
	}
	if errors.Is(err, client.ErrReplyTooLarge) {
		const do = "run the command on a host of the ensemble. zkctl snapshot dump lists znodes from the files there, without a request"
		return cmdutil.StatusError{Err: &problem.Problem{Err: err, Do: do}, Status: cmdutil.ExitFailed}
	}
	if errors.Is(err, client.ErrLoginRequired) {
		return cmdutil.StatusError{Err: &problem.Problem{Err: err, Do: RequiredRemedy(ctx)}, Status: exitNoPermission}
	}
	for _, s := range []struct {
		err    error
		status int
	}{
		{client.ErrTooLarge, cmdutil.ExitFailed},
		{client.ErrNoNode, ExitNotFound},
		{client.ErrNoAuth, exitNoPermission},
		{client.ErrAuthFailed, exitNoPermission},
		{client.ErrNotConnected, exitUnreachable},
		{client.ErrConnectionLost, exitUnreachable},
	} {
		if errors.Is(err, s.err) {
			return cmdutil.StatusError{Err: err, Status: s.status}
		}
	}
	return err
}

// Another opens a session with another ensemble, see elsewhere. "" is the ensemble of the flags.
func (f *ClientFlags) Another(ctx context.Context, env cmdutil.Environment, servers string, onState func(client.State)) (*client.Client, error) {
	if servers == "" {
		return f.Open(ctx, env, 0, onState)
	}
	other, err := f.Elsewhere(servers)
	if err != nil {
		return nil, err
	}
	return other.Open(ctx, env, 0, onState)
}

// Elsewhere returns the flags for another ensemble: an inventory file, or a connect string such as zk1:2181,zk2:2181/chroot.
func (f *ClientFlags) Elsewhere(servers string) (*ClientFlags, error) {
	other := &ClientFlags{acls: f.acls, origin: f}
	other.Targets.Timeout, other.Targets.TLS = f.Targets.Timeout, f.Targets.TLS
	if strings.HasSuffix(servers, ".yaml") || strings.HasSuffix(servers, ".yml") {
		return other, other.Targets.Inventories.Set(servers)
	}
	list, chroot, err := client.ParseServers(servers)
	if err != nil {
		return nil, cmdutil.Usagef("%q: write HOST:PORT,HOST:PORT, or the name of an inventory", servers)
	}
	other.chroot = chroot
	return other, other.Targets.Servers.Set(strings.Join(list, ","))
}
