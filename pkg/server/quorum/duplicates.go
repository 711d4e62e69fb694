package quorum

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// A greeting on the election port has only a sid, so it does not tell a member from a second server
// with its sid. The first notification does. A new connection therefore replaces that of an
// identified server only after zab has accepted a notification from it. A refused server gets one
// answer over its own connection, from which it learns the reason.
//
// A server with the smaller sid dials only to be dialed back, at the address in the member list. So
// it sends its notification right after the greeting: it knocks. Apache's servers and earlier
// releases close the connection without reading that.

// verdict is the result of [zab.Peer.Screen].
type verdict struct {
	answer *zab.Packet
	err    error
}

// errRefused ends the connection of a server that zab does not accept.
var errRefused = errors.New("it was refused")

// knockWait is how long the notification may take after the greeting of a server with a smaller sid.
// Servers that do not knock close the connection at once.
const knockWait = 200 * time.Millisecond

// screen asks the loop whether the sender of a notification is accepted. The readers of the election
// port call it.
func (p *Peer) screen(n zab.Packet) verdict {
	result := make(chan verdict, 1)
	p.inbox.put(func() {
		answer, err := p.zab.Screen(n)
		result <- verdict{answer, err}
	})
	select {
	case v := <-result:
		return v
	case <-p.ctx.Done():
		return verdict{err: p.ctx.Err()}
	}
}

// refuse answers a notification and returns an error if its sender is not accepted.
func (e *election) refuse(p zab.Packet, conn net.Conn) error {
	e.notify(p.From, p.Database, conn) // first, because the answer makes that server close the connection
	p.Elsewhere = e.isElsewhere(p)
	v := e.screen(p)
	if v.err == nil {
		return nil
	}
	if v.answer != nil {
		e.writeFrame(conn, appendNotification(nil, *v.answer, withVersion(v.answer.Members)))
	}
	e.log.Debug("notification refused", "from", conn.RemoteAddr().String(), "err", v.err)
	return fmt.Errorf("%w: %w", errRefused, v.err)
}

// knock sends a notification to a server with a larger sid, unless it is nil, and delivers the answer
// if the server refuses us. Otherwise the server closes the connection and dials back.
func (e *election) knock(sid zab.Sid, conn net.Conn, notification []byte) {
	if notification == nil {
		return
	}
	defer closeWith(e.ctx, conn)()
	_ = conn.SetDeadline(time.Now().Add(e.cfg.CnxTimeout))
	if _, err := conn.Write(jute.AppendBuffer(nil, notification)); err != nil {
		return
	}
	if p, err := e.readNotification(bufio.NewReader(conn), sid, conn); err == nil {
		e.deliver(p)
	}
}

// answerKnock reports whether to dial a server with a smaller sid that has greeted us. If it does not
// identify itself, it may only end the connection of an identified server from the listed address.
func (e *election) answerKnock(g greeting, conn net.Conn) bool {
	defer closeWith(e.ctx, conn)()
	sid := zab.Sid(g.sid)
	_ = conn.SetReadDeadline(time.Now().Add(knockWait))
	if p, err := e.readNotification(bufio.NewReader(conn), sid, conn); err == nil {
		return e.refuse(p, conn) == nil
	}
	if m := e.member(sid); m == nil || len(g.addresses) == 0 || slices.Contains(m.ElectionAddresses(), g.addresses[0]) {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.others[sid]
	return c == nil || c.conn == nil || !c.conn.identified
}
