package install

import (
	"net/netip"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// takeOvers compares the inventory with each installation that a server of the machine would take over.
func (od *oldData) takeOvers(m *machine) (out []Finding) {
	for _, v := range m.servers {
		m.during("read the old installation on", v.Name, func() { out = append(out, od.takeOver(m, v)...) })
	}
	return out
}

func (od *oldData) takeOver(m *machine, v inventory.Server) []Finding {
	if !od.takesOver(m, v) {
		return nil
	}
	found := od.state.found[v.Name]
	host := ask(m, "old installation "+v.Name, oldinstall.Reader{Host: m.on(), Server: v, Servers: od.hosts.servers, Config: found.conf.file, Runs: found.runs}.Read)
	host.Names, host.Own = m.resolveOld(od.hosts.servers, host)
	text := od.zooCfg(v, 0)
	wanted := takeover.Wanted{Server: v, Servers: od.hosts.servers, ZooCfg: text, Ignored: slices.Concat(od.opts.IgnoreData, od.reported[m])}
	wanted.OthersEmpty = !slices.ContainsFunc(od.hosts.servers, func(o inventory.Server) bool {
		return o.Name != v.Name && od.state.found[o.Name].Data != safety.None
	})
	var out []Finding
	for _, d := range takeover.Compare(host, wanted) {
		f := Finding{Host: v.Name, Check: "old installation", Outcome: Warn, Detail: d.What, Remedy: d.Do}
		if d.Refuse {
			f.Outcome = Fail
		}
		out = append(out, f)
	}
	if len(out) == 0 {
		out = append(out, Finding{Host: v.Name, Check: "old installation", Outcome: Pass, Detail: "the inventory matches it"})
	}
	return out
}

// takesOver reports whether a server would start in the place of one that zkctl did not install. This does not depend
// on Options.TakeOver alone, so that a plan without it shows all that is wrong at once.
func (od *oldData) takesOver(m *machine, v inventory.Server) bool {
	h := od.state.found[v.Name]
	installed := false
	if h.conf.file != "" {
		text := m.read(h.conf.file)
		if installed = hostfile.WrittenByZkctl(text); !installed {
			return true
		}
	}
	for _, dir := range datadir.Of(v) {
		if installed && slices.Contains(h.conf.dirs(), dir) {
			continue
		}
		if !m.anyExists(datadir.MarkFile(dir)) && m.anyExists(path.Join(dir, "version-2")) {
			return true
		}
	}
	return od.opts.TakeOver && !installed
}

// resolveOld resolves the names of the old and the new members on a machine, and returns its own addresses.
func (m *machine) resolveOld(servers []inventory.Server, h takeover.Host) (map[string][]netip.Addr, []netip.Addr) {
	var members []config.Server
	for _, v := range servers {
		members = append(members, Member(v))
	}
	for _, c := range h.Configs {
		members = append(members, c.Members()...)
	}
	for _, d := range h.Dirs {
		members = append(members, d.Members...)
	}
	var names []string
	for _, member := range members {
		for _, a := range member.Addresses {
			if _, err := netip.ParseAddr(a.Host); err != nil && !slices.Contains(names, a.Host) {
				names = append(names, a.Host)
			}
		}
	}
	known := parseAddresses(m.script(addressScript, names...))
	return known.names, known.own
}
