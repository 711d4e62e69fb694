package front

import (
	"bufio"
	"context"
	"errors"
	"net"

	"github.com/zkctl/zkctl/internal/inplace"
	"github.com/zkctl/zkctl/internal/openfiles"
)

// Resume takes over the connections from before a restart that belong to this port. Call it before Serve, and after
// [pipeline.Pipeline.Resume].
func (s *Server) Resume(st *inplace.State) {
	if s.cfg.TLS != nil && !s.cfg.TLS.Unify {
		return
	}
	for _, saved := range st.Conns {
		if !saved.Arrived(s.Addr()) {
			continue
		}
		nc := saved.Take()
		if nc == nil {
			st.Lose("its session timeout was too short for the pause")
			continue
		}
		if err := s.resume(nc, saved); err != nil {
			s.cfg.Logger.Info("connection closed", "client", nc.RemoteAddr().String(), "why", err)
			st.Lose(err.Error())
			_ = nc.Close()
		}
	}
}

func (s *Server) resume(nc net.Conn, saved *inplace.Conn) error {
	s.setKeepAlive(nc)
	c := newConn(s, nc, addrOf(nc))
	c.input.first = saved.Unread
	if saved.Session == nil {
		s.resumed = append(s.resumed, func(ctx context.Context) { s.admit(ctx, c) })
		return nil
	}
	s.register(c)
	place := openfiles.Take(nc)
	c.writeDirectly()
	c.beginClient()
	unsent := saved.Unsent
	err := c.pc.Resume(saved.Session, func() { c.queueRaw(unsent) })
	if err == nil && (c.refusal != nil || place.Spare) {
		err = errors.New("the server has too many connections for its new limits")
	}
	if err != nil {
		c.pc.Close()
		s.unregister(c)
		place.Release()
		return err
	}
	s.resumed = append(s.resumed, func(ctx context.Context) {
		s.wg.Go(func() {
			defer place.Release()
			defer c.end()
			c.endClient(ctx, c.serveRequests(bufio.NewReaderSize(&c.input, readBuffer)))
		})
	})
	return nil
}

// queueRaw queues bytes that have their frames already.
func (c *conn) queueRaw(b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing && !c.failed {
		c.queued.buf = append(c.queued.buf, b...)
		c.updateCounted()
		c.startWriter()
	}
}

// setKeepAlive applies Config.KeepAlive to a socket. Go switches it on for inherited ones, and for those of an inherited listener.
func (s *Server) setKeepAlive(nc net.Conn) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetKeepAlive(s.cfg.KeepAlive)
	}
}
