// Package check has the rules that every plan must pass, in one ordered table. It reaches no host.
package check

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/majority"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/risk"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A judge applies the rules to a plan.
type judge struct {
	plan.Inputs
	plan *plan.Plan
}

// rules returns the rules in their order. Each sees the facts and the effect of a plan, so a new operation gets them all. A rule
// returns a refusal with its remedy, or adds to what the plan says. The comments name the flags that override them.
func rules() []func(judge) error {
	return []func(judge) error{
		judge.ids,
		judge.formerPasswords, // --revert
		judge.weights,
		judge.risks,
		judge.lostWrites,
		judge.mounts,  // --start-empty
		judge.lasting, // paths.allowVolatile
		judge.logout,
		judge.commands,
		judge.history,
		judge.emptied, // --start-empty
		judge.quorum,  // restart --at-once
		judge.forming,
		judge.links,     // restart --at-once
		judge.outsiders, // --allow-lockout
		judge.clients,   // --allow-lockout
		judge.znodes,    // --allow-lockout
		judge.older,     // --allow-lockout
		judge.quotas,
		judge.connections,
	}
}

// ids refuses a zoo.cfg for a server that has another id than the others list for its address.
func (j judge) ids() error {
	if !slices.Contains(j.plan.Job.Asks, safety.Members) {
		return nil
	}
	return serverid.Check(j.Opts.Inventory, j.Hosts.Servers, j.State.Claims, j.Hosts.Chosen)
}

// formerPasswords refuses to bring a retired password back.
func (j judge) formerPasswords() error {
	a := j.State.Auth
	if a == nil || len(a.Hashes) == 0 || j.Opts.Revert {
		return nil
	}
	retired := j.Hosts.RetiredPasswords()
	former := lists.Filter(slices.Concat(a.Passwords.Set, a.Passwords.Accepted), func(p risk.Password) bool { return slices.Contains(retired, a.Hashes[p]) })
	users := lists.Unique(lists.Map(former, func(p risk.Password) string { return p.User }))
	if len(users) == 0 {
		return nil
	}
	return &problem.Problem{Err: fmt.Errorf("%w: its secrets would bring back a former password of %s", gate.ErrOutdated, humanize.List(users)),
		Do: "get the current secrets from whoever changed them, which zkctl history shows; to go back on purpose, add --revert"}
}

// weights refuses a zoo.cfg with which all voters together are no quorum. A server that has left still counts in its group.
func (j judge) weights() error {
	if !j.plan.Job.Has(spec.ConfigurationStep) || majority.VotesOf(j.Hosts.Servers[0].Config).Spares(roll.VoterIDs(j.Hosts.Servers), 0) {
		return nil
	}
	return &problem.Problem{Err: errors.New("the voters that stay would have too little weight for a quorum"),
		Do: "give them most of the weight (group.N and weight.N in the inventory), and run the command again"}
}

// risks says what the plan means for clients and for other ensembles.
func (j judge) risks() error {
	p, es := j.plan, j.State
	servers := slices.Clone(es.Servers)
	visits := len(p.Order()) > 0
	for i, f := range servers { // a host whose server is down is visited first
		servers[i].Serves = f.Serves || visits && slices.ContainsFunc(p.Starts(), func(st plan.Start) bool { return st.Server == f.Name })
	}
	p.Outage = outageOf(es.Servers, *p)
	briefly := func(server string) bool { return p.Restarts(server) && (!visits || p.Outage == "") }
	p.Notes = slices.Concat(risk.Risks(servers, briefly, slices.ContainsFunc(j.Hosts.Servers, spec.Reconfigures)), sharingNotes(j.Gate, *p))
	return nil
}

// forming refuses restarts after which the ensemble might not form again. A migration checks the files that it prepares.
func (j judge) forming() error {
	if j.plan.RestartsAny() && !j.plan.Migrates() {
		Forming(j.Inputs, *j.plan, false)
	}
	if j.plan.Job.Ahead && !j.plan.Job.Leaves() { // a server leaves before the plan repairs anything
		Forming(j.Inputs, plan.Plan{Job: j.plan.Job}, false)
	}
	return nil
}

// mounts refuses to start a server, or to write or delete its data, while the file system of its data is missing. The server
// would fill the file system below, and its own data would return with the next mount.
func (j judge) mounts() error {
	var errs []error
	op := j.plan.Job
	for _, h := range j.plan.Hosts() {
		for _, name := range h.Servers {
			writes := slices.ContainsFunc(h.Changes, func(c plan.Change) bool { return c.Server == name }) ||
				slices.ContainsFunc(h.Starts, func(st plan.Start) bool { return st.Server == name })
			switch text := j.Gate.MissingMount(name); {
			case text == "":
			case slices.Contains(op.Asks, safety.Delete):
				errs = append(errs, &problem.Problem{Op: "delete the data of", On: name, Err: errors.New(text),
					Do: "mount it again. If the disk is lost, uninstall this server without --delete-data"})
			case writes && !j.Opts.StartEmpty && !op.Leaves() && !op.Has(spec.RescueStep) && !slices.Contains(op.NewDisks, name): // a rescue asks the running server
				errs = append(errs, &problem.Problem{Op: "use the data of", On: name, Err: errors.New(text),
					Do: "mount it again, or choose other hosts with --only. If the disk is lost, zkctl replace " + name + " copies the data from the others; if most disks are, zkctl recover; if all are, add --start-empty"})
			}
		}
	}
	return errors.Join(errs...)
}

// lasting refuses to put data in memory or into a temporary directory.
func (j judge) lasting() error {
	if !j.plan.Job.Has(spec.DirectoriesStep) || !j.plan.Job.Has(spec.ConfigurationStep) {
		return nil
	}
	return preflight.Lasting(j.Inputs)
}

// commands refuses to count on a host on which the command of an interrupted roll still runs, or has scheduled a reboot. Its
// server is not started, and no other one is restarted, unless the plan continues that roll and waits for the host first.
func (j judge) commands() error {
	starts := j.plan.Starts()
	for _, m := range j.Hosts.Reached() {
		concerned := slices.ContainsFunc(starts, func(st plan.Start) bool { return st.Restart || m.Has(st.Do.Server) })
		if at := slices.Index(j.Hosts.Machines, m); !concerned || !j.Hosts.Unfinished(m).Busy() || at >= 0 && j.plan.Hosts()[at].Resumes {
			continue
		}
		const repeat = "repeat that zkctl restart --run, which zkctl history shows; or wait; or "
		if pid := j.Hosts.Unfinished(m).PID; pid != 0 {
			return &problem.Problem{Err: fmt.Errorf("the command of an interrupted roll still runs on %s, and writes to %s", m.Name, j.Hosts.MaintenanceOf(m).OutputFile()),
				Do: repeat + "end the command: " + advice.On(advice.Shell(j.Hosts.ServersOn(m)[0]), fmt.Sprintf("kill -- -%d", pid))}
		}
		return &problem.Problem{Err: fmt.Errorf("an interrupted roll has left a shutdown of %s pending", m.Name),
			Do: repeat + "cancel it: " + advice.On(advice.Shell(j.Hosts.ServersOn(m)[0]), "shutdown -c")}
	}
	return nil
}

// Plan returns the plan with its risks and its guards. The first refusal makes the pass fail. Only the result of a pass that
// has succeeded can be carried out.
func Plan(in plan.Inputs, p plan.Plan) plan.Plan {
	if !p.Outside {
		p.Stages, p.ForClients, p.Notes = slices.Clone(p.Stages), slices.Concat(p.Notes, in.State.Auth.Notes()), nil
		for _, rule := range rules() {
			if in.Fail(rule(judge{in, &p})) || !in.Hosts.Sure() {
				break
			}
		}
	}
	p.Notes, p.Checked = slices.Concat(p.GivenUp, p.Notes, p.ForClients), in.Hosts.Sure() && !p.Preview
	return p
}

// GivenUp is the rule for hosts that return with the history from before a recovery. They must not count as copies of the data.
func GivenUp(in plan.Inputs) error {
	return unsafeStep(risk.GivenUp(in.State.Servers, in.State.HasDropped), safety.Members, nil)
}

// sharingNotes says which other ensembles use a program that the plan replaces.
func sharingNotes(ad *admit.Admission, pl plan.Plan) []string {
	var notes []string
	for i, m := range ad.Hosts.Machines {
		replaces := slices.ContainsFunc(pl.Hosts()[i].Changes, func(c plan.Change) bool { return c.Step == spec.BinaryStep || c.Step == spec.ProgramStep })
		for _, in := range ad.Neighbours(m) {
			note := fmt.Sprintf("ensemble %s uses %s too, and runs the new program from its next restart; set paths.binary to keep them apart", in.Ensemble, in.Binary)
			if replaces && !slices.Contains(notes, note) && slices.ContainsFunc(m.Servers, func(v inventory.Server) bool { return v.Paths.Binary == in.Binary }) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}

// history refuses a plan that could lose acknowledged data.
func (j judge) history() error {
	es, facts, plan := j.State, j.State.Servers, j.plan
	if plan.Empty() || plan.Records || plan.Preview { // the starts of a preview are for data that do not exist yet
		return nil
	}
	members := slices.Contains(plan.Job.Asks, safety.Members) && !plan.Job.Ahead // else they are checked when the stage is due
	if err := GivenUp(j.Inputs); err != nil && members {
		return err
	}
	if kept, _ := risk.Displacing(facts, es.HasDropped); slices.Contains(es.Hosts.Only, kept.Name) && slices.Contains(plan.Job.Asks, safety.Delete) {
		return unsafeStep(risk.GivenUp(facts, es.HasDropped), safety.Delete, es.Hosts.Only)
	}
	names := make(map[safety.Kind][]string)
	for _, st := range j.plan.Starts() {
		kind := safety.Start
		if st.Restart {
			kind = safety.Restart
		}
		names[kind] = append(names[kind], st.Server)
		if st.Moves != "" {
			names[safety.Move] = append(names[safety.Move], st.Server)
		}
	}
	var errs []error
	if j.Opts.StartEmpty && !es.IsNew {
		errs = append(errs, checkStep(facts, safety.Found, es.Hosts.ChosenNames()))
	}
	for _, kind := range []safety.Kind{safety.Start, safety.Restart, safety.Move} {
		if len(names[kind]) > 0 {
			errs = append(errs, checkStep(facts, kind, names[kind]))
		}
	}
	for _, kind := range plan.Job.Asks {
		if kind == safety.Members && (!members || slices.ContainsFunc(es.Hosts.Servers, spec.Reconfigures)) {
			continue // only the reconfig operation changes the member list
		}
		chosen := es.Hosts.ChosenNames()
		if kind == safety.Stop { // with those on sick hosts
			chosen = lists.Add(chosen, lists.Flat(plan.Hosts(), stopsOf)...)
		}
		errs = append(errs, checkStep(facts, kind, chosen))
	}
	return errors.Join(errs...)
}

func stopsOf(h plan.HostPlan) []string { return h.Stops }

// checkStep returns an [UnsafeError] if package safety refuses a step.
func checkStep(servers []safety.Server, kind safety.Kind, names []string) error {
	return unsafeStep(safety.Check(servers, safety.Step{Kind: kind, Servers: names}), kind, names)
}

// unsafeStep returns an [UnsafeError] if the answer refuses a step.
func unsafeStep(answer safety.Answer, kind safety.Kind, names []string) error {
	if answer.Safe() {
		return nil
	}
	op := cmp.Or(map[safety.Kind]string{safety.Found: "create a new ensemble with", safety.Members: "change the members",
		safety.Move: "move the data of", safety.Delete: "delete the data of"}[kind], string(kind))
	return &problem.Problem{Op: op, On: strings.Join(names, ", "), Err: &UnsafeError{Kind: kind, Why: answer.Why}, Do: answer.Do}
}

// An UnsafeError means that a step was refused because it could lose acknowledged data.
type UnsafeError struct {
	Kind safety.Kind
	Why  string
}

// Error returns the reason.
func (e *UnsafeError) Error() string {
	return "refused because acknowledged data could be lost: " + e.Why
}

// quorum refuses restarts that would interrupt the service: see [roll.CheckQuorum].
func (j judge) quorum() error {
	es, facts, pl := j.State, j.State.Servers, j.plan
	if pl.Job.MayInterrupt {
		return nil
	}
	var starts []plan.Start
	var started, restarted []string
	for _, st := range j.plan.Starts() {
		if st.Restart {
			restarted = append(restarted, st.Server)
		} else {
			starts, started = append(starts, st), append(started, st.Server)
		}
	}
	return roll.CheckQuorum(facts, plan.FormerVoters(es, starts), started, restarted, pl.Together)
}

// outageOf returns [plan.Plan.Outage].
func outageOf(facts []safety.Server, plan plan.Plan) string {
	var stopped, started, rolled []string
	for _, h := range plan.Hosts() {
		stopped = append(stopped, h.Stops...)
		for _, c := range h.Changes {
			if c.Step == spec.StepStart { // a restore lists its starts as changes
				started = append(started, c.Server)
			}
		}
		for _, st := range h.Starts {
			started = append(started, st.Server)
			if st.Restart {
				rolled = append(rolled, st.Server)
			}
		}
	}
	now := slices.Clone(facts)
	for _, t := range plan.First().Turns {
		if outage := risk.Outage(now, risk.Stops{Stopped: t.Servers, Started: started}); t.Machine != "" && outage != "" {
			return outage
		}
		for i, f := range now { // they are back after their turn
			now[i].Serves = f.Serves || slices.Contains(t.Servers, f.Name)
		}
	}
	return risk.Outage(facts, risk.Stops{Stopped: stopped, Started: started, Rolled: rolled})
}
