package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// historyFlags say how the hosts are reached for their history.
type historyFlags struct {
	acceptNew, onePassword bool
	binary                 string
}

func (f *historyFlags) flags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Category: cmdutil.FlagGroupPast, Name: "accept-new-host-keys", Usage: "record unknown SSH host keys; refuse changed ones", Destination: &f.acceptNew},
		&cli.BoolFlag{Category: cmdutil.FlagGroupPast, Name: "same-password", Usage: "use a password typed once for all hosts", Destination: &f.onePassword},
		&cli.StringFlag{Category: cmdutil.FlagGroupPast, Name: "binary", Usage: "`FILE` zkctl to use on the hosts (default this one)", Destination: &f.binary, TakesFile: true},
	}
}

// A history is the [command.History] of the ensemble that flags select: the hosts of an inventory, or without one the
// files of the server on this host.
type history struct {
	historyFlags
	env     cmdutil.Environment
	clients *target.ClientFlags
	// check refuses the flags that do not apply to the files of this host, or to an inventory. It may be nil.
	check func(here bool) error

	chosen  *target.Selection // nil until the history is used
	session *hostrun.Session  // nil for the files on this host
	hosts   *install.Past
}

func (f *historyFlags) of(env cmdutil.Environment, clients *target.ClientFlags) *history {
	return &history{historyFlags: *f, env: env, clients: clients}
}

// Source implements [command.History].
func (h *history) Source() past.Source { return h }

// Flags implements [command.History].
func (h *history) Flags() []string { return h.clients.Repeat(h.env) }

// Close implements [command.History].
func (h *history) Close() error {
	if h.session == nil {
		return nil
	}
	return h.session.Close()
}

func (h *history) open(ctx context.Context) error {
	if h.chosen != nil {
		return nil
	}
	chosen, err := h.clients.Targets.WithHosts(h.env)
	if err == nil && h.check != nil {
		err = h.check(chosen.Here != nil)
	}
	if err == nil && chosen.Here == nil {
		o := &hostrun.Options{Env: h.env, Inventories: h.clients.Targets.Inventories, AcceptNew: h.acceptNew, OnePassword: h.onePassword, Binary: h.binary}
		h.session, h.hosts, err = o.OpenPast(ctx)
	}
	if err == nil {
		h.chosen = &chosen
	}
	return err
}

// Hosts implements [past.Source].
func (h *history) Hosts(ctx context.Context) ([]past.Host, error) {
	if err := h.open(ctx); err != nil {
		return nil, err
	}
	if h.hosts != nil {
		return h.hosts.Hosts(ctx)
	}
	cfg, own := h.chosen.Here, h.chosen.Targets[h.chosen.Own]
	dirs := slices.Compact([]string{cfg.DataDir, cfg.DataLogDir})
	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); errors.Is(err, fs.ErrPermission) {
			return nil, &problem.Problem{Op: "read the history", Err: err, Do: target.AsRoot}
		}
	}
	target.YieldMemory() // the subtree is replayed beside the server
	st := own.Client(h.clients.Targets.Timeout).Status(ctx, own.Address)
	return []past.Host{{
		Name: "this host", Serving: st.State == fourletter.Serving && !st.ReadOnly, Applied: past.Zxid(st.Zxid),
		Stream: func(ctx context.Context, request []byte, w io.Writer) error {
			return past.Send(ctx, w, request, dirs...)
		},
	}}, nil
}

// Clients implements [command.History].
func (h *history) Clients(ctx context.Context) (func(past.Zxid) command.Origin, error) {
	known, servers := map[int64]install.SessionClient{}, map[byte]string{}
	switch err := h.open(ctx); {
	case err != nil:
		return nil, err
	case h.hosts != nil:
		known = h.hosts.Clients(ctx)
		for _, v := range h.session.Servers() {
			servers[byte(v.ID)] = v.Name
		}
		if all := h.session.Servers(); len(all) == 1 {
			servers[0] = all[0].Name // a standalone server needs no id
		}
	default:
		asked := lists.Map(h.chosen.Targets, func(t target.Target) clients.Server { return t.Asked(h.clients.Targets.Timeout, 0) })
		connected, _ := clients.Clients(ctx, asked) // servers may be down, or hide them
		for _, c := range connected {
			known[int64(c.Session.ID)] = install.SessionClient{Address: c.Address}
		}
		for _, m := range h.chosen.Here.Servers {
			servers[byte(m.ID)] = "server." + strconv.FormatInt(m.ID, 10)
		}
	}
	return func(session past.Zxid) command.Origin {
		c := known[int64(session)]
		return command.Origin{Address: c.Address, Login: c.Login, Server: servers[byte(uint64(session)>>56)]} // its first byte is the id
	}, nil
}

// FetchBackup returns a file on this machine for the value of --backup.
func (h *history) FetchBackup(ctx context.Context, name string) (file string, remove func(), err error) {
	if hostrun.IsOnHost(name) {
		if _, err := h.clients.Targets.WithHosts(h.env); err != nil { // it finds the default inventory
			return "", nil, err
		}
	}
	o := &hostrun.Options{Env: h.env, Inventories: h.clients.Targets.Inventories, AcceptNew: h.acceptNew, OnePassword: h.onePassword}
	return o.FetchBackup(ctx, name)
}
