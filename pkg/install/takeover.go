package install

import (
	"context"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// takeOvers compares the inventory with each installation that a server would take over. reported has the data
// directories, by machine, that the user already has to decide on.
func (od *oldData) takeOvers(ctx context.Context, reported map[*machine][]string) ([]Finding, error) {
	results := make(map[*machine][]Finding)
	var mu sync.Mutex
	err := od.hosts.each(ctx, od.hosts.machines, func(ctx context.Context, m *machine) error {
		for _, v := range m.servers {
			found, err := od.takeOver(ctx, m, v, reported[m])
			if err != nil {
				return fmt.Errorf("read the old installation on %s: %w", v.Name, err)
			}
			mu.Lock()
			results[m] = append(results[m], found...)
			mu.Unlock()
		}
		return nil
	})
	var out []Finding
	for _, m := range od.hosts.machines {
		out = append(out, results[m]...)
	}
	return out, err
}

func (od *oldData) takeOver(ctx context.Context, m *machine, v inventory.Server, reported []string) ([]Finding, error) {
	if takes, err := od.takesOver(ctx, m, v); err != nil || !takes {
		return nil, err
	}
	found := od.state.found[v.Name]
	host, err := oldinstall.Reader{Host: m.on(), Server: v, Servers: od.hosts.servers, Config: found.conf.file, Runs: found.runs}.Read(ctx)
	if err != nil {
		return nil, err
	}
	if host.Names, host.Own, err = od.resolveOld(ctx, m, host); err != nil {
		return nil, err
	}
	text, err := od.state.zooCfg(v)
	if err != nil {
		return nil, err
	}
	wanted := takeover.Wanted{Server: v, Servers: od.hosts.servers, ZooCfg: text, Ignored: slices.Concat(od.ignored, reported)}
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
	return out, nil
}

// takesOver reports whether a server would start in the place of one that zkctl did not install. This does not depend
// on Options.TakeOver alone, so that a plan without it shows all that is wrong at once.
func (od *oldData) takesOver(ctx context.Context, m *machine, v inventory.Server) (bool, error) {
	h := od.state.found[v.Name]
	installed := false
	if h.conf.file != "" {
		text, err := hostfile.Read(ctx, m.host, h.conf.file)
		if err != nil {
			return false, err
		}
		if installed = hostfile.WrittenByZkctl(text); !installed {
			return true, nil
		}
	}
	for _, dir := range datadir.Of(v) {
		if installed && slices.Contains(h.conf.dirs(), dir) {
			continue
		}
		mark, err := hostfile.Stat(ctx, m.host, datadir.MarkFile(dir))
		if err != nil {
			return false, err
		}
		files, err := hostfile.Stat(ctx, m.host, path.Join(dir, "version-2"))
		if err != nil || mark == nil && files != nil {
			return err == nil, err
		}
	}
	return od.takeOverAsked && !installed, nil
}

// resolveOld resolves the names of the old and the new members on a machine, and returns its own addresses.
func (od *oldData) resolveOld(ctx context.Context, m *machine, h takeover.Host) (map[string][]netip.Addr, []netip.Addr, error) {
	var members []config.Server
	for _, v := range od.hosts.servers {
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
	out, err := m.output(ctx, append([]string{"/bin/sh", "-c", addressScript, "sh"}, names...)...)
	known := parseAddresses(out)
	return known.names, known.own, err
}
