package install

import (
	"context"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A HostChange is the plan of an operation on one host that also concerns the others: its removal, for example. It has
// several stages, which are made one after another. After each stage the ensemble can be left alone.
type HostChange struct {
	Notes []string // the risks of the change, and what it leaves for the user
	Plan  Plan     // the changes of all stages in their order; a host can be in it several times

	whole plan.Series                                         // as package check has returned it
	last  []plan.Plan                                         // the edits of files that follow it
	after *Session                                            // the scope of the changed inventory
	first func(context.Context) ([]execute.HostResult, error) // what a recovery does before the stages; nil for other changes
}

// After returns the session for the changed inventory. It works while the session that has planned the change is open.
func (c *HostChange) After() *Session { return c.after }

// Close closes the connections that were opened for the change.
func (c *HostChange) Close() error {
	if c.after == nil {
		return nil
	}
	return c.after.Close()
}

// changeTo sets the scope of the changed inventory: see [scope.with].
func (c *HostChange) changeTo(ctx context.Context, s *Session, inv *inventory.Inventory, only []string, renamed map[string]string) error {
	if err := s.gate.CheckPin(); err != nil {
		return err
	}
	after, err := s.with(ctx, inv, only, renamed)
	if after.hosts != nil {
		c.after = &Session{scope: after}
	}
	return err
}

// checked returns the series of these plans. It records the changed inventory, and locks the hosts of s.
func (c *HostChange) checked(ctx context.Context, s *Session, plans ...plan.Plan) (out plan.Series, err error) {
	on := c.after.inputs()
	on.Locks = s.locks
	err = s.hosts.Decide(ctx, func() { out = check.Series(s.inputs(), plan.Series{On: on, Plans: plans}) })
	return out, err
}

// show adds stages to Plan and Notes. Hosts without changes are not shown.
func (c *HostChange) show(stages ...plan.Plan) {
	for _, st := range stages {
		c.Notes, c.Plan.LockedOut = append(c.Notes, st.ForClients...), append(c.Plan.LockedOut, lockedOut(st)...)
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
}

// EditInventory adds the change of the inventory's file, which is made last. nil adds nothing.
func (c *HostChange) EditInventory(edit *inventory.Edit) {
	if edit == nil {
		return
	}
	st := c.whole.On.Outside("inventory", plan.FileChange("", "inventory", edit.Path, edit.Before, edit.After, action.Here(func() error {
		if err := edit.Write(); err != nil {
			return &problem.Problem{Op: "change", On: edit.Path, Err: err, Do: "the hosts are done: make the change in the file by hand"}
		}
		return nil
	})))
	c.last = append(c.last, st)
	c.show(st)
}

// Apply makes the changes, stage by stage. It stops at the first stage that fails.
func (c *HostChange) Apply(ctx context.Context) (Result, error) {
	var first []execute.HostResult
	if c.first != nil {
		var err error
		if first, err = c.first(ctx); err != nil {
			return resultOf(slices.Concat(first, execute.NotDone(c.whole.Plans...), execute.NotDone(c.last...)), err)
		}
	}
	rest, err := execute.ApplySeries(ctx, c.whole, c.last...)
	return resultOf(append(first, rest...), err)
}
