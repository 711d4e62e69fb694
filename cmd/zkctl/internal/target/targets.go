package target

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/clients"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Target is a server to ask.
type Target struct {
	Name    string      // as the inventory calls it; the address without one
	Address string      // host:port
	TLS     *tls.Config // nil: asked without TLS
	// Server is its entry in the inventory; nil with --servers.
	Server    *inventory.Server
	Inventory *inventory.Inventory // that has the entry

	Lacks error      // a file for TLS that is not on this machine; see Flags.OnHosts
	Way   *route.Way // nil: it is asked only over the network
}

// Title names the target in messages and headings.
func (t Target) Title() string {
	if t.Name == t.Address {
		return t.Address
	}
	return t.Name + " (" + t.Address + ")"
}

// Client asks the target, for at most timeout.
func (t Target) Client(timeout time.Duration) fourletter.Client {
	c := fourletter.Client{Timeout: timeout, TLS: t.TLS}
	if t.Way != nil {
		c.Via = t.Way
	}
	return c
}

// Ask sends a word to the target, from here or on its host.
func (t Target) Ask(ctx context.Context, timeout time.Duration, word string) ([]byte, error) {
	switch {
	case t.Way != nil && t.Lacks != nil:
		return t.Way.AskByConfig(ctx, t.Server.ConfigFile(), word)
	case t.Way != nil:
		return t.Way.Ask(ctx, t.TLS, t.Address, word)
	case t.Lacks != nil:
		return nil, t.Lacks
	}
	return t.Client(timeout).Ask(ctx, t.Address, word)
}

// Status returns the status of the target, by way of [Target.Ask].
func (t Target) Status(ctx context.Context, timeout time.Duration) fourletter.Status {
	return fourletter.StatusFrom(fourletter.WithPort(t.Address), func(word string) ([]byte, error) { return t.Ask(ctx, timeout, word) })
}

// MayAskOnHosts reports whether servers may be asked on their hosts. That runs a program which the inventory names, and ignores
// the flags for TLS.
func (f *Flags) MayAskOnHosts() bool {
	_, given := f.TLS.wanted()
	return f.OnHosts && f.noCommands == nil && !given
}

// parallelAsks limits the number of servers that are asked at the same time.
const parallelAsks = 64

// Each runs do for every target, several at a time.
func Each(targets []Target, do func(i int, t Target)) { parallel.Do(targets, parallelAsks, do) }

// Flags are the flags that select the servers of a command.
type Flags struct {
	Inventories cli.StringSlice
	Servers     cli.StringSlice
	Timeout     time.Duration
	TLS         TLSFlags
	OnHosts     bool // the command can ask servers on their hosts, so files for TLS may be missing here

	// Hosts returns the connection to a server's host, if the command logs in to the hosts anyway. It is nil otherwise.
	Hosts func(context.Context, inventory.Server) (transport.Host, error)

	noCommands error // why the commands for passwords in the inventory must not run; nil if they may
	namesOnly  bool  // the servers of an inventory are not asked from here

	connect func(context.Context, inventory.Server, string) (transport.Host, error) // for all logins, so that a password is typed once
}

// Flags returns the flags for a command.
func (f *Flags) Flags() []cli.Flag {
	return append([]cli.Flag{
		InventoryFlag(&f.Inventories),
		&cli.StringSliceFlag{Name: "servers", Usage: "`HOST:PORT,...` ask these servers; the default port is 2181", Destination: &f.Servers},
		&cli.DurationFlag{Name: "timeout", Usage: "`TIME` how long to wait for each answer", Value: 5 * time.Second, Destination: &f.Timeout, Action: Positive("timeout")},
	}, f.TLS.Flags()...)
}

// InventoryFlag returns the flag -i.
func InventoryFlag(to *cli.StringSlice) cli.Flag {
	return &cli.StringSliceFlag{
		Name: "inventory", Aliases: []string{"i"}, Destination: to, TakesFile: true,
		Usage: cmdutil.InventoryUsage + ", or else ./" + cmdutil.DefaultInventory + ")",
	}
}

func Positive(name string) func(*cli.Context, time.Duration) error {
	return func(_ *cli.Context, d time.Duration) error {
		if d <= 0 {
			return cmdutil.Usagef("--%s %v: must be greater than 0", name, d)
		}
		return nil
	}
}

// Targets lists the servers, and names their ensemble when an inventory does.
func (f *Flags) Targets(env cmdutil.Environment) (ensemble string, targets []Target, err error) {
	if f.Servers.Value() == nil {
		if len(cmdutil.InventoryPaths(env, f.Inventories.Value())) == 0 && !f.namesOnly { // otherwise the error is "which hosts?"
			return "", nil, cmdutil.Usagef("which servers? name an inventory with -i hosts.yaml or $%s, or servers with --servers host:2181,...", cmdutil.InventoryEnv)
		}
		return f.inventoryTargets(env)
	}
	if f.Inventories.Value() != nil {
		return "", nil, cmdutil.Usagef("--servers and -i exclude each other")
	}
	if targets, err = ParseServers(f.Servers.Value()); err != nil {
		return "", nil, err
	}
	return "", targets, f.TLS.apply(targets)
}

// splitChroot separates the addresses in connect strings, such as zk1:2181,zk2:2181/kafka, from the path at their end. The path
// may be repeated after each address.
func splitChroot(lists []string) (addresses []string, chroot string, err error) {
	for s := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		address, path, _ := strings.Cut(strings.TrimSpace(s), "/")
		if path = strings.TrimRight("/"+path, "/"); path != "" {
			if address == "" || client.CheckPath(path) != nil {
				return nil, "", cmdutil.Usagef("--servers %s: not host:port or host:port/path", s)
			}
			if chroot != "" && chroot != path {
				return nil, "", cmdutil.Usagef("--servers has the paths %s and %s; write one at the end, as in zk1:2181,zk2:2181/kafka", chroot, path)
			}
			chroot = path
		}
		addresses = append(addresses, address)
	}
	return addresses, chroot, nil
}

// chroot returns the path at the end of --servers, or "". It matters only to commands that name znodes.
func (f *Flags) chroot() string {
	_, chroot, _ := splitChroot(f.Servers.Value()) // targets reports the error
	return chroot
}

// Whole returns a znode of the command line as the servers know it. "" stays empty.
func (f *Flags) Whole(znode string) string {
	if znode == "" || f.chroot() == "" {
		return znode
	}
	return strings.TrimSuffix(f.chroot()+znode, "/")
}

// ParseServers reads host:port,... as often as it was given.
func ParseServers(lists []string) ([]Target, error) {
	addresses, _, err := splitChroot(lists)
	if err != nil {
		return nil, err
	}
	var out []Target
	seen := map[string]bool{}
	for _, s := range addresses {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		address := fourletter.WithPort(s)
		host, port, err := net.SplitHostPort(address)
		if n, e := strconv.Atoi(port); err != nil || e != nil || n < 1 || n > 65535 || host == "" || strings.ContainsAny(host, " /=") {
			return nil, cmdutil.Usagef("--servers %s: not host:port with a port of 1 to 65535", s)
		}
		if !seen[address] {
			seen[address] = true
			out = append(out, Target{Name: address, Address: address})
		}
	}
	if len(out) == 0 {
		return nil, cmdutil.Usagef("--servers names no server; write host:port,host:port")
	}
	return out, nil
}

func (f *Flags) inventoryTargets(env cmdutil.Environment) (string, []Target, error) {
	inv, servers, err := LoadServersFor(env, f.Inventories.Value())
	if err != nil {
		return "", nil, err
	}
	targets := make([]Target, len(servers))
	for i := range servers {
		s := &servers[i]
		targets[i] = Target{Name: s.Name, Server: s, Inventory: inv}
		if f.namesOnly {
			continue
		}
		targets[i].Address, targets[i].TLS, err = f.TLS.Endpoint(s)
		if errors.Is(err, fs.ErrNotExist) && s.TLS.ByZkctl() && f.MayAskOnHosts() {
			targets[i].Lacks = err
		} else if err != nil {
			return "", nil, err
		}
	}
	return servers[0].Ensemble, targets, nil
}

// LoadServers reads the inventory files, or those of the environment when there
// are none.
func LoadServers(env cmdutil.Environment, paths []string) (*inventory.Inventory, []inventory.Server, error) {
	return load(env, InventoryOptions(env), paths)
}

// LoadServersFor is LoadServers for a command that needs only the addresses of the servers, and the given sections of
// [inventory.Inventory.Need]. Other values may refer to variables that are not set.
func LoadServersFor(env cmdutil.Environment, paths []string, sections ...string) (*inventory.Inventory, []inventory.Server, error) {
	opts := InventoryOptions(env)
	opts.AllowUnset = true
	inv, servers, err := load(env, opts, paths)
	if err == nil && len(sections) > 0 {
		err = inv.Need(sections...)
	}
	return inv, servers, err
}

// HostSections returns the sections of an inventory that a command needs to find a server's files on its host, and more.
func HostSections(more ...string) []string {
	return append([]string{"ssh", "paths", "service"}, more...)
}

func load(env cmdutil.Environment, opts inventory.Options, paths []string) (*inventory.Inventory, []inventory.Server, error) {
	paths = cmdutil.InventoryPaths(env, paths)
	if len(paths) == 0 {
		return nil, nil, cmdutil.Usagef("which hosts? name an inventory with -i hosts.yaml or $%s", cmdutil.InventoryEnv)
	}
	inv, err := inventory.Load(opts, paths...)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, &problem.Problem{Err: err, Do: "correct the path, or create a new inventory with zkctl init --file FILE HOST..."}
	}
	if err != nil {
		return nil, nil, err
	}
	inv.Withhold()
	servers, err := inv.Resolve(nil)
	if err != nil {
		return nil, nil, err
	}
	if len(servers) == 0 {
		return nil, nil, errors.New("the inventory has no hosts")
	}
	return inv, servers, nil
}

func InventoryOptions(env cmdutil.Environment) inventory.Options {
	return inventory.Options{
		Stdin:     env.Stdin,
		LookupEnv: func(key string) (string, bool) { v := env.Getenv(key); return v, v != "" },
		Home:      env.Getenv("HOME"),
	}
}

// Asked returns the target with its AdminServer, unless the port of that is 0.
func (t Target) Asked(timeout time.Duration, admin int) clients.Server {
	s := clients.Server{Name: t.Name, Address: t.Address, Client: t.Client(timeout)}
	if host, _, err := net.SplitHostPort(t.Address); err == nil && admin != 0 {
		s.Admin = "http://" + net.JoinHostPort(host, strconv.Itoa(admin)) + "/commands"
		if t.Way.Tunneled() { // see Selection.Settle
			way := *t.Way
			way.OnlySSH = true // it may get a password
			s.Via = &way
		}
	}
	return s
}

// ByMachine groups the indexes of servers that share a machine.
func ByMachine(servers []inventory.Server) [][]int {
	var groups [][]int
	at := map[string]int{}
	for i, s := range servers {
		g, ok := at[s.Machine()]
		if !ok {
			g = len(groups)
			at[s.Machine()] = g
			groups = append(groups, nil)
		}
		groups[g] = append(groups[g], i)
	}
	return groups
}
