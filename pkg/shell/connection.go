package shell

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

// WhileConnected returns a context that ends when the client was without a connection for longer than timeout. Requests would
// wait for one until their context ends.
func WhileConnected(ctx context.Context, c *client.Client, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		last := time.Now()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-tick.C:
				if c.Session().State != client.Connecting {
					last = now
				} else if now.Sub(last) > timeout {
					cancel(fmt.Errorf("none accepted one for %v", timeout))
				}
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// errClosed is the error of commands after close.
var errClosed = errors.New("not connected: connect HOST:PORT opens a session")

// An opener opens a session with an ensemble, "" for the one that zkctl shell was started for.
type opener func(ctx context.Context, servers string, onState func(client.State)) (*client.Client, error)

// credentials were added with addauth.
type credentials struct {
	scheme string
	data   []byte
}

// connection keeps a session open. A session that has expired is followed by a new one.
type connection struct {
	open opener
	say  func(format string, args ...any) // prints a message while the user may be typing

	mu      sync.Mutex
	servers string
	auth    []credentials
	now     *attempt // nil after close
}

// attempt is a session that is being opened, or was opened.
type attempt struct {
	done   chan struct{} // closed when client and err are set
	client *client.Client
	err    error

	connected bool // it was connected before; only changed uses it
}

// start opens a session in the background, with the ensemble of the last one if servers is empty. Another ensemble does not get
// the credentials that addauth has added.
func (c *connection) start(servers string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if servers != "" {
		c.servers, c.auth = servers, nil
	}
	c.begin()
}

// begin opens a session with the ensemble of the last one. The caller holds the lock.
func (c *connection) begin() {
	a := &attempt{done: make(chan struct{})}
	c.now = a
	servers, auth := c.servers, c.auth
	go func() {
		defer close(a.done)
		// open has a time limit of its own.
		a.client, a.err = c.openWith(context.Background(), servers, auth, func(s client.State) { c.changed(a, s) })
	}()
}

// changed reports that the connection was lost and is back. The client calls it from one goroutine.
func (c *connection) changed(a *attempt, state client.State) {
	c.mu.Lock()
	closed := c.now != a
	c.mu.Unlock()
	switch {
	case closed:
	case state == client.Connecting:
		c.say("the connection was lost; trying the other servers")
	case state == client.Connected && a.connected:
		c.say("connected again")
	case state == client.Expired:
		c.say("the session has expired, with its ephemerals and watches; the next command opens a new one")
	}
	a.connected = a.connected || state == client.Connected
}

// client waits until the session is open. After a failure or the end of the session, it opens a new one.
func (c *connection) client(ctx context.Context) (*client.Client, error) {
	for first := true; ; first = false {
		c.mu.Lock()
		a := c.now
		if a != nil && a.over() && first {
			c.begin()
			a = c.now
		}
		c.mu.Unlock()
		if a == nil {
			return nil, errClosed
		}
		select {
		case <-a.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if a.err != nil || a.client.Err() == nil {
			return a.client, a.err
		}
		if !first {
			return nil, a.client.Err()
		}
	}
}

// over reports whether the session could not be opened, or has ended.
func (a *attempt) over() bool {
	select {
	case <-a.done:
		return a.err != nil || a.client.Err() != nil
	default:
		return false
	}
}

// ready returns the client if it is connected now, or nil.
func (c *connection) ready() *client.Client {
	c.mu.Lock()
	a := c.now
	c.mu.Unlock()
	if a == nil || a.over() {
		return nil
	}
	select {
	case <-a.done:
		return a.client
	default:
		return nil
	}
}

// wait waits for the session to be open, for a short time.
func (c *connection) wait(limit time.Duration) {
	c.mu.Lock()
	a := c.now
	c.mu.Unlock()
	if a == nil {
		return
	}
	select {
	case <-a.done:
	case <-time.After(limit):
	}
}

// ensemble returns the servers of the last session, as they were named.
func (c *connection) ensemble() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.servers
}

// describe returns the connected server and the state, for the prompt.
func (c *connection) describe() (server, state string) {
	c.mu.Lock()
	a, servers := c.now, c.servers
	c.mu.Unlock()
	if a == nil {
		return "", "closed"
	}
	select {
	case <-a.done:
	default:
		return servers, "connecting"
	}
	if a.err != nil {
		return servers, "not connected"
	}
	s := a.client.Session()
	if s.Server == "" {
		return servers, s.State.String()
	}
	return s.Server, s.State.String()
}

// another opens a session of its own: with other servers, or with the same servers and credentials if servers is empty.
func (c *connection) another(ctx context.Context, servers string) (*client.Client, error) {
	if servers != "" {
		return c.open(ctx, servers, nil)
	}
	c.mu.Lock()
	servers, auth := c.servers, c.auth
	c.mu.Unlock()
	return c.openWith(ctx, servers, auth, nil)
}

// openWith opens a session and adds credentials to it.
func (c *connection) openWith(ctx context.Context, servers string, auth []credentials, onState func(client.State)) (*client.Client, error) {
	opened, err := c.open(ctx, servers, onState)
	if err != nil {
		return nil, err
	}
	for _, cred := range auth {
		if err := opened.AddAuth(ctx, cred.scheme, cred.data); err != nil {
			return nil, errors.Join(err, opened.Close())
		}
	}
	return opened, nil
}

// addAuth adds credentials to this session and to those that may follow it.
func (c *connection) addAuth(ctx context.Context, scheme string, data []byte) error {
	client, err := c.client(ctx)
	if err != nil {
		return err
	}
	if err := client.AddAuth(ctx, scheme, data); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.auth = append(c.auth, credentials{scheme, data})
	return nil
}

// close ends the session, so that its ephemerals are deleted at once.
func (c *connection) close() error {
	c.mu.Lock()
	a := c.now
	c.now = nil
	c.mu.Unlock()
	if a == nil {
		return nil
	}
	select {
	case <-a.done:
		if a.err != nil {
			return nil
		}
		if err := a.client.Close(); !errors.Is(err, client.ErrLoginRequired) { // such a session has nothing
			return err
		}
	default: // it is still being opened
		go func() {
			if <-a.done; a.err == nil {
				_ = a.client.Close()
			}
		}()
	}
	return nil
}
