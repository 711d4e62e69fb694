package ensemble

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A relay forwards the connections that one server opens to a port of another.
// A closed gate holds back the bytes of one direction, like a network that
// loses packets: both ends still consider the connection open, and the bytes
// arrive when the gate opens again, as TCP would retransmit them.
type relay struct {
	listener net.Listener
	target   string
	forward  *gate // from the dialing server to target
	backward *gate
	patience time.Duration       // how long a connection is held while nobody listens at target
	spy      func() func([]byte) // returns a function that gets the bytes of one connection that come back; or nil

	mu      sync.Mutex
	conns   map[net.Conn]struct{}
	closed  bool
	running sync.WaitGroup
}

// listen starts a relay at address. All relays between two servers share the
// same gates.
func (r *relay) listen(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("relay to %s: %w", r.target, err)
	}
	r.listener, r.conns = l, make(map[net.Conn]struct{})
	r.running.Go(r.accept)
	return nil
}

func (r *relay) accept() {
	for {
		near, err := r.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			r.running.Go(func() { r.serve(near) })
		}
	}
}

// serve carries one connection, both ways, until either end closes it.
func (r *relay) serve(near net.Conn) {
	defer near.Close()
	if !r.keep(near) {
		return
	}
	defer r.drop(near)
	r.forward.wait()
	far, err := r.reach(near)
	if err != nil {
		return
	}
	defer far.Close()
	if !r.keep(far) {
		return
	}
	defer r.drop(far)
	var both sync.WaitGroup
	both.Go(func() { pump(gated{far, r.forward, nil}, near) })
	both.Go(func() {
		g := gated{near, r.backward, nil}
		if r.spy != nil {
			g.see = r.spy()
		}
		pump(g, far)
	})
	both.Wait()
}

// reach dials target until it succeeds or patience has passed. What near sends
// in the meantime is forwarded afterwards. A server whose connection is refused
// tries again, and so does one whose connection is held here; one whose
// connection is accepted and then closed gives up.
func (r *relay) reach(near net.Conn) (net.Conn, error) {
	const most = 4 << 10
	var early []byte
	for deadline := time.Now().Add(r.patience); ; {
		far, err := net.DialTimeout("tcp", r.target, time.Second)
		if err == nil {
			_, err = far.Write(early)
			return far, errors.Join(err, near.SetReadDeadline(time.Time{}))
		}
		if !time.Now().Before(deadline) || len(early) > most {
			return nil, err
		}
		if err := near.SetReadDeadline(time.Now().Add(poll)); err != nil {
			return nil, err
		}
		b := make([]byte, most)
		n, err := near.Read(b)
		early = append(early, b[:n]...)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}
	}
}

// pump copies from one end to the other, including the end of the stream, while
// the gate is open.
func pump(to gated, from net.Conn) {
	_, _ = io.Copy(to, from)
	to.gate.wait()
	_ = to.Close()
	_ = from.Close()
}

type gated struct {
	net.Conn
	gate *gate
	see  func([]byte) // gets the bytes that are written; or nil
}

func (g gated) Write(b []byte) (int, error) {
	g.gate.wait()
	if g.see != nil {
		g.see(b)
	}
	if damage := g.gate.damage.Load(); damage != nil {
		b = (*damage)(b)
	}
	return g.Conn.Write(b)
}

// ReadFrom makes io.Copy use Write.
func (g gated) ReadFrom(from io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{g}, from)
}

func (r *relay) keep(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns[c] = struct{}{}
	return !r.closed
}

func (r *relay) drop(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// reset closes the current connections. New ones can be made.
func (r *relay) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.conns {
		_ = c.Close()
	}
}

// close ends the relay. Its gates must be open or opened soon.
func (r *relay) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	_ = r.listener.Close()
	r.reset()
	r.running.Wait()
}

// A gate lets bytes pass while it is open.
type gate struct {
	damage atomic.Pointer[func([]byte) []byte] // changes the bytes that pass; or nil

	mu     sync.Mutex
	opened chan struct{} // closed while the gate is open
}

func newGate() *gate {
	g := &gate{opened: make(chan struct{})}
	close(g.opened)
	return g
}

func (g *gate) isOpen() bool {
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

// set opens or closes the gate.
func (g *gate) set(open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case open && !g.isOpen():
		close(g.opened)
	case !open && g.isOpen():
		g.opened = make(chan struct{})
	}
}

// wait returns when the gate is open.
func (g *gate) wait() {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	<-opened
}
