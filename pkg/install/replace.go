package install

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// PlanReplace plans to install a server again that has lost its machine or its disk. It keeps its name and id, starts
// empty, and copies the data from the others before it votes. The session has the inventory with the former address, and
// after is the one with the address of the new machine, or the same one if the address stays. Some hosts may be away, see
// [Options].SkipUnreachable. Servers with reconfigEnabled get the new address by a reconfiguration, while the former
// server still runs.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanReplace(ctx context.Context, name string, after *inventory.Inventory) (*HostChange, error) {
	c := &HostChange{}
	facts, err := s.look(ctx, after)
	if err != nil {
		return c, err
	}
	at := s.hosts.index(name)
	if at < 0 {
		return c, &problem.Problem{Op: "replace", On: name, Err: errors.New("the inventory has no such host")}
	}
	if err := s.state.allInstalled(name); err != nil {
		return c, err
	}
	servers, err := after.Resolve(nil)
	if err != nil {
		return c, err
	}
	was, is := s.hosts.servers[at], servers[at]
	moves := serverid.AddressOf(was) != serverid.AddressOf(is)
	done, err := hostchange.CheckReplace(facts, at, moves, s.state.found[name].current.Paths.DataDir, was.Address)
	if err != nil {
		return c, err
	}
	if done {
		c.note("%s has its data and serves; to copy the data from the others again, run zkctl server rejoin on its host", name)
		return c, c.planSame(ctx, s, after, name, mode{repairs: true})
	}
	if !moves {
		if text := s.gate.missingMount(name); text != "" {
			c.note("%s: %s; the server starts empty on the file system that is there", name, text)
		}
		return c, c.planSame(ctx, s, after, name, mode{repairs: true, newDisks: []string{name}})
	}
	byReconfig := slices.ContainsFunc(s.hosts.servers, reconfigures)
	outlook := hostchange.Replace(facts, at, byReconfig)
	c.Notes = outlook.Notes
	others, err := c.planOthers(ctx, s, withID(after, at, serverid.AtNewAddress(s.state.claims, was, is)), mode{repairs: true, mayInterrupt: outlook.NoSpare})
	if err == nil {
		err = c.checkHost(ctx, s, is.Name)
	}
	if err == nil && byReconfig {
		err = c.reconfigure(ctx, s.opts.Credentials)
	}
	if err != nil {
		return c, err
	}
	if facts[at].Reached {
		stop, uninstall, err := c.leaving(ctx, s, name, facts)
		if err != nil {
			return c, err
		}
		c.add(stop)
		c.add(uninstall)
	}
	c.add(stage{s: c.after, plan: others})
	return c, nil
}

// planSame plans the installation of one server, on its present machine.
func (c *HostChange) planSame(ctx context.Context, s *Session, inv *inventory.Inventory, name string, how mode) (err error) {
	if c.after, err = c.sibling(ctx, s, inv, []string{name}); err != nil {
		return err
	}
	plan, err := c.after.plan(ctx, installation(how))
	c.add(stage{s: c.after, plan: plan})
	return cmp.Or(c.checkHost(ctx, s, name), err)
}

// withID returns an inventory in which a host has an id.
func withID(inv *inventory.Inventory, at, id int) *inventory.Inventory {
	out := *inv
	out.Hosts = slices.Clone(inv.Hosts)
	out.Hosts[at].ID = id
	return &out
}

// checkHost checks a new machine as an installation does, and the connections between it and the others.
func (c *HostChange) checkHost(ctx context.Context, s *Session, name string) error {
	findings, err := c.after.Preflight(ctx)
	if err != nil {
		return err
	}
	_, away := s.hosts.reachable(c.after.hosts.servers)
	concerns := func(f Finding) bool {
		mentions := func(host string) bool { return strings.Contains(f.Detail, " ("+host+") ") }
		switch f.Check {
		case "ids": // the new machine gets the id of the former one
			return false
		case "network":
			return (f.Host == name || mentions(name)) && !slices.ContainsFunc(away, mentions)
		}
		return f.Host == name
	}
	findings = slices.DeleteFunc(findings, func(f Finding) bool { return !concerns(f) })
	for _, f := range findings {
		if f.Outcome == Warn {
			c.note("%s: %s", f.Host, f.Detail)
		}
	}
	return FailedChecks(findings)
}
