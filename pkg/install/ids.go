package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A claim is a statement on some host that the server at an address has an id.
type claim struct {
	id       int
	address  string // host:port of the quorum port
	source   string // such as "server.2 in /etc/zkctl/zoo.cfg on zk1"
	former   bool   // the server left the ensemble
	election int    // its election port; 0 if unknown
}

// quorumAddress returns the address of a quorum port as zoo.cfg lists it.
func quorumAddress(host string, port int) string {
	return strings.ToLower(net.JoinHostPort(host, strconv.Itoa(port)))
}

func addressOf(v inventory.Server) string { return quorumAddress(v.Address, v.Ports.Quorum) }

// hostClaims returns the ids in a server's zoo.cfg, and those of servers that it listed earlier.
func hostClaims(name string, conf hostConfig, rec record) []claim {
	var out []claim
	for _, m := range conf.members {
		for _, a := range m.Addresses {
			out = append(out, claim{int(m.ID), quorumAddress(a.Host, a.QuorumPort), fmt.Sprintf("server.%d in %s on %s", m.ID, conf.file, name), false, a.ElectionPort})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(rec.Former)) {
		if n, err := strconv.Atoi(id); err == nil {
			out = append(out, claim{n, rec.Former[id], fmt.Sprintf("a server that %s listed earlier", name), true, 0})
		}
	}
	return out
}

// formerMembers returns the quorum addresses of all servers that a server listed at any time and no longer lists, by
// id. Their ids stay reserved, because they may still run.
func formerMembers(rec record, before []config.Server, now []inventory.Server) map[string]string {
	out := maps.Clone(rec.Former)
	if out == nil {
		out = make(map[string]string)
	}
	for _, m := range before {
		if len(m.Addresses) > 0 {
			out[strconv.FormatInt(m.ID, 10)] = quorumAddress(m.Addresses[0].Host, m.Addresses[0].QuorumPort)
		}
	}
	for _, v := range now {
		delete(out, strconv.Itoa(v.ID))
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// readIDs reads the ids on the hosts: each server's own id, and those that it lists for others.
func (s *Session) readIDs(ctx context.Context, all []*machine) (own map[string]int, claims []claim, err error) {
	own = make(map[string]int)
	byServer := make(map[string][]claim)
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
			byServer[v.Name] = hostClaims(v.Name, conf, rec)
			mu.Unlock()
		}
		return nil
	})
	for _, v := range s.servers {
		claims = append(claims, byServer[v.Name]...)
	}
	return own, sortedClaims(claims), err
}

// installedIDs finds the ids of servers for which the inventory has none. A server keeps the id in its myid file, or
// else the one that other servers list for its address. The result also contains the ids of servers that are not in the
// inventory, under the source of the claim, so that no new server gets them.
func (s *Session) installedIDs() (map[string]int, error) {
	installed, taken := maps.Clone(s.own), slices.Collect(maps.Values(s.own))
	given := make(map[int]bool)
	var errs []error
	for i, v := range s.servers {
		if id := s.opts.Inventory.Hosts[i].ID; id != 0 {
			given[id] = true
			continue
		}
		if s.own[v.Name] != 0 {
			continue
		}
		var first claim
		for _, c := range s.claims {
			switch {
			case c.address != addressOf(v) || slices.Contains(taken, c.id):
			case first.id == 0:
				first = c
			case first.id != c.id:
				errs = append(errs, &problem.Problem{Op: "find the id of", On: v.Name, Err: fmt.Errorf("%d according to %s, but %d according to %s", first.id, first.source, c.id, c.source),
					Do: fmt.Sprintf("set the right one in the inventory: id: %d or id: %d", first.id, c.id)})
			}
		}
		if first.id != 0 {
			installed[v.Name] = first.id
		}
	}
	known := slices.Collect(maps.Values(installed))
	for _, c := range s.claims {
		if !given[c.id] && !slices.Contains(known, c.id) {
			installed[c.source+" ("+c.address+")"] = c.id
			known = append(known, c.id)
		}
	}
	return installed, errors.Join(errs...)
}

// checkIDs fails if a server has another id than the other servers list for its address.
func (s *Session) checkIDs() error {
	var errs []error
	for i, v := range s.servers {
		source := "the inventory"
		if s.opts.Inventory.Hosts[i].ID == 0 {
			source = "myid on its host"
		}
		for _, c := range s.claims {
			if c.address == addressOf(v) && c.id != v.ID && !c.former && s.chosen(v) {
				errs = append(errs, &problem.Problem{Op: "give an id to", On: v.Name, Err: fmt.Errorf("%d according to %s, but %d according to %s", v.ID, source, c.id, c.source),
					Do: fmt.Sprintf("ids never change: set id: %d in the inventory, or remove the server from the ensemble first", c.id)})
				break
			}
		}
	}
	return errors.Join(errs...)
}

// ids checks that no new server gets the id of a former server that still runs. It tries the election port, because only
// the leader listens on its quorum port.
func (i *inspector) ids(ctx context.Context) error {
	for _, v := range i.m.servers {
		at := slices.IndexFunc(i.s.claims, func(c claim) bool { return c.id == v.ID && c.address != addressOf(v) })
		keeps := i.s.own[v.Name] != 0 && !i.s.gate.identity.Replaced(v.Name) // only its address changes, or it is a copy
		if at < 0 || keeps && i.s.found[v.Name].runs {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		c := i.s.claims[at]
		host, _, err := net.SplitHostPort(c.address)
		if err != nil {
			return err
		}
		out, err := i.m.output(ctx, "/bin/sh", "-c", probe, "sh", host, strconv.Itoa(cmp.Or(c.election, v.Ports.Election)))
		if err != nil {
			return err
		}
		if strings.HasSuffix(strings.TrimSpace(out), " open") {
			i.find(v.Name, Fail, "with the former inventory, run zkctl replace NAME --address ADDRESS, which stops that server, or zkctl uninstall --only NAME; or give this server an id that was never used",
				"id %d belongs to the server at %s, which still runs (%s)", v.ID, c.address, c.source)
			continue
		}
		if keeps {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		i.find(v.Name, Warn, "make sure that the former server does not start again", "id %d belonged to the server at %s (%s)", v.ID, c.address, c.source)
	}
	return nil
}

// sortedClaims sorts the claims of former member lists after the current ones.
func sortedClaims(claims []claim) []claim {
	slices.SortStableFunc(claims, func(a, b claim) int {
		return cmp.Compare(b2i(a.former), b2i(b.former))
	})
	return claims
}
