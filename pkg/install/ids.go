package install

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
)

// readIDs reads the ids on the hosts: each server's own id, and those that it lists for others.
func (s *Session) readIDs(ctx context.Context, all []*machine) (own map[string]int, claims []serverid.Claim, err error) {
	own = make(map[string]int)
	byServer := make(map[string][]serverid.Claim)
	var mu sync.Mutex
	err = s.each(ctx, all, func(ctx context.Context, m *machine) error {
		for _, v := range m.servers {
			if m.host == nil {
				continue
			}
			if former := m.inFormerConfDirs(v); len(former) > 0 { // its files have not moved yet
				var err error
				if _, v, err = m.installedAs(ctx, v); err != nil {
					return err
				}
			}
			id, err := readID(ctx, m.host, v)
			if err == nil && id == 0 {
				id, err = m.readFormerID(ctx, v)
			}
			if err != nil {
				return err
			}
			rec, err := readRecord(ctx, m.host, v)
			if err != nil {
				return err
			}
			conf, err := m.readHostConfig(ctx, v.ConfigFile())
			if err != nil {
				return err
			}
			mu.Lock()
			if id != 0 {
				own[v.Name] = id
			}
			s.records[v.Name] = rec
			byServer[v.Name] = serverid.Claims(v.Name, conf.file, conf.members, rec.Former)
			mu.Unlock()
		}
		return nil
	})
	for _, v := range s.servers {
		claims = append(claims, byServer[v.Name]...)
	}
	return own, serverid.Sorted(claims), err
}

// checkIDs fails if a chosen server has another id than the other servers list for its address.
func (s *Session) checkIDs() error {
	return serverid.Check(s.opts.Inventory, s.servers, s.claims, s.chosen)
}

// ids checks that no new server gets the id of a former server that still runs. It tries the election port, because only
// the leader listens on its quorum port.
func (i *inspector) ids(ctx context.Context) error {
	for _, v := range i.m.servers {
		at := slices.IndexFunc(i.s.claims, func(c serverid.Claim) bool { return c.ID == v.ID && c.Address != serverid.AddressOf(v) })
		keeps := i.s.own[v.Name] != 0 && !i.s.gate.identity.Replaced(v.Name) // only its address changes, or it is a copy
		if at < 0 || keeps && i.s.found[v.Name].runs {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		c := i.s.claims[at]
		host, _, err := net.SplitHostPort(c.Address)
		if err != nil {
			return err
		}
		out, err := i.m.output(ctx, "/bin/sh", "-c", probe.Script, "sh", host, strconv.Itoa(cmp.Or(c.Election, v.Ports.Election)))
		if err != nil {
			return err
		}
		if strings.HasSuffix(strings.TrimSpace(out), " open") {
			i.find(v.Name, Fail, "with the former inventory, run zkctl replace NAME --address ADDRESS, which stops that server, or zkctl uninstall --only NAME; or give this server an id that was never used",
				"id %d belongs to the server at %s, which still runs (%s)", v.ID, c.Address, c.Source)
			continue
		}
		if keeps {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		i.find(v.Name, Warn, "make sure that the former server does not start again", "id %d belonged to the server at %s (%s)", v.ID, c.Address, c.Source)
	}
	return nil
}
