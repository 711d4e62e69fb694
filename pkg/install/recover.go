package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A Recovery is the plan to serve again after the loss of a majority. Its HostChange has the changes and the notes.
type Recovery struct {
	*HostChange
	Source  string           // the server whose data the ensemble continues with
	Servers []RecoveryServer // all former members
	Resumed bool             // an interrupted run has restored the service; nothing more is lost

	s      *Session
	search *live.SurvivorSearch
	found  []recovery.Survivor
	data   Plan                 // the changes before those of the HostChange's stages
	edited *inventory.Inventory // see mode
}

// A RecoveryServer is a member of the ensemble as a recovery found it.
type RecoveryServer struct {
	Name      string    `json:"name"`
	Fate      string    `json:"fate"`            // "source", "copies" (the data of the source) or "lost"
	Zxid      string    `json:"zxid,omitempty"`  // of its last transaction, in hexadecimal with 0x; absent without data
	Epoch     int64     `json:"epoch,omitempty"` // of its history
	LastWrite time.Time `json:"lastWrite,omitzero"`
	Damage    string    `json:"damage,omitempty"`
	Promoted  bool      `json:"promoted,omitempty"` // it was an observer, and becomes a voter

	OtherHistory bool `json:"otherHistory,omitempty"` // its data have another history than those of the source
}

// mode returns the mode for the installation of the changed inventory. Any server may start empty, because the notes name
// those without data.
func (r *Recovery) mode() spec.Mode {
	return spec.Mode{Repairs: true, NewDisks: r.after.hosts.ChosenNames()}
}

// describe fills in what is shown besides the changes.
func (r *Recovery) describe(c recovery.Choice) {
	r.Source, r.Resumed, r.Notes = c.Source.Name, c.Serves, recovery.Notes(r.found, c)
	for _, f := range r.found {
		out := RecoveryServer{Name: f.Name, Fate: "copies", Epoch: f.Epoch, LastWrite: f.LastWrite, Damage: f.Damage, Promoted: slices.Contains(c.Promote, f.Name)}
		out.OtherHistory = f.DiffersFrom(c.Source)
		switch {
		case !f.Reached:
			out.Fate = "lost"
		case f.Name == r.Source:
			out.Fate = "source"
		}
		if f.Reached && f.Data != safety.None {
			out.Zxid = fmt.Sprintf("%#x", f.Zxid)
		}
		r.Servers = append(r.Servers, out)
	}
}

// previewInstall returns the installation of the changed inventory as it will be when the data are ready. It is only
// shown: package safety would refuse the starts with the present data.
func (r *Recovery) previewInstall(ctx context.Context) (Plan, error) {
	s := r.after
	plan, err := s.plan(ctx, setup.InstallationWithout(r.mode(), spec.FoundingStep, spec.StepStart, spec.LaterStep))
	if err != nil {
		return plan, err
	}
	s.state.Members = facts.Membership{} // the servers start with the list of the inventory
	for i := range plan.Hosts {
		h := &plan.Hosts[i]
		h.Changes = slices.DeleteFunc(h.Changes, func(c Change) bool { return c.of.Step == spec.ConfigurationStep && r.installed(c.Server) })
		for _, name := range h.Servers {
			h.Starts = append(h.Starts, Start{Server: name, Empty: name != r.Source})
			if !r.installed(name) {
				err = errors.Join(err, r.checkHost(ctx, name))
			}
		}
	}
	return plan, errors.Join(err, check.IDs(s.inputs()))
}

func (r *Recovery) installed(name string) bool { return r.s.state.Found[name].Conf.File != "" }

// Apply makes the changes. It stops at the first step that fails on a host.
func (r *Recovery) Apply(ctx context.Context) (Result, error) {
	if r.Resumed {
		return r.HostChange.Apply(ctx)
	}
	hosts, err := execute.CarryOut(ctx, r.s.bind(r.data), func(ex *execute.Execution, results []HostResult) error {
		for _, name := range []spec.Step{spec.StepCopy, spec.StepStop, spec.StepNewHistory, spec.StepSetAside, spec.StepMembers} {
			if name == spec.StepStop {
				if err := r.checkStillLost(ctx); err != nil {
					return err
				}
			}
			if err := ex.RunStep(ctx, r.data.whole(), name, results); err != nil {
				return err
			}
		}
		return action.UnmarkSource(ctx, r.s.hosts)
	})
	if err == nil {
		var install Plan
		install, err = r.after.plan(ctx, setup.Installation(r.mode()))
		r.whole.Sequence[0], r.whole.Checked = r.after.bind(install), err == nil // instead of the preview
	}
	if err != nil {
		return Result{Hosts: append(hosts, execute.NotDone(r.whole)...)}, err
	}
	rest, err := r.HostChange.Apply(ctx)
	return Result{Hosts: append(hosts, rest.Hosts...)}, err
}

// checkStillLost fails if there was a quorum after the plan was made. Its leader has begun a new epoch.
func (r *Recovery) checkStillLost(ctx context.Context) error {
	now, err := r.search.Survivors(ctx, false)
	if err != nil {
		return err
	}
	if slices.EqualFunc(now, r.found, func(a, b recovery.Survivor) bool { return a.Epoch == b.Epoch && !a.InQuorum() }) {
		return nil
	}
	return recovery.Refuse("zkctl status", "a quorum has formed since the plan was made; no server was stopped")
}

// PlanRecover plans to serve again from the surviving server with the newest history, or from the one with the name from if
// that is not "". It fails if a quorum serves or can be started, or if only from could decide between histories.
// Use [Options].SkipUnreachable: the hosts that cannot be
// reached leave the ensemble. changed returns the inventory without the hosts in remove, and with those in promote as
// participants, or nil if both are empty. It may be called several times; the last call counts.
//
// The history of that server gets a new number, so the lost members are kept out if they return. The other servers set
// their data aside and copy it. After an interruption, a new plan continues.
//
// The returned Recovery must be closed, also if there is an error.
func (s *Session) PlanRecover(ctx context.Context, from string, changed func(remove, promote []string) (*inventory.Inventory, error)) (*Recovery, error) {
	r := &Recovery{HostChange: &HostChange{}, s: s}
	r.search = &live.SurvivorSearch{Prober: s.prober, Look: func(ctx context.Context) ([]safety.Server, error) { return s.look(ctx, r.edited) }}
	_, away := s.hosts.Reachable(s.hosts.Servers)
	promoted, err := r.search.Promoted(ctx)
	if err != nil {
		return r, err
	}
	// The gate lets a run repeat that was interrupted before it edited the inventory. An error shows below if it matters.
	r.edited, _ = changed(away, promoted)
	r.found, err = r.search.Survivors(ctx, true)
	if err == nil && recovery.MinorityServes(r.found) && r.search.StopsServing(ctx) {
		r.found, err = r.search.Survivors(ctx, true)
	}
	if err != nil {
		return r, err
	}
	c, err := recovery.Choose(r.found, from)
	if err != nil {
		return r, err
	}
	r.describe(c)
	inv, err := changed(away, c.Promote)
	if err != nil {
		return r, err
	}
	if r.after, err = r.sibling(ctx, s, cmp.Or(inv, s.opts.Inventory), nil, nil); err != nil {
		return r, err
	}
	r.whole.On = r.after.inputs()
	if c.Serves {
		plan, err := r.after.plan(ctx, setup.Installation(r.mode()))
		r.add(r.after.bind(plan))
		r.Notes, r.whole.Checked = lists.Unique(append(r.Notes, plan.Notes...)), err == nil // with the risks of its restarts
		return r, err
	}
	install, err := r.previewInstall(ctx)
	if err != nil {
		return r, err
	}
	r.data, err = s.plan(ctx, repair.RecoveryJob(s.hosts, r.Source, r.after.inputs(), spec.Mode{Edited: r.edited}))
	r.Plan.Hosts = lists.Filter(r.data.Hosts, func(h HostPlan) bool { return len(h.Changes) > 0 })
	r.add(install.whole()) // the sequence stays unchecked, so the preview cannot be applied
	return r, err
}
