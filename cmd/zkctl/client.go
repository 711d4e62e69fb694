package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// maxReply is the largest answer that commands accept: the most that the protocol can carry.
const maxReply = math.MaxInt32

// clientFlags are the flags of commands that use the ensemble as a client: which servers, with which credentials.
type clientFlags struct {
	targets targetFlags
	auth    authFlags
	chroot  string
}

func (f *clientFlags) flags() []cli.Flag {
	return append(f.targets.flags(), f.auth.authFlag(),
		&cli.StringFlag{Name: "chroot", Usage: "`ZNODE` that is / for this command", Destination: &f.chroot})
}

// open starts a session with the selected servers. They are those of hosts.yaml or of this host's zoo.cfg if no flag names
// others. timeout is the session timeout to ask for, or 0.
func (f *clientFlags) open(ctx context.Context, env environment, timeout time.Duration, onState func(client.State)) (*client.Client, error) {
	cfg, err := f.config(env)
	if err != nil {
		return nil, err
	}
	cfg.Timeout, cfg.OnState = timeout, onState
	ctx, cancel := context.WithTimeout(ctx, f.targets.timeout)
	defer cancel()
	c, err := client.Open(ctx, cfg)
	switch {
	case errors.Is(err, client.ErrNotConnected):
		err = &problem.Problem{Err: err, Do: "zkctl doctor examines the servers"}
	case errors.Is(err, client.ErrAuthFailed):
		err = &problem.Problem{Err: err, Do: "check the file of --auth-file"}
	}
	return c, err
}

// config returns the configuration for the selected servers.
func (f *clientFlags) config(env environment) (client.Config, error) {
	selected, err := f.targets.selected(env)
	if err != nil {
		return client.Config{}, err
	}
	creds, err := f.auth.credentials()
	if err != nil {
		return client.Config{}, err
	}
	cfg := client.Config{Chroot: cmp.Or(f.chroot, f.targets.chroot()), MaxReply: maxReply}
	if own := f.targets.chroot(); own != "" && own != cfg.Chroot {
		return client.Config{}, usagef("--servers ends with %s, but --chroot is %s; give only one", own, f.chroot)
	}
	if creds.Scheme != "" {
		cfg.Auth = []client.Auth{{Scheme: creds.Scheme, Data: creds.Secret}}
	}
	settings := make(map[string]*tls.Config) // they differ in the name that is expected in the certificate
	for _, t := range selected.targets {
		cfg.Servers = append(cfg.Servers, t.address)
		settings[t.address] = t.tls
	}
	cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		return fourletter.Client{TLS: settings[address]}.Dial(ctx, address)
	}
	if err := client.CheckPath(f.chroot); f.chroot != "" && err != nil {
		return client.Config{}, usagef("--chroot: %w", err)
	}
	return cfg, nil
}

// Exit statuses of commands that use an ensemble as clients, in addition to the common ones.
const (
	exitNotFound     = 5 // the znode does not exist
	exitNoPermission = 6 // the ACL or the credentials do not allow it
	exitUnreachable  = 7 // no server answered in time
)

// statusError is an error that ends zkctl with its own exit status, after it was printed.
type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

// clientStatus selects the exit status for an error of a client.
func clientStatus(err error) error {
	if errors.Is(err, client.ErrReplyTooLarge) {
		const do = "run the command on a host of the ensemble. zkctl snapshot dump lists znodes from the files there, without a request"
		return statusError{&problem.Problem{Err: err, Do: do}, exitFailed}
	}
	for _, s := range []struct {
		err    error
		status int
	}{
		{client.ErrTooLarge, exitFailed},
		{client.ErrNoNode, exitNotFound},
		{client.ErrNoAuth, exitNoPermission},
		{client.ErrAuthFailed, exitNoPermission},
		{client.ErrNotConnected, exitUnreachable},
		{client.ErrConnectionLost, exitUnreachable},
	} {
		if errors.Is(err, s.err) {
			return statusError{err, s.status}
		}
	}
	return err
}
