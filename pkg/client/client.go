package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// DefaultTimeout is the session timeout of a [Config] without one.
const DefaultTimeout = 10 * time.Second

// DefaultMaxReply is the largest answer that a client accepts by default, in bytes.
const DefaultMaxReply = 64 << 20

// Config describes the servers and the session.
type Config struct {
	// Servers are host:port or host; the default port is 2181. Names are resolved again for each connection. A client tries
	// the servers in random order.
	Servers []string
	// Chroot is a path of the servers that is the root for this client; it must exist before znodes are created there.
	Chroot string
	// Timeout is the session timeout to ask for; the default is [DefaultTimeout]. The servers can choose another one, see
	// [Client.Session].
	Timeout time.Duration
	// TLS is the configuration for connections with TLS. ServerName is set to the name in Servers if it is empty.
	TLS *tls.Config
	// Auth are credentials for the session. [Client.AddAuth] adds more.
	Auth []Auth
	// SASL authenticates each connection with DIGEST-MD5 or Kerberos.
	SASL *SASL
	// ACLs chooses the ACLs of new znodes. Without it they get [WorldACL], or that of [WithACL] or [Inherit].
	ACLs ACLPolicy
	// ReadOnly accepts a server without a quorum, which serves only reads, while there is no other one. A session that began
	// there is replaced by another one, with the same watches, as soon as a server has a quorum.
	ReadOnly bool
	// MaxReply is the largest answer accepted, in bytes; the default is [DefaultMaxReply]. A request with a larger one
	// fails with [ErrReplyTooLarge].
	MaxReply int
	// Dial connects to an address; the default is that of [net.Dialer]. TLS is added to its connection.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// OnState is called for each change of the state, in order, from one goroutine. The client waits for it.
	OnState func(State)
}

// Auth are the credentials of a client in an authentication scheme.
type Auth struct {
	Scheme string // such as "digest"
	Data   []byte // such as "user:password"
}

// SASL is the login of a client with the mechanism DIGEST-MD5, or with Kerberos.
type SASL struct {
	User, Password string
	// Service and Host are the names that the server uses for itself; the defaults are "zookeeper" and "zk-sasl-md5".
	Service, Host string
	// PreviousPassword is tried on a second connection if a server refuses Password. It may be empty.
	PreviousPassword string
	// Optional goes on without a login if a server does not offer SASL. A refused login is still an error.
	Optional bool
	// Kerberos logs in with the mechanism GSSAPI. Of the other fields, only Optional applies then.
	Kerberos *Kerberos
}

// State describes the connection of a client.
type State int

const (
	Connecting        State = iota // there is no connection; the session may still exist
	Connected                      // requests are served
	ConnectedReadOnly              // reads are served by a server without a quorum
	Expired                        // the session has ended
	Closed                         // [Client.Close] was called, or the client gave up
)

// String returns the state as a word.
func (s State) String() string {
	return [...]string{"connecting", "connected", "connected, read-only", "expired", "closed"}[s]
}

// Session describes the session and the connection of a client.
type Session struct {
	ID      int64
	Timeout time.Duration // as the servers have chosen it
	Server  string        // the connected server, as in [Config]; empty if there is none
	State   State
}

// A Client is a session with an ensemble. Use [Open] to get one.
type Client struct {
	cfg    Config
	chroot string // "" or a path
	ctx    context.Context
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the session and all goroutines have ended

	pieces atomic.Int64 // see Progress

	mu      sync.Mutex
	state   State
	changed chan struct{} // closed and replaced when state changes
	err     error         // why the client has ended
	connErr error         // why there is no connection
	conn    *conn         // nil while there is none
	server  string
	id      int64
	// hadQuorum is set after the first server with a quorum. A session of a server without one exists only there.
	hadQuorum bool
	password  []byte
	timeout   time.Duration
	answered  time.Time // when the newest request that got an answer was sent
	lastZxid  int64     // of the last answer; all events up to it have arrived
	auth      []Auth
	queue     []*call // to send, in order
	watches   watches
}

// Open starts a session. It returns when a server has accepted it, or when ctx ends. The session does not end with ctx.
func Open(ctx context.Context, cfg Config) (*Client, error) {
	c := &Client{cfg: cfg, done: make(chan struct{}), changed: make(chan struct{}), auth: slices.Clone(cfg.Auth), password: make([]byte, proto.PasswordSize)}
	c.watches.paths = make(map[string]*pathWatches)
	if len(cfg.Servers) == 0 {
		return nil, fmt.Errorf("open a session: %w: no server is named", ErrBadArguments)
	}
	if c.chroot = strings.TrimRight(cfg.Chroot, "/"); c.chroot != "" {
		if err := CheckPath(c.chroot); err != nil {
			return nil, fmt.Errorf("open a session: %w", err)
		}
	}
	c.cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	c.cfg.MaxReply = cmp.Or(cfg.MaxReply, DefaultMaxReply)
	c.timeout = c.cfg.Timeout
	c.ctx, c.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	go c.run()
	if err := c.WaitConnected(ctx); err != nil {
		c.cancel(ErrClosed)
		<-c.done
		return nil, fmt.Errorf("open a session: %w", err)
	}
	return c, nil
}

// WaitConnected waits until the client is connected, or returns why it is not when ctx or the session ends.
func (c *Client) WaitConnected(ctx context.Context) error {
	for {
		c.mu.Lock()
		state, changed, err := c.state, c.changed, c.err
		c.mu.Unlock()
		switch {
		case err != nil:
			return err
		case state == Connected || state == ConnectedReadOnly:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return c.notConnected(ctx)
		}
	}
}

// notConnected returns the error for a context that ended while there was no connection.
func (c *Client) notConnected(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.connErr == nil {
		return fmt.Errorf("%w: %w", ErrNotConnected, context.Cause(ctx))
	}
	return fmt.Errorf("%w: %w (%w)", ErrNotConnected, c.connErr, context.Cause(ctx))
}

// Session returns the session as it is now.
func (c *Client) Session() Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Session{ID: c.id, Timeout: c.timeout, Server: c.server, State: c.state}
}

// Chroot returns the path of the servers that is the root for this client, or "".
func (c *Client) Chroot() string { return c.chroot }

// LastZxid returns the last change that the server had at its last answer.
func (c *Client) LastZxid() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastZxid
}

// LastAnswer returns when the newest request that a server has answered was sent. Pings count as requests.
//
// The session exists for at least the session timeout after that, if the server could reach the leader then. Only an answer
// to a write proves that.
func (c *Client) LastAnswer() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answered
}

// Done returns a channel that is closed when the session has ended. [Client.Err] tells why.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns why the session has ended: [ErrSessionExpired], [ErrAuthFailed] or [ErrClosed]. It is nil before.
func (c *Client) Err() error {
	select {
	case <-c.done:
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.err
	default:
		return nil
	}
}

// closeTimeout is how long Close waits for the server.
const closeTimeout = 2 * time.Second

// Close ends the session, which deletes its ephemeral znodes. If no server answers within two seconds, it returns an
// error, and the session expires later. It returns nil if the session had ended before.
func (c *Client) Close() error {
	if c.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_, err := c.do(ctx, &call{op: proto.OpCloseSession, write: true})
	for errors.Is(err, ErrConnectionLost) { // the next server knows whether the session has ended
		_, err = c.do(ctx, &call{op: proto.OpCloseSession, write: true})
	}
	c.cancel(ErrClosed)
	<-c.done
	if err == nil || errors.Is(err, ErrSessionExpired) || errors.Is(err, ErrClosed) {
		return nil // it has ended meanwhile
	}
	return &Error{Op: "close the session", Err: err}
}

// Leave ends the client without ending its session: the ephemeral znodes stay until the session expires.
func (c *Client) Leave() {
	c.cancel(ErrClosed)
	<-c.done
}

// setState changes the state and informs those who wait for it. Only run calls it.
func (c *Client) setState(s State, update func()) {
	c.mu.Lock()
	if update != nil {
		update()
	}
	same := c.state == s
	c.state = s
	close(c.changed)
	c.changed = make(chan struct{})
	c.mu.Unlock()
	if !same && c.cfg.OnState != nil {
		c.cfg.OnState(s)
	}
}
