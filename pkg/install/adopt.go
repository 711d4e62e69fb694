package install

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/adopt"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// AdoptOptions configure [Adopt].
type AdoptOptions struct {
	// Hosts has a host on which a server runs, and then any members that SSH reaches by other addresses than those in the
	// member list.
	Hosts     []transport.Target
	Local     bool   // the first host is this machine, which is used without SSH
	Config    string // the configuration file of a server; needed if the first host has several ensembles
	Connector Connector
	Reporter  Reporter // may be nil
}

// Adopted is the inventory of an ensemble of Apache ZooKeeper.
type Adopted struct {
	Inventory string   `json:"inventory"` // YAML
	Warnings  []string `json:"warnings"`

	// Files has the certificates that the inventory names, by their paths below the home directory.
	Files map[string][]byte `json:"-"`
}

// Adopt finds the members of an ensemble of Apache ZooKeeper, and writes its inventory. It changes nothing on the hosts. If
// the inventory needs corrections, it is returned with an error that lists them.
func Adopt(ctx context.Context, opts AdoptOptions) (Adopted, error) {
	if len(opts.Hosts) == 0 {
		return Adopted{}, errors.New("adopt: no host is given")
	}
	events := senderTo(opts.Reporter)
	var open []transport.Host
	defer func() {
		for _, h := range open {
			_ = h.Close() // it was only read
		}
	}()
	search := adopt.Options{Config: opts.Config, Connect: func(ctx context.Context, l adopt.Login) (adopt.Machine, error) {
		host := opts.Connector.Dialer.Local(transport.Target{Name: l.Name}, opts.Connector.Prompter)
		if !l.Local {
			defer events.Quietly(PhaseConnect, l.Name, "connect")()
			var err error
			if host, err = opts.Connector.Dialer.Dial(ctx, l.Target); err != nil {
				return nil, err
			}
		}
		open = append(open, host)
		facts, err := host.Facts(ctx)
		if err != nil {
			return nil, err
		}
		root, err := host.Root(ctx)
		for _, refusal := range []error{transport.ErrSudoMissing, transport.ErrSudoDenied, transport.ErrSudoPassword, transport.ErrNotAnswered} {
			if errors.Is(err, refusal) {
				return adoptedMachine{driver.Host{Conn: host, Facts: facts}, events, err}, nil
			}
		}
		return adoptedMachine{driver.Host{Conn: root, Facts: facts}, events, nil}, err
	}}
	for i, t := range opts.Hosts {
		t.Name = t.Address
		search.Hosts = append(search.Hosts, adopt.Login{Target: t, Local: opts.Local && i == 0})
	}
	ensemble, err := adopt.Discover(ctx, search)
	if err != nil {
		return Adopted{}, err
	}
	text, warnings := ensemble.Inventory()
	a := Adopted{Inventory: text, Warnings: append([]string{}, warnings...), Files: ensemble.Files}
	if _, err := inventory.Parse(inventory.Options{Home: "/"}, inventory.Source{Name: "inventory", Dir: "/", Text: []byte(text)}); err != nil {
		return a, &problem.Problem{Op: "check the new inventory", Err: err, Do: "correct these lines, and run zkctl inventory check"}
	}
	return a, nil
}

// adoptedMachine implements [adopt.Machine]. Its facts are those of the login user.
type adoptedMachine struct {
	host   driver.Host
	events *spec.Sender
	noRoot error // why sudo does not work; nil if it does
}

func (m adoptedMachine) Home() string {
	if m.noRoot == nil {
		return ""
	}
	return m.host.Facts.Home
}

// needsRoot reports whether the login user cannot replace a server.
func (m adoptedMachine) needsRoot(in discover.Installation) bool {
	return in.User != m.host.Facts.User || in.Unit != "" || in.InitScript != "" || len(in.Starters)+len(in.Cleanups) > 0
}

func (m adoptedMachine) Account() (hostname, user string) {
	return m.host.Facts.Hostname, m.host.Facts.User
}

func (m adoptedMachine) Running(ctx context.Context) ([]discover.Installation, error) {
	name := m.host.Conn.Name()
	end := m.events.Quietly(PhaseConnect, name, "look for Apache ZooKeeper")
	all, err := discover.InspectAll(ctx, m.host)
	end()
	if err == nil && m.noRoot != nil {
		if all = slices.DeleteFunc(all, m.needsRoot); len(all) == 0 {
			return nil, m.noRoot
		}
	}
	for _, in := range all {
		if in.ConfigFile != "" {
			m.events.Note(PhaseConnect, name, fmt.Sprintf("Apache ZooKeeper %s runs with %s (process %d)", in.Version, in.ConfigFile, in.PID))
		}
	}
	return all, err
}

func (m adoptedMachine) Stopped(ctx context.Context, like inventory.Apache) (discover.Installation, error) {
	return discover.InspectStopped(ctx, m.host, like)
}

func (m adoptedMachine) Resolve(ctx context.Context, name string) (string, error) {
	return discover.Resolve(ctx, m.host, name)
}
