package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
	"github.com/zkctl/zkctl/test/sample"
)

// A firewall blocks single ports, unlike world.cuts.
type firewall struct {
	election map[route]bool  // messages are lost
	quorum   map[route]block // from a learner to the port of its leader
}

type block uint8

const (
	open block = iota
	rejects
	drops
	mutes  // the port accepts, and nothing arrives
	resets // it accepts, and the first data end the connection
	chokes // large packets from the leader are lost, as with a wrong MTU
)

const (
	serveWithin = 5 * time.Second
	graphTicks  = int(serveWithin / tick)
)

// TestAnyGraph checks that the ensemble serves within 5 s whenever a quorum of its servers can all reach each other,
// whatever the other links are and were, and that it then keeps its leader while servers are busy.
func TestAnyGraph(t *testing.T) {
	const workers = 2
	seeds := *seedsFlag
	if seeds == defaultSeeds {
		seeds /= 10
	}
	for worker := range int64(workers) {
		t.Run(fmt.Sprint("worker ", worker), func(t *testing.T) {
			t.Parallel()
			var slowest time.Duration
			for seed := *firstFlag + worker; seed < *firstFlag+seeds; seed += workers {
				slowest = max(slowest, playGraphs(t, seed))
			}
			t.Logf("the longest time without service: %v", slowest)
		})
	}
}

// TestHardGraphs has the seeds of TestAnyGraph that found faults.
func TestHardGraphs(t *testing.T) {
	for _, seed := range []int64{99, 174, 208, 223, 1471, 2481, 3802, 5305, 5523, 5988, 6689, 7723, 8236, 8408, 9502, 29101} {
		playGraphs(t, seed)
	}
}

// playGraphs returns the longest time without service.
func playGraphs(t *testing.T, seed int64) (slowest time.Duration) {
	inHealthyWorld(t, seed, []int{3, 5, 5, 7, 5}[seed%5], func(w *world) {
		for range 2 {
			if w.rnd.Intn(2) == 0 { // the next graph may come at any point of an election
				w.drawGraph(nil)
				w.writeFor(w.rnd.Intn([]int{30, graphTicks}[w.rnd.Intn(2)]))
			}
			w.drawGraph(w.rnd.Perm(len(w.servers))[:len(w.servers)/2+1])
			slowest = max(slowest, w.awaitService())
		}
	})
	return slowest
}

// TestDeceptivePorts has graphs whose closed quorum ports accept connections, or even small packets. Only an election shows that, so each winner
// with such a port costs some time.
func TestDeceptivePorts(t *testing.T) {
	seeds := *seedsFlag
	if seeds == defaultSeeds {
		seeds /= 20
	}
	var slowest time.Duration
	for seed := *firstFlag; seed < *firstFlag+seeds; seed++ {
		inHealthyWorld(t, seed, []int{3, 5, 5, 7}[seed%4], func(w *world) {
			w.drawGraph(w.rnd.Perm(len(w.servers))[:len(w.servers)/2+1])
			for r, b := range w.firewall.quorum {
				w.firewall.quorum[r] = map[block]block{drops: []block{mutes, chokes}[seed/4%2], rejects: resets}[b]
			}
			began, limit := time.Now(), serveWithin*time.Duration(len(w.servers)/2)
			if !w.writeUntilServed(int(limit / tick)) {
				w.fault("no service within %v", limit)
			}
			slowest = max(slowest, time.Since(began))
		})
	}
	t.Logf("the longest time without service: %v", slowest)
}

// TestLeaderThatCannotLead has the cases that users met.
func TestLeaderThatCannotLead(t *testing.T) {
	closePort := func(b block, apache ...zab.Sid) func(*world) {
		return func(w *world) {
			for _, s := range w.servers {
				w.firewall.quorum[route{s.host, 3}] = b
				s.crash(s.keep())
				s.withoutHeartbeats = slices.Contains(apache, s.sid)
			}
			for _, s := range w.servers {
				s.start()
			}
		}
	}
	for _, test := range []struct {
		name   string
		size   int
		within time.Duration
		fault  func(*world)
	}{
		{"its quorum port rejects", 3, serveWithin, closePort(rejects)},
		{"its quorum port drops", 3, serveWithin, closePort(drops)},
		{"its quorum port passes no data", 3, serveWithin, closePort(mutes)},
		{"its quorum port resets", 3, serveWithin, closePort(resets)},
		{"its quorum port rejects, and it knows no withdrawal", 3, serveWithin, closePort(rejects, 3)},
		{"its quorum port rejects voters that know no withdrawal", 3, serveWithin, closePort(rejects, 1, 2)},
		{"its quorum port drops voters that know no withdrawal", 3, 25 * time.Second, closePort(drops, 1, 2)},
		{"its quorum port drops, and it is needed as a follower", 3, serveWithin, func(w *world) {
			closePort(drops)(w)
			w.server(1).crash(w.server(1).keep())
		}},
		{"it passes only small packets, and has more history", 3, serveWithin, func(w *world) {
			leader := w.server(w.servers[0].place.Leader)
			for _, s := range w.servers {
				w.firewall.quorum[route{s.host, leader.host}] = chokes
			}
			w.writes()
			for _, s := range w.servers {
				s.crash(s.keep())
			}
			for _, s := range w.servers {
				s.start()
			}
		}},
		{"the next one passes only small packets, and one follower lags", 5, serveWithin, func(w *world) {
			leader := w.server(w.servers[0].place.Leader)
			others := slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return s == leader })
			w.firewall.quorum[route{others[0].host, leader.host}] = mutes
			w.writes()
			w.promptly()
			leader.crash(leader.keep())
			clear(w.firewall.quorum)
			for _, s := range others {
				w.firewall.quorum[route{s.host, others[3].host}] = chokes
			}
		}},
		{"one is dead, and the leader is cut off from two", 5, serveWithin, func(w *world) {
			leader := w.server(w.servers[0].place.Leader)
			others := slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return s == leader })
			others[0].crash(others[0].keep())
			for _, s := range others[1:3] {
				w.cut(leader.host, s.host)
				w.cut(s.host, leader.host)
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for seed := range int64(10) {
				inHealthyWorld(t, seed, test.size, func(w *world) {
					test.fault(w)
					if !w.writeUntilServed(int(test.within / tick)) {
						w.fault("no service within %v", test.within)
					}
				})
			}
		})
	}
}

// TestPortsOpenAgain closes all quorum ports for 4 to 30 s, and opens those of a quorum. In seed 32, the third server has just won.
func TestPortsOpenAgain(t *testing.T) {
	var slowest time.Duration
	for seed := range int64(sample.Or(40, 200)) {
		inHealthyWorld(t, seed, 3, func(w *world) {
			for _, from := range w.servers {
				for _, to := range w.servers {
					w.firewall.quorum[route{from.host, to.host}] = drops
				}
			}
			w.writeFor(int((4*time.Second + time.Duration(w.rnd.Int63n(int64(26*time.Second)))) / tick))
			last := zab.Sid(1 + seed%3)
			maps.DeleteFunc(w.firewall.quorum, func(r route, _ block) bool { return r.to != last })
			began := time.Now()
			if !w.writeUntilServed(graphTicks) {
				w.fault("no service within %v", serveWithin)
			}
			slowest = max(slowest, time.Since(began))
		})
	}
	t.Logf("the longest time without service: %v", slowest)
}

// inHealthyWorld runs a test on an ensemble that serves.
func inHealthyWorld(t *testing.T, seed int64, size int, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newHealthyWorld(seed, size)
		defer w.stop()
		if w.firewall = (firewall{map[route]bool{}, map[route]block{}}); seed == *seedFlag && seed != 0 {
			began := time.Now()
			w.trace = func(format string, args ...any) { t.Log(time.Since(began), fmt.Sprintf(format, args...)) }
		}
		if !w.runUntil(w.together) {
			w.fault("no start")
		} else {
			test(w)
		}
		if len(w.faults) > 0 {
			t.Errorf("seed %d: %s\n    %v\n    %s", seed, strings.Join(w.faults, "; "), w.firewall, w.describe())
		}
	})
}

// drawGraph blocks links and ends servers at random, except among the servers with these indexes.
func (w *world) drawGraph(healthy []int) {
	if w.over() {
		return
	}
	election, quorum, alike := w.rnd.Intn(5), w.rnd.Intn(5), w.rnd.Intn(3) == 0
	clear(w.firewall.election)
	clear(w.firewall.quorum)
	for i, from := range w.servers {
		for j, to := range w.servers {
			if i == j || slices.Contains(healthy, i) && slices.Contains(healthy, j) {
				continue
			}
			r := route{from.host, to.host}
			if w.rnd.Intn(6) < election {
				w.firewall.election[r] = true
			}
			if alike && w.firewall.election[r] {
				w.firewall.election[route{to.host, from.host}], w.firewall.quorum[r], w.firewall.quorum[route{to.host, from.host}] = true, drops, drops
			} else if !alike && w.rnd.Intn(6) < quorum {
				w.firewall.quorum[r] = []block{rejects, drops}[w.rnd.Intn(2)]
			}
		}
	}
	w.trace("healthy: %v; firewall: %v", healthy, w.firewall)
	for _, l := range slices.Clone(w.links) {
		if l.up && w.blocks(l) == rejects {
			w.breakLink(l)
		}
	}
	for i, s := range w.servers {
		if dies := !slices.Contains(healthy, i) && w.rnd.Intn(5) == 0; dies && s.peer != nil {
			s.crash(s.keep())
		} else if !dies && s.peer == nil {
			s.start()
		}
	}
}

func (w *world) blocks(l *link) block { return w.firewall.quorum[route{l.learner, l.leader}] }

// tryPorts is called in each tick, and reports the closed quorum ports a second after an election has begun, as package quorum does.
// It tries them again every second.
func (s *server) tryPorts() {
	for _, to := range s.servers {
		b := s.firewall.quorum[route{s.host, to.host}]
		switch closed := b == rejects || b == drops; {
		case closed && slices.ContainsFunc(s.looked, func(at time.Time) bool { return time.Since(at) == time.Second }):
			s.peer.Unreached(to.sid)
			s.doubted = append(s.doubted, to.sid)
		case !closed && to.peer != nil && slices.Contains(s.doubted, to.sid) && time.Now().Nanosecond() < int(tick):
			s.peer.Reached(to.sid)
			s.doubted = slices.DeleteFunc(s.doubted, func(sid zab.Sid) bool { return sid == to.sid })
		}
	}
}

// choked reports whether a link cannot deliver its next packet to the learner, nor the end of the connection after it.
func (w *world) choked(l *link) bool {
	if w.blocks(l) != chokes || len(l.toLearner) == 0 {
		return false
	}
	p := l.toLearner[0].packet
	return p != nil && (p.Kind == zab.Propose || p.Kind == zab.Snap)
}

// reportChoked is called in each tick, and reports links that have been choked for three retransmissions, as package quorum does.
func (s *server) reportChoked() {
	for _, l := range s.links {
		switch {
		case l.leader != s.host || !s.choked(l):
		case l.chokedAt.IsZero():
			l.chokedAt = time.Now()
		case time.Since(l.chokedAt) >= 1400*time.Millisecond:
			s.peer.Stuck(sidOf(l.learner))
		}
	}
}

// writes reports whether a leader can commit a new session. One that cannot gets a longer log than the others.
func (w *world) writes() bool {
	return slices.ContainsFunc(w.servers, func(s *server) bool {
		return s.peer != nil && s.leads(s.place.Epoch) && w.clients[s.sid-1].begin(s, shortSession)
	})
}

// writeUntilServed reports whether a write succeeds within so many ticks.
func (w *world) writeUntilServed(ticks int) bool {
	for i := 1; i <= ticks && !w.over(); i++ {
		if w.promptly(); i%10 == 0 && w.writes() {
			return true
		}
	}
	return false
}

func (w *world) writeFor(ticks int) {
	for end := time.Now().Add(time.Duration(ticks) * tick); time.Now().Before(end) && !w.over(); {
		w.writeUntilServed(int(time.Until(end) / tick))
	}
}

// awaitService returns after which time the ensemble serves for good. A follower may still act on the earlier faults
// just after its leader has got a quorum again.
func (w *world) awaitService() (took time.Duration) {
	for began := time.Now(); !w.over(); {
		served := w.writeUntilServed(graphTicks - int(time.Since(began)/tick))
		if took = time.Since(began); !served {
			w.fault("no lasting service within %v", serveWithin)
		} else if w.keepsLeaderWhileBusy() {
			break
		}
	}
	return took
}

// keepsLeaderWhileBusy keeps some servers from applying for longer than a silent leader is tolerated.
func (w *world) keepsLeaderWhileBusy() bool {
	leader := w.latestLeader()
	epoch := leader.place.Epoch
	for _, s := range w.servers {
		s.busy = w.rnd.Intn(2) == 0
	}
	for i := 0; i < graphTicks/3 && leader.leads(epoch); i++ {
		if w.promptly(); i%10 == 0 {
			w.writes()
		}
	}
	for _, s := range w.servers {
		s.busy = false
		s.applyDelayed()
	}
	w.promptly()
	return leader.leads(epoch) && w.writes()
}

// leadsEpoch returns 0 unless the server leads.
func (s *server) leadsEpoch() int64 {
	if !s.leads(s.place.Epoch) {
		return 0
	}
	return s.place.Epoch
}

// apply passes a transaction to the pipeline, unless the server is busy.
func (s *server) apply(p zab.Proposal) {
	if s.busy && s.place.Serving && s.rebasing == 0 {
		s.delayed = append(s.delayed, p)
		return
	}
	s.whenBased(func() { s.pipe.Commit([]zab.Proposal{p}) })
}

func (s *server) applyDelayed() {
	if delayed := s.delayed; len(delayed) > 0 {
		s.delayed = nil
		s.pipe.Commit(delayed)
	}
}
