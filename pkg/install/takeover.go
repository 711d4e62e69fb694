package install

import (
	"context"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// takeOvers compares the inventory with each installation that a server would take over. reported has the data
// directories, by machine, that the user already has to decide on.
func (s *Session) takeOvers(ctx context.Context, reported map[*machine][]string) ([]Finding, error) {
	results := make(map[*machine][]Finding)
	var mu sync.Mutex
	err := s.each(ctx, s.machines, func(ctx context.Context, m *machine) error {
		for _, v := range m.servers {
			found, err := s.takeOver(ctx, m, v, reported[m])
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
	for _, m := range s.machines {
		out = append(out, results[m]...)
	}
	return out, err
}

func (s *Session) takeOver(ctx context.Context, m *machine, v inventory.Server, reported []string) ([]Finding, error) {
	if takes, err := s.takesOver(ctx, m, v); err != nil || !takes {
		return nil, err
	}
	host, err := s.readOld(ctx, m, v)
	if err != nil {
		return nil, err
	}
	text, err := s.zooCfg(v)
	if err != nil {
		return nil, err
	}
	wanted := takeover.Wanted{Server: v, Servers: s.servers, ZooCfg: text, Ignored: slices.Concat(s.opts.IgnoreData, reported)}
	wanted.OthersEmpty = !slices.ContainsFunc(s.servers, func(o inventory.Server) bool {
		return o.Name != v.Name && s.found[o.Name].Data != safety.None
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
func (s *Session) takesOver(ctx context.Context, m *machine, v inventory.Server) (bool, error) {
	h := s.found[v.Name]
	installed := false
	if h.conf.file != "" {
		text, err := hostfile.Read(ctx, m.host, h.conf.file)
		if err != nil {
			return false, err
		}
		if installed = writtenByZkctl(text); !installed {
			return true, nil
		}
	}
	for _, dir := range datadir.Of(v) {
		if installed && slices.Contains(h.conf.dirs(), dir) {
			continue
		}
		mark, err := hostfile.Stat(ctx, m.host, markFile(dir))
		if err != nil {
			return false, err
		}
		files, err := hostfile.Stat(ctx, m.host, path.Join(dir, "version-2"))
		if err != nil || mark == nil && files != nil {
			return err == nil, err
		}
	}
	return s.opts.TakeOver && !installed, nil
}
