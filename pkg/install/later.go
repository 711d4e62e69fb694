package install

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
)

// laterStep is the name of the step that plans the stages after the first one.
const laterStep = "later stages"

// planStages decides on the stages of an operation.
func (es *ensembleState) planStages(j intent, ensembleID string) {
	es.planLevels()
	if es.auth = nil; j.has(authStep) {
		es.auth = es.planAuth(j.mode)
	}
	if a := es.auth; a != nil && es.hosts.sure() {
		a.passwords = check.Passwords(a.installedAccounts(), accounts(a.clients, a.goal.Servers))
		a.hashes = make(map[check.Password]string)
		for _, p := range slices.Concat(a.passwords.Replaced, a.passwords.Set, a.passwords.Accepted) {
			hash, err := hostrecord.Hash(ensembleID, "password of "+p.User, p.Text)
			a.hashes[p] = hash
			es.hosts.fail(err)
		}
	}
}

// stages returns the number of stages in which servers restart. TLS and logins are switched in the same stages.
func (es *ensembleState) stages() int {
	if es.auth == nil {
		return max(1, len(es.levels))
	}
	return max(len(es.levels), len(es.auth.stages))
}

// configAt returns the settings of a server for a stage of the plan.
func (es *ensembleState) configAt(v inventory.Server, stage int) inventory.Config {
	settings := v.Config
	if len(es.levels) > 0 {
		settings = tlsplan.Config(settings, es.found[v.Name].conf.tls, es.levelAt(v, stage), es.hosts.managedTLS())
	}
	return settings.With(es.authSettings(v, stage))
}

// reasonsAt returns why a server restarts in a stage after the first one. It returns none if the server is left alone.
func (es *ensembleState) reasonsAt(v inventory.Server, stage int) (why []string) {
	if level := es.levelAt(v, stage); level != es.levelAt(v, stage-1) {
		why = append(why, tlsplan.Reason(level, es.hosts.managedTLS()))
	}
	if es.auth != nil {
		why = append(why, authplan.Reasons(es.auth.stages.At(stage-1, v.Name), es.auth.stages.At(stage, v.Name))...)
	}
	return why
}

// later plans the stages in which a server switches TLS and logins: see [ensembleState.planLevels] and
// [ensembleState.planAuth]. Each stage changes zoo.cfg and restarts the server. A last one removes the files that it no longer uses.
func (p *planner) later(v inventory.Server) {
	for stage := 1; stage < p.state.stages(); stage++ {
		why := p.state.reasonsAt(v, stage)
		if len(why) == 0 {
			continue
		}
		before, text := p.serverVersion(v, p.zooCfg(v, stage-1)), p.serverVersion(v, p.zooCfg(v, stage))
		change := fileChange(v.Name, configurationStep, v.ConfigFile(), before, text, doWrite(v.ConfigFile(), text, p.configMeta(v)))
		change.late = true
		rec := p.recordAt(v, stage)
		logins, _ := p.state.auth.version(v, stage)
		h := p.stage(stage)
		h.Changes = slices.Concat(h.Changes, p.loginChanges(v, logins), []Change{change})
		h.Starts = append(h.Starts, Start{Server: v.Name, Restart: true, Why: strings.Join(why, "; "),
			do: controller{m: p.m, v: v, systemd: p.m.systemd(v), rec: rec, turn: &turn{changes: []Change{change}, config: text, managed: p.m.systemd(v)}}})
	}
	removals := p.formerLogins(v)
	complete := p.state.levels.Complete(p.hosts.managedTLS())
	if p.state.levels != nil && !p.hosts.managedTLS() && complete && p.usesCertificate(v) {
		removals = append(removals, p.removal(v))
	}
	if len(removals) > 0 {
		h := p.stage(p.state.stages())
		h.Changes = append(h.Changes, removals...)
	}
	if !complete && v.Name == p.hosts.machines[0].servers[0].Name {
		p.note(v.Name, "the switch of TLS between the servers needs all hosts, and continues when zkctl install reaches them")
	}
}

// stage returns the part of this machine in a later stage.
func (p *planner) stage(n int) *HostPlan {
	for len(p.out.then) < n {
		p.out.then = append(p.out.then, HostPlan{Host: p.out.Host, Servers: p.out.Servers, Changes: []Change{}})
	}
	return &p.out.then[n-1]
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
