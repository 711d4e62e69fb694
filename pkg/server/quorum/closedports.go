package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A quorum port is needed only when its server leads, so a firewall can close it unnoticed for months. Therefore each
// server tries those of the other voters now and then. A port counts as closed only while its server is connected to
// our election port, and so runs.

const (
	tryEvery = 10 * time.Second
	tryAgain = time.Second // until a port is known to be open
	// closedAfter is how long the tries must fail for the condition. That is longer than the connection to a host that has
	// lost power lasts. Whoever knows that the server runs need not wait for it: see [Status].Links.
	closedAfter = 45 * time.Second
)

var errDialHangs = errors.New("the host does not answer")

// closedPorts records the last tries of the quorum ports. It is safe for concurrent use.
type closedPorts struct {
	mu    sync.Mutex
	tries map[zab.Sid]portTries
}

// evidence is what a failed try says about a port.
type evidence int

const (
	// unsure: the server refused, and may have restarted as one that listens only while it leads. Nothing is reported.
	unsure evidence = iota
	likely
	proven // the server was heard meanwhile
)

type portTries struct {
	failures int       // in a row
	since    time.Time // of the first one
	evidence evidence
}

func (c *closedPorts) change(sid zab.Sid, to func(portTries) portTries) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tries == nil {
		c.tries = map[zab.Sid]portTries{}
	}
	c.tries[sid] = to(c.tries[sid])
}

func (c *closedPorts) failed(sid zab.Sid, ev evidence) {
	c.change(sid, func(t portTries) portTries {
		if t.evidence == proven && ev == likely {
			ev = proven
		}
		return portTries{t.failures + 1, cmp.Or(t.since, time.Now()), ev}
	})
}

// opened reports whether the port had failed before.
func (c *closedPorts) opened(sid zab.Sid) (again bool) {
	c.change(sid, func(t portTries) portTries {
		again = !t.open()
		return portTries{}
	})
	return again
}

func (c *closedPorts) forget(sid zab.Sid) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.tries, sid)
}

// has reports whether the port of a server is closed.
func (c *closedPorts) has(sid zab.Sid) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tries[sid].closed()
}

// where returns the servers whose tries match.
func (c *closedPorts) where(match func(portTries) bool) (ids []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for sid, t := range c.tries {
		if match(t) {
			ids = append(ids, int(sid))
		}
	}
	slices.Sort(ids)
	return ids
}

func (t portTries) open() bool     { return t.failures == 0 }
func (t portTries) closed() bool   { return t.failures > 1 || t.evidence == proven }
func (t portTries) reported() bool { return t.closed() && t.evidence != unsure }
func (t portTries) certain() bool {
	return t.evidence == proven || t.reported() && time.Since(t.since) >= closedAfter
}

// keepTrying tries the quorum ports now and then until Run ends.
func (p *Peer) keepTrying() {
	for last := time.Now(); pause(p.ctx, tryAgain); {
		if time.Since(last) >= tryEvery || p.hasDoubtfulPort() {
			last = time.Now()
			p.checkPorts()
		}
	}
}

// checkPorts tries the quorum ports once, and records the results.
func (p *Peer) checkPorts() {
	limit := p.cfg.CnxTimeout
	if !p.status.Load().Serving { // a port that stays closed must not delay the next try of the others
		limit = dialLimit
	}
	p.tryPorts(limit, p.ports.failed)
}

// hasDoubtfulPort reports whether a port has failed, or was not tried since its server started.
func (p *Peer) hasDoubtfulPort() bool {
	st := p.status.Load()
	open := p.ports.where(portTries.open)
	return slices.ContainsFunc(st.Members.Voters, func(sid zab.Sid) bool { return p.canTry(sid) && !slices.Contains(open, int(sid)) }) ||
		p.ports.where(portTries.closed) != nil
}

// tryForElection tries the quorum ports when an election begins, so that zab can pass over all closed ones at once.
func (p *Peer) tryForElection(now time.Time) {
	if p.cfg.Heartbeat == 0 || now.Sub(p.triedPorts) < dialLimit/2 {
		return
	}
	p.triedPorts = now
	p.running.Go(func() {
		p.tryPorts(dialLimit, func(sid zab.Sid, _ evidence) {
			if pause(p.ctx, time.Until(now.Add(dialLimit))) { // by then, a server that has just ended is no longer heard
				p.inbox.put(func() { p.passOver(sid) })
			}
		})
	})
}

// passOver reports a closed port during an election. A server that is still heard is not merely down.
func (p *Peer) passOver(sid zab.Sid) {
	if p.zab.Unreached(sid) {
		p.ports.failed(sid, proven)
	}
}

// tryPorts connects to the quorum port of each other voter, and sends nothing.
func (p *Peer) tryPorts(timeout time.Duration, failed func(zab.Sid, evidence)) {
	var all sync.WaitGroup
	defer all.Wait()
	voters := p.Status().Members.Voters
	for _, id := range p.ports.where(func(portTries) bool { return true }) {
		if !slices.Contains(voters, zab.Sid(id)) {
			p.ports.forget(zab.Sid(id))
		}
	}
	for _, sid := range voters {
		if m := p.directory.member(sid); m == nil || !p.canTry(sid) {
			p.ports.forget(sid)
		} else {
			all.Go(func() {
				conn, err := dialAny(p.ctx, timeout, m.QuorumAddresses(), nil, nil)
				if err != nil {
					p.log.Debug("cannot reach the quorum port", "of", sid, "err", err)
					failed(sid, p.election.weigh(sid, err))
					return
				}
				if sid != p.status.Load().Leader {
					p.election.confirmListens(sid)
				}
				if p.ports.opened(sid) {
					p.inbox.put(func() { p.zab.Reached(sid) })
				}
				_ = conn.Close()
			})
		}
	}
}

// canTry reports whether a server runs, and keeps its quorum port open while it does not lead.
func (p *Peer) canTry(sid zab.Sid) bool {
	return p.election.listens(sid) && !p.directory.sharesQuorumPort(sid)
}

func (e *election) listens(sid zab.Sid) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.others[sid]
	return c != nil && c.conn != nil && c.listens
}

// confirmListens records that a server has its quorum port open although it does not lead.
func (e *election) confirmListens(sid zab.Sid) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c := e.others[sid]; c != nil && c.conn != nil {
		c.conn.confirmed = true
	}
}

// weigh returns the evidence of a failed try. A server that has a leader may send nothing over a new connection, so
// what it said about its port may be from before a restart.
func (e *election) weigh(sid zab.Sid, err error) evidence {
	e.mu.Lock()
	defer e.mu.Unlock()
	if c := e.others[sid]; c != nil && c.conn != nil && !c.conn.confirmed && errors.Is(err, syscall.ECONNREFUSED) {
		return unsure
	}
	return likely
}

// lost reports whether there is no connection to a server's election port. Its quorum port is not tried then, and may be
// closed too. Servers that serve send each other no votes, so lost dials it again now and then.
func (e *election) lost(sid zab.Sid) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.others[sid]
	if c == nil || c.conn != nil || sid == e.cfg.Self {
		return false
	}
	if time.Since(c.redialled) >= tryEvery {
		c.redialled = time.Now()
		e.dial(c)
	}
	return true
}

// sharesQuorumPort reports whether another member has the same quorum address. That works while only the leader opens it.
func (d *directory) sharesQuorumPort(sid zab.Sid) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for other, m := range d.members {
		if other != sid && slices.Equal(m.QuorumAddresses(), d.members[sid].QuorumAddresses()) {
			return true
		}
	}
	return false
}

// A meeting is what has happened on the quorum port since this server chose a leader.
type meeting struct {
	began     time.Time
	connected bool  // to the leader, or a learner to this server
	err       error // of the last attempt to connect
}

// endMeeting reports a role that ends without a connection on the quorum port, unless it was short.
func (p *Peer) endMeeting(now time.Time) {
	m, leader := p.meeting, p.directory.member(p.place.Leader)
	if m.connected || p.place.Role == zab.Looking || p.place.Serving || leader == nil || now.Sub(m.began) < dialLimit/2 {
		return
	}
	addresses := strings.Join(leader.QuorumAddresses(), " or ")
	level := p.complaints.level("port " + sidKey(p.place.Leader))
	if p.place.Role == zab.Leading {
		p.log.Log(p.ctx, level, "this server was elected, but no other one connected to its quorum port", "address", addresses, "listens on", p.acceptor.listensOn())
		return
	}
	p.log.Log(p.ctx, level, "cannot connect to the quorum port of the leader", "leader", p.place.Leader, "address", addresses, "err", cmp.Or(m.err, errDialHangs))
	if p.canTry(p.place.Leader) && now.Sub(m.began) >= dialLimit*3/4 {
		p.ports.failed(p.place.Leader, proven)
	}
}

// reportClosedPorts sets and clears the condition.
func (p *Peer) reportClosedPorts() {
	var closed []string
	for _, id := range p.ports.where(portTries.certain) {
		sid := zab.Sid(id)
		if m := p.directory.member(sid); m == nil || !p.canTry(sid) {
			p.ports.forget(sid)
		} else {
			closed = append(closed, fmt.Sprintf("server %d at %s", sid, strings.Join(m.QuorumAddresses(), " or ")))
		}
	}
	if closed == nil {
		p.cfg.Conditions.Clear(condition.QuorumPortClosed)
		return
	}
	p.cfg.Conditions.Set(condition.QuorumPortClosed, fmt.Sprintf("server %d cannot connect to the quorum port of %s", p.cfg.Self, strings.Join(closed, " and of ")),
		"open that port in the firewalls; check with ss -ltn on that host that the server listens at this address, and not at one such as 127.0.1.1 from its /etc/hosts")
}
