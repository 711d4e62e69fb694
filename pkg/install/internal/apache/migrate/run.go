package migrate

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// ErrClientRefused means that a new server has refused a login or a certificate.
var ErrClientRefused = errors.New("zkctl's server has refused a client")

// RefusedKey is the key with which the operator accepts [ErrClientRefused].
const RefusedKey = "refused-clients"

// A Turn is the part of one server in a migration.
type Turn struct {
	Step   *roll.Step // with the server, its two drivers, What and Done
	Switch *Switch

	Compare func(context.Context) error // compares the trees when the new server serves
	Tidy    func(context.Context) error // follows that; a failure does not bring the old server back
}

// Run makes the turns. It first completes those that an earlier run left, because the others need their votes. Then it replaces
// the running servers in the order of [roll.Roll.Restart]. It stops at the first failure.
func Run(ctx context.Context, r *roll.Roll, turns []Turn) {
	var left []Turn
	var restarts []*roll.Step
	for _, t := range turns {
		st := t.Step
		st.Change, st.Progress, st.Restart = t.Switch, &roll.Progress{}, t.Switch.Action == Replace
		st.Installed, st.KeepsMembers, st.Check, st.After = true, true, t.check(r), t.Tidy
		if st.Restart {
			st.Done = t.afterReturn(st.Done)
			restarts = append(restarts, st)
		} else {
			left = append(left, t)
		}
	}
	if !startAll(ctx, r, left) {
		return
	}
	for _, t := range left {
		err := t.confirm(ctx)
		if t.Step.Done(err); err != nil {
			return
		}
	}
	r.Restart(ctx, restarts)
}

// startAll starts the servers that are down, and reports whether it could. They may need each other to serve.
func startAll(ctx context.Context, r *roll.Roll, turns []Turn) bool {
	var starts []*roll.Step
	var mu sync.Mutex
	ok := true
	for _, t := range turns {
		if t.Switch.Action == Confirm {
			continue
		}
		st := *t.Step
		st.Done = func(err error) {
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				ok = false
				t.Step.Done(t.advise(err))
			}
		}
		starts = append(starts, &st)
	}
	r.Start(ctx, starts, nil)
	return ok
}

// check returns the check of a server that was started.
func (t Turn) check(r *roll.Roll) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := r.WaitServing(ctx, t.Step); err != nil {
			return err
		}
		err := t.Compare(ctx)
		if d, ok := errors.AsType[*Difference](err); ok {
			t.Switch.damaged = slices.Contains(d.Servers, t.Step.Server.Name)
		}
		return err
	}
}

// confirm completes the turn of a server that did not run with its old engine when the run began.
func (t Turn) confirm(ctx context.Context) error {
	if t.Switch.Action == Confirm {
		if err := t.Switch.Switch(ctx); err != nil {
			return err
		}
	}
	if err := t.Step.Check(ctx); err != nil {
		return t.advise(err)
	}
	return t.Tidy(ctx)
}

// afterReturn makes done say what a failed turn on the way back leaves behind. The edits that retired the old server were taken
// out before the turn.
func (t Turn) afterReturn(done func(error)) func(error) {
	return func(err error) {
		if err != nil && t.Switch.To == inventory.EngineApache {
			err = &problem.Problem{Err: err, Do: "the hosts stay prepared for Apache ZooKeeper: run the command again, or zkctl migrate to keep zkctl's servers"}
		}
		done(err)
	}
}

// advise adds the way to the other engine to the error of a server that is not put back.
func (t Turn) advise(err error) error {
	command := "zkctl migrate --back"
	if t.Switch.To == inventory.EngineApache {
		command = "zkctl migrate"
	}
	return &problem.Problem{Err: err, Do: command + " --only " + t.Step.Server.Name + " returns to " + Name(Other(t.Switch.To))}
}
