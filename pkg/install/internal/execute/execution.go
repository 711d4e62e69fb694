// Package execute carries out a checked plan: it makes the changes, rolls the servers, undoes a failed turn, and records the run on
// the hosts.
package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

var errUnchecked = errors.New("apply: the plan was refused, or is not complete")

// An Execution makes the changes of one plan. Before each change it checks the locks, and after it, it logs the result on
// the host.
type Execution struct {
	plan.Inputs
	History *history // nil if the changes are not logged on the hosts
}

// ApplySeries makes the changes of a checked series. It ends with the plans in last, which must be Outside: no rule concerns them.
func ApplySeries(ctx context.Context, pl plan.Series, last ...plan.Plan) (results []HostResult, err error) {
	if !pl.Checked {
		return nil, errUnchecked
	}
	left := slices.Concat(pl.Plans, last)
	var trials error
	err = pl.On.Locks.While(ctx, func() error {
		release, err := awaitStops(ctx, lists.First(left, func(st plan.Plan) bool { return st.Job.Leaves() }), true) // before the members change
		defer release()
		if err != nil {
			return err
		}
		return (&Execution{Inputs: pl.On}).Recording(ctx, Applies, nil, func() error { // the revision comes first, because all plans depend on the new members
			for _, st := range left {
				if !st.Outside && !st.Job.Leaves() { // its turns make their own reservations
					release()
				}
				res, err := Apply(ctx, st)
				if _, only := errors.AsType[trialError](err); only { // the members must not stay half changed for it
					trials, err = errors.Join(trials, err), nil
				}
				if err == nil || len(res) > 0 {
					results, left = append(results, res...), left[1:]
				}
				if err == nil && st.Await != nil {
					err = st.Await(ctx, nil)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	})
	return append(results, NotDone(left...)...), errors.Join(err, trials)
}

// Apply makes the changes of a checked plan. The result is empty if it is refused before its first change.
func Apply(ctx context.Context, pl plan.Plan) ([]HostResult, error) {
	switch {
	case pl.Empty():
		return nil, nil
	case pl.Outside:
		ex, results := &Execution{Inputs: pl.On}, NotDone(pl)
		ex.changeOn(ctx, &gather.Machine{Name: pl.Hosts()[0].Host}, pl.Hosts()[0], &results[0])
		return results, results[0].err
	case pl.Checked && pl.First().Guard != nil:
		if err := pl.First().Guard(ctx, nil); err != nil {
			return nil, err
		}
	}
	return CarryOut(ctx, pl, func(ex *Execution, results []HostResult) error { return ex.Run(ctx, pl, results) })
}

// CarryOut calls do, which makes the changes of the plan, with the hosts locked, and records the changes on the hosts.
func CarryOut(ctx context.Context, pl plan.Plan, do func(*Execution, []HostResult) error) (results []HostResult, err error) {
	if !pl.Checked {
		return nil, errUnchecked
	}
	ex := &Execution{Inputs: pl.On}
	err = ex.Locks.While(ctx, func() error {
		if err := ex.Gate.AdmitLocked(ctx, pl.Job); err != nil {
			return err
		}
		if err := cmp.Or(ex.Locks.CheckReach(len(ex.State.Serving) > 0 && pl.Stops()), ex.Locks.Held.Check(ctx, pl.Hosts()[0].Host)); err != nil {
			return err
		}
		if _, err := awaitStops(ctx, pl, false); err != nil {
			return err
		}
		if err := pl.Recheck(ctx, nil); err != nil {
			return err
		}
		results = lists.Map(pl.Hosts(), newResult)
		for _, stage := range pl.Stages[1:] {
			for i, h := range stage.Hosts {
				results[i].NotDone = append(results[i].NotDone, newResult(h).NotDone...)
			}
		}
		of := func(m *gather.Machine) int { return slices.Index(ex.Hosts.Machines, m) }
		ex.History = ex.BeginHistory(ctx, func(m *gather.Machine, v inventory.Server) bool {
			return slices.ContainsFunc(pl.Stages, func(s plan.Stage) bool { return s.Hosts[of(m)].Concerns(v.Name) })
		})
		defer ex.History.End(ctx, func(m *gather.Machine) string { return results[of(m)].Error })
		if err := ex.Recording(ctx, ex.ImpactOf(pl.Job), results, func() error { return do(ex, results) }); err != nil {
			return err
		}
		return ex.changeLast(ctx, pl, results)
	})
	return results, err
}

// A trialError means that a plan was carried out, but that a job cannot run. The servers need nothing more.
type trialError struct{ error }

func (e trialError) Unwrap() error { return e.error }

// changeLast makes the last changes of a plan, such as its trials, on all machines in parallel. A machine goes on only after a failed trial.
func (ex *Execution) changeLast(ctx context.Context, pl plan.Plan, results []HostResult) error {
	at := func(m *gather.Machine) int { return slices.Index(ex.Hosts.Machines, m) }
	last := func(m *gather.Machine) []plan.Change {
		return lists.Filter(pl.Hosts()[at(m)].Changes, func(c plan.Change) bool { return c.Last })
	}
	machines := lists.Filter(ex.Hosts.Machines, func(m *gather.Machine) bool { return len(last(m)) > 0 })
	err := ex.Hosts.Each(ctx, machines, func(ctx context.Context, m *gather.Machine) error {
		for _, c := range last(m) {
			err := ex.ChangeOne(ctx, m, c)
			if err == nil {
				Done(&results[at(m)], c.What)
			} else if Fail(&results[at(m)], err); c.Kind != plan.TriesJobs {
				break
			}
		}
		return nil
	})
	if failed := failures(results); failed != nil {
		return trialError{failed}
	}
	return err
}

// change makes the changes on all machines in parallel.
func (ex *Execution) change(ctx context.Context, hosts []plan.HostPlan, results []HostResult) {
	machines := slices.Clone(ex.Hosts.Machines)
	for _, h := range hosts[len(machines):] { // sick ones, whose changes know their connections
		machines = append(machines, &gather.Machine{Name: h.Host})
	}
	err := ex.Hosts.Each(ctx, machines, func(ctx context.Context, m *gather.Machine) error {
		i := slices.Index(machines, m)
		ex.changeOn(ctx, m, hosts[i], &results[i])
		return nil
	})
	if err != nil { // ctx ended before some machines were started
		for i := range results {
			if results[i].err == nil && len(results[i].NotDone) > 0 && len(results[i].Done) == 0 {
				Fail(&results[i], &problem.Problem{Op: "apply", On: results[i].Host, Err: context.Cause(ctx)})
			}
		}
	}
}

// changeOn makes the changes of one machine. It stops at the first one that fails.
func (ex *Execution) changeOn(ctx context.Context, m *gather.Machine, h plan.HostPlan, result *HostResult) {
	if len(h.Changes) > 0 && len(h.Files) > 0 && ctx.Err() == nil {
		if err := sweep(ctx, m, h.Files); err != nil {
			Fail(result, fmt.Errorf("remove the files of an interrupted run: %w", err))
			return
		}
	}
	for _, c := range h.Changes {
		if c.Late && c.Prepare == nil {
			continue
		}
		if c.Late {
			c.What, c.Kind, c.Risk, c.Apply = "upload zkctl and check that it runs", 0, "", c.Prepare
		}
		if err := ex.ChangeOne(ctx, m, c); err != nil {
			Fail(result, err)
			return
		}
		if !c.Late {
			Done(result, c.What)
		}
	}
}

// ChangeOne makes one change, and reports it.
func (ex *Execution) ChangeOne(ctx context.Context, m *gather.Machine, c plan.Change) error {
	host := cmp.Or(c.Server, m.Name)
	ex.Events.Report(spec.Event{Phase: spec.PhaseApply, Host: host, Kind: spec.Begin, What: c.What, Risk: c.Risk})
	if err := ex.guarded(ctx, m, host, c, func(ctx context.Context) error { return c.Apply(ctx, m) }); err != nil {
		err = fmt.Errorf("%s: %w", c.Step, err)
		ex.Events.ReportFailure(spec.PhaseApply, host, c.What, err)
		return err
	}
	ex.Events.Report(spec.Event{Phase: spec.PhaseApply, Host: host, Kind: spec.Done, What: c.What, Risk: c.Risk})
	return nil
}

// guarded makes a change if this run was not cancelled and still has its locks. It records the result on the host.
func (ex *Execution) guarded(ctx context.Context, m *gather.Machine, host string, c plan.Change, do func(context.Context) error) error {
	if err := ex.Locks.Held.Check(ctx, m.Name); err != nil && ctx.Err() == nil {
		return err
	}
	var err error
	if ctx.Err() != nil {
		err = &problem.Problem{Op: c.What + " on", On: host, Err: context.Cause(ctx)}
	} else {
		err = do(ctx)
	}
	ex.History.Change(ctx, m, host, c, err)
	return err
}

// begin prepares a later stage of a plan. All servers must serve first.
func (ex *Execution) begin(ctx context.Context, stage plan.Stage) error {
	if _, err := ex.Prober.Verify(ctx); err != nil {
		return err
	}
	if stage.Guard != nil {
		if err := stage.Guard(ctx, nil); err != nil {
			return err
		}
	}
	defer ex.Hosts.Prefetch(ctx)()
	return ex.Hosts.Decide(ctx, ex.State.ReadHosts) // the stages before have changed them
}

// Run makes all changes of a plan, stage by stage. If a machine fails, the others finish that stage.
func (ex *Execution) Run(ctx context.Context, pl plan.Plan, results []HostResult) error {
	for _, c := range pl.Here {
		if err := ex.ChangeOne(ctx, &gather.Machine{Name: "this machine"}, c); err != nil {
			return err
		}
	}
	for n, stage := range pl.Stages {
		if n > 0 {
			if err := ex.begin(ctx, stage); err != nil {
				return err
			}
		}
		ex.change(ctx, stage.Hosts, results)
		if (&Roller{Execution: ex, Results: results}).roll(ctx, pl.Job, stage); failures(results) != nil {
			break
		}
	}
	return failures(results)
}

// RunStep makes the changes of one step on all machines.
func (ex *Execution) RunStep(ctx context.Context, pl plan.Plan, name spec.Step, results []HostResult) error {
	ex.change(ctx, lists.Map(pl.Hosts(), func(h plan.HostPlan) plan.HostPlan {
		h.Changes = lists.Filter(h.Changes, func(c plan.Change) bool { return c.Step == name })
		return h
	}), results)
	return failures(results)
}

// SweepScript removes temporary files that an interrupted run left beside its arguments.
const SweepScript = `for f; do rm -f "${f%/*}/.${f##*/}` + transport.TemporaryTag + `"*; done`

func sweep(ctx context.Context, m *gather.Machine, files []string) error {
	return m.Run(ctx, transport.Script("remove temporary files", SweepScript, files...)...)
}

// A HostResult is an [install.HostResult] while it is filled in.
type HostResult struct {
	Host, Error   string
	Done, NotDone []string

	err    error
	reload string // the entry of Done or NotDone whose kind is ReloadsUnits
}

// Done records that a change was made.
func Done(r *HostResult, what string) {
	r.Done = append(r.Done, what)
	r.NotDone = slices.DeleteFunc(r.NotDone, func(n string) bool { return n == what })
}

// undone records that a change was taken back.
func (r *HostResult) undone(what string) {
	if at := slices.Index(r.Done, what); at >= 0 {
		r.Done = slices.Delete(r.Done, at, at+1)
		r.NotDone = slices.Insert(r.NotDone, 0, what)
	}
}

// Fail adds an error to the result of a machine.
func Fail(r *HostResult, err error) {
	r.err = errors.Join(r.err, err)
	r.Error = r.err.Error()
}

// leftChanges reports whether the run has left the host different. A daemon-reload alone does not.
func (r HostResult) leftChanges() bool {
	return slices.ContainsFunc(r.Done, func(what string) bool { return what != r.reload })
}

// newResult returns the result of a machine before its first change.
func newResult(h plan.HostPlan) HostResult {
	changes := lists.Map(h.Changes, func(c plan.Change) string { return c.What })
	reload := lists.First(h.Changes, func(c plan.Change) bool { return c.Kind == plan.ReloadsUnits })
	return HostResult{Host: h.Host, Done: []string{}, NotDone: slices.Concat(changes, lists.Map(h.Starts, plan.Start.What)), reload: reload.What}
}

// NotDone returns the results of plans that were not begun.
func NotDone(plans ...plan.Plan) []HostResult {
	return lists.Map(lists.Flat(plans, plan.Plan.Parts), newResult)
}

// failures joins the errors of the hosts.
func failures(results []HostResult) error {
	return errors.Join(lists.Map(results, func(r HostResult) error { return r.err })...)
}

// history records the changes of a run on the hosts.
type history struct {
	hosts  *gather.Fleet
	events *spec.Sender
	about  gather.HistoryEntry // the fields that all entries have in common
	pages  map[*gather.Machine]*changelog.Page

	interrupted atomic.Bool // an entry says so
}

// add adds an entry for a server, or for the machine.
func (h *history) add(m *gather.Machine, host string, e gather.HistoryEntry) {
	v := m.Servers[max(0, slices.IndexFunc(m.Servers, func(v inventory.Server) bool { return v.Name == host }))]
	all := h.about
	all.Time, all.Host, all.Result, all.Change, all.Error = h.events.Now().UTC().Truncate(time.Millisecond), host, e.Result, e.Change, e.Error
	all.Kind, all.Target = e.Kind, e.Target
	h.pages[m].Add(v, gather.Line(all))
}

// Change records a change and its result.
func (h *history) Change(ctx context.Context, m *gather.Machine, host string, c plan.Change, err error) {
	if h == nil || h.pages[m] == nil {
		return
	}
	e := c.Entry()
	if e.Result = gather.HistoryDone; err != nil {
		e.Result, e.Error = gather.HistoryFailed, err.Error()
	}
	if err != nil && ctx.Err() != nil {
		e.Result = gather.HistoryInterrupted
		h.interrupted.Store(true)
	}
	h.add(m, host, e)
	_ = h.pages[m].Write(ctx, false) // the entries wait, and End reports an error
}

// End records the end of the run, and why it failed on a machine. It warns if there are hosts on which not everything
// could be recorded.
func (h *history) End(ctx context.Context, failed func(*gather.Machine) string) {
	waited := ctx.Err() != nil && !h.interrupted.Load() // it was interrupted between two changes
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changelog.Grace)
	defer cancel()
	_ = h.hosts.Each(ctx, slices.Collect(maps.Keys(h.pages)), func(ctx context.Context, m *gather.Machine) error { // a failure only warns
		page := h.pages[m]
		for _, v := range page.Servers() {
			if waited && failed(m) != "" {
				h.add(m, v.Name, gather.HistoryEntry{Result: gather.HistoryInterrupted, Change: "finish the run", Error: failed(m)})
			}
			h.add(m, v.Name, gather.HistoryEntry{Result: gather.HistoryEnd, Error: failed(m)})
		}
		warning := "warning: the changes could not be recorded in " + changelog.File(m.Servers[0])
		if err := page.Write(ctx, true); errors.Is(err, transport.ErrConnectionLost) {
			h.events.Note(spec.PhaseApply, m.Name, warning+" without a connection")
		} else if err != nil {
			h.events.Note(spec.PhaseApply, m.Name, warning+": "+problem.Without(m.Name, err))
		}
		return nil
	})
}

// BeginHistory records the start of a run for the servers that it changes.
func (ex *Execution) BeginHistory(ctx context.Context, changes func(*gather.Machine, inventory.Server) bool) *history {
	o := ex.Opts.Owner
	h := &history{hosts: ex.Hosts, events: ex.Events, pages: make(map[*gather.Machine]*changelog.Page), about: gather.HistoryEntry{
		Run: ex.Locks.Held.ID()[:8], Ensemble: ex.Hosts.Servers[0].Ensemble, User: o.User, From: o.Host, Version: ex.Opts.Version, Command: ex.Opts.Command}}
	for _, m := range ex.Hosts.Machines {
		for _, v := range m.Servers {
			if changes(m, v) {
				h.pages[m] = cmp.Or(h.pages[m], &changelog.Page{Host: m.On(), Now: ex.Events.Now})
				h.add(m, v.Name, gather.HistoryEntry{Result: gather.HistoryBegin})
			}
		}
	}
	_ = ex.Hosts.Each(ctx, slices.Collect(maps.Keys(h.pages)), func(ctx context.Context, m *gather.Machine) error { // an error is reported at the end
		return h.pages[m].Write(ctx, false)
	})
	return h
}
