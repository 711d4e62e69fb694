package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/ownclient"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

const (
	// minDial is the shortest time in which a server must accept a connection and the session.
	minDial = time.Second
	// A client waits this long after it has tried all servers, first and at most.
	firstPause, maxPause = 20 * time.Millisecond, time.Second
	// setWatchesSize limits the size of a request that sets the watches again (ClientCnxn.java).
	setWatchesSize = 128 << 10
	// maxLosses is how many connections may end during a read before it fails. The read may be the reason, for example if its
	// answer is too large.
	maxLosses = 5
	// defaultMaxRequest is the default of the servers' jute.maxbuffer.
	defaultMaxRequest = 0xfffff
)

// run keeps the client connected until its session ends.
func (c *Client) run() {
	h := &hosts{list: slices.Clone(c.cfg.Servers)}
	rand.Shuffle(len(h.list), func(i, j int) { h.list[i], h.list[j] = h.list[j], h.list[i] })
	var err error
	stopRenewing := func() {}
	for first := true; err == nil; first = false {
		var k *conn
		if k, err = c.connect(h); err == nil {
			if first {
				stopRenewing = c.renewTickets()
			}
			c.serve(k, h)
			err = context.Cause(c.ctx)
		}
	}
	stopRenewing()
	c.end(err)
}

// end finishes everything that waits.
func (c *Client) end(err error) {
	state := Closed
	if errors.Is(err, ErrSessionExpired) {
		state = Expired
	}
	var calls []*call
	var lost []*Watch
	c.setState(state, func() {
		c.err = err
		calls, c.queue = c.queue, nil
		lost = c.watches.all()
		c.watches.paths = make(map[string]*pathWatches)
	})
	for _, r := range calls {
		r.finish(err)
	}
	for _, w := range lost {
		w.end(err)
	}
	close(c.done)
}

// serve uses a connection until it ends.
func (c *Client) serve(k *conn, h *hosts) {
	stop := context.AfterFunc(c.ctx, func() { k.fail(context.Cause(c.ctx)) })
	defer stop()
	state := Connected
	if k.readOnly {
		state = ConnectedReadOnly
	}
	var persistent []*Watch
	c.setState(state, func() {
		c.conn, c.server, c.connErr = k, h.current, nil
		persistent = c.watches.persistent()
		k.wake()
	})
	for _, w := range persistent {
		w.push(Event{Type: EventReconnected, Path: c.own(w.path)})
	}
	var wg sync.WaitGroup
	wg.Go(func() { k.writeAll(c.timeout / 3) })
	if k.readOnly {
		wg.Go(func() { c.seekQuorum(k, h) })
	}
	k.readAll(c.timeout * 2 / 3)
	wg.Wait()

	var lost []*call
	c.setState(Connecting, func() {
		c.conn, c.server = nil, ""
		c.connErr = &connError{h.current, k.err}
		lost = c.requeue(k)
	})
	if errors.Is(k.err, errUnknownRequest) {
		h.connected = time.Time{} // the server is fine
	}
	for _, r := range lost {
		err := fmt.Errorf("%w: %w", ErrConnectionLost, k.err)
		if size := len(r.frame) - 4; size > defaultMaxRequest {
			err = fmt.Errorf("%w: it has %d bytes, and servers close the connection above jute.maxbuffer, by default %d (%w)",
				ErrTooLarge, size, defaultMaxRequest, err)
		}
		if cut, ok := errors.AsType[*cutAnswer](k.err); ok && cut.size > DefaultMaxReply && !r.write {
			err = fmt.Errorf("%w for the server or the network: %w", ErrReplyTooLarge, err)
		}
		r.finish(&unanswered{err: err, write: r.write})
	}
}

// requeue puts the unanswered reads before the queued requests, and returns the calls that fail. The caller holds c.mu.
func (c *Client) requeue(k *conn) (lost []*call) {
	var again []*call
	for _, r := range slices.Concat(k.auths, k.pending, k.pings) {
		r.losses++
		switch {
		case r.abandoned:
			c.watches.arrived(r, nil)
		case r.write || r.losses == maxLosses:
			c.watches.arrived(r, ErrConnectionLost)
			lost = append(lost, r)
		default:
			r.sent = false
			again = append(again, r)
		}
	}
	// The next connection will not have the watches that were to be removed.
	c.queue = slices.DeleteFunc(append(again, c.queue...), func(r *call) bool { return r.op == proto.OpRemoveWatches })
	return lost
}

// hosts are the servers in the order in which they are tried.
type hosts struct {
	list    []string
	next    int
	current string
	pause   time.Duration
	// connected is when the last server accepted the session.
	connected time.Time
}

// rest waits before servers are tried again, longer each time.
func (c *Client) rest(h *hosts) {
	h.pause = min(max(2*h.pause, firstPause), maxPause)
	select {
	case <-c.ctx.Done():
	case <-time.After(h.pause/2 + rand.N(h.pause)):
	}
}

// connect tries the servers until one accepts the session. It fails if the session cannot continue.
func (c *Client) connect(h *hosts) (*conn, error) {
	if time.Since(h.connected) < maxPause {
		c.rest(h) // a server may accept the session again and again, and refuse its watches
	} else {
		h.pause = 0
	}
	for tried := 0; ; tried++ {
		if tried > 0 && tried%len(h.list) == 0 { // all failed
			c.rest(h)
		}
		if c.ctx.Err() != nil {
			return nil, context.Cause(c.ctx)
		}
		h.current = h.list[h.next%len(h.list)]
		h.next++
		k, err := c.attempt(h.current, c.cfg.SASL)
		if previous := c.cfg.SASL.Previous(); previous != nil && errors.Is(err, ErrAuthFailed) {
			k, err = c.attempt(h.current, previous)
		} else if errors.Is(err, errOldTicket) {
			k, err = c.attempt(h.current, c.cfg.SASL)
		}
		var ends *sessionError
		switch {
		case err == nil:
			h.connected = time.Now()
			return k, nil
		case errors.As(err, &ends):
			return nil, ends.err
		case c.ctx.Err() == nil:
			c.mu.Lock()
			c.connErr = &connError{h.current, err}
			c.mu.Unlock()
		}
	}
}

// connError is the failure of a connection to one server.
type connError struct {
	server string
	err    error
}

func (e *connError) Error() string  { return fmt.Sprintf("%s: %v", e.server, e.err) }
func (e *connError) Unwrap() error  { return e.err }
func (e *connError) Server() string { return e.server } // for the remedies of zkctl's commands

// sessionError is an error that ends the session.
type sessionError struct{ err error }

func (e *sessionError) Error() string { return e.err.Error() }
func (e *sessionError) Unwrap() error { return e.err }

// attempt connects to a server and opens or continues the session.
func (c *Client) attempt(server string, sasl *SASL) (k *conn, err error) {
	attempts := len(c.cfg.Servers)
	if c.id != 0 { // a standalone Apache server never answers a connection that it has accepted while it started
		attempts = max(attempts, 2)
	}
	limit := max(c.timeout/time.Duration(attempts), minDial)
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	nc, err := c.dial(ctx, server)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	k = newConn(c, nc)
	login := func() error { return k.login(ctx, server, sasl) }
	for _, step := range []func() error{k.openSession, login, k.authenticate, k.setWatches} {
		if err == nil {
			err = step()
		}
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return k, nil
}

func withPort(server string) string {
	if _, _, err := net.SplitHostPort(server); err == nil {
		return server
	}
	if n := len(server); n > 2 && server[0] == '[' && server[n-1] == ']' {
		server = server[1 : n-1]
	}
	return net.JoinHostPort(server, "2181")
}

func (c *Client) dial(ctx context.Context, server string) (net.Conn, error) {
	dial := c.cfg.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	address := withPort(server)
	nc, err := dial(ctx, "tcp", address)
	if err != nil || c.cfg.TLS == nil {
		return nc, err
	}
	conf := c.cfg.TLS.Clone()
	if conf.ServerName == "" {
		conf.ServerName, _, _ = net.SplitHostPort(address)
	}
	secure := tls.Client(nc, conf)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secure, nil
}

func (k *conn) send(body []byte) error {
	_, err := k.nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func (k *conn) openSession() error {
	c := k.c
	req := proto.ConnectRequest{
		LastZxidSeen: c.lastZxid, Timeout: int32(c.cfg.Timeout.Milliseconds()), SessionID: c.id, Password: c.password,
		ReadOnly: c.cfg.ReadOnly, HasReadOnly: true,
	}
	if !c.hadQuorum {
		req.SessionID, req.Password = 0, make([]byte, proto.PasswordSize)
		if ownclient.In(c.ctx) {
			copy(req.Password, ownclient.Password)
		}
	}
	sent := time.Now()
	if err := k.send(req.Append(nil)); err != nil {
		return err
	}
	frame, err := k.readFrame()
	if err != nil {
		return fmt.Errorf("the server did not open a session: %w", err)
	}
	var res proto.ConnectResponse
	d := jute.NewDecoder(frame)
	if res.Decode(d); d.Err() != nil {
		return fmt.Errorf("the answer is not that of a ZooKeeper server: %w", d.Err())
	}
	if res.SessionID == 0 || res.Timeout <= 0 {
		if req.SessionID == 0 {
			return errors.New("the server refused to open a session")
		}
		return &sessionError{ErrSessionExpired}
	}
	k.readOnly = res.ReadOnly
	c.mu.Lock()
	defer c.mu.Unlock()
	c.id, c.password, c.timeout = res.SessionID, bytes.Clone(res.Password), time.Duration(res.Timeout)*time.Millisecond
	c.hadQuorum = c.hadQuorum || !res.ReadOnly
	c.heard(sent)
	return nil
}

// ask sends a request before others can, and returns the body of the answer.
func (k *conn) ask(xid int32, op proto.Op, body []byte) ([]byte, error) {
	if err := k.send(append(proto.RequestHeader{Xid: xid, Op: op}.Append(nil), body...)); err != nil {
		return nil, err
	}
	frame, err := k.readFrame()
	if err != nil {
		return nil, err
	}
	var h proto.ReplyHeader
	d := jute.NewDecoder(frame)
	if h.Decode(d); d.Err() != nil {
		return nil, d.Err()
	}
	return d.Rest(), h.Err.Err()
}

// authenticate repeats the credentials of the session, which belong to a connection.
func (k *conn) authenticate() error {
	k.c.mu.Lock()
	list := slices.Clone(k.c.auth)
	k.c.mu.Unlock()
	for _, a := range list {
		if _, err := k.ask(proto.XidAuth, proto.OpAuth, proto.AuthPacket{Scheme: a.Scheme, Auth: a.Data}.Append(nil)); err != nil {
			if errors.Is(err, ErrAuthFailed) {
				return &sessionError{fmt.Errorf("%w: the server refused the credentials for the scheme %q", ErrAuthFailed, secret.Scheme(a.Scheme))}
			}
			return fmt.Errorf("authenticate: %w", err)
		}
	}
	return nil
}

// setWatches sets the watches of the session on the new server. Their answers are read later, together with events that
// the client missed.
func (k *conn) setWatches() error {
	k.c.mu.Lock()
	requests := k.c.watches.requests(k.c.lastZxid)
	k.c.mu.Unlock()
	for _, r := range requests {
		op := proto.OpSetWatches
		if len(r.Persistent)+len(r.PersistentRecursive) > 0 {
			op = proto.OpSetWatches2
		}
		if err := k.send(r.Append(proto.RequestHeader{Xid: proto.XidSetWatches, Op: op}.Append(nil), op)); err != nil {
			return err
		}
	}
	return nil
}
