package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A quorum port is needed only when its server leads, so a firewall can close it unnoticed for months. Therefore each
// server tries those of the other voters now and then. A port counts as closed only while its server is connected to
// our election port, and so runs.

const (
	tryEvery = 10 * time.Second
	// closedAfter is the number of tries that must fail. They take longer than the connection to a host that has lost power lasts.
	closedAfter = 5
)

var errDialHangs = errors.New("the host does not answer")

// closedPorts records the quorum ports that this server could not connect to. It is safe for concurrent use.
type closedPorts struct {
	mu       sync.Mutex
	failures map[zab.Sid]int
}

// failed adds to the failures of a port.
func (c *closedPorts) failed(sid zab.Sid, failures int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failures == nil {
		c.failures = map[zab.Sid]int{}
	}
	c.failures[sid] += failures
}

func (c *closedPorts) forget(sid zab.Sid) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failures, sid)
}

// closed returns the servers whose ports count as closed.
func (c *closedPorts) closed() []zab.Sid {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.failures)), func(sid zab.Sid) bool { return c.failures[sid] < closedAfter })
}

// keepTrying tries the quorum ports now and then until Run ends.
func (p *Peer) keepTrying() {
	for began := time.Now(); pause(p.ctx, tryEvery-time.Since(began)); {
		began = time.Now()
		p.tryPorts(p.cfg.CnxTimeout, func(sid zab.Sid) { p.ports.failed(sid, 1) })
	}
}

// tryForElection tries the quorum ports when an election begins, so that zab can pass over all closed ones at once.
func (p *Peer) tryForElection(now time.Time) {
	if p.cfg.Heartbeat == 0 || now.Sub(p.triedPorts) < dialLimit/2 {
		return
	}
	p.triedPorts = now
	p.running.Go(func() {
		p.tryPorts(dialLimit, func(sid zab.Sid) {
			if pause(p.ctx, time.Until(now.Add(dialLimit))) { // by then, a server that has just ended is no longer heard
				p.inbox.put(func() { p.passOver(sid) })
			}
		})
	})
}

// passOver reports a closed port during an election. A server that is still heard is not merely down.
func (p *Peer) passOver(sid zab.Sid) {
	if p.zab.Unreached(sid) {
		p.ports.failed(sid, closedAfter)
	}
}

// tryPorts connects to the quorum port of each other voter, and sends nothing.
func (p *Peer) tryPorts(timeout time.Duration, failed func(zab.Sid)) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, sid := range p.Status().Members.Voters {
		if m := p.directory.member(sid); m == nil || !p.canTry(sid) {
			p.ports.forget(sid)
		} else {
			all.Go(func() {
				conn, err := dialAny(p.ctx, timeout, m.QuorumAddresses(), nil, nil)
				if err != nil {
					p.log.Debug("cannot reach the quorum port", "of", sid, "err", err)
					failed(sid)
					return
				}
				p.ports.forget(sid)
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
		p.ports.failed(p.place.Leader, closedAfter)
	}
}

// reportClosedPorts sets and clears the condition.
func (p *Peer) reportClosedPorts() {
	var closed []string
	for _, sid := range p.ports.closed() {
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
