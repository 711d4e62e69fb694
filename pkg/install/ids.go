package install

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// readIDs reads the ids on the hosts: each server's own id, and those that it lists for others.
func (es *ensembleState) readIDs(ctx context.Context, all []*machine) (own map[string]int, claims []serverid.Claim, err error) {
	own = make(map[string]int)
	byServer := make(map[string][]serverid.Claim)
	var mu sync.Mutex
	err = es.hosts.each(ctx, all, func(ctx context.Context, m *machine) error {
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
			id, err := m.ownID(ctx, v)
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
			es.records[v.Name] = rec
			byServer[v.Name] = serverid.Claims(v.Name, conf.file, conf.members, rec.Former)
			mu.Unlock()
		}
		return nil
	})
	for _, v := range es.hosts.servers {
		claims = append(claims, byServer[v.Name]...)
	}
	return own, serverid.Sorted(claims), err
}

// ownID reads the id of the server that a host has, or returns 0.
func (m *machine) ownID(ctx context.Context, v inventory.Server) (int, error) {
	if apache, err := hasApache(ctx, m.on(), v); err != nil {
		return 0, err
	} else if apache {
		return readID(ctx, m.host, driver.AsApache(v))
	}
	id, err := readID(ctx, m.host, v)
	if err == nil && id == 0 {
		return m.readFormerID(ctx, v)
	}
	return id, err
}

// ids checks that no new server gets the id of a former server that still runs. It tries the election port, because only
// the leader listens on its quorum port.
func (i *inspector) ids(ctx context.Context) error {
	for _, v := range i.m.servers {
		at := slices.IndexFunc(i.state.claims, func(c serverid.Claim) bool { return c.ID == v.ID && c.Address != serverid.AddressOf(v) })
		keeps := i.state.own[v.Name] != 0 && !i.gate.identity.Replaced(v.Name) // only its address changes, or it is a copy
		if at < 0 || keeps && i.state.found[v.Name].runs {
			i.pass(v.Name, "%d", v.ID)
			continue
		}
		c := i.state.claims[at]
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

// readID reads a server's id from its myid file. It returns 0 if there is none.
func readID(ctx context.Context, h transport.Host, v inventory.Server) (int, error) {
	file := path.Join(v.Paths.DataDir, "myid")
	text, err := h.ReadFile(ctx, file)
	switch {
	case hostfile.IsNotExist(err):
		return 0, nil
	case err != nil:
		return 0, err
	}
	id, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || id < 1 || id > 255 {
		return 0, &problem.Problem{Op: "read " + file + " on", On: v.Name,
			Err: fmt.Errorf("it contains %.20q, which is not an id from 1 to 255", text),
			Do:  "write the server's id into it, or remove it with the data directory if the data are not needed"}
	}
	return id, nil
}
