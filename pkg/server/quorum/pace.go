package quorum

import (
	"net"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

const (
	// nearRoundTrip is the longest round trip to a follower whose proposals may be delayed. A
	// delayed write takes about that much longer.
	nearRoundTrip = 250 * time.Microsecond
	// maxDelayed is the size from which proposals are worth a write of their own.
	maxDelayed = linkBuffer / 4
)

// pace decides when the leader writes proposals to a link. While those that it has written are not
// committed, the follower is busy with its disk. Further ones then wait for the COMMIT, and travel with
// it: both servers need fewer writes, syncs and wake-ups. No other packet is delayed, so followers
// learn of commits as early as possible. Only the loop uses it.
type pace struct {
	on      bool
	queued  zab.Zxid // last proposal that was queued
	written zab.Zxid // last one that was passed to link.flush
	delayed int      // bytes
}

// delays reports whether a packet that was queued can wait for the next one.
func (p *pace) delays(out *packet, committed zab.Zxid) bool {
	if !p.on || out.kind != typeProposal {
		return false
	}
	p.queued = zab.Zxid(out.zxid)
	p.delayed += packetOverhead + out.dataSize()
	return p.written > committed && p.delayed < maxDelayed
}

// flushed notes that all queued packets are being written.
func (p *pace) flushed() { p.written, p.delayed = p.queued, 0 }

// isNear reports whether a connection has a short round trip. One without a socket has.
func isNear(conn net.Conn) bool {
	c := socketOf(conn)
	if c == nil {
		return true
	}
	shortest, known := shortestRoundTrip(c)
	return known && shortest <= nearRoundTrip
}

// socketOf returns the socket below a connection, or nil.
func socketOf(conn net.Conn) *net.TCPConn {
	switch c := conn.(type) {
	case secureConn:
		return socketOf(c.NetConn())
	case *peeked:
		return socketOf(c.Conn)
	case *net.TCPConn:
		return c
	}
	return nil
}
