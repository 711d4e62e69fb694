package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// sessions measures how long it takes to connect, open a session and close it.
func (b *Bench) sessions(ctx context.Context, spec Load) (*Result, error) {
	l := &load{}
	b.schedule(l, spec)
	var workers sync.WaitGroup
	for i := range b.cfg.Connections {
		workers.Go(func() { b.openAndClose(ctx, l, i) })
	}
	return b.observe(ctx, l, spec, 1, &workers)
}

// openAndClose opens one session after the other.
func (b *Bench) openAndClose(ctx context.Context, l *load, id int) {
	c := &conn{b: b, id: id} // for the schedule and the records; it has no connection
	for try := id; ctx.Err() == nil; try++ {
		at := b.now()
		if l.interval > 0 {
			at = b.due(ctx, l, l.planned(c))
			c.next++
		}
		if at >= l.to.Load() {
			return
		}
		c.server = b.cfg.Client.Servers[try%len(b.cfg.Client.Servers)]
		r := request{at: at, kind: write}
		err := b.session(ctx, c.server, func() { l.answered(c, r, b.now(), proto.OK) })
		if err != nil && ctx.Err() == nil {
			if l.counts(r) {
				l.fail("no session", 1, fmt.Sprintf("%s: %v", c.server, err))
			}
			b.sleepUntil(ctx, b.now()+int64(20*time.Millisecond)) // a refusal takes no time
		}
	}
}

// due waits until a planned time, and returns the time from which the latency counts: the planned one if it has passed. A
// timer can be late by a millisecond, which is not the fault of the servers.
func (b *Bench) due(ctx context.Context, l *load, at int64) int64 {
	if at <= b.now() {
		return at
	}
	for now := b.now(); now < min(at, l.to.Load()) && ctx.Err() == nil; now = b.now() {
		b.sleepUntil(ctx, min(at, now+int64(100*time.Millisecond))) // the end is not known during the warm-up
	}
	return b.now()
}

// session opens a session and closes it. It calls done when the server has confirmed the end.
func (b *Bench) session(ctx context.Context, server string, done func()) error {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Timeout)
	defer cancel()
	nc, err := b.cfg.Client.Dial(ctx, "tcp", server)
	if err != nil {
		return err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })()
	if _, err := hello(nc, proto.ConnectRequest{Timeout: int32(sessionTimeout.Milliseconds()), Password: make([]byte, proto.PasswordSize), HasReadOnly: true}); err != nil {
		return err
	}
	if err := b.authenticate(ctx, nc, server); err != nil {
		return err
	}
	if _, err := exchange(nc, proto.RequestHeader{Xid: 1, Op: proto.OpCloseSession}.Append(nil)); err != nil {
		return err
	}
	done()
	// The side that closes first keeps the port for a minute, and the ports of a client would be used up soon.
	_, _ = io.Copy(io.Discard, nc)
	return nil
}

// login authenticates with SASL. If a server refuses the password, the next connection tries the other one.
func (b *Bench) login(ctx context.Context, nc net.Conn, server string) error {
	s := b.cfg.Client.SASL
	_, second := b.previous.Load(server)
	if second {
		s = s.Previous()
	}
	err := s.Login(ctx, server, func(token []byte) ([]byte, error) {
		answer, err := exchange(nc, jute.AppendBuffer(proto.RequestHeader{Xid: 1, Op: proto.OpSasl}.Append(nil), token))
		if err != nil {
			return nil, err
		}
		var h proto.ReplyHeader
		d := jute.NewDecoder(answer)
		h.Decode(d)
		return d.Buffer(), h.Err.Err()
	})
	switch refused := errors.Is(err, client.ErrAuthFailed); {
	case refused && second:
		b.previous.Delete(server)
	case refused && s.Previous() != nil:
		b.previous.Store(server, true)
	}
	return err
}

// authenticate logs in and sends credentials.
func (b *Bench) authenticate(ctx context.Context, nc net.Conn, server string) error {
	if err := b.login(ctx, nc, server); err != nil {
		return err
	}
	for _, a := range b.cfg.Client.Auth {
		header := proto.RequestHeader{Xid: proto.XidAuth, Op: proto.OpAuth}.Append(nil)
		answer, err := exchange(nc, proto.AuthPacket{Scheme: a.Scheme, Auth: a.Data}.Append(header))
		if err != nil {
			return fmt.Errorf("authenticate: %w", err)
		}
		var h proto.ReplyHeader
		if h.Decode(jute.NewDecoder(answer)); h.Err != proto.OK {
			return fmt.Errorf("authenticate: %w", h.Err)
		}
	}
	return nil
}
