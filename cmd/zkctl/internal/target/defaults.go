package target

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Selection is the choice of a command's servers.
type Selection struct {
	Ensemble string // its name in the inventory
	Targets  []Target
	Flag     string         // the flag that selects the same servers, such as "-i hosts.yaml"
	Here     *config.Config // the zoo.cfg of a server on this host, if it selected the servers
	Own      int            // the index of that server

	noCommands error         // see Flags
	logins     *route.Logins // see Flags.Reach; may be nil
	roots      *route.Logins // see Flags.ReachHosts; may be nil
}

// Selected returns the servers to ask. Without flags these are those of hosts.yaml in the current directory, or else
// those in the zoo.cfg of this host.
func (f *Flags) Selected(env cmdutil.Environment) (Selection, error) {
	paths := cmdutil.InventoryPaths(env, f.Inventories.Value())
	if f.Servers.Value() == nil && len(paths) == 0 {
		switch file, err := findHere(env); {
		case err != nil:
			return Selection{}, err
		case file == cmdutil.DefaultInventory:
			paths, f.noCommands = []string{file}, cmp.Or(f.noCommands, distrust(file))
			if err := f.Inventories.Set(file); err != nil {
				return Selection{}, err
			}
		case file != "":
			return f.configured(file)
		}
	}
	name, targets, err := f.Targets(env)
	s := Selection{Ensemble: name, Targets: targets, Own: -1, noCommands: f.noCommands}
	if f.Servers.Value() != nil {
		addresses := lists.Map(targets, func(t Target) string { return t.Address })
		s.Flag = "--servers " + shellquote.Word(strings.Join(addresses, ","))
		return s, err
	}
	s.Flag = InventoryArgs(paths)
	if err == nil && targets[0].Inventory.Mixed() != nil {
		fmt.Fprintf(env.Stderr, "warning: %s\n", targets[0].Inventory.Mixed())
	}
	return s, err
}

// InventoryArgs returns the flags that name these inventory files.
func InventoryArgs(paths []string) string {
	var words []string
	for _, path := range paths {
		words = append(words, "-i", path)
	}
	return cmdutil.ShellWords(words)
}

// findHere returns the name of the default inventory or of this host's zoo.cfg, or "" if neither exists.
func findHere(env cmdutil.Environment) (string, error) {
	cfg, named := env.ZooCfg()
	for _, file := range []string{cmdutil.DefaultInventory, cfg, cmdutil.InstalledConfig} {
		_, err := os.Stat(file)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || named && file == cfg {
			return "", UnreadConfig(err, "")
		}
	}
	return "", nil
}

// AsRoot is the remedy if a user may not read or change the files of a server.
const AsRoot = "the same command with sudo, or as the account that the server runs as"

// UnreadConfig returns the error for a zoo.cfg that could not be read, with a remedy. If the user may not read it, that is
// sudo.
func UnreadConfig(err error, do string) error {
	if errors.Is(err, fs.ErrPermission) {
		do = AsRoot
	}
	return &problem.Problem{Op: "read the configuration", Err: err, Do: do}
}

// configured returns the servers in a zoo.cfg on this host. It leaves out those whose client ports are unknown.
func (f *Flags) configured(file string) (Selection, error) {
	cfg, _, err := config.Load(file)
	if cfg == nil {
		return Selection{}, UnreadConfig(err, "fix "+file)
	}
	if err := cmdutil.FindClientPort(cfg); err != nil && len(cfg.Servers) == 0 {
		return Selection{}, cmdutil.Faulty("find the port for clients", err)
	}
	own, err := f.TLS.Local(cfg)
	if err != nil {
		return Selection{}, err
	}
	s := Selection{Here: cfg, Own: -1, Flag: "--servers " + shellquote.Word(own.Address)}
	book, like := clientaddr.Read(file), clientaddr.Endpoint{Port: cmp.Or(cfg.ClientPort, cfg.SecureClientPort)}
	if like.TLS = own.TLS != nil; like.TLS {
		like.Port = cmp.Or(cfg.SecureClientPort, cfg.ClientPort)
	}
	for _, m := range cfg.Servers {
		if s.Own < 0 && (m.ID == cfg.MyID || cfg.MyID == 0 && isHere(m)) {
			s.Own = len(s.Targets)
			s.Targets = append(s.Targets, own)
			continue
		}
		if at := book.Find(m, cfg.Servers, like); at.Port != 0 && at.String() != own.Address {
			s.Targets = append(s.Targets, Target{Name: at.String(), Address: at.String(), TLS: own.TLS})
		}
	}
	if s.Own < 0 {
		s.Own, s.Targets = len(s.Targets), append(s.Targets, own)
	}
	return s, nil
}

// isHere reports whether a member of an ensemble has an address of this host. It is used if the host has lost its myid.
func isHere(m config.Server) bool {
	name, _ := os.Hostname()
	addresses, _ := net.InterfaceAddrs() // without them, only the name counts
	return slices.ContainsFunc(m.Addresses, func(a config.Address) bool {
		ip := net.ParseIP(a.Host)
		return a.Host == name || ip != nil && !ip.IsLoopback() && slices.ContainsFunc(addresses, func(local net.Addr) bool {
			n, ok := local.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}
