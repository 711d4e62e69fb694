package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

const (
	java  = inventory.EngineApache
	zkctl = inventory.EngineZkctl
)

var errInjected = errors.New("injected")

// A world is a model of an ensemble under load. Before each operation of a run, the servers that run acknowledge a write.
type world struct {
	t     *testing.T
	about string
	hosts []*modelHost

	zxid, leader int
	ops          int
	failAt       int    // this operation fails
	killAt       int    // this one and all after it have no effect
	differs      string // the server whose tree is wrong after its turn
	stopped      []string

	diesAt int                       // the leader dies before this operation
	look   func([]fourletter.Status) // of the present watch; may be nil
}

// A modelHost implements [Host].
type modelHost struct {
	w      *world
	server inventory.Server
	phase  Phase
	chosen inventory.Engine
	acked  int
	copies int
	sides  map[inventory.Engine]*side
}

type side struct {
	runs, fenced bool
	data         int
}

// newWorld returns Apache's servers in these roles. The first one leads.
func newWorld(t *testing.T, roles ...inventory.Role) *world {
	w := &world{t: t}
	for i, role := range roles {
		w.hosts = append(w.hosts, &modelHost{w: w, chosen: java, sides: map[inventory.Engine]*side{java: {runs: true}, zkctl: {}},
			server: inventory.Server{Name: fmt.Sprintf("zk%d", i+1), ID: i + 1, Role: role}})
	}
	return w
}

func voters(n int) []inventory.Role { return slices.Repeat([]inventory.Role{inventory.Participant}, n) }

func (h *modelHost) up() bool { return h.sides[java].runs || h.sides[zkctl].runs }

func (h *modelHost) votes() bool { return h.server.Role == inventory.Participant }

// count returns the number of voters, and of those that are down.
func (w *world) count() (all, down int) {
	for _, h := range w.hosts {
		if h.votes() {
			if all++; !h.up() {
				down++
			}
		}
	}
	return all, down
}

func (w *world) serves() bool {
	all, down := w.count()
	return all-down > all/2
}

func (w *world) killed() bool { return w.killAt > 0 && w.ops >= w.killAt }

// op makes one operation on a host.
func (w *world) op(do func()) error {
	if w.serves() {
		w.zxid++
		for _, h := range w.hosts {
			for _, s := range h.sides {
				if s.runs {
					s.data, h.acked = w.zxid, w.zxid
				}
			}
		}
	}
	if w.ops++; w.ops == w.failAt || w.killed() {
		return errInjected
	}
	if w.ops == w.diesAt {
		w.hosts[0].sides[java].runs, w.hosts[0].sides[zkctl].runs = false, false
	}
	if do(); w.look != nil {
		w.look(w.Statuses(context.Background()))
	}
	if _, down := w.count(); down > 1 && w.diesAt == 0 {
		w.t.Fatalf("%s: %d voters are down", w.about, down)
	}
	return nil
}

func (h *modelHost) start(e inventory.Engine) {
	s := h.sides[e]
	if h.chosen != e || s.fenced || h.sides[Other(e)].runs || s.data < h.acked && h.w.differs == "" {
		h.w.t.Fatalf("%s: %s starts %s with %+v, but has chosen %s and acknowledged %d", h.w.about, h.server.Name, e, *s, h.chosen, h.acked)
	}
	s.runs = true
}

func (w *world) reboot() {
	for _, h := range w.hosts {
		h.sides[java].runs, h.sides[zkctl].runs = false, false
		h.start(h.chosen)
	}
}

func (h *modelHost) Runs(_ context.Context, e inventory.Engine) (runs bool, err error) {
	err = h.w.op(func() { runs = h.sides[e].runs })
	return runs, err
}

func (h *modelHost) Prepare(context.Context, inventory.Engine) error { return h.w.op(func() {}) }

func (h *modelHost) Complete(_ context.Context, to inventory.Engine) error {
	return h.w.op(func() {
		if h.sides[Other(to)].fenced || h.sides[to].runs {
			h.w.t.Fatalf("%s: %s copies outdated data to %s, or while that runs", h.w.about, h.server.Name, to)
		}
		*h.sides[to] = side{data: h.sides[Other(to)].data}
		h.copies++
	})
}

func (h *modelHost) Choose(_ context.Context, e inventory.Engine) error {
	return h.w.op(func() { h.chosen = e })
}

func (h *modelHost) Fence(_ context.Context, e inventory.Engine) error {
	return h.w.op(func() { h.sides[e].fenced = true })
}

func (h *modelHost) Unfence(_ context.Context, e inventory.Engine) error {
	return h.w.op(func() { h.sides[e].fenced = false })
}

func (*modelHost) Warn(error) {}

// modelDriver has the methods of a driver that a roll uses.
type modelDriver struct {
	driver.Driver
	h *modelHost
	e inventory.Engine
}

func (d modelDriver) Start(context.Context) error { return d.h.w.op(func() { d.h.start(d.e) }) }

func (d modelDriver) Stop(context.Context) error {
	w := d.h.w
	return w.op(func() {
		d.h.sides[d.e].runs = false
		w.stopped = append(w.stopped, d.h.server.Name)
		if next := slices.IndexFunc(w.hosts, func(h *modelHost) bool { return h.up() && h.votes() }); !w.hosts[w.leader].up() && next >= 0 {
			w.leader = next
		}
	})
}

func (modelDriver) StartLimit() time.Duration { return time.Minute }

func (modelDriver) LastComplaint(context.Context) string { return "" }

func (w *world) Statuses(ctx context.Context) (out []fourletter.Status) {
	for _, h := range w.hosts {
		out = append(out, w.Status(ctx, h.server))
	}
	return out
}

func (w *world) Status(_ context.Context, v inventory.Server) fourletter.Status {
	switch h := w.hosts[v.ID-1]; {
	case !h.up():
		return fourletter.Status{State: fourletter.Unreachable}
	case !w.serves():
		return fourletter.Status{State: fourletter.NotServing}
	case !h.votes():
		return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeObserver}
	case v.ID-1 == w.leader:
		return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeLeader}
	}
	return fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeFollower}
}

func (*world) CheckClients(context.Context, inventory.Server) error { return nil }

func (w *world) WaitServing(ctx context.Context, v inventory.Server, limit time.Duration) error {
	return w.Wait(ctx, limit, v.Name, "serve", func() (string, bool) { return "", w.Status(ctx, v).State == fourletter.Serving })
}

func (*world) Wait(_ context.Context, _ time.Duration, _, what string, is func() (string, bool)) error {
	if _, ok := is(); !ok {
		return errors.New("timeout: " + what)
	}
	return nil
}

func (w *world) Watch(_ context.Context, look func([]fourletter.Status)) func() {
	w.look = look
	return func() { w.look = nil }
}

func (*world) Warn(string, string) {}

func (*world) Do(ctx context.Context, _, _ string, _ time.Duration, do func(context.Context) error) error {
	return do(ctx)
}

// migrate makes one run, as package install does.
func (w *world) migrate(to inventory.Engine) (err error) {
	r := &roll.Roll{Ensemble: w, Parallel: 1, Timeout: time.Minute}
	begun, ended := Prepared, Migrated
	if to == java {
		begun, ended = Returning, ""
	}
	var turns []*roll.Turn
	var handing []*modelHost
	for _, h := range w.hosts {
		if r.Servers = append(r.Servers, h.server); h.votes() {
			r.Base = append(r.Base, h.server)
		}
		own := h.sides[h.chosen]
		action, refusal := Decide(State{Name: h.server.Name, Phase: h.phase, Engine: h.chosen, Runs: own.runs,
			Fenced: own.fenced, Both: h.sides[Other(h.chosen)].runs}, to)
		if refusal != nil {
			return refusal
		}
		if action == Nothing {
			continue
		}
		if action.HandsOver() {
			handing = append(handing, h)
		}
		compare := func(context.Context) error {
			if w.differs == h.server.Name {
				return &Difference{Servers: []string{w.differs}}
			}
			return w.op(func() {})
		}
		for _, order := range action.Orders() {
			step := &roll.Step{Server: h.server, From: modelDriver{h: h, e: Other(to)}, To: modelDriver{h: h, e: to}}
			t := (&Switch{Host: h, To: to, Action: action}).Turn(r, step, order, compare, func(context.Context) error { return w.op(func() { h.phase = ended }) })
			t.Done, turns = func(e error) { err = errors.Join(err, e) }, append(turns, t)
		}
	}
	for _, h := range handing {
		if err := w.op(func() { h.phase = begun }); err != nil {
			return err
		}
	}
	if r.Start(w.t.Context(), turns); err == nil {
		r.Take(w.t.Context(), turns)
	}
	return err
}

// reach makes a run without faults, and checks its result.
func (w *world) reach(to inventory.Engine) {
	w.t.Helper()
	w.failAt, w.killAt = 0, 0
	if err := w.migrate(to); err != nil {
		w.t.Fatalf("%s: %v", w.about, err)
	}
	for _, h := range w.hosts {
		other := h.sides[Other(to)]
		if !h.sides[to].runs || other.runs || !other.fenced && other.data > 0 || h.phase == Prepared || h.phase == Returning {
			w.t.Fatalf("%s: %s is %s with %+v and %+v, want only %s", w.about, h.server.Name, h.phase, *h.sides[to], *other, to)
		}
	}
	w.ops, w.stopped = 0, nil
}

// from returns a world in which the servers have the other engine than to.
func from(t *testing.T, to inventory.Engine, roles []inventory.Role) *world {
	w := newWorld(t, roles...)
	w.reach(Other(to))
	return w
}

func TestOrderIsObserversFollowersLeader(t *testing.T) {
	w := newWorld(t, append(voters(3), inventory.Observer)...)
	for to, want := range map[inventory.Engine]string{zkctl: "zk4 zk2 zk3 zk1", java: "zk4 zk1 zk2 zk3"} {
		w.reach(Other(to))
		w.leader = map[inventory.Engine]int{zkctl: 0, java: 2}[to]
		if err := w.migrate(to); err != nil || strings.Join(w.stopped, " ") != want {
			t.Errorf("to %s: stopped %v, want %s: %v", to, w.stopped, want, err)
		}
		w.stopped = nil
		if err := w.migrate(to); err != nil || len(w.stopped) > 0 {
			t.Errorf("to %s again: stopped %v: %v", to, w.stopped, err)
		}
	}
}

// A run is killed at each of its operations, also at those that undo a failure. Then the hosts may reboot, and the next run goes
// on or goes back. The model fails the test if a server starts without a write that it has acknowledged.
func TestEveryInterruptionCanBeContinuedOrReversed(t *testing.T) {
	for _, roles := range [][]inventory.Role{voters(1), voters(2), voters(3), append(voters(3), inventory.Observer)} {
		for _, to := range []inventory.Engine{zkctl, java} {
			whole := from(t, to, roles)
			must(t, whole.migrate(to))
			for failAt := range whole.ops + 1 {
				for killAt := failAt + 1; killAt <= whole.ops && (failAt == 0 || killAt < failAt+8); killAt++ {
					for next := range 4 {
						w := from(t, to, roles)
						w.about = fmt.Sprintf("%v to %s, failure at %d, killed at %d, case %d", roles, to, failAt, killAt, next)
						if w.failAt, w.killAt = failAt, killAt; w.migrate(to) == nil {
							t.Fatalf("%s: no error", w.about)
						}
						if next >= 2 {
							w.reboot()
						}
						w.reach([]inventory.Engine{to, Other(to)}[next%2])
					}
				}
			}
		}
	}
}

func TestFailurePutsTheOldServerBack(t *testing.T) {
	for _, to := range []inventory.Engine{zkctl, java} {
		for failAt := 1; ; failAt++ {
			w := from(t, to, voters(3))
			w.about, w.failAt = fmt.Sprintf("to %s, failure at %d", to, failAt), failAt
			err := w.migrate(to)
			if err == nil {
				break
			}
			if _, down := w.count(); down > 0 || !errors.Is(err, errInjected) {
				t.Fatalf("%s: %d servers are down: %v", w.about, down, err)
			}
		}
	}
}

// The leader dies at each operation of the first turn, until its server zk2 is back.
func TestAnotherVoterDies(t *testing.T) {
	for _, to := range []inventory.Engine{zkctl, java} {
		for diesAt := 4; diesAt < 10; diesAt++ {
			w := from(t, to, voters(3))
			w.leader, w.diesAt = 0, diesAt
			err := w.migrate(to)
			if !w.serves() || slices.Contains(w.stopped, "zk3") || !errors.Is(err, roll.ErrOutage) || !strings.Contains(err.Error(), "zk1 does not answer") {
				t.Errorf("to %s, at %d: stopped %v: %v", to, diesAt, w.stopped, err)
			}
		}
	}
}

// The leader dies when the new server zk2 starts, and then the comparison fails.
func TestServerThatTheQuorumNeedsIsNotPutBack(t *testing.T) {
	const start = 10 // the number of that operation
	for _, to := range []inventory.Engine{zkctl, java} {
		for _, next := range []inventory.Engine{zkctl, java} {
			w := from(t, to, voters(3))
			w.leader, w.diesAt, w.failAt = 0, start, start+1
			err := w.migrate(to)
			if len(w.stopped) != 1 || !w.hosts[1].sides[to].runs || !errors.Is(err, errInjected) ||
				!strings.Contains(err.Error(), "a stop would interrupt the service: zk1 does not answer") {
				t.Errorf("to %s: stopped %v: %v", to, w.stopped, err)
			}
			w.hosts[0].start(Other(to))
			w.reach(next)
		}
		w := from(t, to, voters(3))
		w.leader, w.diesAt, w.differs = 0, start, "zk2"
		if err := w.migrate(to); !errors.Is(err, ErrTreesDiffer) || w.hosts[0].up() || !w.hosts[1].sides[Other(to)].runs {
			t.Errorf("to %s: a server with a wrong tree was not put back: %v", to, err)
		}
	}
}

func TestFailedReturnSaysWhatItLeaves(t *testing.T) {
	for to, want := range map[inventory.Engine]bool{java: true, zkctl: false} {
		w := from(t, to, voters(3))
		w.failAt = 4 // the first operation of a turn
		got := w.migrate(to)
		if !errors.Is(got, errInjected) || strings.Contains(problem.Remedy(got), "stay prepared") != want {
			t.Errorf("to %s: %v: %s", to, got, problem.Remedy(got))
		}
	}
}

func TestWrongTreeIsNotCopiedBack(t *testing.T) {
	w := newWorld(t, voters(3)...)
	w.differs = "zk2"
	err := w.migrate(zkctl)
	h := w.hosts[1]
	if !errors.Is(err, ErrTreesDiffer) || !h.sides[java].runs || h.copies != 1 || !h.sides[zkctl].fenced {
		t.Errorf("zk2 has %+v and %+v: %v", *h.sides[java], *h.sides[zkctl], err)
	}
	if slices.Contains(w.stopped, "zk3") {
		t.Errorf("the run went on: %v", w.stopped)
	}
}

// watched is a host on which something starts the old server after its data was copied.
type watched struct{ *modelHost }

func (h watched) Complete(ctx context.Context, to inventory.Engine) error {
	defer h.start(Other(to))
	return h.modelHost.Complete(ctx, to)
}

func TestOldServerThatReturnsKeepsItsData(t *testing.T) {
	h := newWorld(t, voters(1)...).hosts[0]
	h.sides[java].runs = false
	s := &Switch{Host: watched{h}, To: zkctl, Action: Replace}
	if err := s.Switch(t.Context()); err == nil || !strings.Contains(err.Error(), "started Apache ZooKeeper again") {
		t.Fatalf("error %v", err)
	}
	if err := s.Undo(t.Context()); err != nil || h.chosen != java || h.sides[java].fenced || h.sides[java].data != h.acked {
		t.Errorf("the host starts %s, and Apache has %+v of %d: %v", h.chosen, *h.sides[java], h.acked, err)
	}
}
