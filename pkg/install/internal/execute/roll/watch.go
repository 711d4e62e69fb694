package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// electionPatience is how long no server may serve, although enough of them answer, before that counts as an outage.
const electionPatience = 10 * time.Second

// staleAfter is the age at which the answer of a server no longer allows the stop of another.
const staleAfter = time.Second

// A watch looks at the other servers during a turn.
type watch struct {
	*Roll
	servers  []string      // of the turn
	patience time.Duration // for an election

	mu      sync.Mutex
	since   time.Time // when no server served any more; zero while one does
	outage  context.Context
	declare context.CancelCauseFunc
}

// newWatch returns the watch for a turn, or nil if the others need not be a quorum.
func (r *Roll) newWatch(t *Turn, statuses []fourletter.Status) *watch {
	if !r.needsOthers(t, statuses) {
		return nil
	}
	w := &watch{Roll: r, servers: t.names(), patience: electionPatience}
	if slices.Contains(w.servers, Leader(r.Servers, statuses)) { // its election is planned, and a large tree makes it slow
		w.patience = max(w.patience, r.Timeout)
	}
	w.outage, w.declare = context.WithCancelCause(context.Background())
	return w
}

// begin looks again and again, until end is called.
func (w *watch) begin(ctx context.Context) (end func()) {
	if w == nil {
		return func() {}
	}
	return w.Ensemble.Watch(ctx, w.look)
}

// look declares an outage if no server serves. If no other one answers, the fault may be in the way to them, which may lead through the
// host of the turn.
func (w *watch) look(statuses []fourletter.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	lack := w.lackWithout(statuses, serves, w.servers...)
	heard := slices.ContainsFunc(w.Servers, func(v inventory.Server) bool {
		return !slices.Contains(w.servers, v.Name) && answers(w.statusOf(v.Name, statuses))
	})
	if lack == "" || !heard || slices.ContainsFunc(statuses, serves) {
		w.since = time.Time{}
		return
	}
	if w.since.IsZero() {
		w.since = time.Now()
	}
	if missing := w.lackWithout(statuses, runs, w.servers...); missing != "" {
		w.lost(missing)
	} else if time.Since(w.since) >= w.patience {
		w.lost(lack)
	}
}

// lost declares the outage, once. w.mu is locked.
func (w *watch) lost(lack string) {
	if w.err() == nil {
		w.declare(&problem.Problem{Op: "restart", On: w.servers[0], Err: fmt.Errorf("%w during its turn: %s", ErrOutage, lack),
			Do: "zkctl doctor says why; run the command again when the other servers are back"})
		w.Ensemble.Warn(w.servers[0], fmt.Sprintf("%v: %s. This server is started as soon as that is safe, and the run ends", ErrOutage, lack))
	}
}

// ErrOutage means that a roll has ended because of servers that it had not touched.
var ErrOutage = errors.New("the other servers have lost their quorum")

// err returns the outage, or nil.
func (w *watch) err() error {
	if w == nil {
		return nil
	}
	return context.Cause(w.outage)
}

// admit returns an error unless the others serve, so that the servers of the turn may be stopped or worked on.
func (w *watch) admit(ctx context.Context) error {
	if w == nil {
		return nil
	}
	lack, err := w.awaitQuorum(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || lack != "" {
		w.lost(lack)
	}
	return w.err()
}

// awaitQuorum returns why the others do not serve as a quorum, or "". It waits for an election, but not for a server that does not
// answer twice.
func (w *watch) awaitQuorum(ctx context.Context) (lack string, err error) {
	missing := 0
	err = w.Ensemble.Wait(ctx, w.Timeout, w.servers[0], "wait for a quorum of the others", func() (string, bool) {
		statuses := w.freshStatuses(ctx)
		if lack = w.lackWithout(statuses, serves, w.servers...); w.lackWithout(statuses, answers, w.servers...) != "" {
			missing++
		}
		return lack, lack == "" || missing > 1 || w.err() != nil
	})
	return lack, err
}

// freshStatuses asks all servers. A silent one delays the result, and a server that has answered may fail in that time. So after a
// delay, those that serve are asked again.
func (w *watch) freshStatuses(ctx context.Context) []fourletter.Status {
	began := time.Now()
	statuses := w.Ensemble.Statuses(ctx)
	if time.Since(began) < staleAfter {
		return statuses
	}
	return parallel.Map(w.Servers, func(i int, v inventory.Server) fourletter.Status {
		if !serves(statuses[i]) {
			return statuses[i]
		}
		return w.Ensemble.Status(ctx, v)
	})
}

// needs returns why the ensemble would stop serving without a server of the turn, or "".
func (w *watch) needs(ctx context.Context, v inventory.Server) string {
	if w == nil || !serves(w.Ensemble.Status(ctx, v)) {
		return ""
	}
	lack, _ := w.awaitQuorum(ctx) // after a timeout, lack has the reason
	return lack
}

// Outage returns an error if the others have lost their quorum during the present turn.
func (r *Roll) Outage() error { return r.watch.err() }

// UntilOutage returns a context that also ends if the others lose their quorum during the present turn. It is for long work that can be
// given up.
func (r *Roll) UntilOutage(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := func() bool { return false }
	if w := r.watch; w != nil {
		stop = context.AfterFunc(w.outage, func() { cancel(w.err()) })
	}
	return ctx, func() { stop(); cancel(nil) }
}

func serves(st fourletter.Status) bool { return st.State == fourletter.Serving && !st.ReadOnly }

func answers(st fourletter.Status) bool { return st.State != fourletter.Unreachable }

// runs also holds for a server that has closed the connection. Apache's close all when they lose their leader.
func runs(st fourletter.Status) bool { return answers(st) || errors.Is(st.Err, fourletter.ErrEmpty) }
