package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Step takes one server from one driver to another. A restart has the same program on both sides, and a migration has two.
// If the server fails, its [Change] is undone, and it is started with the first driver again.
type Step struct {
	Server  inventory.Server
	What    string // describes the step to the user
	Restart bool   // the server runs now

	From, To driver.Driver // how the server runs before and after the step
	Change   Change
	Progress *Progress // the roll fills it in

	// InPlace restarts the server without stopping its process, and reports whether it has. It may be nil.
	InPlace func(context.Context) (bool, error)

	Installed    bool  // its host has a zoo.cfg
	Voters       []int // ids of the voters in that zoo.cfg
	NewConfig    bool  // it gets another zoo.cfg
	KeepsMembers bool  // the step does not give it the members of the inventory

	kept   bool   // the change can be undone
	logged string // the last warning or error in the log before the turn
}

// Progress tells how far a step has come.
type Progress struct {
	Stopped bool // the server was down, and its start has begun
	Started bool
	Failed  bool
	Differs bool // the server may have wrong data, so it is put back even if that interrupts the service
}

// A Change gives a server other files in its turn.
type Change interface {
	// Empty reports whether Write has nothing to do.
	Empty() bool

	// Write keeps the present files, and writes the new ones. The server may still run. kept tells whether Undo is possible, also
	// after an error.
	Write(ctx context.Context) (kept bool, err error)

	// Switch does what is only possible while the server is down, such as moving its data.
	Switch(ctx context.Context) error

	// Undo brings back what Write has kept. The server does not run with the new files.
	Undo(ctx context.Context) error
}

// begin writes the new files of a server.
func (st *Step) begin(ctx context.Context) (err error) {
	if !st.Change.Empty() {
		st.logged = st.To.LastComplaint(ctx)
		st.kept, err = st.Change.Write(ctx)
	}
	return err
}

// Turn returns the turn for a step. One that is due at once does not wait until the server serves, because that may need the others.
func (r *Roll) Turn(st *Step, order Order) *Turn {
	v, forClients := st.Server, st.NewConfig
	t := &Turn{Servers: []inventory.Server{v}, Order: order, Runs: st.Restart}
	t.Undo = func(ctx context.Context, cause error) error {
		return r.failed(ctx, st, cause, r.Serves && order != AtOnce && !t.early)
	}
	t.Add(Prepare, func(ctx context.Context) error {
		// A server that shut out its clients before is not the fault of this turn, unless it gets another zoo.cfg.
		forClients = forClients || !st.Installed || order != AtOnce && r.Ensemble.CheckClients(ctx, v) == nil
		return st.begin(ctx)
	})
	if order == AtOnce {
		t.Add(Start, func(ctx context.Context) error {
			return r.Ensemble.Do(ctx, v.Name, st.What, st.To.StartLimit(), func(ctx context.Context) error { return r.launch(ctx, st) })
		})
	} else {
		t.Add(Stop, func(ctx context.Context) error {
			return r.Ensemble.Do(ctx, v.Name, st.What, 0, func(ctx context.Context) error { return r.replace(ctx, st) })
		})
	}
	t.Add(Await, func(ctx context.Context) (err error) {
		if forClients {
			state := r.Ensemble.Status(ctx, v).State
			err = r.admitsClients(ctx, map[bool]string{true: "start", false: "restart"}[order == AtOnce], v, state)
			forClients = state != fourletter.Serving // its ports may change until then
		}
		if err != nil || order == AtOnce || t.early || !r.Serves || slices.Contains(r.Readdressed, v.Name) || r.endsQuorum(st) {
			return err
		}
		return r.ServesAgain(ctx, v, forClients)
	})
	return t
}

// replace restarts a server in place, or else stops and starts it. That also follows if its new program has failed in place.
func (r *Roll) replace(ctx context.Context, st *Step) error {
	if st.InPlace != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 2*r.Timeout) // the server must not be left halfway
		defer cancel()
		first, stop := context.WithTimeout(ctx, r.Timeout)
		defer stop()
		if done, err := st.InPlace(first); done {
			st.Progress.Stopped, st.Progress.Started = true, true
			return err
		}
		if answers(r.Ensemble.Status(ctx, st.Server)) { // the loss of another server may have been the reason
			if err := r.watch.admit(ctx); err != nil {
				return err
			}
		}
	}
	if err := st.From.Stop(ctx); err != nil {
		return err
	}
	return r.launch(ctx, st)
}

// WaitCaughtUp waits until a server serves its clients, and has applied what the leader had when it began to serve.
func (r *Roll) WaitCaughtUp(ctx context.Context, v inventory.Server) error {
	if err := r.ServesAgain(ctx, v, true); err != nil {
		return err
	}
	var goal fourletter.Zxid
	err := r.Ensemble.Wait(ctx, r.Timeout, v.Name, "wait until "+v.Name+" has caught up", func() (string, bool) {
		e := fourletter.Evaluate(r.Ensemble.Statuses(ctx), 0)
		own := e.Members[r.index(v.ID)]
		if goal == 0 && e.Leader >= 0 {
			goal = e.Members[e.Leader].Zxid
		}
		return fmt.Sprintf("%d transactions behind", own.Lag), own.State == fourletter.Serving && (own.Zxid >= goal || !own.OtherEpoch && !own.LagKnown)
	})
	if err != nil {
		return &problem.Problem{Op: "restart", On: v.Name, Err: fmt.Errorf("it does not catch up with the leader: %w", err), Do: "zkctl doctor; the remaining servers were not restarted and still run"}
	}
	return nil
}

// launch starts a server that is down with its new driver.
func (r *Roll) launch(ctx context.Context, st *Step) error {
	st.Progress.Stopped = true
	if err := st.Change.Switch(ctx); err != nil {
		return err
	}
	if st.Restart { // start the server again even if the run is cancelled now
		up, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
		defer cancel()
		ctx = up
	}
	err := st.To.Start(ctx)
	st.Progress.Started = err == nil
	return err
}

// admitsClients returns an error if a server answers on its host, but clients cannot connect to it.
func (r *Roll) admitsClients(ctx context.Context, op string, v inventory.Server, state fourletter.State) error {
	if state == fourletter.Unreachable {
		return nil // it has not opened its ports yet; Verify checks it later
	}
	if err := r.Ensemble.CheckClients(ctx, v); err != nil {
		return &problem.Problem{Op: op, On: v.Name, Err: err}
	}
	return nil
}

// ServesAgain waits until a restarted server serves. If forClients is true, clients must be able to connect to it.
func (r *Roll) ServesAgain(ctx context.Context, v inventory.Server, forClients bool) error {
	if err := r.Ensemble.WaitServing(ctx, v, r.Timeout); err != nil {
		return &problem.Problem{Op: "restart", On: v.Name, Err: err,
			Do: "see " + driver.LogPlace(v) + " on that host; the remaining servers were not restarted and still run"}
	}
	if !forClients {
		return nil
	}
	return r.admitsClients(ctx, "restart", v, fourletter.Serving)
}

// failed handles a turn that ended with cause: it puts the server back, if the turn has changed it and the quorum
// does not depend on it. It returns the error for the user. If wait is true, it waits until the server serves again.
func (r *Roll) failed(ctx context.Context, st *Step, cause error, wait bool) error {
	t, v := st.Progress, st.Server
	t.Failed = true
	if t.Started && ctx.Err() != nil { // it is unknown whether the server works; the next run finds out
		return cause
	}
	if wait && st.kept && t.Started && !t.Differs {
		if lack := r.watch.needs(ctx, v); lack != "" {
			return fmt.Errorf("%w\n%s: it keeps running with its new files, because a stop would interrupt the service: %s", cause, v.Name, lack)
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), st.To.StartLimit()+r.Timeout)
	defer cancel()
	var shut *ShutOutError
	if line := st.To.LastComplaint(ctx); t.Started && line != st.logged && !errors.As(cause, &shut) {
		cause = fmt.Errorf("%w; it logged last: %s", cause, line)
	}
	if !st.kept {
		return cause
	}
	const what = "put the former files back"
	again := t.Stopped && (st.Restart || r.sameVoters(st))
	err := r.Ensemble.Do(ctx, st.Server.Name, what, 0, func(ctx context.Context) error { return st.putBack(ctx, again) })
	if err != nil {
		return errors.Join(cause, &problem.Problem{Op: what + " on", On: st.Server.Name, Err: err,
			Do: "correct the cause and run the command again; do not restart another server until " + st.Server.Name + " serves"})
	}
	outcome := "its former files were put back"
	if again {
		outcome += ", and it was started again"
	}
	if again && wait {
		if err := r.Ensemble.WaitServing(ctx, v, r.Timeout); err != nil {
			outcome += ", but does not serve yet"
		} else {
			outcome += " and serves"
		}
	}
	return fmt.Errorf("%w\n%s: %s", cause, st.Server.Name, outcome)
}

// putBack gives a server the files that it had before its turn. If again is true, it starts the server with them.
func (st *Step) putBack(ctx context.Context, again bool) error {
	if st.Progress.Stopped {
		if err := st.To.Stop(ctx); err != nil {
			return err
		}
	}
	if err := st.Change.Undo(ctx); err != nil || !again {
		return err
	}
	return st.From.Start(ctx)
}
