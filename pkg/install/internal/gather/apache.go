package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/disable"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// ErrApache means that an operation is not possible with servers of Apache ZooKeeper.
var ErrApache = errors.New("it needs zkctl's own servers")

// ErrNotAdopted means that Apache ZooKeeper runs where the inventory describes a server of zkctl.
var ErrNotAdopted = errors.New("the inventory describes a server of zkctl")

// ErrOtherEngine means that a host has another engine than the inventory says. It matches [gate.ErrOutdated].
var ErrOtherEngine = fmt.Errorf("%w", gate.ErrOutdated)

// AdoptAdvice is the advice for an inventory that does not know Apache's servers.
const AdoptAdvice = "zkctl adopt HOST prints an inventory with which zkctl operates and migrates Apache's servers"

// HasApache reports whether the server on a host is Apache's. zkctl's zoo.cfg decides: a migration writes it last and
// removes it first. Without that file, the host may also be new.
func HasApache(ctx context.Context, h driver.Host, v inventory.Server) (bool, error) {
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

// checkEngine returns an error if the inventory has another engine for a server than its host.
func checkEngine(v inventory.Server, apache bool) error {
	if v.IsApache() == apache {
		return nil
	}
	has := "zkctl's server"
	if apache {
		has = "the server of Apache ZooKeeper"
	}
	return &problem.Problem{Err: fmt.Errorf("%w: it says engine: %s, but %s has %s", ErrOtherEngine, spec.EngineOf(!apache), v.Name, has),
		Do: fmt.Sprintf("if zkctl migrate was interrupted, repeat it. If it was not, or if migrate asks for this command first, "+
			"set engine: %s for that host. Only zkctl migrate changes the server of a host", spec.EngineOf(apache))}
}

// HasApache reports whether the host has Apache's server in the place of this one.
func (m *Machine) HasApache(v inventory.Server) bool {
	return v.Apache.IsSet() && AskFiles(m, fmt.Sprint("engine ", v.Name, v.Engine, v.Paths), func(ctx context.Context, _ transport.Host, v inventory.Server) (bool, error) {
		return HasApache(ctx, m.On(), v)
	}, v)
}

// CheckAdopted makes the pass fail with the error of [CheckAdopted].
func (m *Machine) CheckAdopted(v inventory.Server) {
	m.Verify("adopted "+v.Name, func(ctx context.Context) error { return CheckAdopted(ctx, m.Host, v) })
}

// CheckApache makes the pass fail unless zkctl can stop and start Apache's server.
func (m *Machine) CheckApache(v inventory.Server) { m.Verify("Apache "+v.Name, m.Apache(v).Check) }

// StoppedApache reads the installation of Apache's server from its files.
func (m *Machine) StoppedApache(v inventory.Server) discover.Installation {
	return Ask(m, "installation "+v.Name, func(ctx context.Context) (discover.Installation, error) {
		return discover.InspectStopped(ctx, m.On(), v.Apache)
	})
}

// RunningApache reads the installation of Apache's server from its process.
func (m *Machine) RunningApache(v inventory.Server) discover.Installation {
	return Ask(m, "running installation "+v.Name, func(ctx context.Context) (discover.Installation, error) {
		return discover.Inspect(ctx, m.On(), v.Apache.Config)
	})
}

// Leads returns the signs of ZooKeeper installations on the machine.
func (m *Machine) Leads() []discover.Lead {
	return Ask(m, "leads", func(ctx context.Context) ([]discover.Lead, error) { return discover.Search(ctx, m.On()) })
}

// RefuseApache returns an error that matches [ErrApache] if one of the servers is Apache's. op names the operation.
func RefuseApache(op string, servers []inventory.Server) error {
	names := spec.Names(lists.Filter(servers, inventory.Server.IsApache))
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
		do := AdoptAdvice
		if v.Apache.IsSet() {
			do = fmt.Sprintf("stop process %d on that host, and find out what has started it", l.PID)
		}
		return &problem.Problem{Err: fmt.Errorf("%w, but Apache ZooKeeper has port %d of %s", ErrNotAdopted, port, v.Name), Do: do}
	}
	return err
}

// CheckEngines fails if the inventory has another engine for a server than its host. A migration does not ask,
// because it must be possible to repeat it.
func (fl *Fleet) CheckEngines() {
	fl.EachReached(func(m *Machine, v inventory.Server) { m.Fail(checkEngine(v, m.HasApache(v))) })
}

// AdmitEngines returns an error if a job cannot work with the servers that the hosts have.
func (fl *Fleet) AdmitEngines(ctx context.Context, j spec.Intent) error {
	if j.Engines == spec.AnyEngine || !slices.ContainsFunc(fl.Servers, func(v inventory.Server) bool { return v.Apache.IsSet() }) {
		return nil
	}
	if err := fl.Decide(ctx, fl.CheckEngines); err != nil || j.Engines == spec.BothEngines {
		return err
	}
	return RefuseApache("this operation", fl.Servers)
}

// Apache returns the driver of the server that v.Apache describes.
func (m *Machine) Apache(v inventory.Server) driver.Apache {
	return driver.Apache{Host: m.On(), Server: v}
}

// readApache is ReadServer for a host with Apache's server. The paths in current stay those of zkctl's.
func (m *Machine) readApache(v inventory.Server) (h Server) {
	v.Engine = inventory.EngineApache
	h.Apache, h.Current, m.current[v.Name] = true, v, v
	h.Conf = m.ReadHostConfig(v.Apache.Config)
	h.Files = m.DataFiles(datadir.Of(driver.AsApache(v)))
	if h.Data == safety.Held { // Apache's server does not update the number of the history
		h.StandaloneData = m.origin(path.Join(v.Apache.DataDir, "version-2")).Alone
	}
	h.Runs = m.Process(v).PID != 0
	return h
}

// ApacheFault returns why Apache's server would not start with its files, or "".
func (m *Machine) ApacheFault(v inventory.Server) string {
	conf := m.ReadHostConfig(v.Apache.Config)
	switch {
	case conf.File == "":
		return v.Apache.Config + " is missing"
	case driver.IsBlocked(m.Read(v.Apache.Config)):
		if AskAbout(m, "shared "+v.Name, m.On().IsShared, v.Apache.Config) { // earlier releases blocked such a file
			return v.Apache.Config + " was blocked for another host that reads it; delete its last line with peerType"
		}
		return v.Apache.Config + " is blocked by an interrupted zkctl migrate; run that again, or add --back"
	case len(conf.Members) < 2:
		return ""
	}
	if m.MyID(driver.AsApache(v)) == 0 {
		return path.Join(v.Apache.DataDir, "myid") + " is missing"
	}
	return ""
}

// OldServer returns the process of a replaced server, or 0. If there is none, tries tells whether something has tried to start it
// lately.
func (m *Machine) OldServer(v inventory.Server, r migrate.Record) (pid int, tries bool) {
	v.Apache = r.Apache
	old := m.Apache(v)
	if !Ask(m, "old server tries "+v.Name, func(ctx context.Context) (bool, error) { return old.Tries(ctx, migrate.File(v), r.Old.WatcherUnit()) }) {
		return 0, false
	}
	pid = Ask(m, "old server "+v.Name, old.Process).PID
	return pid, pid == 0
}

// ApacheRepair is the advice if Apache's server lacks a file.
const ApacheRepair = "put the file back on the host, or correct the section apache of the inventory"

// ForApachePurge returns a server as the purge of Apache's data sees it. That keeps at least as many snapshots as Apache's own
// purge and the cleanup jobs on the host. Its log is beside the data, where the account can write.
func ForApachePurge(in discover.Installation, v inventory.Server) (inventory.Server, error) {
	if in.Config().Get("dataDir") == "" {
		return v, &problem.Problem{Op: "purge", On: v.Name, Err: errors.New(v.Apache.Config + " is missing, or has no dataDir"), Do: ApacheRepair}
	}
	_, keep := in.Autopurge()
	v.Purge.Keep = max(v.Purge.Keep, keep)
	for _, c := range in.Cleanups {
		v.Purge.Keep = max(v.Purge.Keep, c.Keep)
	}
	return spec.ForBackup(driver.AsApache(v)), nil
}

// RelativeData returns the data directories of Apache's server if its configuration file has a relative path for one of them. A job
// does not run in the server's working directory, so it needs them.
func RelativeData(in discover.Installation, v inventory.Server) (dataDir, logDir string) {
	conf := in.Config()
	if dir := conf.Get("dataDir"); path.IsAbs(dir) && path.IsAbs(cmp.Or(conf.Get("dataLogDir"), dir)) {
		return "", ""
	}
	paths := driver.AsApache(v).Paths
	return paths.DataDir, paths.DataLogDir
}

// OldFiles returns the result of [disable.Files].
func (m *Machine) OldFiles(v inventory.Server, old discover.Installation) ([]disable.File, map[string]string) {
	type result struct {
		copies []disable.File
		paths  map[string]string
	}
	r := Ask(m, "old files "+v.Name, func(ctx context.Context) (r result, err error) {
		r.copies, r.paths, err = disable.Files(ctx, m.On(), old, v)
		return r, err
	})
	return r.copies, r.paths
}

// Retirement returns what is left to do around the old server.
func (m *Machine) Retirement(to disable.State, old discover.Installation, v inventory.Server) []disable.Change {
	return Ask(m, fmt.Sprint("retire ", to, " ", v.Name), func(ctx context.Context) ([]disable.Change, error) { return disable.Reach(ctx, m.On(), old, v, to) })
}
