package observe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// adminIn returns the settings of a server's AdminServer. The address is one at which it answers on its host.
func adminIn(cfg *config.Config) config.Admin {
	a := cfg.Admin
	if a.Address == "" || net.ParseIP(a.Address).IsUnspecified() {
		a.Address = "127.0.0.1"
	}
	return a
}

// errNoAdmin means that a server has no AdminServer.
var errNoAdmin = errors.New("its AdminServer is turned off")

// findAdmin is adminIn for a server without a token. It returns an error if the server does not listen on
// the port itself: several servers on a host have the same default port, and only one of them gets it.
func findAdmin(ctx context.Context, host transport.Host, v inventory.Server) (config.Admin, error) {
	cfg, err := target.ReadConfig(ctx, host, install.ConfigOf(v))
	if err != nil {
		return config.Admin{}, err
	}
	a := adminIn(cfg)
	if !a.Enabled {
		return a, errNoAdmin
	}
	listeners, err := install.Listeners(ctx, host, []int{a.Port})
	if err != nil {
		return a, err
	}
	holder, pid := "nothing", 0
	if v.IsApache() {
		if pid, err = install.ApachePID(ctx, host, v); err != nil {
			return a, err
		}
	}
	for _, l := range listeners {
		if slices.Contains(strings.Fields(l.Command), v.ConfigFile()) || pid != 0 && l.PID == pid {
			return a, nil
		}
		if holder = "a process of another user"; l.PID != 0 {
			holder = fmt.Sprintf("process %d", l.PID)
		}
	}
	return a, fmt.Errorf("it does not run: %s listens on its port %d (admin.serverPort)", holder, a.Port)
}

// askOnHosts asks the servers whose whitelist hides a word once more: their AdminServers, from their own hosts. By default
// they answer only there. ask gets the servers, and returns those that did not answer. The result is what remains missing.
func (o *usageOptions) askOnHosts(ctx context.Context, word string, missing []clients.Missing, ask func([]clients.Server) []clients.Missing) []clients.Missing {
	var left []clients.Missing
	var hiding []target.Target
	for _, m := range missing {
		if t := lists.First(o.asked, func(t target.Target) bool { return t.Name == m.Server }); t.Server != nil && o.admin == 0 && errors.Is(m.Err, fourletter.ErrNotWhitelisted) {
			hiding = append(hiding, t)
		} else {
			left = append(left, m)
		}
	}
	if len(hiding) == 0 {
		return left
	}
	fail := func(t target.Target, err error) {
		left = append(left, clients.Missing{Server: t.Name, Err: &problem.Problem{
			Op: "ask the AdminServer for " + word + ", which is not in the whitelist of", On: t.Name, Err: err, Do: t.Allow(word),
		}})
	}
	found, errs := o.adminsOf(ctx, hiding)
	var reached []clients.Server
	for i, err := range errs {
		if err != nil {
			fail(hiding[i], err)
		} else {
			reached = append(reached, found[i].Server)
		}
	}
	for _, m := range ask(reached) {
		fail(lists.First(hiding, func(t target.Target) bool { return t.Name == m.Server }), m.Err)
	}
	return left
}

// An adminWay is a server with the way to its AdminServer.
type adminWay struct {
	clients.Server
	noToken error // why it has none; nil if none was looked for
}

// authorization returns the proof for a command that acts on the server.
func (a adminWay) authorization() (string, error) {
	header, err := a.Authorization()
	if errors.Is(err, clients.ErrNoLogin) && a.noToken != nil {
		return "", &problem.Problem{Op: "read the token of", On: a.Name, Err: a.noToken, Do: "name a super user with --auth-file"}
	}
	return header, err
}

// adminsOf is [usageOptions.adminOf] for several servers.
func (o *usageOptions) adminsOf(ctx context.Context, targets []target.Target) ([]adminWay, []error) {
	errs := make([]error, len(targets))
	return parallel.Map(targets, func(i int, t target.Target) (a adminWay) {
		a, errs[i] = o.adminOf(ctx, t.Name)
		return a
	}), errs
}

// adminOf returns the way to the AdminServer of one of the servers that are asked. That is --admin-port if there is a login for
// it, or else the server's host with its token. Without a token, the login remains.
func (o *usageOptions) adminOf(ctx context.Context, name string) (adminWay, error) {
	i := slices.IndexFunc(o.asked, func(t target.Target) bool { return t.Name == name })
	t, a, onHost := o.asked[i], adminWay{Server: o.reached[i]}, o.chosen.Host(i)
	if o.admin != 0 {
		if _, err := a.Authorization(); err == nil || onHost == nil {
			return a, nil
		}
	}
	if onHost == nil {
		return a, &problem.Problem{Err: errors.New("it is on another host"), Do: "name an inventory with -i hosts.yaml, or run the command with sudo on that host"}
	}
	operator, err := a.AsOperator(ctx, onHost)
	switch a.noToken = err; {
	case err == nil:
		return adminWay{Server: operator}, nil
	case o.admin != 0:
		return a, nil
	case t.Server == nil:
		return a, &problem.Problem{Op: "read its token", Err: err, Do: "name a super user with --auth-file, and the AdminServer with --admin-port"}
	}
	host, err := o.chosen.Machine(ctx, t)
	if err != nil {
		return a, err
	}
	found, err := findAdmin(ctx, host, *t.Server)
	if err != nil && errors.Is(a.noToken, fs.ErrPermission) { // this account cannot see the server's process either
		return a, &problem.Problem{Op: "read its token", Err: a.noToken}
	}
	scheme := "http://"
	if found.ForceHTTPS {
		scheme = "https://"
	}
	a.Admin, a.Via = scheme+net.JoinHostPort(found.Address, strconv.Itoa(found.Port))+found.CommandURL, route.From{Host: host}
	return a, err
}
