package main

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// defaultInventory is the inventory that zkctl init creates. Commands that only read use it without -i.
const defaultInventory = "hosts.yaml"

// installedConfig is the zoo.cfg of a server that zkctl installed with the default paths.
const installedConfig = "/etc/zkctl/zoo.cfg"

// selection is the choice of a command's servers.
type selection struct {
	ensemble string // its name in the inventory
	targets  []target
	flag     string         // the flag that selects the same servers, such as "-i hosts.yaml"
	here     *config.Config // the zoo.cfg of a server on this host, if it selected the servers
	own      int            // the index of that server
}

// selected returns the servers to ask. Without flags these are those of hosts.yaml in the current directory, or else
// those in the zoo.cfg of this host.
func (f *targetFlags) selected(env environment) (selection, error) {
	paths := inventoryPaths(env, f.inventories.Value())
	if f.servers.Value() == nil && len(paths) == 0 {
		switch file, err := findHere(env); {
		case err != nil:
			return selection{}, err
		case file == defaultInventory:
			paths = []string{file}
			if err := f.inventories.Set(file); err != nil {
				return selection{}, err
			}
		case file != "":
			return f.configured(file)
		}
	}
	name, targets, err := f.targets(env)
	s := selection{ensemble: name, targets: targets, own: -1}
	if f.servers.Value() != nil {
		var addresses []string
		for _, t := range targets {
			addresses = append(addresses, t.address)
		}
		s.flag = "--servers " + quote.Word(strings.Join(addresses, ","))
		return s, err
	}
	s.flag = inventoryArgs(paths)
	return s, err
}

// inventoryArgs returns the flags that name these inventory files.
func inventoryArgs(paths []string) string {
	var words []string
	for _, path := range paths {
		words = append(words, "-i", path)
	}
	return shellWords(words)
}

// findHere returns the name of the default inventory or of this host's zoo.cfg, or "" if neither exists.
func findHere(env environment) (string, error) {
	cfg, named := env.zooCfg()
	for _, file := range []string{defaultInventory, cfg, installedConfig} {
		_, err := os.Stat(file)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || named && file == cfg {
			return "", unreadConfig(err, "")
		}
	}
	return "", nil
}

// asRoot is the remedy if a user may not read or change the files of a server.
const asRoot = "the same command with sudo, or as the account that the server runs as"

// unreadConfig returns the error for a zoo.cfg that could not be read, with a remedy. If the user may not read it, that is
// sudo.
func unreadConfig(err error, do string) error {
	if errors.Is(err, fs.ErrPermission) {
		do = asRoot
	}
	return &problem.Problem{Op: "read the configuration", Err: err, Do: do}
}

// configured returns the servers in a zoo.cfg on this host. If the other members' client ports are not in it, they are
// assumed to be the same as here.
func (f *targetFlags) configured(file string) (selection, error) {
	cfg, _, err := config.Load(file)
	if cfg == nil {
		return selection{}, unreadConfig(err, "fix "+file)
	}
	if err := findClientPort(cfg); err != nil && len(cfg.Servers) == 0 {
		return selection{}, faulty("find the port for clients", err)
	}
	own, err := f.tls.local(cfg)
	if err != nil {
		return selection{}, err
	}
	s := selection{here: cfg, own: -1, flag: "--servers " + quote.Word(own.address)}
	for _, m := range cfg.Servers {
		if s.own < 0 && (m.ID == cfg.MyID || cfg.MyID == 0 && isHere(m)) {
			s.own = len(s.targets)
			s.targets = append(s.targets, own)
			continue
		}
		address := net.JoinHostPort(m.Addresses[0].Host, strconv.Itoa(cmp.Or(m.ClientPort, cfg.ClientPort, cfg.SecureClientPort)))
		if address != own.address { // else it is another server on this host, and its port is not known
			s.targets = append(s.targets, target{name: address, address: address, tls: own.tls})
		}
	}
	if s.own < 0 {
		s.own, s.targets = len(s.targets), append(s.targets, own)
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
