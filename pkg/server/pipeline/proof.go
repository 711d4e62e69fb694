package pipeline

import (
	"errors"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/periodic"
)

// A server answers only with recent proof that a quorum hears it. Without that, a request waits for a few
// heartbeats before it ends its connection: this server or the others may only have paused.

const (
	proofBeats = 6                      // the heartbeats within which healthy links bring a proof
	lateTimer  = 500 * time.Millisecond // a timer that is later shows that this process did not run
)

var errNoProof = errors.New("this server has not heard from a quorum for a third of the session timeout")

// outOfContact returns the age of the last proof that a quorum hears this server, or 0 if that is recent.
func (p *Pipeline) outOfContact(cur *term, now time.Duration) time.Duration {
	age := now - max(time.Duration(p.contact.quorum.Load()), cur.began)
	if cur.Heartbeat == 0 || age <= max(proofBeats*cur.Heartbeat, p.cfg.TickTime*2/3) {
		return 0
	}
	return age
}

// lacksProof reports whether the client must get no answer, because its session could soon expire
// unnoticed. It pings after a third of its timeout, so a third is left. This works even if the consensus is blocked.
func (c *Conn) lacksProof(now time.Duration) bool {
	return !c.termless.Load() && c.p.outOfContact(c.term.Load(), now) > c.SessionTimeout()/3
}

// awaitProof delays a request that lacks proof, until that arrives or the connection is held. After an error
// the client must go to another server. It then has a third of its timeout left, as after a hold. If this
// server could not tell it earlier because it has paused, it has a sixth.
func (c *Conn) awaitProof(received time.Duration) error {
	c.Work() // not to delay the writes of others
	cur := c.term.Load()
	limit := c.patienceEnd(min(c.leaseStart(cur), c.lease.answered.Load()))
	limit = max(limit, min(limit+c.SessionTimeout()/6, c.p.graceEnd(cur)))
	limit = min(limit, received+proofBeats*cur.Heartbeat)
	if !c.waitWhile(cur, limit, c.lacksProof) {
		return errNoProof
	}
	return nil
}

// awaitContact reports whether a handshake may go on. It waits only after a pause of this server, since
// the client has no connection to lose.
func (c *Conn) awaitContact(cur *term) bool {
	missing := func(now time.Duration) bool { return c.p.outOfContact(cur, now) > 0 }
	return !missing(c.p.clock()) || c.waitWhile(cur, c.p.graceEnd(cur), missing) && !cur.over()
}

// waitWhile reports whether the proof has stopped missing before a limit. It polls, so the consensus need not wake
// anyone. Sessions differ in their interval, so that a simulation can be repeated.
func (c *Conn) waitWhile(cur *term, limit time.Duration, missing func(now time.Duration) bool) bool {
	offset := time.Duration(c.Session() & 0xffff)
	for now := c.p.clock(); now < limit && !c.closed.Load(); now = c.p.clock() {
		if !missing(now) {
			return true
		}
		time.Sleep(min(cur.Heartbeat/4+offset, limit-now))
	}
	return false
}

// pauses is what a term knows of the times at which this process did not run.
type pauses struct {
	mu       sync.Mutex
	awake    time.Duration // when it last ran
	graceEnd time.Duration
}

// graceEnd returns until when the links have time to recover from the last pause of this process. Whoever
// calls it first after a pause notices that.
func (p *Pipeline) graceEnd(cur *term) time.Duration {
	s := &cur.pauses
	s.mu.Lock()
	defer s.mu.Unlock()
	now := p.clock()
	if p.pausedWithin(now - max(s.awake, cur.began)) {
		s.graceEnd = now + proofBeats*cur.Heartbeat
	}
	s.awake = now
	return s.graceEnd
}

// pausedWithin reports whether a wait for the next expiryPause has taken so long that this process did not run.
func (p *Pipeline) pausedWithin(passed time.Duration) bool {
	return passed > p.expiryPause()*17/16+lateTimer
}

// watchPauses shows graceEnd that this process runs.
func (p *Pipeline) watchPauses(cur *term) {
	for {
		select {
		case <-cur.stop:
			return
		case <-periodic.After(p.expiryPause()):
			p.graceEnd(cur)
		}
	}
}
