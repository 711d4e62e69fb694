package target

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/wire/hosttoken"
	"github.com/zkctl/zkctl/pkg/clients"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// ReadConfig returns the settings in a zoo.cfg on a host.
func ReadConfig(ctx context.Context, host transport.Host, file string) (*config.Config, error) {
	text, err := host.ReadFile(ctx, file)
	if err != nil {
		return nil, err
	}
	cfg, _, err := config.Parse(file, bytes.NewReader(text))
	if cfg == nil {
		return nil, err
	}
	return cfg, nil // other faults do not matter here
}

// ReadToken returns the token of the server that runs on a dataDir of a host.
func ReadToken(ctx context.Context, host transport.Host, dataDir string) (hosttoken.File, error) {
	file := path.Join(dataDir, hosttoken.FileName)
	text, err := host.ReadFile(ctx, file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return hosttoken.File{}, &problem.Problem{Err: fmt.Errorf("%s does not exist", file),
			Do: "a server before zkctl 0.7.0 has no token, and zkctl upgrade replaces it; a later one logs why it has none: zkctl logs --grep AdminServer"}
	case errors.Is(err, fs.ErrPermission):
		return hosttoken.File{}, &problem.Problem{Err: err, Do: AsRoot}
	case err != nil:
		return hosttoken.File{}, err
	}
	token, err := hosttoken.Parse(text)
	if err != nil {
		return hosttoken.File{}, &problem.Problem{Op: "read " + file, Err: err, Do: "restart the server, which writes it again"}
	}
	return token, nil
}

// Machine returns the machine of a target from an inventory, as the user that manages its server. The login happens on the
// first call. The selection must be one of [Flags.ReachHosts].
func (s Selection) Machine(ctx context.Context, t Target) (transport.Host, error) {
	if s.roots == nil {
		return nil, &problem.Problem{Op: "log in to", On: t.Name, Err: fmt.Errorf("%s belongs to another user", cmdutil.DefaultInventory),
			Do: "read it, and name it with " + s.Flag}
	}
	return s.roots.Host(ctx, *t.Server)
}

// Host returns the way to the token of a target. It is nil unless that is in an inventory, or is the server of this machine.
func (s Selection) Host(i int) *clients.Host {
	t := s.Targets[i]
	if t.Server == nil && (s.Here == nil || i != s.Own) {
		return nil
	}
	return &clients.Host{Token: func(ctx context.Context) (token hosttoken.File, via clients.Dialer, err error) {
		host, cfg := thisMachine(), s.Here
		if t.Server != nil {
			if host, err = s.Machine(ctx, t); err == nil {
				cfg, err = ReadConfig(ctx, host, install.ConfigOf(*t.Server))
			}
		}
		if err == nil {
			token, err = ReadToken(ctx, host, cfg.DataDir)
		}
		return token, route.From{Host: host}, err
	}}
}

// Asked returns the servers to ask about their clients; see [Target.Asked]. Hidden paths are asked for on the hosts, unless
// the inventory says as whom zkctl logs in, or SSH is not to be used.
func (s Selection) Asked(timeout time.Duration, admin int, login *clients.Credentials) []clients.Server {
	out := make([]clients.Server, len(s.Targets))
	for i, t := range s.Targets {
		out[i] = t.Asked(timeout, admin)
		out[i].Credentials = login
		if v := t.Server; v == nil || t.Way != nil && !v.IsApache() && len(v.Auth.Users) == 0 && !v.Auth.Kerberos.IsSet() {
			out[i].Host = s.Host(i)
		}
	}
	return out
}

// MeansThisHost reports whether [Flags.Selected] would take the servers from the zoo.cfg of this host.
func (f *Flags) MeansThisHost(env cmdutil.Environment) bool {
	file, _ := findHere(env) // Selected reports the error
	return f.Servers.Value() == nil && len(cmdutil.InventoryPaths(env, f.Inventories.Value())) == 0 && file != "" && file != cmdutil.DefaultInventory
}
