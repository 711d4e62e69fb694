package quorum

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// election holds the connections of the election port (QuorumCnxManager.java). Each pair of
// servers has one connection, which the server with the larger sid opens. If the server
// with the smaller sid needs a connection, it dials, sends its greeting and closes the
// connection. The other server then dials back. Only the newest message for a server is
// queued. After a reconnect, the last message is sent again. See duplicates.go for two
// servers with one sid.
type election struct {
	cfg     Config
	log     *slog.Logger
	deliver func(zab.Packet) bool // delivers a notification; false after the loop has ended
	screen  func(zab.Packet) verdict
	inForce func() zab.Zxid // version of the membership in force
	*directory

	ctx          context.Context
	stop         context.CancelFunc
	running      sync.WaitGroup
	listeners    []net.Listener
	unidentified unidentifiedConns
	opened       atomic.Uint64 // counts the connections

	complaints complaints
	settled    *atomic.Bool // this server leads or has a leader

	mu        sync.Mutex
	others    map[zab.Sid]*correspondent
	placed    map[zab.Sid]uint64 // the process of each member that was found at its address
	anonymous zab.Sid            // last number given to an observer without one
}

const (
	maxUnidentified   = 128 // incoming connections whose servers are not identified yet, on each port
	maxUnknownServers = 64  // connected servers that are not in the configuration

	bindPause = time.Second // pause between attempts to open the election port
)

// openElection opens our election port and starts to accept connections. If the port is in
// use, it retries up to BindTries times.
func openElection(ctx context.Context, cfg Config, d *directory, inForce func() zab.Zxid, settled *atomic.Bool, screen func(zab.Packet) verdict, deliver func(zab.Packet) bool) (*election, error) {
	e := &election{
		cfg: cfg, log: cfg.Logger.With("port", "election"), screen: screen, deliver: deliver, directory: d, inForce: inForce, settled: settled,
		others: map[zab.Sid]*correspondent{}, placed: map[zab.Sid]uint64{},
	}
	for try := 1; ; try++ {
		var err error
		if e.listeners, err = listenOnAll(ctx, d.member(cfg.Self).ElectionAddresses(), cfg.ListenOnAllIPs); err == nil {
			break
		}
		if try == cfg.BindTries {
			return nil, fmt.Errorf("open the election port after %d tries: %w", try, err)
		}
		e.log.Warn("cannot open the election port, trying again", "err", err)
		if !pause(ctx, bindPause) {
			return nil, ctx.Err()
		}
	}
	e.ctx, e.stop = context.WithCancel(ctx)
	for _, l := range e.listeners {
		e.running.Go(func() { accept(e.ctx, l, e.accepted) })
	}
	e.running.Go(e.keepNames)
	return e, nil
}

// close ends all connections and waits for the goroutines.
func (e *election) close() {
	e.stop()
	e.mu.Lock()
	closeAll(e.listeners)
	for _, c := range e.others {
		if c.conn != nil {
			c.conn.close()
		}
		if c.waiting != nil {
			c.waiting.close()
		}
	}
	e.mu.Unlock()
	e.running.Wait()
}

// send queues a notification in place of an older one for the same server, and makes sure
// that there is a connection.
func (e *election) send(p zab.Packet) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.correspondent(p.To)
	if c == nil {
		return
	}
	c.pending, c.knocks = appendNotification(nil, p, withVersion(p.Members)), p.Sender != nil
	if c.conn != nil {
		c.conn.wakeUp()
		return
	}
	e.dial(c)
}

// correspondent returns the state of a server, or nil if the server is unknown and there
// are too many unknown ones. The caller holds mu.
func (e *election) correspondent(sid zab.Sid) *correspondent {
	c := e.others[sid]
	if c == nil {
		if e.member(sid) == nil && e.unknownServers() >= maxUnknownServers {
			return nil
		}
		c = &correspondent{sid: sid}
		e.others[sid] = c
	}
	return c
}

// unknownServers returns the number of connected servers that are not in the configuration.
func (e *election) unknownServers() int {
	n := 0
	for sid := range e.others {
		if e.member(sid) == nil {
			n++
		}
	}
	return n
}

// forget removes a server that is neither in the configuration nor connected. The caller
// holds mu.
func (e *election) forget(c *correspondent) {
	if c.conn == nil && !c.dialling && e.member(c.sid) == nil {
		delete(e.others, c.sid)
	}
}

// dial starts to connect to a server unless an attempt is in progress. The caller holds mu.
func (e *election) dial(c *correspondent) {
	if c.dialling || e.ctx.Err() != nil {
		return
	}
	// Configured addresses go first. An announced address may be valid only on the server's
	// own host, and the announcement may be forged.
	addresses := c.announced
	if m := e.member(c.sid); m != nil && len(usableAddresses(m.ElectionAddresses())) > 0 {
		addresses = m.ElectionAddresses()
	}
	c.dialling = true
	e.running.Go(func() { e.connect(c, addresses) })
}

// connect dials a server and sends our greeting. It keeps the connection only if the server
// has a smaller sid.
func (e *election) connect(c *correspondent, addresses []string) {
	conn, err := dialAny(e.ctx, e.cfg.CnxTimeout, addresses, e.cfg.TLS, nil)
	if err == nil {
		if err = e.introduce(conn, addresses, e.greeting()); err != nil {
			_ = conn.Close()
		}
	}
	e.mu.Lock()
	c.dialling, c.dialErr = false, err
	keep := err == nil && c.sid < e.cfg.Self && c.conn == nil
	if !keep {
		e.forget(c)
	}
	var knock []byte
	if c.knocks && c.sid > e.cfg.Self {
		knock = c.pending
	}
	e.mu.Unlock()
	switch {
	case err != nil:
		e.log.Log(e.ctx, e.complaints.unreached(c.sid, err), "cannot reach server", "sid", c.sid, "addresses", addresses, "err", err)
	case keep:
		e.adopt(c, conn, e.opened.Add(1))
	default:
		e.knock(c.sid, conn, knock)
		_ = conn.Close()
	}
}

// introduce sends a greeting, and authenticates if that is enabled.
func (e *election) introduce(conn net.Conn, addresses []string, g greeting) error {
	defer closeWith(e.ctx, conn)()
	login, err := e.cfg.SASL.prepare(e.ctx, addresses)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(e.cfg.CnxTimeout))
	if _, err := conn.Write(g.append(nil)); err != nil {
		return err
	}
	return login(conn)
}

// greeting returns our greeting. It leaves out wildcard addresses, since they cannot be
// dialed.
func (e *election) greeting() greeting {
	return greeting{sid: int64(e.cfg.Self), addresses: usableAddresses(e.member(e.cfg.Self).ElectionAddresses())}
}

// accepted handles an incoming connection. It does not wait.
func (e *election) accepted(conn net.Conn) {
	e.unidentified.add(conn)
	number := e.opened.Add(1)
	e.running.Go(func() { e.introduced(conn, number) })
}

// introduced reads the greeting of an incoming connection and decides whether to keep it.
func (e *election) introduced(raw net.Conn, number uint64) {
	conn, g, err := e.meet(raw)
	e.unidentified.remove(raw)
	if err != nil {
		level := slog.LevelDebug
		if errors.Is(err, errAuth) || errors.Is(err, errTLS) {
			level = e.complaints.level(hostOf(raw.RemoteAddr()))
		}
		e.log.Log(e.ctx, level, "connection refused", "from", raw.RemoteAddr().String(), "err", err)
		_ = raw.Close()
		return
	}
	if g.sid < int64(e.cfg.Self) && !e.answerKnock(g, conn) {
		_ = conn.Close()
		return
	}
	if c := e.place(g); c != nil {
		e.adopt(c, conn, number)
		return
	}
	_ = conn.Close()
}

// authDelay is how long a server may take after its greeting to begin an authentication that
// is not required. A server that has a leader and does not authenticate sends nothing until
// it gets our vote.
const authDelay = 200 * time.Millisecond

// meet waits for the greeting on an incoming connection, and for the authentication if that
// is required, until the election is closed.
func (e *election) meet(raw net.Conn) (net.Conn, greeting, error) {
	defer closeWith(e.ctx, raw)()
	limit := time.Now().Add(e.cfg.syncTimeout())
	conn, err := e.cfg.TLS.accept(e.ctx, raw, e.cfg.syncTimeout())
	if err != nil {
		return nil, greeting{}, err
	}
	_ = conn.SetDeadline(limit)
	g, err := readGreeting(conn)
	switch {
	case errors.Is(err, errWho):
		e.answerWho(conn)
		return nil, greeting{}, err
	case err != nil:
		return nil, greeting{}, err
	case g.sid == int64(e.cfg.Self):
		e.log.Warn("another server has the same myid", "from", conn.RemoteAddr().String(), "myid", g.sid)
		return nil, greeting{}, fmt.Errorf("it claims to be server %d, which is this server", g.sid)
	case e.cfg.SASL == nil:
		return conn, g, nil
	}
	in := bufio.NewReader(conn)
	if !e.cfg.SASL.Require {
		_ = conn.SetReadDeadline(time.Now().Add(authDelay))
		_, _ = in.Peek(1)
		_ = conn.SetReadDeadline(limit)
		if in.Buffered() == 0 {
			return &peeked{conn, in}, g, e.judge(raw.RemoteAddr(), g.sid, "", errNoAuth)
		}
	}
	user, err := e.cfg.SASL.authenticate(e.ctx, conn, in, e.directory)
	return &peeked{conn, in}, g, e.judge(raw.RemoteAddr(), g.sid, user, err)
}

// judge accepts authenticated servers, and others if authentication is not required.
func (e *election) judge(from net.Addr, sid int64, user string, err error) error {
	switch {
	case err == nil:
		e.log.Debug("server authenticated", "sid", sid, "from", from.String(), "user", user)
	case e.cfg.SASL.Require:
		return fmt.Errorf("it claims to be server %d: %w", sid, err)
	default:
		e.log.Log(e.ctx, e.complaints.level(hostOf(from)), "accepted a connection without authentication, since quorum.auth.serverRequireSasl is not true",
			"sid", sid, "from", from.String(), "err", err)
	}
	return nil
}

// place returns the server that a greeting belongs to, or nil if the connection is not to
// be kept: a server with a smaller sid connects only to make us dial it.
func (e *election) place(g greeting) *correspondent {
	e.mu.Lock()
	defer e.mu.Unlock()
	sid := zab.Sid(g.sid)
	anonymous := g.sid == anonymousSid
	if anonymous {
		e.anonymous--
		sid = e.anonymous
	}
	c := e.correspondent(sid)
	if c == nil {
		return nil
	}
	if len(g.addresses) > 0 {
		c.announced = g.addresses
	}
	if sid > e.cfg.Self || anonymous {
		return c
	}
	if c.conn != nil {
		c.conn.close()
		c.conn = nil
	}
	e.dial(c)
	return nil
}

// adopt makes conn the connection to a server, in place of an older one, and reads it until
// it ends. If the older one is of an identified server, conn waits until its first notification
// is accepted.
func (e *election) adopt(c *correspondent, conn net.Conn, number uint64) {
	_ = conn.SetDeadline(time.Time{})
	dropSooner(conn)
	fresh := newElectionConn(conn, number)
	e.mu.Lock()
	if e.ctx.Err() != nil || c.conn.newerThan(fresh) || c.waiting.newerThan(fresh) { // greetings are read in any order
		e.mu.Unlock()
		fresh.close()
		return
	}
	e.others[c.sid] = c
	if c.conn != nil && c.conn.identified {
		if c.waiting != nil {
			c.waiting.close()
		}
		c.waiting = fresh
	} else {
		e.use(c, fresh)
	}
	e.mu.Unlock()
	e.log.Debug("connected", "sid", c.sid, "remote", conn.RemoteAddr().String())

	err := e.read(c, fresh)
	fresh.close()
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case c.waiting == fresh:
		c.waiting = nil
	case c.conn != fresh:
	case c.waiting != nil:
		e.use(c, c.waiting)
	default:
		c.conn = nil
		if errors.Is(err, errRefused) {
			c.dialErr = err
		}
		e.forget(c)
		e.log.Debug("connection ended", "sid", c.sid, "err", err)
	}
}

// use makes conn the connection over which a server gets our notifications. The caller holds mu.
func (e *election) use(c *correspondent, conn *electionConn) {
	if c.conn != nil {
		c.conn.close()
	}
	if c.conn = conn; c.waiting == conn {
		c.waiting = nil
	}
	if c.pending == nil {
		c.pending = c.last
	}
	if e.settled.Load() && isVote(c.pending) {
		c.pending = nil // it is out of date; a server that still looks for a leader will ask
	}
	e.running.Go(func() { e.write(c, conn) })
}
