package install

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// PlanRemove plans the removal of a host from a running ensemble. The session has the inventory with the host, and after
// is the one without it. Some hosts may be away, see [Options].SkipUnreachable. The data of the removed server stays on its
// host. creds are only needed for servers with reconfigEnabled.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanRemove(ctx context.Context, name string, after *inventory.Inventory, creds Credentials) (*HostChange, error) {
	c := &HostChange{}
	facts, err := s.look(ctx, after)
	if err != nil {
		return c, err
	}
	at := s.hosts.index(name)
	if at < 0 {
		return c, &problem.Problem{Op: "remove", On: name, Err: errors.New("the inventory has no such host")}
	}
	if err := s.state.allInstalled(name); err != nil {
		return c, err
	}
	byReconfig := slices.ContainsFunc(s.hosts.servers, reconfigures)
	outlook, err := hostchange.Remove(facts, at, byReconfig)
	if err != nil {
		return c, err
	}
	c.Notes = outlook.Notes
	others, err := c.planOthers(ctx, s, after, mode{mayInterrupt: outlook.NoSpare})
	if err != nil {
		return c, err
	}
	if byReconfig {
		if err := c.reconfigure(ctx, creds); err != nil {
			return c, err
		}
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

// leaving returns the stages that stop a server and remove its installation, but not its data. After the stop, another
// server must lead.
func (c *HostChange) leaving(ctx context.Context, s *Session, name string, facts []safety.Server) (stop, uninstall stage, err error) {
	opts := s.opts
	opts.Binary = nil // as for zkctl uninstall
	leaving, err := c.siblingWith(ctx, s, opts, s.opts.Inventory, []string{name})
	if err != nil {
		return stop, uninstall, err
	}
	first, err1 := leaving.PlanAction(ctx, StopServers)
	second, err2 := leaving.PlanUninstall(ctx, false)
	for i := range second.Hosts { // the server is stopped then
		second.Hosts[i].Changes = slices.DeleteFunc(second.Hosts[i].Changes, func(ch Change) bool { return ch.Step == "stop" })
	}
	stop = stage{s: leaving, plan: first, after: func(ctx context.Context) error { return c.after.prober.waitLeader(ctx, facts, name) }}
	return stop, stage{s: leaving, plan: second.again()}, cmp.Or(err1, err2)
}

// again returns the plan so that it is checked again when it is applied, whatever its age. An installation is then also
// checked for the change of the members.
func (p Plan) again() Plan {
	p.made = time.Time{}
	if len(p.source.asks) == 0 {
		p.source.asks = []safety.Kind{safety.Members}
	}
	return p
}

// allInstalled fails if a host other than the given one is not installed yet.
func (es *ensembleState) allInstalled(except string) error {
	var missing []string
	for _, v := range es.hosts.servers {
		if h, ok := es.found[v.Name]; ok && h.conf.file == "" && v.Name != except {
			missing = append(missing, v.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &problem.Problem{Op: "change the hosts", Err: errors.New("not installed yet: " + strings.Join(missing, ", ")), Do: "run zkctl install first"}
}

// reconfigure adds the change of the member list that servers with reconfigEnabled have.
func (c *HostChange) reconfigure(ctx context.Context, creds Credentials) error {
	r, err := c.after.PlanReconfig(ctx, creds)
	if err != nil || r.Empty() {
		return err
	}
	c.once("ensemble", Change{Step: "members", What: r.what(), apply: doCall(func(ctx context.Context) error { return c.after.ApplyReconfig(ctx, r, creds) })})
	return nil
}

// waitLeader waits until a server other than the one that was stopped leads. It does not wait if the others are too few
// to elect a leader before they know the new members.
func (pr *prober) waitLeader(ctx context.Context, before []safety.Server, stopped string) error {
	if !hostchange.QuorumWithout(before, stopped) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pr.timeout)
	defer cancel()
	const what = "wait until another server leads"
	pr.events.report(Event{Phase: PhaseStart, Kind: Begin, What: what})
	leader := ""
	err := pr.until(ctx, func() bool {
		_, statuses := pr.statuses(ctx)
		at := slices.IndexFunc(statuses, func(st fourletter.Status) bool {
			return st.State == fourletter.Serving && st.Role == fourletter.ModeLeader
		})
		if at >= 0 {
			leader = pr.hosts.servers[at].Name
		}
		return at >= 0
	})
	if err != nil {
		pr.events.reportFailure(PhaseStart, "", what, err)
		return &problem.Problem{Op: what, Err: err, Do: "run the command again, or start " + stopped + " again: zkctl start --only " + stopped}
	}
	pr.events.report(Event{Phase: PhaseStart, Kind: Done, What: leader + " leads"})
	return nil
}
