package quorum

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// acceptor listens on the quorum port. Apache's servers do so only while they lead (Leader.java). Our voters always
// do, so that the others can try the port: see closedports.go.
type acceptor struct {
	ctx       context.Context
	stop      context.CancelFunc
	ended     chan struct{} // closed after the listeners are
	addresses []string
	listeners atomic.Pointer[[]net.Listener]
	leads     atomic.Pointer[chan struct{}] // the channel is closed while this server leads

	unidentified unidentifiedConns
	accepted     atomic.Uint64 // numbers the connections

	// Used by the loop.
	newest    map[zab.Sid]uint64 // number of each learner's last connection in this term
	anonymous zab.Sid            // last number assigned to an observer without one
}

// keepAcceptor opens, moves or closes the quorum port after a change of the role or of the members.
func (p *Peer) keepAcceptor(role zab.Role) {
	self := p.directory.member(p.cfg.Self)
	wanted := role == zab.Leading || p.cfg.Heartbeat > 0 && self.Role != config.Observer && !p.directory.sharesQuorumPort(p.cfg.Self)
	if a := p.acceptor; a != nil && (!wanted || role != zab.Leading && !slices.Equal(a.addresses, self.QuorumAddresses())) {
		a.stop()
		<-a.ended // the port is free
		p.acceptor = nil
	}
	if p.acceptor == nil && wanted {
		p.acceptor = p.openAcceptor(self.QuorumAddresses())
	}
	if p.acceptor != nil {
		p.acceptor.setLeading(role == zab.Leading)
	}
}

// setLeading lets the learners in that have connected early, or makes new ones wait.
func (a *acceptor) setLeading(leading bool) {
	switch was := a.newest != nil; {
	case leading && !was:
		a.newest = map[zab.Sid]uint64{}
		close(*a.leads.Load())
	case !leading && was:
		a.newest = nil
		a.leads.Store(new(make(chan struct{})))
	}
}

// openAcceptor starts to listen. If the port is in use, it retries.
func (p *Peer) openAcceptor(addresses []string) *acceptor {
	a := &acceptor{ended: make(chan struct{}), addresses: addresses}
	a.ctx, a.stop = context.WithCancel(p.ctx)
	a.leads.Store(new(make(chan struct{})))
	p.running.Go(func() {
		defer close(a.ended)
		listeners := p.bindQuorumPort(a.ctx, addresses)
		a.listeners.Store(&listeners)
		for _, l := range listeners {
			p.running.Go(func() {
				accept(a.ctx, l, func(conn net.Conn) {
					a.unidentified.add(conn)
					number := a.accepted.Add(1)
					p.running.Go(func() { p.greet(a, conn, number) })
				})
			})
		}
		<-a.ctx.Done()
		closeAll(listeners)
	})
	return a
}

// listensOn returns the open addresses, for the log.
func (a *acceptor) listensOn() (open []string) {
	if listeners := a.listeners.Load(); listeners != nil {
		open = lists.Map(*listeners, func(l net.Listener) string { return l.Addr().String() })
	}
	return open
}

// bindQuorumPort opens our quorum addresses. It returns none only if ctx ends.
func (p *Peer) bindQuorumPort(ctx context.Context, addresses []string) []net.Listener {
	const slowest = 500 * time.Millisecond
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, slowest) {
		listeners, err := listenOnAll(ctx, addresses, p.cfg.ListenOnAllIPs)
		switch {
		case err == nil:
			return listeners
		case ctx.Err() != nil:
			return nil
		}
		p.log.Log(ctx, p.complaints.level("own quorum port"), "cannot open the quorum port to lead, trying again", "err", err)
		if !pause(ctx, wait) {
			return nil
		}
	}
}

// errSlow closes a connection on which no learner registers in time.
var errSlow = errors.New("it did not register within initLimit")

// greet waits for a learner to register on a new connection. That one may know before this server that it has won.
func (p *Peer) greet(a *acceptor, raw net.Conn, number uint64) {
	release := closeWith(a.ctx, raw)
	overdue := time.AfterFunc(p.cfg.initTimeout(), func() { _ = raw.Close() })
	conn, in, err := p.secured(a, raw)
	var first packet
	if err == nil {
		first, err = readPacket(in, maxGreeting)
	}
	if !overdue.Stop() {
		err = errSlow
	}
	info, packet, err := parseRegistration(first, err)
	if err == nil {
		packet.From, packet.Database, packet.Sender, packet.Source = zab.Sid(info.sid), info.database, info.sender, hostOf(conn.RemoteAddr())
		packet.Elsewhere = p.election.isElsewhere(packet)
		select {
		case <-*a.leads.Load():
		case <-time.After(dialLimit):
		case <-a.ctx.Done():
		}
	}
	a.unidentified.remove(raw)
	if err == nil {
		p.inbox.put(func() {
			release()
			if sid := zab.Sid(info.sid); p.acceptor != a || a.newest == nil || sid >= 0 && a.newest[sid] > number {
				_ = conn.Close() // this server does not lead, or the learner has connected again
				return
			}
			p.admit(a, number, conn, in, info, packet)
		})
		return
	}
	release()
	if !benign(err) {
		p.log.Log(a.ctx, p.complaints.level(hostOf(raw.RemoteAddr())), "connection to the quorum port refused", "from", raw.RemoteAddr().String(), "err", err)
	}
	_ = raw.Close()
}

// secured performs the TLS handshake and the authentication, if enabled, before the first
// packet.
func (p *Peer) secured(a *acceptor, raw net.Conn) (*timedConn, *bufio.Reader, error) {
	safe, err := p.cfg.TLS.accept(a.ctx, raw, p.cfg.initTimeout())
	if err != nil {
		return nil, nil, err
	}
	conn := newTimedConn(safe, p.cfg.initTimeout())
	in := bufio.NewReaderSize(conn, linkBuffer)
	if _, err := in.Peek(1); err != nil || p.cfg.SASL == nil { // the port may only have been tried
		return conn, in, err
	}
	user, err := p.cfg.SASL.authenticate(a.ctx, conn, in, p.directory)
	return conn, in, p.judge(raw.RemoteAddr(), user, err)
}

// judge accepts authenticated servers, and others if authentication is not required.
func (p *Peer) judge(from net.Addr, user string, err error) error {
	switch {
	case err == nil:
		p.log.Info("server authenticated on the quorum port", "from", from.String(), "user", user)
	case p.cfg.SASL.Require:
		return err
	default:
		p.log.Log(p.ctx, p.complaints.level(hostOf(from)), "accepted a connection to the quorum port without authentication, since quorum.auth.serverRequireSasl is not true",
			"from", from.String(), "err", err)
	}
	return nil
}

// parseRegistration parses a learner's first packet. A learner without a number gets sid
// -1.
func parseRegistration(first packet, err error) (learnerInfo, zab.Packet, error) {
	if err != nil {
		return learnerInfo{}, zab.Packet{}, err
	}
	if first.kind != typeFollowerInfo && first.kind != typeObserverInfo {
		return learnerInfo{}, zab.Packet{}, fmt.Errorf("%w: the first packet is of type %d, not FOLLOWERINFO or OBSERVERINFO", errWire, first.kind)
	}
	var p zab.Packet
	_, err = toZab(&first, &p)
	if err != nil {
		return learnerInfo{}, zab.Packet{}, err
	}
	info := learnerInfo{sid: -1, version: protocolVersion}
	data, sealed, err := unseal(first.sealHead(), first.data)
	if data != nil {
		info, err = parseLearnerInfo(data)
	}
	if err != nil {
		return learnerInfo{}, zab.Packet{}, err
	}
	info.sealed = sealed
	if info.version < protocolVersion {
		return learnerInfo{}, zab.Packet{}, errOldLearner
	}
	return info, p, nil
}

// admit registers the connection of a learner as a link, in place of an older one. It runs
// on the loop.
func (p *Peer) admit(a *acceptor, number uint64, conn *timedConn, in *bufio.Reader, info learnerInfo, first zab.Packet) {
	p.meeting.connected = true
	sid := zab.Sid(info.sid)
	if sid < 0 {
		a.anonymous--
		sid = a.anonymous
	}
	first.From = sid
	if _, err := p.zab.Screen(first); err != nil {
		p.log.Log(p.ctx, p.complaints.level(first.Source), "learner refused", "from", conn.RemoteAddr().String(), "err", err)
		_ = conn.Close()
		return
	}
	if sid >= 0 {
		a.newest[sid] = number
	}
	if old := p.links[sid]; old != nil {
		p.log.Info("learner reconnected", "sid", sid)
		old.close()
	}
	if p.cfg.Reconfig != nil {
		first.Members = &zab.Membership{Version: zab.Zxid(info.configVersion)}
	}
	l := newLink(sid, conn, in)
	if l.old = info.old; l.old {
		p.log.Info("the learner is of Apache ZooKeeper 3.4; operations that it cannot read are refused while it is connected", "sid", sid)
	}
	if info.sealed {
		l.answerSeal()
	}
	p.startLink(l, first)
}

// HasOldLearner reports whether a learner of Apache ZooKeeper 3.4 is connected to this leader. It is safe for concurrent use.
func (p *Peer) HasOldLearner() bool { return p.oldLearner.Load() }

// noteOldLearners must be called after each change of p.links.
func (p *Peer) noteOldLearners() {
	old := false
	for _, l := range p.links {
		old = old || l.old
	}
	p.oldLearner.Store(old)
}
