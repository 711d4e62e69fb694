package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/hostrun"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// readerOptions are the flags of the commands that only read files of the servers: those of an inventory, or the one
// server of this machine.
type readerOptions struct {
	hostrun.Options
	config string
}

func (o *readerOptions) flags() []cli.Flag {
	path := o.Env.OwnZooCfg()
	return append(readingFlags(&o.Options), &cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "`FILE` zoo.cfg of this host", Value: path, DefaultText: "$ZOOCFGDIR/$ZOOCFG", Destination: &o.config})
}

// servers returns the servers to read. own means that there is no inventory: it is the server of this machine.
func (o *readerOptions) servers(c *cli.Context) (servers []inventory.Server, own bool, err error) {
	if c.IsSet("config") && c.IsSet("inventory") {
		return nil, false, cmdutil.Usagef("--config and -i exclude each other")
	}
	if _, err := os.Stat(o.config); errors.Is(err, fs.ErrNotExist) || len(o.OnlyHosts()) > 0 { // the server of this machine comes first
		if err := cmdutil.UseDefaultInventory(o.Env, &o.Inventories); err != nil {
			return nil, false, err
		}
	}
	if !c.IsSet("config") && len(cmdutil.InventoryPaths(o.Env, o.Inventories.Value())) > 0 {
		_, servers, err := target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections()...)
		if err == nil {
			servers, err = chosenServers(servers, o.OnlyHosts())
		}
		return servers, false, err
	}
	if len(o.OnlyHosts()) > 0 {
		return nil, false, cmdutil.Usagef("--only needs an inventory: -i hosts.yaml")
	}
	v, err := ownServer(o.config)
	if errors.Is(err, fs.ErrNotExist) && !c.IsSet("config") {
		return nil, false, cmdutil.Usagef("which servers? name an inventory with -i hosts.yaml or $%s, or the zoo.cfg of this machine's server with --config", cmdutil.InventoryEnv)
	}
	return []inventory.Server{v}, true, err
}

// ownServer describes the server of this machine that uses a zoo.cfg.
func ownServer(file string) (inventory.Server, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return inventory.Server{}, err
	}
	cfg, _, err := config.Load(file)
	if cfg == nil || cfg.DataDir == "" { // other faults do not matter here
		return inventory.Server{}, target.UnreadConfig(err, "name the server's zoo.cfg with --config")
	}
	_, _ = cfg.ReadMyID() // without it, the server has no id
	v := install.Here(filepath.Dir(file))
	v.Connection, v.ID = inventory.ConnectLocal, int(cfg.MyID)
	v.Paths.ConfDir, v.Paths.DataDir, v.Paths.DataLogDir = filepath.Dir(file), cfg.DataDir, cfg.DataLogDir
	if v.Name == "" {
		v.Name, _ = os.Hostname()
	}
	return v, nil
}

// readers are connections to the machines of some servers.
type readers struct {
	servers []inventory.Server
	hosts   []transport.Host // by server
	errs    []error          // by server: why there is no connection
	clocks  []clock          // by server
	zones   []*time.Location // by server: of times without a zone in its log
	dialer  *transport.Dialer
	console *ui.Console
	connect install.Connect
	mu      sync.Mutex       // for hosts, errs and trying, see keep
	trying  map[string]bool  // machines to which reconnect tries to connect
	used    []transport.Host // by server: the connection of the last call of each
	said    []string         // by server: the last error that keep reported
}

// A clock is the difference between a host's clock and this machine's.
type clock struct{ ahead, precision time.Duration }

// differs reports whether the difference is large enough to matter, and certain.
func (c clock) differs() bool { return c.ahead.Abs() > c.precision+50*time.Millisecond }

// here converts a time of the host to this machine's clock.
func (c clock) here(t time.Time) time.Time {
	if c.differs() {
		return t.Add(-c.ahead)
	}
	return t
}

// connect connects to all machines. It fails only if none can be reached.
func (o *readerOptions) connect(ctx context.Context, servers []inventory.Server) (*readers, error) {
	n := len(servers)
	r := &readers{servers: servers, hosts: make([]transport.Host, n), errs: make([]error, n), clocks: make([]clock, n), zones: make([]*time.Location, n), console: ui.NewConsole(o.Env, o.Output)}
	r.dialer = o.Dialer(r.console, nil)
	r.connect = install.Connector{Dialer: r.dialer, Prompter: r.console.Prompter(o.OnePassword)}.Connect
	parallel.Do(target.ByMachine(servers), len(servers), func(_ int, group []int) {
		host, err := r.connect(ctx, servers[group[0]], servers[group[0]].Name)
		var facts transport.Facts
		if err == nil && servers[group[0]].Connection != inventory.ConnectLocal {
			facts, err = host.Facts(ctx)
		}
		for _, i := range group {
			r.hosts[i], r.errs[i], r.clocks[i] = host, err, clock{facts.ClockAhead, facts.ClockError}
		}
	})
	if ctx.Err() != nil {
		r.Close()
		return nil, context.Cause(ctx)
	}
	if !slices.Contains(r.errs, nil) {
		r.Close()
		return nil, errors.Join(r.errs...)
	}
	return r, nil
}

// Close closes the connections.
func (r *readers) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, group := range target.ByMachine(r.servers) {
		if host := r.hosts[group[0]]; host != nil {
			_ = host.Close() // nothing was changed
		}
	}
	_ = r.console.Close() // likewise
	r.dialer.Close()
}

// each reads from all servers that are connected, at the same time. It returns an error or nil for each server.
func (r *readers) each(read func(i int, host transport.Host, v inventory.Server) error) []error {
	r.mu.Lock()
	errs, hosts := slices.Clone(r.errs), slices.Clone(r.hosts)
	r.used = hosts
	r.mu.Unlock()
	var wg sync.WaitGroup
	for i, v := range r.servers {
		if errs[i] == nil {
			wg.Go(func() { errs[i] = read(i, hosts[i], v) })
		}
	}
	wg.Wait()
	return errs
}

// reconnectPause is the time between two attempts to reach a host again.
const reconnectPause = 5 * time.Second

// keep is for commands that go on with -f. It reports new errors of a call of each to w, and connects again to hosts whose
// connection is lost, as when they boot.
func (r *readers) keep(ctx context.Context, w io.Writer, errs []error) {
	if r.said == nil {
		r.said, r.trying = make([]string, len(r.servers)), make(map[string]bool)
	}
	for _, group := range target.ByMachine(r.servers) {
		for _, i := range group {
			text := ""
			if errs[i] != nil {
				text = errs[i].Error()
			}
			if err := errs[i]; err != nil && r.said[i] == "" {
				if errors.Is(err, transport.ErrConnectionLost) {
					err = errors.New(text) // without the advice to run the command again
				}
				cmdutil.PrintError(ctx, w, err)
			} else if text == "" && r.said[i] != "" {
				fmt.Fprintf(w, "zkctl: %s can be read again\n", r.servers[i].Name)
			}
			r.said[i] = text
		}
		r.mu.Lock()
		machine, err := r.servers[group[0]].Machine(), errs[group[0]]
		lost := errors.Is(err, transport.ErrConnectionLost) || r.errs[group[0]] != nil && !route.Denied(err)
		if lost && !r.trying[machine] && r.used[group[0]] == r.hosts[group[0]] { // else it has connected again meanwhile
			for _, i := range group {
				r.errs[i] = err
			}
			r.trying[machine] = true
			go r.reconnect(ctx, group)
		}
		r.mu.Unlock()
	}
}

// reconnect connects to the machine of some servers as soon as that is possible.
func (r *readers) reconnect(ctx context.Context, group []int) {
	v := r.servers[group[0]]
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(reconnectPause):
		}
		host, err := r.connect(ctx, v, v.Name)
		if err != nil {
			continue
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if old := r.hosts[group[0]]; old != nil {
			_ = old.Close() // it is lost
		}
		for _, i := range group {
			r.hosts[i], r.errs[i] = host, nil
		}
		r.trying[v.Machine()] = false
		return
	}
}

// clockNotes describes clocks that differ from this machine's.
func (r *readers) clockNotes() []string {
	var out []string
	for _, group := range target.ByMachine(r.servers) {
		c := r.clocks[group[0]]
		if !c.differs() {
			continue
		}
		how := "ahead of"
		if c.ahead < 0 {
			how = "behind"
		}
		names := lists.Map(group, func(i int) string { return r.servers[i].Name })
		out = append(out, fmt.Sprintf("the clock of %s is %v %s this machine's; its times are corrected by that", strings.Join(names, ", "), c.ahead.Abs().Round(10*time.Millisecond), how))
	}
	return out
}

// readingFlags returns those flags for hosts that apply if nothing is changed.
func readingFlags(o *hostrun.Options) []cli.Flag {
	return without(o.Flags(), "parallel", "timeout", "break-lock", "verbose")
}

func without(flags []cli.Flag, names ...string) []cli.Flag {
	return slices.DeleteFunc(flags, func(f cli.Flag) bool { return slices.Contains(names, f.Names()[0]) })
}
