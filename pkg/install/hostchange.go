package install

import (
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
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

	whole    plan.Plan  // with the stages as its sequence
	sessions []*Session // that were opened for the change
	after    *Session   // for the changed inventory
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

// add adds a stage. Hosts without changes are not shown.
func (c *HostChange) add(st plan.Plan) {
	c.whole.Sequence = append(c.whole.Sequence, st)
	c.Notes, c.Plan.LockedOut = append(c.Notes, st.ForClients...), append(c.Plan.LockedOut, st.LockedOut...)
	if len(st.Here) > 0 {
		c.Plan.Hosts = append(c.Plan.Hosts, HostPlan{Host: "this machine", Servers: []string{}, Changes: lists.Map(st.Here, changeView)})
	}
	for _, h := range st.Parts() {
		if slices.ContainsFunc(h.Changes, func(ch plan.Change) bool { return ch.Kind == plan.ReplacesProgram }) {
			c.Notes = append(c.Notes, h.Host+" has another version of zkctl, which this command replaces; to keep it, name a copy of it with --binary")
		}
		c.Plan.Hosts = append(c.Plan.Hosts, hostView(h))
	}
}

// once adds a stage with one change that is not made on a host.
func (c *HostChange) once(where string, change plan.Change) {
	c.add(plan.Plan{On: c.whole.On, Outside: true, Checked: true, Hosts: []plan.HostPlan{{Host: where, Servers: []string{}, Changes: []plan.Change{change}}}})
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
	out.Hosts, err = execute.Apply(ctx, c.whole)
	return out, err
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
