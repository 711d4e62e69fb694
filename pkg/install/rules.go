package install

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A judge applies the rules to a plan.
type judge struct {
	inputs
	plan *Plan
}

// rules returns the rules in their order. Each sees the facts and the effect of a plan, so a new operation gets them all. A rule
// returns a refusal with its remedy, or adds to what the plan says. The comments name the flags that override them.
func rules() []func(judge) error {
	return []func(judge) error{
		judge.ids,
		judge.formerPasswords, // --revert
		judge.risks,
		judge.mounts, // --start-empty
		judge.history,
		judge.quorum, // restart --at-once
		judge.forming,
		judge.clients, // --allow-lockout
		judge.znodes,  // --allow-lockout
	}
}

// checkPlan returns the plan with its risks and its guards. The first refusal makes the pass fail. Only the result of a pass that
// has succeeded can be carried out.
func checkPlan(in inputs, p Plan) Plan {
	p.Then = slices.Clone(p.Then)
	for _, rule := range rules() {
		if in.fail(rule(judge{in, &p})) || !in.hosts.sure() {
			return p
		}
	}
	p.checked = true
	return p
}

// ids refuses a zoo.cfg for a server that has another id than the others list for its address.
func (j judge) ids() error {
	if !slices.Contains(j.plan.job.asks, safety.Members) {
		return nil
	}
	return checkIDs(j.inputs)
}

// checkIDs is the rule for the ids, for an operation that changes the members in a later stage.
func checkIDs(in inputs) error {
	return serverid.Check(in.opts.Inventory, in.hosts.servers, in.state.claims, in.hosts.chosen)
}

// formerPasswords refuses to bring a retired password back.
func (j judge) formerPasswords() error {
	a := j.state.auth
	if a == nil || len(a.hashes) == 0 || j.opts.Revert {
		return nil
	}
	var retired, users []string
	for _, m := range j.hosts.reached() {
		for _, e := range m.ensembles() { // the hashes of other ensembles have another salt
			retired = append(retired, e.RetiredPasswords...)
		}
	}
	for _, p := range slices.Concat(a.passwords.Set, a.passwords.Accepted) {
		if slices.Contains(retired, a.hashes[p]) && !slices.Contains(users, p.User) {
			users = append(users, p.User)
		}
	}
	if len(users) == 0 {
		return nil
	}
	return &problem.Problem{Err: fmt.Errorf("%w: its secrets would bring back a former password of %s", gate.ErrOutdated, humanize.List(users)),
		Do: "get the current secrets from whoever changed them, which zkctl history shows; to go back on purpose, add --revert"}
}

// risks says what the plan means for clients and for other ensembles.
func (j judge) risks() error {
	p, es := j.plan, j.state
	p.Notes = slices.Concat(hostchange.Risks(es.servers, p.restarts, slices.ContainsFunc(j.hosts.servers, reconfigures)), j.gate.sharingNotes(*p), p.Notes, es.auth.notes())
	p.Outage = es.outageOf(es.servers, *p)
	return nil
}

// forming refuses restarts after which the ensemble might not form again. A migration checks the files that it prepares.
func (j judge) forming() error {
	if j.plan.restartsAny() && !j.plan.job.migrates {
		checkForming(j.inputs, *j.plan, false)
	}
	return nil
}

// mounts refuses to start a server, or to write or delete its data, while the file system of its data is missing. The server
// would fill the file system below, and its own data would return with the next mount.
func (j judge) mounts() error {
	var errs []error
	op := j.plan.job
	for _, h := range j.plan.Hosts {
		for _, name := range h.Servers {
			writes := slices.ContainsFunc(h.Changes, func(c Change) bool { return c.Server == name }) ||
				slices.ContainsFunc(h.Starts, func(st Start) bool { return st.Server == name })
			switch text := j.gate.missingMount(name); {
			case text == "":
			case slices.Contains(op.asks, safety.Delete):
				errs = append(errs, &problem.Problem{Op: "delete the data of", On: name, Err: errors.New(text),
					Do: "mount it again. If the disk is lost, uninstall this server without --delete-data"})
			case writes && !j.opts.StartEmpty && !op.leaves() && !op.has("rescue") && !slices.Contains(op.newDisks, name): // a rescue asks the running server
				errs = append(errs, &problem.Problem{Op: "use the data of", On: name, Err: errors.New(text),
					Do: "mount it again, or choose other hosts with --only. If the disk is lost, zkctl replace " + name + " copies the data from the others; if most disks are, zkctl recover; if all are, add --start-empty"})
			}
		}
	}
	return errors.Join(errs...)
}
