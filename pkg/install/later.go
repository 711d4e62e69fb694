package install

import (
	"context"
	"fmt"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
)

// laterStep is the name of the step that plans the stages after the first one.
const laterStep = "later stages"

// later plans the stages in which a server switches TLS between the servers on or off: see [ensembleState.planLevels]. Each
// stage changes zoo.cfg and restarts the server.
func (p *planner) later(ctx context.Context, v inventory.Server) error {
	if p.state.levels == nil {
		return nil
	}
	for stage := 1; stage < len(p.state.levels); stage++ {
		level := p.state.levels[stage][v.Name]
		if level == p.state.levels[stage-1][v.Name] {
			continue
		}
		change, text, err := p.laterConfiguration(ctx, v, stage)
		if err != nil {
			return err
		}
		rec, err := p.recordAt(v, stage)
		if err != nil {
			return err
		}
		h := p.stage(stage)
		h.Changes = append(h.Changes, change)
		h.Starts = append(h.Starts, Start{Server: v.Name, Restart: true, Why: tlsplan.Reason(level, p.hosts.managedTLS()),
			do: controller{m: p.m, v: v, systemd: p.m.systemd(v), rec: rec, turn: &turn{changes: []Change{change}, config: text, managed: p.m.systemd(v)}}})
	}
	if !p.hosts.managedTLS() && p.state.levels.Complete(p.hosts.managedTLS()) && p.usesCertificate(v) {
		h := p.stage(len(p.state.levels))
		h.Changes = append(h.Changes, p.removal(v))
	}
	if !p.state.levels.Complete(p.hosts.managedTLS()) && v.Name == p.hosts.machines[0].servers[0].Name {
		p.events.report(Event{Phase: PhasePlan, Host: v.Name, Kind: Note, What: "the switch of TLS between the servers needs all hosts, and continues when zkctl install reaches them"})
	}
	return nil
}

// stage returns the part of this machine in a later stage.
func (p *planner) stage(n int) *HostPlan {
	for len(p.out.then) < n {
		p.out.then = append(p.out.then, HostPlan{Host: p.out.Host, Servers: p.out.Servers, Changes: []Change{}})
	}
	return &p.out.then[n-1]
}

// laterConfiguration returns the change of zoo.cfg from the stage before, and the new text.
func (p *planner) laterConfiguration(ctx context.Context, v inventory.Server, stage int) (Change, []byte, error) {
	var texts [2][]byte
	for i := range texts {
		text, err := p.state.zooCfgAt(v, stage-1+i)
		if err != nil {
			return Change{}, nil, err
		}
		if texts[i], err = p.serverVersion(ctx, v, text); err != nil {
			return Change{}, nil, err
		}
	}
	diff, added, removed := unifiedDiff(v.ConfigFile(), string(texts[0]), string(texts[1]))
	return Change{Server: v.Name, Step: configurationStep, What: fmt.Sprintf("write %s (+%d -%d lines)", v.ConfigFile(), added, removed), Diff: diff, late: true,
		apply: func(ctx context.Context) error {
			return p.m.host.WriteFile(ctx, v.ConfigFile(), texts[1], p.configMeta(v))
		}}, texts[1], nil
}

// later combines the later stages of all machines.
func later(machines []HostPlan) []PlanStage {
	var out []PlanStage
	for _, h := range machines {
		for len(out) < len(h.then) {
			out = append(out, PlanStage{})
		}
	}
	for i := range out {
		for _, h := range machines {
			part := HostPlan{Host: h.Host, Servers: h.Servers, Changes: []Change{}}
			if i < len(h.then) {
				part = h.then[i]
			}
			out[i].Hosts = append(out[i].Hosts, part)
		}
	}
	return out
}
