package install

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/action"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// leaving returns the stages that stop a server and remove its installation, but not its data. After the stop, another
// server must lead.
func (c *HostChange) leaving(ctx context.Context, s *Session, name string, facts []safety.Server) (stop, uninstall stage, err error) {
	leaving, err := c.sibling(ctx, s, s.opts.Inventory, []string{name})
	if err != nil {
		return stop, uninstall, err
	}
	leaving.opts.Binary = nil // as for zkctl uninstall
	first, err1 := leaving.PlanAction(ctx, StopServers)
	second, err2 := leaving.PlanUninstall(ctx, false)
	for i := range second.Hosts { // the server is stopped then
		second.Hosts[i].Changes = slices.DeleteFunc(second.Hosts[i].Changes, func(ch Change) bool { return ch.of.Step == spec.StepStop })
	}
	stop = stage{s: leaving, plan: first, after: func(ctx context.Context) error { return c.after.prober.WaitLeader(ctx, facts, name) }}
	return stop, stage{s: leaving, plan: second.again()}, cmp.Or(err1, err2)
}

// reconfigure adds the change of the member list that servers with reconfigEnabled have.
func (c *HostChange) reconfigure(ctx context.Context, creds Credentials) error {
	r, err := c.after.PlanReconfig(ctx, creds)
	if err != nil || r.Empty() {
		return err
	}
	c.once("ensemble", plan.Change{Step: spec.StepMembers, What: r.what(), Apply: action.Call(func(ctx context.Context) error { return c.after.ApplyReconfig(ctx, r, creds) })})
	return nil
}

// PlanRemove plans the removal of a host from a running ensemble. The session has the inventory with the host, and after
// is the one without it. Some hosts may be away, see [Options].SkipUnreachable. The data of the removed server stays on its
// host. creds are only needed for servers with reconfigEnabled.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanRemove(ctx context.Context, name string, after *inventory.Inventory, creds Credentials) (*HostChange, error) {
	c := &HostChange{}
	facts, at, err := s.lookAt(ctx, "remove", name, after)
	if err != nil {
		return c, err
	}
	byReconfig := slices.ContainsFunc(s.hosts.Servers, spec.Reconfigures)
	outlook, err := hostchange.Remove(facts, at, byReconfig)
	if err != nil {
		return c, err
	}
	c.Notes = outlook.Notes
	_, noFiles := probe.ClientTLS(s.hosts.Servers[at])
	lacksSecrets := noFiles != nil || s.hosts.Decide(ctx, func() { s.hosts.Secrets(nil, nil) }) != nil
	others, err := c.planOthers(ctx, s, after, spec.Mode{Repairs: lacksSecrets, MayInterrupt: outlook.NoSpare})
	if err == nil && byReconfig {
		err = c.reconfigure(ctx, creds)
	}
	if err != nil {
		return c, err
	}
	if !facts[at].Reached {
		c.add(stage{s: c.after, plan: others})
		return c, nil
	}
	stop, uninstall, err := c.leaving(ctx, s, name, facts)
	if err != nil {
		return c, err
	}
	c.add(stop)
	c.add(stage{s: c.after, plan: others})
	c.add(uninstall)
	return c, nil
}

// planSame plans the installation of one server, on its present machine.
func (c *HostChange) planSame(ctx context.Context, s *Session, inv *inventory.Inventory, name string, how spec.Mode) (err error) {
	if c.after, err = c.sibling(ctx, s, inv, []string{name}); err != nil {
		return err
	}
	plan, err := c.after.plan(ctx, setup.Installation(how))
	c.add(stage{s: c.after, plan: plan})
	return cmp.Or(c.checkHost(ctx, name), err)
}

// withID returns an inventory in which a host has an id.
func withID(inv *inventory.Inventory, at, id int) *inventory.Inventory {
	out := *inv
	out.Hosts = slices.Clone(inv.Hosts)
	out.Hosts[at].ID = id
	return &out
}

// checkHost checks a new machine as an installation does, and the connections between it and the others.
func (c *HostChange) checkHost(ctx context.Context, name string) error {
	findings, err := c.after.preflight(ctx, func(in plan.Inputs) []Finding { return preflight.Joining(in, name) })
	if err != nil {
		return err
	}
	for _, f := range findings {
		if f.Outcome == Warn {
			c.note("%s: %s", f.Host, f.Detail)
		}
	}
	return FailedChecks(findings)
}

// PlanReplace plans to install a server again that has lost its machine or its disk. It keeps its name and id, starts
// empty, and copies the data from the others before it votes. The session has the inventory with the former address, and
// after is the one with the address of the new machine, or the same one if the address stays. Some hosts may be away, see
// [Options].SkipUnreachable. Servers with reconfigEnabled get the new address by a reconfiguration, while the former
// server still runs.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanReplace(ctx context.Context, name string, after *inventory.Inventory) (*HostChange, error) {
	c := &HostChange{}
	facts, at, err := s.lookAt(ctx, "replace", name, after)
	if err != nil {
		return c, err
	}
	servers, err := after.Resolve(nil)
	if err != nil {
		return c, err
	}
	was, is := s.hosts.Servers[at], servers[at]
	moves := serverid.AddressOf(was) != serverid.AddressOf(is)
	done, err := hostchange.CheckReplace(facts, at, moves, s.state.Found[name].Current.Paths.DataDir, was.Address)
	if err != nil {
		return c, err
	}
	if done {
		c.note("%s has its data and serves; to copy the data from the others again, run zkctl server rejoin on its host", name)
		return c, c.planSame(ctx, s, after, name, spec.Mode{Repairs: true})
	}
	if !moves {
		if text := s.gate.MissingMount(name); text != "" {
			c.note("%s: %s; the server starts empty on the file system that is there", name, text)
		}
		return c, c.planSame(ctx, s, after, name, spec.Mode{Repairs: true, NewDisks: []string{name}})
	}
	byReconfig := slices.ContainsFunc(s.hosts.Servers, spec.Reconfigures)
	outlook := hostchange.Replace(facts, at, byReconfig)
	c.Notes = outlook.Notes
	others, err := c.planOthers(ctx, s, withID(after, at, serverid.AtNewAddress(s.state.Claims, was, is)), spec.Mode{Repairs: true, MayInterrupt: outlook.NoSpare})
	if err == nil {
		err = c.checkHost(ctx, is.Name)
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

// PlanRename plans to give a host another name. The server keeps its machine, its id and its data. The session has the
// inventory with the former name, and after is the one with the new name. If the session has the new name already, as
// after an interruption, the plan has what is left to do.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanRename(ctx context.Context, name, to string, after *inventory.Inventory) (*HostChange, error) {
	c := &HostChange{renamed: map[string]string{to: name}}
	facts, err := s.look(ctx, after)
	if err != nil {
		return c, err
	}
	at := s.hosts.Index(name)
	switch {
	case at < 0 && s.hosts.WasNamed(ctx, to, name):
		c.renamed = nil // it finds out itself what an interrupted run has left to do
		c.note("the inventory has %s, and not %s: the host has its new name already", to, name)
		return c, c.planSame(ctx, s, after, to, spec.Mode{})
	case at < 0:
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("the inventory has no such host")}
	case !facts[at].Reached:
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("the host cannot be reached"), Do: "run the command again when it is back; zkctl remove takes out one that is gone for good"}
	case s.state.Found[name].Conf.File == "":
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("it is not installed"), Do: "change its name in the inventory"}
	}
	if c.after, err = c.sibling(ctx, s, after, []string{to}); err != nil {
		return c, err
	}
	if err := c.checkHost(ctx, to); err != nil {
		return c, err
	}
	outlook := hostchange.Rename(facts, at)
	c.Notes = append(c.Notes, outlook.Notes...)
	plan, err := c.after.plan(ctx, setup.Installation(spec.Mode{MayInterrupt: outlook.NoSpare}))
	if err != nil {
		return c, err
	}
	c.add(stage{s: c.after, plan: plan})
	was := s.hosts.Servers[at]
	if c.after.hosts.Servers[c.after.hosts.Index(to)].Paths.ConfDir == was.Paths.ConfDir {
		return c, nil
	}
	old, err := c.sibling(ctx, s, s.opts.Inventory, []string{name})
	if err != nil {
		return c, err
	}
	rest, err := old.plan(ctx, ops.Job{Steps: []ops.Step{{Name: spec.ConfigurationStep, Plan: ops.EachServer(setup.RemoveConfiguration)}}})
	c.add(stage{s: old, plan: rest})
	c.note("the former logs of %s stay in %s", name, was.Paths.LogDir)
	return c, err
}

// lookAt reads the state of all servers for a change of one, and returns its position. The others must be installed.
func (s *Session) lookAt(ctx context.Context, op, name string, after *inventory.Inventory) (all []safety.Server, at int, err error) {
	all, err = s.look(ctx, after)
	if at = s.hosts.Index(name); at < 0 && err == nil {
		err = &problem.Problem{Op: op, On: name, Err: errors.New("the inventory has no such host")}
	}
	return all, at, cmp.Or(err, check.GivenUp(s.inputs()), s.state.AllInstalled(name))
}
