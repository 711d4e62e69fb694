package install

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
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
	at := slices.IndexFunc(s.servers, func(v inventory.Server) bool { return v.Name == name })
	if at < 0 {
		return c, &problem.Problem{Op: "replace", On: name, Err: errors.New("the inventory has no such host")}
	}
	refuse := func(do, why string) (*HostChange, error) {
		return c, &problem.Problem{Op: "replace", On: name, Err: errors.New(why), Do: do}
	}
	if err := s.allInstalled(name); err != nil {
		return c, err
	}
	servers, err := after.Resolve(nil)
	if err != nil {
		return c, err
	}
	was, is := s.servers[at], servers[at]
	moves := serverid.AddressOf(was) != serverid.AddressOf(is)
	switch {
	case moves && !facts[at].Reached && facts[at].Serves:
		return refuse("stop the server there first: the same id must never run twice", "its server still serves at "+was.Address+", but the host cannot be reached")
	case !moves && !facts[at].Reached:
		return refuse("make the host reachable, or name its new machine with --address", "the host cannot be reached")
	case !moves && facts[at].Data != safety.None && facts[at].Serves: // as after an earlier run that was interrupted while it waited
		c.note("%s has its data and serves; to copy the data from the others again, run zkctl server rejoin on its host", name)
		return c, c.planSame(ctx, s, after, name, mode{})
	case !moves && facts[at].Data != safety.None:
		return refuse("zkctl install repairs the installation and keeps the data; to copy the data from the others again, use zkctl server rejoin on the host",
			"it still has its data in "+s.found[name].current.Paths.DataDir)
	case !moves && facts[at].Serves:
		return refuse("stop it first: zkctl stop --only "+name+" refuses that if no other server has its data", "it serves, although its data directory is empty")
	}
	if a := safety.Check(facts, safety.Step{Kind: safety.Replace, Servers: []string{name}}); !a.Safe() {
		return refuse(a.Do, a.Why)
	}
	if !moves {
		if text := s.missingMount(name); text != "" {
			c.note("%s: %s; the server starts empty on the file system that is there", name, text)
		}
		return c, c.planSame(ctx, s, after, name, mode{newDisks: []string{name}})
	}
	if !facts[at].Reached {
		c.note("the former machine of %s could not be reached: its id %d goes to the new one. Servers of this zkctl keep it out if it returns, but those of Apache ZooKeeper and of earlier releases do not", name, was.ID)
	}
	byReconfig := slices.ContainsFunc(s.servers, reconfigures)
	if byReconfig {
		c.noteReplaced(facts, name)
	} else {
		c.noteRestarts(facts, name, true)
	}
	others, err := c.planOthers(ctx, s, withID(after, at, serverid.AtNewAddress(s.claims, was, is)))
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

// noteReplaced warns if the ensemble has no quorum without one of the others while the new server copies the data.
func (c *HostChange) noteReplaced(facts []safety.Server, name string) {
	var serve []string
	voters := 0
	for _, f := range facts {
		voters += b2i(f.Role != inventory.Observer)
		if f.Role != inventory.Observer && f.Serves && f.Name != name {
			serve = append(serve, f.Name)
		}
	}
	if len(serve) <= voters/2+1 && slices.ContainsFunc(facts, func(f safety.Server) bool { return f.Name == name && f.Role != inventory.Observer }) {
		c.note("only %s can vote until %s has copied the data: if one of them fails, the ensemble does not serve", listed(serve), name)
	}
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
	_, away := s.reachable(c.after.servers)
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
