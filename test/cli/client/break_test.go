package client

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// A breaker connects a client, and breaks its connection at a chosen moment.
type breaker struct {
	next atomic.Int32 // a moment
}

const (
	never        = iota
	beforeServer // the request does not reach the server
	beforeAnswer // the server has answered, and the client does not get it
)

func (b *breaker) dial(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &brittle{Conn: nc, by: b}, nil
}

var errBroken = errors.New("broken by the test")

// brittle is a connection that breaks when its breaker says so.
type brittle struct {
	net.Conn
	by   *breaker
	last atomic.Bool // break before the next answer
}

func (c *brittle) Write(b []byte) (int, error) {
	switch c.by.next.Swap(never) {
	case beforeServer:
		_ = c.Conn.Close()
		return 0, errBroken
	case beforeAnswer:
		c.last.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *brittle) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.last.Load() {
		_ = c.Conn.Close()
		return 0, errBroken
	}
	return n, err
}
