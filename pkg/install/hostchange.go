package install

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A HostChange is the plan of an operation on one host that also concerns the others: its removal, for example. It has
// several stages, which are made one after another. After each stage the ensemble can be left alone.
type HostChange struct {
	Notes []string // the risks of the change, and what it leaves for the user
	Plan  Plan     // the changes of all stages in their order; a host can be in it several times

	stages   []stage
	sessions []*Session // that were opened for the change
	after    *Session   // for the changed inventory
	checked  bool       // all stages have passed the rules
}

// stage is a part of a change: the plan of a session.
type stage struct {
	s     *Session
	plan  Plan
	once  bool                        // the plan has a single change, which is not made on a host
	after func(context.Context) error // waits for the condition of the next stage; may be nil
}

// After returns the session for the changed inventory.
func (c *HostChange) After() *Session { return c.after }

// Close closes the connections that were opened for the change.
func (c *HostChange) Close() error {
	var errs []error
	for _, s := range c.sessions {
		s.locks.Held = nil // they belong to the session that the change was planned with
		errs = append(errs, s.Close())
	}
	return errors.Join(errs...)
}

func (c *HostChange) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

// add adds a stage. Hosts without changes are not shown.
func (c *HostChange) add(st stage) {
	c.stages, c.Plan.LockedOut = append(c.stages, st), append(c.Plan.LockedOut, st.plan.LockedOut...)
	c.Notes = append(c.Notes, st.plan.of.ForClients...)
	if len(st.plan.Here) > 0 {
		c.Plan.Hosts = append(c.Plan.Hosts, HostPlan{Host: "this machine", Servers: []string{}, Changes: st.plan.Here})
	}
	for _, h := range st.plan.whole().Parts() {
		if slices.ContainsFunc(h.Changes, func(ch plan.Change) bool { return ch.Kind == plan.ReplacesProgram }) {
			c.note("%s has another version of zkctl, which this command replaces; to keep it, name a copy of it with --binary", h.Host)
		}
		c.Plan.Hosts = append(c.Plan.Hosts, hostView(h))
	}
}

// once adds a stage with one change that is not made on a host.
func (c *HostChange) once(where string, change plan.Change) {
	c.add(stage{s: c.after, once: true, plan: Plan{Hosts: []HostPlan{{Host: where, Servers: []string{}, Changes: []Change{changeView(change)}}}}})
}

// EditInventory adds the change of the inventory's file, which is made last.
func (c *HostChange) EditInventory(edit *inventory.Edit) {
	c.once("inventory", plan.FileChange("", "inventory", edit.Path, edit.Before, edit.After, action.Here(func() error {
		if err := edit.Write(); err != nil {
			return &problem.Problem{Op: "change", On: edit.Path, Err: err, Do: "the hosts are done: make the change in the file by hand"}
		}
		return nil
	})))
}

// Apply makes the changes, stage by stage. It stops at the first stage that fails.
func (c *HostChange) Apply(ctx context.Context) (out Result, err error) {
	if !c.checked {
		return out, errUnchecked
	}
	left := c.stages
	err = c.after.ledger.Recording(ctx, execute.Applies, nil, func() error { // the first stages already depend on the new members
		for _, st := range c.stages {
			res, err := st.apply(ctx)
			if out.Hosts, left = append(out.Hosts, res.Hosts...), left[1:]; err == nil && st.after != nil {
				err = st.after(ctx)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return out.without(left), err
}

// without adds the changes of stages that were not begun.
func (r Result) without(stages []stage) Result {
	return Result{Hosts: append(r.Hosts, lists.Flat(stages, func(st stage) []HostResult { return notDone(st.plan) })...)}
}

func notDone(p Plan) []HostResult { return lists.Map(p.whole().Parts(), execute.NewResult) }

func (st stage) apply(ctx context.Context) (Result, error) {
	if !st.once {
		res, err := st.s.Apply(ctx, st.plan)
		if err != nil && len(res.Hosts) == 0 { // it was refused before the first change
			res.Hosts = notDone(st.plan)
		}
		return res, err
	}
	res := Result{Hosts: notDone(st.plan)}
	h := st.plan.Hosts[0]
	if err := st.s.execution().ChangeOne(ctx, &gather.Machine{Name: h.Host}, h.Changes[0].of); err != nil {
		execute.Fail(&res.Hosts[0], err)
		return res, err
	}
	execute.Done(&res.Hosts[0], h.Changes[0].What)
	return res, nil
}

// sibling opens a session for other hosts or another inventory. It uses the connections of s, and does not try again to
// reach the hosts that s could not reach.
func (c *HostChange) sibling(ctx context.Context, s *Session, inv *inventory.Inventory, only []string, renamed map[string]string) (*Session, error) {
	opts := s.opts
	opts.Inventory, opts.Only, opts.SkipUnreachable, opts.Reporter = inv, only, false, withoutConnect{s.events}
	if renamed != nil {
		opts.Renamed = renamed
	}
	opts.Unedited, opts.Edited = nil, nil
	n, err := open(ctx, opts, s)
	if err != nil {
		return nil, err
	}
	c.sessions = append(c.sessions, n)
	n.locks.ShareLocks(s.locks)
	return n, nil
}

// withoutConnect passes on the events of a session, except those of connections, which exist already.
type withoutConnect struct{ to *spec.Sender }

func (w withoutConnect) Report(e Event) {
	if e.Phase != PhaseConnect {
		w.to.Report(e)
	}
}
