package checker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/ensemble"
)

// A fault is a fault of servers, and the way to end it.
type fault struct {
	name  string
	begin func(r *rand.Rand, leader int)
	end   func()
}

// another returns a random server other than the given one.
func another(servers int, r *rand.Rand, than int) int {
	return 1 + (than+r.IntN(servers-1))%servers
}

// kills returns the faults under which a sync is enough to read the latest
// value.
func kills(e *ensemble.Ensemble) []fault {
	return []fault{
		{"kill the leader", func(_ *rand.Rand, leader int) { e.Kill(leader) }, e.RestartAll},
		{"kill another", func(r *rand.Rand, leader int) { e.Kill(another(e.Len(), r, leader)) }, e.RestartAll},
		{"stop the leader", func(_ *rand.Rand, leader int) { e.Stop(leader) }, e.RestartAll},
		{"kill all", func(_ *rand.Rand, _ int) { e.KillAll() }, e.RestartAll},
	}
}

// allFaults also includes faults after which an old leader does not know that
// it was replaced.
func allFaults(e *ensemble.Ensemble) []fault {
	resume := func() { // this has no effect on servers that are not paused
		for sid := 1; sid <= e.Len(); sid++ {
			e.Resume(sid)
		}
	}
	move := func(r *rand.Rand, leader int) {
		_ = e.HandOver(leader, another(e.Len(), r, leader)) // it is refused if that server does not follow yet
	}
	return append(kills(e),
		fault{"move the leader", move, func() {}},
		fault{"pause the leader", func(_ *rand.Rand, leader int) { e.Pause(leader) }, resume},
		fault{"pause another", func(r *rand.Rand, leader int) { e.Pause(another(e.Len(), r, leader)) }, resume},
		fault{"isolate the leader", func(_ *rand.Rand, leader int) { e.Isolate(leader) }, e.Heal},
		fault{"leader in a minority", func(r *rand.Rand, leader int) { e.Partition(minority(e.Len(), r, leader)) }, e.Heal},
		fault{"leader is not heard", func(_ *rand.Rand, leader int) { oneWay(e, leader, true) }, e.Heal},
		fault{"leader does not hear", func(_ *rand.Rand, leader int) { oneWay(e, leader, false) }, e.Heal},
		fault{"cut one link", func(r *rand.Rand, leader int) { e.Cut(leader, another(e.Len(), r, leader)) }, e.Heal},
		fault{"break all connections", func(*rand.Rand, int) { resetAll(e) }, e.Heal},
	)
}

// minority returns the leader and as many other servers as fit in a minority.
func minority(servers int, r *rand.Rand, leader int) []int {
	side := []int{leader}
	if servers > 3 {
		side = append(side, another(servers, r, leader))
	}
	return side
}

// oneWay blocks either everything that a server sends or everything that is
// sent to it.
func oneWay(e *ensemble.Ensemble, sid int, mute bool) {
	for other := 1; other <= e.Len(); other++ {
		switch {
		case other == sid:
		case mute:
			e.OneWay(sid, other)
		default:
			e.OneWay(other, sid)
		}
	}
}

func resetAll(e *ensemble.Ensemble) {
	for a := 1; a <= e.Len(); a++ {
		for b := a + 1; b <= e.Len(); b++ {
			e.Reset(a, b)
		}
	}
}

// disturb causes one fault after another until the time is over. Each fault
// lasts for a while and is followed by a pause. In the end, all servers serve.
func disturb(t *testing.T, on cluster, r *rand.Rand, faults []fault, duration time.Duration) {
	t.Helper()
	over := time.After(duration)
	done := func(d time.Duration) bool {
		select {
		case <-over:
			return true
		case <-time.After(d):
			return false
		}
	}
	order := r.Perm(len(faults))
	began := time.Now()
	for i := 0; ; i++ {
		f := faults[order[i%len(faults)]]
		leader := on.WaitLeader()
		t.Logf("%6v %s (leader %d)", time.Since(began).Round(time.Millisecond), f.name, leader)
		f.begin(r, leader)
		end := done(time.Duration(200+r.IntN(3000)) * time.Millisecond)
		f.end()
		if end {
			break
		}
		on.WaitLeader()
		if done(time.Duration(r.IntN(800)) * time.Millisecond) {
			break
		}
	}
	on.WaitAll()
}
