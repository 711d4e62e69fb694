package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// joinPatience limits how long servers that were just started may take to join before running ones are restarted.
const joinPatience = 20 * time.Second

// roller starts and restarts the servers of a plan.
type roller struct {
	s            *Session
	results      []HostResult
	base         []inventory.Server // participants of the running ensemble, without new ones
	readdressed  map[string]bool    // see Session.readdressed
	programs     bool               // only programs are replaced
	mayInterrupt bool               // see mode
	pending      []Start            // restarts that are not complete

	files sync.Mutex // lets one turn at a time write, because servers may share a program and a crontab
	mu    sync.Mutex // for results
}

// roll starts all servers that are down, and then restarts those that run with older files, one at a time. It first
// restarts servers that do not serve, then observers, followers, the leader, and last the voters that become observers.
// Before each restart, the other servers must have a quorum.
func (s *Session) roll(ctx context.Context, plan Plan, results []HostResult) {
	defer s.discardPrograms(ctx, plan)
	if plan.programs {
		s.rollPrograms(ctx, plan, results)
		return
	}
	r := &roller{s: s, results: results, mayInterrupt: plan.job.mayInterrupt}
	r.renewInTurn(ctx, plan)
	var starts, restarts []Start
	for i, h := range plan.Hosts {
		for _, st := range h.Starts {
			switch {
			case results[i].err != nil: // already reported
			case st.Restart:
				restarts = append(restarts, st)
			default:
				starts = append(starts, st)
			}
		}
	}
	if len(restarts) > 0 {
		r.readdressed = s.readdressed(ctx)
	}
	r.base = slices.DeleteFunc(s.formerVoters(starts), func(v inventory.Server) bool { return r.readdressed[v.Name] })
	starts, restarts = r.startDemoted(ctx, starts, restarts)
	r.startInOrder(ctx, starts, restarts)
	defer r.finishMoves(ctx, append(slices.Clone(starts), restarts...))
	if len(restarts) == 0 {
		return
	}
	if slices.ContainsFunc(results, func(r HostResult) bool { return r.err != nil }) {
		s.events.report(Event{Phase: PhaseStart, Kind: Note, What: "no server was restarted because another host failed; fix that host and run the command again"})
		return
	}
	for _, st := range restarts {
		if st.do.demotion != nil { // its host may just have booted
			starts = append(starts, st)
		}
	}
	if len(starts) > 0 && !s.includesStandalone(restarts) {
		r.join(ctx, starts)
	}
	r.restartAll(ctx, plan, restarts)
}

// discardPrograms removes the uploads that a roll did not use.
func (s *Session) discardPrograms(ctx context.Context, plan Plan) {
	for _, h := range plan.Hosts {
		for _, st := range h.Starts {
			if st.do.program == nil {
				continue
			}
			if err := st.do.program.discard(ctx); err != nil {
				s.events.report(Event{Phase: PhaseStart, Host: st.Server, Kind: Note, What: "the next run removes the upload: " + err.Error()})
			}
		}
	}
}

// startInOrder starts servers with data first. If these can elect a leader, it waits for that before it starts the
// empty ones.
func (r *roller) startInOrder(ctx context.Context, starts, restarts []Start) {
	var full, empty []Start
	for _, st := range starts {
		if st.Empty {
			empty = append(empty, st)
		} else {
			full = append(full, st)
		}
	}
	r.startAll(ctx, full)
	if len(empty) == 0 {
		return
	}
	if len(full) > 0 && r.s.mayElect(empty) && !r.s.includesStandalone(append(full, restarts...)) {
		r.join(ctx, full)
	}
	r.startAll(ctx, empty)
}

// mayElect reports whether the voters can elect a leader while the empty ones are down.
func (s *Session) mayElect(empty []Start) bool {
	voters, down := 0, 0
	for _, v := range s.servers {
		if v.Role == inventory.Participant {
			voters++
			if slices.ContainsFunc(empty, func(st Start) bool { return st.Server == v.Name }) {
				down++
			}
		}
	}
	return voters-down > voters/2
}

// includesStandalone reports whether one of the servers was standalone until now. Such a server leads only when all
// voters run.
func (s *Session) includesStandalone(starts []Start) bool {
	return len(s.servers) > 1 && slices.ContainsFunc(starts, func(st Start) bool {
		return s.found[st.Server].standalone
	})
}

func (r *roller) result(server string) *HostResult {
	for i, m := range r.s.machines {
		if slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return v.Name == server }) {
			return &r.results[i]
		}
	}
	return &HostResult{} // not reached: every start belongs to a machine
}

// record changes the result of a server's machine.
func (r *roller) record(st Start, change func(*HostResult)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.result(st.Server))
}

// startAll starts servers that are down, in parallel.
func (r *roller) startAll(ctx context.Context, starts []Start) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, r.s.opts.Parallel)
	for _, st := range starts {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := r.start(ctx, st); err != nil {
				err = r.failed(ctx, st, err, false)
				r.record(st, func(res *HostResult) { res.fail(err) })
				return
			}
			r.started(st)
		})
	}
	wg.Wait()
}

// start starts a server that is down. It does not wait until the server serves, because that may need the others.
func (r *roller) start(ctx context.Context, st Start) error {
	if err := r.begin(ctx, st); err != nil {
		return err
	}
	err := r.s.controlledUntil(ctx, r.s.events.now().Add(st.do.starter().StartLimit()), st.Server, st.What(), func(ctx context.Context) error { return r.launch(ctx, st) })
	if err != nil || st.do.turn.config == nil && r.s.found[st.Server].conf.file != "" {
		return err
	}
	return r.admitsClients(ctx, "start", st)
}

// admitsClients returns an error if a server answers on its host, but clients cannot connect to it.
func (r *roller) admitsClients(ctx context.Context, op string, st Start) error {
	if r.s.status(ctx, st.do.v).State == fourletter.Unreachable {
		return nil // it has not opened its ports yet; Verify checks it later
	}
	if err := r.s.checkClients(ctx, st.do.v); err != nil {
		return &problem.Problem{Op: op, On: st.Server, Err: err}
	}
	return nil
}

// controlled runs one action on a server and reports its events.
func (s *Session) controlled(ctx context.Context, server, what string, do func(context.Context) error) error {
	return s.controlledUntil(ctx, deadlineOf(ctx), server, what, do)
}

// controlledUntil is controlled for an action that has its own time limit.
func (s *Session) controlledUntil(ctx context.Context, deadline time.Time, server, what string, do func(context.Context) error) error {
	s.events.report(Event{Phase: PhaseStart, Host: server, Kind: Begin, What: what, Deadline: deadline})
	if err := s.guarded(ctx, s.machineOf(server), server, what, do); err != nil {
		s.events.reportFailure(PhaseStart, server, what, err)
		return err
	}
	s.events.report(Event{Phase: PhaseStart, Host: server, Kind: Done, What: what})
	return nil
}

// join waits a limited time until servers that were just started serve. If they do not, Verify reports it later: they
// may need the restarts that follow.
func (r *roller) join(ctx context.Context, starts []Start) {
	ctx, cancel := context.WithTimeout(ctx, min(joinPatience, r.s.opts.Timeout))
	defer cancel()
	for _, st := range starts {
		if r.readdressed[st.Server] {
			continue
		}
		if _, err := r.s.waitServing(ctx, st.do.v); err != nil {
			return
		}
	}
}

// restartAll restarts servers one after another. It stops at the first error.
func (r *roller) restartAll(ctx context.Context, plan Plan, restarts []Start) {
	if plan.restartsAny() {
		if err := r.s.checkForming(ctx, plan, true); err != nil {
			r.result(restarts[0].Server).fail(err)
			return
		}
	}
	_, statuses := r.s.statuses(ctx)
	wasUp := slices.ContainsFunc(statuses, func(st fourletter.Status) bool { return st.State == fourletter.Serving })
	for len(restarts) > 0 {
		r.pending = slices.Clone(restarts)
		next := r.next(ctx, restarts)
		st := restarts[next]
		restarts = slices.Delete(restarts, next, next+1)
		if err := r.restart(ctx, st, wasUp); err != nil {
			r.result(st.Server).fail(err)
			return
		}
		r.started(st)
	}
}

// started records a start and its changes as done.
func (r *roller) started(st Start) {
	r.record(st, func(res *HostResult) {
		res.done(st.What())
		for _, c := range st.do.rename.changes() {
			res.done(c.What)
		}
	})
}

// next returns the index of the server to restart next: see [Session.roll] for the order.
func (r *roller) next(ctx context.Context, restarts []Start) int {
	servers, statuses := r.s.statuses(ctx)
	best, lowest := 0, 6
	for i, st := range restarts {
		at := slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Name == st.Server })
		cost := 2
		switch status := statuses[at]; {
		case status.State != fourletter.Serving || r.readdressed[st.Server] || tlsplan.HasInvalidCertificate(status):
			cost = 0
		case status.Role == fourletter.ModeObserver:
			cost = 1
		case status.Role == fourletter.ModeLeader:
			cost = 4
		case st.do.demotion != nil: // the others may need its vote until they have restarted
			cost = 5
		}
		if cost < lowest {
			best, lowest = i, cost
		}
	}
	return best
}

// restart restarts one server and waits until it serves again. If the ensemble served before, the others must have a
// quorum first, so that never two servers of a quorum are down.
func (r *roller) restart(ctx context.Context, st Start, wasUp bool) error {
	if wasUp && (st.do.v.Role == inventory.Participant || st.do.demotion != nil) {
		if err := r.waitQuorumWithout(ctx, st.Server); err != nil {
			return err
		}
	}
	v := st.do.v
	// A server that shut out its clients before is not the fault of this restart, unless it gets another zoo.cfg.
	forClients := st.do.turn.config != nil || r.s.checkClients(ctx, v) == nil
	err := r.begin(ctx, st)
	if err == nil {
		err = r.s.controlled(ctx, st.Server, st.What(), func(ctx context.Context) error {
			if err := st.do.stop(ctx); err != nil {
				return err
			}
			return r.launch(ctx, st)
		})
	}
	if err == nil && forClients {
		err = r.admitsClients(ctx, "restart", st)
	}
	if err == nil && wasUp && !r.readdressed[st.Server] && (r.programs || !r.endsQuorum(v)) {
		err = r.servesAgain(ctx, st, forClients)
	}
	if err != nil {
		return r.failed(ctx, st, err, wasUp)
	}
	return nil
}

// servesAgain waits until a restarted server serves. If forClients is true, clients must be able to connect to it.
func (r *roller) servesAgain(ctx context.Context, st Start, forClients bool) error {
	wait, cancel := context.WithTimeout(ctx, r.s.opts.Timeout)
	defer cancel()
	if _, err := r.s.waitServing(wait, st.do.v); err != nil {
		return &problem.Problem{Op: "restart", On: st.Server, Err: err,
			Do: "see " + driver.LogFile(st.do.v) + " on that host; the remaining servers were not restarted and still run"}
	}
	if !forClients {
		return nil
	}
	return r.admitsClients(ctx, "restart", st)
}

// endsQuorum reports whether a server gets a new member list and its former members have no quorum without it. In this
// case no server serves until the others have the new list as well, so the roller must not wait.
func (r *roller) endsQuorum(v inventory.Server) bool {
	former := r.s.found[v.Name].conf.voters(v.ID)
	if len(former) == 0 || reconfigures(v) { // unknown, or not changed by a restart
		return false
	}
	stay, same := 0, len(former) == r.s.voters()
	for _, o := range r.s.servers {
		listed := slices.Contains(former, o.ID)
		stay += b2i(listed && o.ID != v.ID)
		same = same && (listed || o.Role == inventory.Observer)
	}
	return !same && stay < len(former)/2+1
}

// standsAlone reports whether a server runs standalone. The others cannot serve before it restarts as a member. Its zoo.cfg
// may have them already, if an earlier run was interrupted.
func (r *roller) standsAlone(ctx context.Context, server string) bool {
	servers, statuses := r.s.statuses(ctx)
	at := slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Name == server })
	return at >= 0 && statuses[at].Role == fourletter.ModeStandalone
}

// waitQuorumWithout waits until the participants other than the given one are a quorum and serve. If the leader still uses
// the former member list, they must be a quorum of that one, too. It does not wait in ensembles of one or two servers, where
// that is impossible.
func (r *roller) waitQuorumWithout(ctx context.Context, server string) error {
	if len(r.base) <= 2 && len(r.leaderVoters("")) <= 2 || r.mayInterrupt || r.standsAlone(ctx, server) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.s.opts.Timeout)
	defer cancel()
	r.s.events.report(Event{Phase: PhaseStart, Host: server, Kind: Begin, What: "wait for a quorum of the others before the restart", Deadline: deadlineOf(ctx)})
	defer r.s.events.report(Event{Phase: PhaseStart, Host: server, Kind: Done})
	quorum, serving, last := 0, 0, ""
	err := r.s.until(ctx, func() bool {
		servers, statuses := r.s.statuses(ctx)
		serving, quorum = r.others(server, servers, statuses)
		r.s.events.waits(PhaseStart, server, fmt.Sprintf("%d of %d serve", serving, quorum), &last)
		return serving >= quorum
	})
	if err != nil {
		return &problem.Problem{Op: "restart", On: server,
			Err: fmt.Errorf("not done: only %d other servers serve, but a quorum needs %d: %w", serving, quorum, err),
			Do:  "start the other servers first; zkctl status -i shows which ones do not serve"}
	}
	return nil
}

// others returns how many voters other than the given one serve, and how many a quorum needs. If there are two member lists,
// it returns the numbers of the one that lacks more. Lists of one or two voters do not count.
func (r *roller) others(server string, servers []inventory.Server, statuses []fourletter.Status) (serving, quorum int) {
	var base []int
	for _, v := range r.base {
		base = append(base, v.ID)
	}
	leader := ""
	for i, st := range statuses {
		if st.State == fourletter.Serving && st.Role == fourletter.ModeLeader {
			leader = servers[i].Name
		}
	}
	for _, voters := range [][]int{base, r.leaderVoters(leader)} {
		if len(voters) <= 2 {
			continue
		}
		serve := len(voters) // including those that are not in the inventory: their state is unknown
		for i, v := range servers {
			if slices.Contains(voters, v.ID) && (v.Name == server || statuses[i].State != fourletter.Serving) {
				serve--
			}
		}
		if need := len(voters)/2 + 1; quorum == 0 || serve-need <= serving-quorum {
			serving, quorum = serve, need
		}
	}
	return serving, quorum
}

// until polls until is returns true or ctx ends.
func (s *Session) until(ctx context.Context, is func() bool) error {
	tick := time.NewTicker(s.poll)
	defer tick.Stop()
	for !is() {
		select {
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			return errors.New("timed out")
		case <-tick.C:
		}
	}
	return nil
}
