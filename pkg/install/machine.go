package install

import (
	"context"
	"net/netip"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// machine is one host with its chosen servers.
type machine struct {
	*store
	events     *eventSender
	name       string
	servers    []inventory.Server
	host       *gate.Host // as root if the inventory says so
	connectErr error      // why the connection failed; only for machines that may be unreachable
	facts      transport.Facts
	local      bool
	lockDirs   lock.Dirs                   // shared with the sessions that use the same locks
	current    map[string]inventory.Server // servers with the paths that they use on the host, by name
	traits     *traits                     // nil until they are read
	renamed    map[string]inventory.Server // servers as they were under their former names, by current name
	damaged    []string                    // records that were reported as damaged

	own map[string][]gate.Installation // see gate.Identity.Own
}

// on returns the machine as the drivers see it.
func (m *machine) on() driver.Host { return driver.Host{Conn: m.host, Facts: m.facts} }

func (m *machine) run(ctx context.Context, argv ...string) error { return m.on().Run(ctx, argv...) }

func (m *machine) owner(v inventory.Server) (user, group string) { return m.on().Owner(v) }

func (m *machine) as(v inventory.Server, argv []string) []string { return m.on().As(v, argv) }

func (m *machine) systemd(v inventory.Server) bool { return m.on().Systemd(v) }

// probed returns the machine as package probe sees it, or nil if m is nil or cannot be asked.
func (m *machine) probed() *probe.Host {
	if m == nil || m.host == nil && !m.local { // Judge keeps the machines that it cannot reach
		return nil
	}
	h := &probe.Host{Host: m.on(), Local: m.local}
	if m.host != nil {
		h.Connect = m.host.Connect
	}
	if t := m.traits; t != nil {
		h.Resolve = func(name string) netip.Addr {
			a, _ := t.addresses.of(name)
			return a
		}
	}
	return h
}

// installed returns a server with the engine and the paths that it currently uses on its host. They differ from the inventory if that
// was changed.
func (m *machine) installed(v inventory.Server) inventory.Server {
	if was, ok := m.current[v.Name]; ok {
		return was
	}
	return v
}

// zkctl returns the server with exactly these paths on the machine.
func (m *machine) zkctl(v inventory.Server) driver.Zkctl {
	return driver.Zkctl{Host: m.on(), Server: v}
}

// driver returns the driver for the engine of a server. zkctl's runs with or without systemd.
func (m *machine) driver(v inventory.Server, systemd bool) driver.Driver {
	if v.IsApache() {
		return m.apache(v)
	}
	if systemd {
		return m.unit(v)
	}
	return driver.Daemon{Zkctl: m.zkctl(v)}
}

func (m *machine) unit(v inventory.Server) driver.Unit {
	u := driver.Unit{Zkctl: m.zkctl(v), Writable: writable(v)}
	for _, c := range filesRead(v) {
		u.Readable = append(u.Readable, c.Value)
	}
	if m.traits != nil {
		u.Version = m.traits.systemd
	}
	return u
}
