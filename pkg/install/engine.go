package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file finds out whether a host has zkctl's server or Apache's, and refuses what does not fit.

// ErrApache means that an operation is not possible with servers of Apache ZooKeeper.
var ErrApache = errors.New("it needs zkctl's own servers")

// ErrNotAdopted means that Apache ZooKeeper runs where the inventory describes a server of zkctl.
var ErrNotAdopted = errors.New("the inventory describes a server of zkctl")

// ErrOtherEngine means that a host has another engine than the inventory says. It matches [ErrOutdated].
var ErrOtherEngine = fmt.Errorf("%w", gate.ErrOutdated)

// adoptAdvice is the advice for an inventory that does not know Apache's servers.
const adoptAdvice = "zkctl adopt HOST prints an inventory with which zkctl operates and migrates Apache's servers"

// hasApache reports whether the server on a host is Apache's. zkctl's zoo.cfg decides: a migration writes it last and
// removes it first. Without that file, the host may also be new.
func hasApache(ctx context.Context, h driver.Host, v inventory.Server) (bool, error) {
	if !v.Apache.IsSet() {
		return false, nil
	}
	own, err := hostfile.Stat(ctx, h.Conn, v.ConfigFile())
	if err != nil || own != nil {
		return false, err
	}
	if v.IsApache() {
		return true, nil
	}
	files, err := datadir.List(ctx, h.Conn, datadir.Of(driver.AsApache(v)))
	if err == nil && files.Data != safety.None { // a migration leaves only a fence there, which does not count
		return true, nil
	}
	p, err := driver.Apache{Host: h, Server: v}.Process(ctx)
	return p.PID != 0, err
}

// engineOf returns the engine of a host with or without Apache's server.
func engineOf(apache bool) inventory.Engine {
	if apache {
		return inventory.EngineApache
	}
	return inventory.EngineZkctl
}

// checkEngine returns an error if the inventory has another engine for a server than its host.
func checkEngine(v inventory.Server, apache bool) error {
	if v.IsApache() == apache {
		return nil
	}
	has := "zkctl's server"
	if apache {
		has = "the server of Apache ZooKeeper"
	}
	return &problem.Problem{Err: fmt.Errorf("%w: it says engine: %s, but %s has %s", ErrOtherEngine, engineOf(!apache), v.Name, has),
		Do: fmt.Sprintf("if zkctl migrate was interrupted, repeat it; else set engine: %s for that host. Only zkctl migrate changes the server of a host", engineOf(apache))}
}

// checkEngines fails if the inventory has another engine for a server than its host. A migration does not ask,
// because it must be possible to repeat it.
func (fl *fleet) checkEngines() {
	fl.eachReached(func(m *machine, v inventory.Server) { m.fail(checkEngine(v, m.hasApache(v))) })
}

// hasApache reports whether the host has Apache's server in the place of this one.
func (m *machine) hasApache(v inventory.Server) bool {
	return v.Apache.IsSet() && askFiles(m, fmt.Sprint("engine ", v.Name, v.Engine, v.Paths), func(ctx context.Context, _ transport.Host, v inventory.Server) (bool, error) {
		return hasApache(ctx, m.on(), v)
	}, v)
}

// checkAdopted makes the pass fail with the error of [CheckAdopted].
func (m *machine) checkAdopted(v inventory.Server) {
	m.verify("adopted "+v.Name, func(ctx context.Context) error { return CheckAdopted(ctx, m.host, v) })
}

// checkApache makes the pass fail unless zkctl can stop and start Apache's server.
func (m *machine) checkApache(v inventory.Server) { m.verify("Apache "+v.Name, m.apache(v).Check) }

// stoppedApache reads the installation of Apache's server from its files.
func (m *machine) stoppedApache(v inventory.Server) oldinstall.Installation {
	return ask(m, "installation "+v.Name, func(ctx context.Context) (oldinstall.Installation, error) {
		return oldinstall.InspectStopped(ctx, m.on(), v.Apache)
	})
}

// runningApache reads the installation of Apache's server from its process.
func (m *machine) runningApache(v inventory.Server) oldinstall.Installation {
	return ask(m, "running installation "+v.Name, func(ctx context.Context) (oldinstall.Installation, error) {
		return oldinstall.Inspect(ctx, m.on(), oldinstall.Selector{Config: v.Apache.Config})
	})
}

// leads returns the signs of ZooKeeper installations on the machine.
func (m *machine) leads() []oldinstall.Lead {
	return ask(m, "leads", func(ctx context.Context) ([]oldinstall.Lead, error) { return oldinstall.Search(ctx, m.on()) })
}

// askAbout is [ask] for a function with one argument.
func askAbout[A, T any](m *machine, key string, read func(context.Context, A) (T, error), about A) T {
	return ask(m, key, func(ctx context.Context) (T, error) { return read(ctx, about) })
}

// admitEngines returns an error if a job cannot work with the servers that the hosts have.
func (fl *fleet) admitEngines(ctx context.Context, j intent) error {
	if j.migrates || !slices.ContainsFunc(fl.servers, func(v inventory.Server) bool { return v.Apache.IsSet() }) {
		return nil
	}
	if err := fl.decide(ctx, fl.checkEngines); err != nil || j.withApache {
		return err
	}
	return RefuseApache("this operation", fl.servers)
}

// RefuseApache returns an error that matches [ErrApache] if one of the servers is Apache's. op names the operation.
func RefuseApache(op string, servers []inventory.Server) error {
	var names []string
	for _, v := range servers {
		if v.IsApache() {
			names = append(names, v.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return &problem.Problem{Err: fmt.Errorf("%s is not possible: %w, and Apache ZooKeeper runs on %s", op, ErrApache, strings.Join(names, ", ")),
		Do: "zkctl migrate replaces Apache's servers with zkctl's while the ensemble serves"}
}

// CheckAdopted returns an error that matches [ErrNotAdopted] if Apache ZooKeeper has the client port of a server of zkctl.
func CheckAdopted(ctx context.Context, host transport.Host, v inventory.Server) error {
	if v.IsApache() {
		return nil
	}
	port, _ := v.ClientPort()
	listeners, err := Listeners(ctx, host, []int{port})
	for _, l := range listeners {
		if l.Port != port || !strings.Contains(l.Command, " org.apache.zookeeper.server.") {
			continue
		}
		do := adoptAdvice
		if v.Apache.IsSet() {
			do = fmt.Sprintf("stop process %d on that host, and find out what has started it", l.PID)
		}
		return &problem.Problem{Err: fmt.Errorf("%w, but Apache ZooKeeper has port %d of %s", ErrNotAdopted, port, v.Name), Do: do}
	}
	return err
}

// ConfigOf returns the configuration file of the engine that a server has.
func ConfigOf(v inventory.Server) string {
	if v.IsApache() {
		return v.Apache.Config
	}
	return v.ConfigFile()
}

// ApachePID returns the process id of the server that v.Apache describes, or 0 if it does not run.
func ApachePID(ctx context.Context, host transport.Host, v inventory.Server) (int, error) {
	p, err := driver.Apache{Host: driver.Host{Conn: host}, Server: v}.Process(ctx)
	return p.PID, err
}
