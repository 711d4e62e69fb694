package setup

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// An Action is an operation on installed servers.
type Action int

// The actions.
const (
	StartServers   Action = iota // start those that are down
	StopServers                  // stop those that run
	RestartServers               // restart those that run, one after another, and start the others
	RestartAtOnce                // the same for a caller that stops all and then starts all
)

// StartInstalled plans the start of a server with the files that are on its host. A running server is restarted only if
// again is true. It returns nil if there is no start.
func StartInstalled(p *ops.Planner, v inventory.Server, again bool) *plan.Start {
	if v.IsApache() {
		return startApache(p, v, again)
	}
	text := p.Machine.Read(v.ConfigFile())
	if !hostfile.WrittenByZkctl(text) {
		p.Machine.CheckAdopted(v)
	}
	if text == nil {
		p.Refuse("start", v, "it is not installed: "+v.ConfigFile()+" does not exist", "zkctl install with this inventory, or choose other hosts with --only")
		return nil
	}
	return StartWith(p, v, text, again)
}

// StartWith is StartInstalled for a server whose zoo.cfg has this text by the time of its start.
func StartWith(p *ops.Planner, v inventory.Server, text []byte, again bool) *plan.Start {
	st := p.Machine.Process(v)
	if st.PID != 0 && !again && !founds(p, v) {
		return nil
	}
	initialize(p, v)
	now := map[string]string{"zoo.cfg": spec.Digest(startedOnHost(p, v, text))}
	if !p.BringsProgram(v.Paths.Binary) { // else a rescue adds it
		now["zkctl"] = p.Machine.Sum(v.Paths.Binary)
	}
	if p.Machine.Systemd(v) {
		now["unit"] = spec.Digest(p.Machine.Read(driver.UnitFile(v.Service.Name + ".service")))
	}
	c := launch(p, v, st, p.State.NewRecord(v, withRenewals(p, v, now)))
	c.Rec.Auth = spec.AuthMarkOf(text)
	if found := p.State.Found[v.Name]; found.UsesManaged() {
		c.Rec.TLS = found.Conf.TLS.Level
	}
	return requested(p, c, st.PID != 0)
}

// ActionJob returns the operation for an action.
func ActionJob(a Action) ops.Job {
	if a == StopServers {
		return ops.Job{Engines: spec.BothEngines, Steps: []ops.Step{{Name: spec.StepStop, Plan: ops.EachServer(stopChosen)}}, Asks: []safety.Kind{safety.Stop}, Complete: stopSick}
	}
	j := ops.Job{Engines: spec.BothEngines, Steps: []ops.Step{{Name: spec.StepStart, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if start := StartInstalled(p, v, a != StartServers); a == RestartAtOnce && start != nil && start.Restart {
			p.Out.Stops = append(p.Out.Stops, v.Name)
		}
	})}}}
	if a == RestartAtOnce {
		j.MayInterrupt, j.Complete = true, eachTurn(func(t *plan.Turn) { t.Stops = "the server is stopped" })
	}
	return j
}

// eachTurn completes a plan by an edit of its turns.
func eachTurn(edit func(*plan.Turn)) func(plan.Inputs, *plan.Plan) {
	return func(_ plan.Inputs, p *plan.Plan) {
		for i := range p.First().Turns {
			edit(&p.First().Turns[i])
		}
	}
}

// HandOverJob returns the operation with which the leader hands its role to another server. With keeps, a leader that is
// that server itself is told to stay.
func HandOverJob(leader string, next inventory.Server, keeps bool) ops.Job {
	return ops.Job{Steps: []ops.Step{{Name: "leader", Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		what := fmt.Sprintf("hand over the lead to %s (server %d)", next.Name, next.ID)
		if leader == next.Name {
			what = "keep the lead, although another server has a higher leaderPriority"
		}
		if v.Name == leader && (v.Name != next.Name || keeps) {
			p.Add(v.Name, what,
				action.ServerCommand(p.Machine.Installed(v), "hand over the lead from", "hand-over", "--to", strconv.Itoa(next.ID)))
		}
	})}}}
}

// Stop plans the stop of a server that runs.
func Stop(p *ops.Planner, v inventory.Server) {
	if runs, systemd := needsStop(p.Machine, v); runs {
		p.Add(v.Name, "stop server "+v.Name, action.Stop(v, systemd)).Risk = spec.RiskDisruption
		p.Out.Stops = append(p.Out.Stops, v.Name)
	}
}

// needsStop reports whether a server runs or is about to, and whether systemd runs it. One that fails at each start, as on a full
// disk, mostly has no process.
func needsStop(m *gather.Machine, v inventory.Server) (runs, systemd bool) {
	st := m.Process(v)
	if st.PID == 0 && m.Sure() && m.Facts.Systemd && m.Systemd(v) && !v.IsApache() {
		waits := strings.TrimSpace(m.Output("systemctl", "show", "-p", "SubState", m.Installed(v).Service.Name+".service")) == "SubState=auto-restart"
		return waits, waits
	}
	return st.PID != 0, st.Managed
}

// StopSick returns the plan that stops a server on a sick host. It has no change if the server is known to be down.
func StopSick(in plan.Inputs, s gather.SickServer) plan.HostPlan {
	h, runs, systemd := plan.HostPlan{Host: s.Machine.Name, Servers: []string{s.Name}}, true, false
	if s.Machine.Hung == nil {
		runs, systemd = needsStop(s.Machine, s.Server)
	}
	if !runs {
		return h
	}
	h.Stops = h.Servers
	h.Changes = []plan.Change{{Server: s.Name, Step: spec.StepStop, What: "stop server " + s.Name, Risk: spec.RiskDisruption, Apply: action.StopSick(s, systemd, in.Gate.ID)}}
	return h
}

// stopSick adds the servers on sick hosts to the plan of zkctl stop.
func stopSick(in plan.Inputs, p *plan.Plan) {
	for _, s := range in.Hosts.SickServers() {
		p.First().Hosts = append(p.Hosts(), StopSick(in, s))
	}
}

// startApache is StartInstalled for Apache's server.
func startApache(p *ops.Planner, v inventory.Server, again bool) *plan.Start {
	runs := p.State.Found[v.Name].Runs
	if runs && !again {
		return nil
	}
	if fault := p.Machine.ApacheFault(v); fault != "" {
		p.Refuse("start", v, fault, gather.ApacheRepair)
	}
	p.Machine.CheckApache(v)
	return requested(p, plan.Launch{Machine: p.Machine, Server: v, Update: &plan.Update{}}, runs)
}

// requested adds a start, or a restart that the user has asked for.
func requested(p *ops.Planner, c plan.Launch, runs bool) *plan.Start {
	start := p.AddStart(plan.Start{Server: c.Server.Name, Restart: runs, Empty: startsEmpty(p, c.Server), Do: c})
	if runs {
		start.Why = "requested"
	}
	return start
}

// stopChosen is the step of zkctl stop.
func stopChosen(p *ops.Planner, v inventory.Server) {
	if !p.State.Found[v.Name].Runs {
		p.Machine.CheckAdopted(v)
	} else if v.IsApache() {
		p.Machine.CheckApache(v)
	}
	Stop(p, v)
}
