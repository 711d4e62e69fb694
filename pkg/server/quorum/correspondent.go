package quorum

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// correspondent is the state of another server on the election port; election.mu guards it.
type correspondent struct {
	sid       zab.Sid
	announced []string      // addresses that the server announced for itself
	conn      *electionConn // nil when there is none
	waiting   *electionConn // a newer one that has not shown yet who is at its other end; nil if none
	dialling  bool
	redialled time.Time // see election.lost
	dialErr   error     // why the last attempt to connect failed; nil if it succeeded, or there was none

	pending []byte // the newest notification, not sent yet
	last    []byte // the last one sent
	knocks  bool   // our notifications have an identity, see election.knock
	listens bool   // it keeps its quorum port open
}

// electionConn is a connection of the election port.
type electionConn struct {
	net.Conn
	number uint64        // in the order in which connections were opened
	wake   chan struct{} // has a value when there may be something to send
	done   chan struct{}
	once   sync.Once

	identified bool // an accepted notification with a zab.Identity came over it; election.mu guards it
	confirmed  bool // correspondent.listens was learned during this connection; election.mu guards it
}

func newElectionConn(conn net.Conn, number uint64) *electionConn {
	return &electionConn{Conn: conn, number: number, wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// newerThan reports whether c, which may be nil, was opened after another connection.
func (c *electionConn) newerThan(other *electionConn) bool {
	return c != nil && c.number > other.number
}

// wakeUp makes the writer check for something to send.
func (c *electionConn) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// close ends the connection and its goroutines.
func (c *electionConn) close() {
	c.once.Do(func() {
		close(c.done)
		_ = c.Conn.Close()
	})
}

// write sends the pending messages for a server until its connection ends.
func (e *election) write(c *correspondent, conn *electionConn) {
	defer conn.close() // ends the reader, which clears up
	for {
		e.mu.Lock()
		message := c.pending
		if c.conn != conn {
			message = nil // of the connection that has replaced ours
		}
		if message != nil {
			c.pending, c.last = nil, message
		}
		e.mu.Unlock()
		if message == nil {
			select {
			case <-conn.done:
				return
			case <-conn.wake:
				continue
			}
		}
		_ = conn.SetWriteDeadline(time.Now().Add(e.cfg.syncTimeout()))
		if _, err := conn.Write(jute.AppendBuffer(nil, message)); err != nil {
			return
		}
	}
}

// leadsBy returns the ensemble whose votes a leader needs, according to the member list
// that it sends.
func (e *election) leadsBy(role zab.Role, text string) zab.Ensemble {
	if role != zab.Leading || text == "" {
		return zab.Ensemble{}
	}
	m, err := parse(e.cfg.Parse, text)
	if err != nil {
		e.log.Debug("a leader's member list cannot be read", "err", err)
		return zab.Ensemble{}
	}
	return m.Zab().Ensemble
}

// read delivers what a server sends, until its connection ends or the server is refused.
func (e *election) read(c *correspondent, conn *electionConn) error {
	r := bufio.NewReader(conn)
	for {
		p, err := e.readNotification(r, c.sid, conn)
		switch {
		case errors.Is(err, errUnknownState):
			e.log.Debug("notification ignored", "sid", c.sid, "err", err)
			continue
		case err != nil:
			return err
		}
		if err := e.refuse(p, conn); err != nil {
			return err
		}
		e.mu.Lock()
		c.listens, conn.confirmed = p.Sender != nil && p.Sender.Standing != nil, true
		if conn.identified = p.Sender != nil; c.waiting == conn {
			e.use(c, conn)
		}
		e.mu.Unlock()
		if !e.deliver(p) {
			return nil
		}
	}
}

// readFrame reads the next frame of a connection.
func readFrame(r *bufio.Reader) ([]byte, error) {
	n, err := readInt(r)
	if err != nil {
		return nil, err
	}
	if n < 1 {
		return nil, fmt.Errorf("%w: a message of %d bytes", errWire, n)
	}
	return readBytes(r, n, maxFrame)
}

// writeFrame sends a frame beside the notifications of the writer. The reader notices a failure.
func (e *election) writeFrame(conn net.Conn, frame []byte) {
	_ = conn.SetWriteDeadline(time.Now().Add(e.cfg.syncTimeout()))
	_, _ = conn.Write(jute.AppendBuffer(nil, frame))
}

// readNotification reads the next notification from r, which reads conn. It handles the notices before it.
func (e *election) readNotification(r *bufio.Reader, from zab.Sid, conn net.Conn) (zab.Packet, error) {
	b, err := readFrame(r)
	for err == nil && e.hear(b, conn) {
		b, err = readFrame(r)
	}
	if err != nil {
		return zab.Packet{}, err
	}
	p, text, err := parseNotification(b)
	if err != nil {
		return zab.Packet{}, err
	}
	p.From, p.To, p.LeadsBy, p.Source = from, e.cfg.Self, e.leadsBy(p.Role, text), hostOf(conn.RemoteAddr())
	p.Members, err = e.cfg.Reconfig.Read(text, e.inForce())
	return p, err
}
