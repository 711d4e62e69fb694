package simulation

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A partialFault harms one server of a healthy ensemble.
type partialFault struct {
	name    string
	pause   time.Duration // the longest time without a write through each other server
	deposes bool          // a leader that has it must be replaced; no other fault may cause an election
	begin   func(w *world, victim *server)
}

func partialFaults() []partialFault {
	cut := func(out, in bool) func(*world, *server) {
		return func(w *world, victim *server) {
			for _, s := range w.servers {
				w.cuts[route{victim.host, s.host}], w.cuts[route{s.host, victim.host}] = out, in
			}
		}
	}
	return []partialFault{
		{"is cut off", 2 * time.Second, true, cut(true, true)},
		{"is not heard", 2 * time.Second, true, cut(true, false)},
		{"does not hear", 2 * time.Second, true, cut(false, true)},
		{"is frozen", 2 * time.Second, true, func(w *world, s *server) {
			cut(true, true)(w, s)
			s.blocked, s.slowness.stuck = true, true
			w.clients[s.sid-1].abandon()
		}},
		{"waits for its log output, but not its clients", 2 * time.Second, true, func(w *world, s *server) {
			cut(true, true)(w, s)
			s.blocked = true
		}},
		{"loses what it sends", 2 * time.Second, true, func(w *world, s *server) { w.loses = func(from, _ *server) bool { return from == s } }},
		{"loses what it receives", 2 * time.Second, true, func(w *world, s *server) { w.loses = func(_, to *server) bool { return to == s } }},
		{"has a disk that hangs", 2 * time.Second, true, func(_ *world, s *server) { s.slowness.stuck = true }},
		{"has a disk that hangs, and loses its links", 4 * time.Second, true, func(w *world, s *server) {
			s.slowness.stuck = true
			for _, l := range slices.Clone(w.links) {
				if l.leader == s.host || l.learner == s.host {
					w.breakLink(l)
				}
			}
		}},
		{"has a slow disk, like all others", faultTime, false, func(w *world, _ *server) {
			for _, s := range w.servers {
				s.slowness.sync = 500 * time.Millisecond
			}
		}},
	}
}

const (
	faultTime    = 8 * time.Second
	shortSession = 6 * time.Second
)

// TestHalfDead checks liveness with the timing of zkctl init: the healthy servers keep serving, their
// clients keep their sessions, and no client stays connected when its session has expired.
func TestHalfDead(t *testing.T) {
	faults := partialFaults()
	kinds := int64(4 * len(faults))
	for seed := *firstFlag; seed < *firstFlag+max(kinds, *seedsFlag/20) && !t.Failed(); seed++ {
		fault, size, ofLeader := faults[seed%kinds/4], 3+2*int(seed%2), seed/2%2 == 0
		synctest.Test(t, func(t *testing.T) {
			w := newHealthyWorld(seed, size)
			defer w.stop()
			if w.survive(fault, ofLeader); len(w.faults) > 0 {
				t.Errorf("seed %d: one of %d servers (the leader: %t) %s: %s\n    %s", seed, size, ofLeader, fault.name, strings.Join(w.faults, "; "), w.describe())
			}
		})
	}
}

// newHealthyWorld returns voters with one client each.
func newHealthyWorld(seed int64, size int) *world {
	w := &world{
		rnd: rand.New(rand.NewSource(seed)), mail: map[route][]zab.Packet{}, cuts: map[route]bool{}, history: newHistory(),
		reached: map[string]int{}, trace: func(string, ...any) {}, hold: 2 * time.Second, healing: true,
		config: zab.Config{WindowCount: 500, TickTime: 100, InitLimit: 1000, SyncLimit: 500, DialRetry: 1, DialTries: 50, Grace: 100, Heartbeat: 10},
	}
	clock := new(int64)
	for i := range size {
		sid := zab.Sid(i + 1)
		w.changes.initial.Servers = append(w.changes.initial.Servers, w.entry(sid, false, 0))
		w.servers = append(w.servers, &server{world: w, sid: sid, host: sid, fd: faultdisk.New(), rnd: rand.New(rand.NewSource(w.rnd.Int63()))})
		w.clients = append(w.clients, &client{world: w, id: i, clock: clock, depth: 1})
	}
	w.history.initial = w.changes.initial.Zab()
	for _, s := range w.servers {
		s.start()
	}
	return w
}

func (w *world) survive(fault partialFault, ofLeader bool) {
	if !w.runUntil(w.together) {
		w.fault("no start")
		return
	}
	before := w.servers[0].place
	victim := w.server(before.Leader)
	if !ofLeader {
		victim = w.servers[int(victim.sid)%len(w.servers)]
	}
	for i, c := range w.clients {
		c.begin(w.servers[i], shortSession)
	}
	w.keepWriting(victim, time.Duration(w.rnd.Intn(100))*tick, time.Second)
	fault.begin(w, victim)
	w.keepWriting(victim, faultTime, fault.pause)
	after := w.servers[int(victim.sid)%len(w.servers)].place
	if deposed := ofLeader && fault.deposes; deposed && after.Leader == victim.sid || !deposed && after.Epoch != before.Epoch {
		w.fault("server %d led epoch %d, and %d leads epoch %d", before.Leader, before.Epoch, after.Leader, after.Epoch)
	}
	victim.blocked, w.loses = false, nil
	if w.endFaults(); !w.runUntil(w.together) {
		w.fault("no recovery")
	}
	w.judgeTranscripts()
}

// keepWriting writes through all servers but the victim, whose client only pings.
func (w *world) keepWriting(victim *server, duration, pause time.Duration) {
	began := time.Now()
	wrote, last := slices.Repeat([]time.Time{began}, len(w.clients)), make([]*exchange, len(w.clients))
	for time.Since(began) < duration && !w.over() {
		w.reportLoss()
		w.promptly()
		for i, c := range w.clients {
			if last[i] != nil && last[i].succeeded() {
				wrote[i] = last[i].done.time
			}
			switch s := w.servers[i]; {
			case s == victim:
				w.demand(c.checkNotExpired())
			case c.lost > 0 || time.Since(wrote[i]) > pause:
				w.fault("the client of server %d has not written for %v, and has lost %d sessions", s.sid, time.Since(wrote[i]), c.lost)
			case c.conn == nil:
				c.connect(s)
			case c.mayAsk() && time.Since(wrote[i]) > 10*tick:
				last[i] = &exchange{op: proto.OpSetData, tag: c.nextTag()}
				c.submit(last[i], proto.SetDataRequest{Path: "/", Data: []byte(last[i].tag), Version: -1}.Append(nil))
			}
		}
	}
}

// checkNotExpired returns an error if the client is connected, and another one could have taken its locks.
func (c *client) checkNotExpired() (err error) {
	for _, s := range c.servers {
		s.pipe.View(func(t *tree.Tree) {
			if _, alive := t.SessionTimeout(c.session); !alive && c.connected() {
				err = fmt.Errorf("client %d is connected, but server %d has ended its session", c.id, s.sid)
			}
		})
	}
	return err
}

// reportLoss tells servers what their kernels would measure. The packets still arrive, as with TCP.
func (w *world) reportLoss() {
	for _, from := range w.servers {
		for _, to := range w.servers {
			if w.loses != nil && w.loses(from, to) && (from.place.Leader == to.sid || to.place.Leader == from.sid) {
				from.peer.Lossy(to.sid)
			}
		}
	}
}

// TestLossOnAllLinks: another leader does not help, so the servers try only one.
func TestLossOnAllLinks(t *testing.T) {
	for seed := range int64(2) {
		synctest.Test(t, func(t *testing.T) {
			w := newHealthyWorld(seed, 3+2*int(seed%2))
			defer w.stop()
			w.runUntil(w.together)
			before := w.servers[0].place.Epoch
			w.loses = func(_, _ *server) bool { return true }
			for began := time.Now(); time.Since(began) < 2*faultTime && !w.over(); w.promptly() {
				w.reportLoss()
			}
			if after := w.servers[0].place.Epoch; after != before+1 || !w.together() || len(w.faults) > 0 {
				t.Errorf("seed %d: epoch %d after %d: %v\n%s", seed, after, before, w.faults, w.describe())
			}
		})
	}
}
