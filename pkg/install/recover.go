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
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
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
	edited *inventory.Inventory // the one that an interrupted run was leading to; may be nil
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

// install plans an installation of the changed inventory as the only stage.
func (r *Recovery) install(ctx context.Context, j ops.Job) error {
	st, err := r.after.stage(ctx, j)
	if err == nil {
		r.whole, err = r.checked(ctx, r.s, st)
	}
	return err
}

// preview plans the changes of the data, and the installation as it will be after them.
func (r *Recovery) preview(ctx context.Context) error {
	err := r.install(ctx, setup.Preview(r.mode(), r.Source))
	if err != nil {
		return err
	}
	r.after.state.Members = facts.Membership{} // the servers start with the list of the inventory
	for _, v := range r.after.hosts.Servers {
		if r.s.state.Found[v.Name].Conf.File == "" {
			err = errors.Join(err, r.checkHost(ctx, v.Name))
		}
	}
	if err == nil {
		r.data, err = r.s.plan(ctx, repair.RecoveryJob(r.s.hosts, r.Source, r.after.inputs(), r.edited))
	}
	r.Plan.Hosts, r.first = lists.Filter(r.data.Hosts, func(h HostPlan) bool { return len(h.Changes) > 0 }), r.replaceData
	r.show(r.whole.Plans...)
	return err
}

// Apply makes the changes. It stops at the first step that fails on a host.
func (r *Recovery) Apply(ctx context.Context) (Result, error) { return r.HostChange.Apply(ctx) }

// replaceData makes the changes of the data, and then plans the installation that replaces the preview.
func (r *Recovery) replaceData(ctx context.Context) ([]execute.HostResult, error) {
	hosts, err := execute.CarryOut(ctx, r.s.bind(r.data), func(ex *execute.Execution, results []execute.HostResult) error {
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
	if err != nil {
		return hosts, err
	}
	return hosts, r.install(ctx, setup.Installation(r.mode()))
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
	if changed == nil {
		return r, errors.New("install: the function for the changed inventory is nil")
	}
	if s.opts.Binary == nil {
		return r, spec.ErrNoBinary
	}
	for _, v := range s.hosts.SickServers() {
		if v.Machine.Hung == nil {
			return r, &problem.Problem{Op: "recover", Err: v.Machine.Sick, Do: "its data can still be read, so repair the host and run zkctl start; to give these data up, switch the host off"}
		}
	}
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
	if err = cmp.Or(err, s.hosts.Decide(ctx, s.checkNoOriginal)); err != nil {
		return r, err
	}
	r.describe(c)
	inv, err := changed(away, c.Promote)
	if err != nil {
		return r, err
	}
	if err := r.changeTo(ctx, s, cmp.Or(inv, s.opts.Inventory), nil, s.opts.Renamed); err != nil {
		return r, err
	}
	if !c.Serves {
		return r, r.preview(ctx)
	}
	if err = r.install(ctx, setup.Installation(r.mode())); err == nil {
		r.show(r.whole.Plans...)
		r.Notes = lists.Unique(append(r.Notes, r.whole.Plans[0].Notes...)) // with the risks of its restarts
	}
	return r, err
}

// checkNoOriginal refuses to recover a copy beside its original. That would be taken for a move, which removes the original's zoo.cfg.
func (s *Session) checkNoOriginal() {
	for _, m := range s.hosts.Machines {
		for _, v := range m.Servers {
			if others := m.InFormerConfDirs(v); len(others) > 0 && m.Read(v.ConfigFile()) != nil {
				s.hosts.Fail(&problem.Problem{Op: "recover", On: v.Name, Err: fmt.Errorf("its host has this server twice, in %s and in %s", v.Paths.ConfDir, others[0].Paths.ConfDir),
					Do: "rehearse on another machine, which cannot reach the original's hosts. If the second directory is left from a move, delete it"})
			}
		}
	}
}
