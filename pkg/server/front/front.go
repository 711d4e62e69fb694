// Package front is the client port. It accepts connections, splits their bytes into frames,
// answers four-letter words, and passes everything else to the pipeline. It protects the
// server against too many connections from one address, frames that exceed the limit,
// silent connections, clients that do not read their answers, and more requests than the
// server can keep in memory.
//
// Source: NIOServerCnxn.java, NIOServerCnxnFactory.java.
package front

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/internal/tuning"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/pkg/server/internal/drops"
	"github.com/zkctl/zkctl/pkg/server/internal/exposure"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/portuse"
)

// Config configures a client port.
type Config struct {
	// Addr is the address to listen on, "host:port"; without a host, all addresses.
	Addr string
	// Listener is used instead of a new one for Addr, unless it is nil.
	Listener net.Listener
	// MaxPerIP limits the connections from one address; 0 means no limit.
	MaxPerIP int
	// MaxConns limits all connections; 0 means no limit.
	MaxConns int
	// MaxFrame is the greatest size of a request in bytes (jute.maxbuffer). Default 1 MiB less one byte.
	MaxFrame int
	// SilentTimeout closes connections that do not finish the handshake.
	SilentTimeout time.Duration
	// OutstandingLimit is the number of outstanding requests above which the server does
	// not read from connections that wait for an answer (globalOutstandingLimit).
	OutstandingLimit int
	// MaxQueued limits the memory of unsent answers in bytes, over all connections. Large
	// answers wait for it. Default 256 MiB.
	MaxQueued int64
	// Backlog is how many connections may wait to be accepted
	// (clientPortListenBacklog); if less than 1, the system's default.
	Backlog int
	// KeepAlive enables TCP keep-alive (clientTcpKeepAlive).
	KeepAlive bool
	// TLS enables TLS; nil means plain connections.
	TLS *TLS
	// IsWord reports whether four bytes are a four-letter word, and not the length of a
	// handshake. If it is nil, there are no words.
	IsWord func(word string) bool
	// Word answers a four-letter word. It can read more bytes of the client from more. If
	// it returns nil, the connection is closed without an answer.
	Word func(word string, more io.Reader) []byte
	// LongWord is asked before Word. It returns a function that writes an answer which may be too
	// long for memory, or nil to leave the word to Word. LongWord itself may be nil.
	LongWord func(word string, more io.Reader) func(io.Writer) error
	// Logger receives the messages for operators.
	Logger *slog.Logger
	// Drops counts the clients that are dropped again and again. It may be nil.
	Drops *drops.Record
	// Tuning is nil except in the tests of this module.
	Tuning *tuning.Limits

	// stallLimit is how long a connection may make no progress while MaxQueued is exceeded.
	stallLimit time.Duration
}

// A Server is a listening client port.
type Server struct {
	cfg    Config
	p      *pipeline.Pipeline
	wg     sync.WaitGroup
	opened time.Time

	handshakes atomic.Int64 // TLS handshakes in progress

	// For a restart in place; see pause.go.
	resumed  []func(context.Context) // Serve calls them
	refusing atomic.Bool             // StopAccepting was called
	accepted chan struct{}           // closed when no more connections are accepted
	paused   atomic.Bool             // StopReading was called
	unsent   atomic.Int64            // bytes in conn.unsent

	pollers      *pollers
	output       *outputLimit
	reserveAbove int // see [pipeline.Conn.Reserve]

	mu            sync.Mutex
	ln            net.Listener
	closed        bool          // ln is closed for good
	moving        chan struct{} // closed when ln is replaced; nil unless Move has closed ln
	conns         map[*conn]struct{}
	answeredWords int // the connections in conns whose four-letter word was answered
	extra         int // those that are beyond a limit
	perIP         map[netip.Addr]int
}

// Listen opens the port. Call Serve or Close afterwards.
func Listen(ctx context.Context, cfg Config, p *pipeline.Pipeline) (*Server, error) {
	ln, err := listen(ctx, cfg)
	if err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.MaxFrame = cmp.Or(cfg.MaxFrame, jute.DefaultMaxBuffer)
	cfg.MaxQueued = int64(cfg.Tuning.Value(tuning.TotalOutput, int(cfg.MaxQueued)))
	cfg.OutstandingLimit = cfg.Tuning.Value(tuning.Outstanding, cfg.OutstandingLimit)
	return &Server{
		cfg: cfg, p: p, ln: ln, conns: make(map[*conn]struct{}), perIP: make(map[netip.Addr]int), reserveAbove: p.ReserveAbove(),
		output: newOutputLimit(cfg.MaxQueued), opened: time.Now(), pollers: newPollers(), accepted: make(chan struct{}),
	}, nil
}

func listen(ctx context.Context, cfg Config) (net.Listener, error) {
	lc := net.ListenConfig{KeepAlive: -1}
	if cfg.KeepAlive {
		lc.KeepAlive = 0 // Go's default interval
	}
	ln, err := cfg.Listener, error(nil)
	if ln == nil {
		ln, err = lc.Listen(ctx, exposure.Network(ctx, cfg.Addr), cfg.Addr)
	} else if cfg.Backlog < 1 {
		cfg.Backlog = math.MaxInt32 // the kernel cuts it to the default
	}
	if err == nil && cfg.Backlog > 0 {
		err = setBacklog(ln, cfg.Backlog)
	}
	if err != nil {
		return nil, fmt.Errorf("client port %s: %w", cfg.Addr, portuse.Explain(err, cfg.Addr))
	}
	return ln, nil
}

// setBacklog changes the queue length of a listening socket: listen(2) may be called again
// for that.
func setBacklog(ln net.Listener, n int) error {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var lerr error
	err = raw.Control(func(fd uintptr) { lerr = syscall.Listen(int(fd), n) })
	return errors.Join(err, lerr)
}

// Addr returns the address on which the port listens.
func (s *Server) Addr() net.Addr { return s.listener().Addr() }

// Close closes the port of a Server for which Serve is not called.
func (s *Server) Close() error { return s.listener().Close() }

// Serve accepts connections until ctx ends. It then closes all connections, and returns
// after their goroutines have ended.
func (s *Server) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unhook := context.AfterFunc(ctx, func() {
		s.leave()
		s.closeAll()
	})
	defer unhook()
	s.wg.Go(func() { s.superviseOutput(ctx) })
	for _, start := range s.resumed {
		start(ctx)
	}
	s.resumed = nil
	err := s.accept(ctx)
	if close(s.accepted); err == nil {
		<-ctx.Done()
	}
	cancel()
	s.closeAll()
	s.wg.Wait()
	return err
}

func (s *Server) accept(ctx context.Context) error {
	const pause = 50 * time.Millisecond
	for !s.refusing.Load() {
		ln := s.listener()
		nc, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = nc.Close()
			}
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed) && s.moved(ctx, ln):
			continue
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("client port: %w", err)
		case err != nil: // for example too many open files: existing connections continue
			s.cfg.Logger.Warn("cannot accept a connection", "err", err)
			if errors.Is(err, syscall.EMFILE) {
				s.cfg.Drops.Add(time.Now(), netip.Addr{}, errNoFiles)
			}
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
			continue
		}
		if s.cfg.Listener != nil {
			s.setKeepAlive(nc)
		}
		s.admit(ctx, newConn(s, nc, addrOf(nc)))
	}
	return nil
}

// A few connections beyond the limits may ask a four-letter word, so that a server with too many clients does not look dead.
const (
	mostExtra     = 8
	extraPatience = time.Second // until the word has arrived
)

const errNoFiles drops.Full = "the server needs its remaining file descriptors; raise its limit of open files (service.maxOpenFiles, ulimit -n)"

// admit starts a connection, or closes it if there are too many.
func (s *Server) admit(ctx context.Context, c *conn) {
	nc := c.raw
	if !s.register(c) {
		s.refuse(nc, c.refusal)
		return
	}
	place := openfiles.Take(nc)
	if place.Spare {
		c.refusal = cmp.Or[error](c.refusal, errNoFiles)
	}
	s.wg.Go(func() {
		defer place.Release()
		c.run(ctx)
	})
}

func (s *Server) refuse(nc net.Conn, why error) {
	reason := why.Error()
	s.cfg.Drops.Add(time.Now(), addrOf(nc), why)
	s.p.Stats().Guards.ConnectionsRejected.Add(1)
	s.account().Refuse(addrOf(nc), apps.OverLimit, reason)
	s.cfg.Logger.Warn("connection refused", "client", nc.RemoteAddr().String(), "why", reason)
	_ = nc.Close()
}

// register reports whether there is room for a connection, at least for a word.
func (s *Server) register(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch regular := len(s.conns) - s.extra; {
	case s.cfg.MaxConns > 0 && regular >= s.cfg.MaxConns:
		c.refusal = drops.Full(fmt.Sprintf("%d connections in all (maxCnxns)", s.cfg.MaxConns))
	case s.cfg.MaxPerIP > 0 && s.perIP[c.ip] >= s.cfg.MaxPerIP:
		c.refusal = fmt.Errorf("%d connections from this address (maxClientCnxns)", s.cfg.MaxPerIP)
	}
	switch c.extra = c.refusal != nil; {
	case !c.extra:
		s.perIP[c.ip]++
	case s.extra < mostExtra && s.cfg.IsWord != nil:
		s.extra++
	default:
		return false
	}
	s.conns[c] = struct{}{}
	return true
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.conns[c]; !ok {
		return
	}
	delete(s.conns, c)
	if c.stage.Load() == stageAnswered {
		s.answeredWords--
	}
	if c.extra {
		s.extra--
	} else if s.perIP[c.ip]--; s.perIP[c.ip] <= 0 {
		delete(s.perIP, c.ip)
	}
}

func (s *Server) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		_ = c.raw.Close()
	}
}

// Shed closes this percentage of the connections of clients, chosen at random, and returns their number. Their sessions go on.
func (s *Server) Shed(percent int) int {
	s.mu.Lock()
	var clients []*conn
	for c := range s.conns {
		if c.stage.Load() == stageClient {
			clients = append(clients, c)
		}
	}
	s.mu.Unlock()
	rand.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
	n := (len(clients)*min(max(percent, 0), 100) + 50) / 100
	for _, c := range clients[:n] {
		c.mu.Lock()
		c.fail()
		c.mu.Unlock()
	}
	return n
}

// Count returns the number of connections of all kinds, except those whose four-letter word
// has been answered.
func (s *Server) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) - s.answeredWords
}

// answered records that a connection's four-letter word was answered.
func (s *Server) answered(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.conns[c]; ok {
		s.answeredWords++
	}
	c.stage.Store(stageAnswered)
}

// An UnidentifiedConn is a connection that has not begun a session's handshake.
type UnidentifiedConn struct {
	Remote string // "ip:port"
	Asking bool   // it sent a four-letter word; otherwise it sent nothing
}

// UnidentifiedConns lists the connections that the pipeline does not know.
func (s *Server) UnidentifiedConns() []UnidentifiedConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []UnidentifiedConn
	for c := range s.conns {
		if stage := c.stage.Load(); stage == stageSilent || stage == stageAsking {
			out = append(out, UnidentifiedConn{Remote: c.nc.RemoteAddr().String(), Asking: stage == stageAsking})
		}
	}
	return out
}

func addrOf(nc net.Conn) netip.Addr {
	ap, err := netip.ParseAddrPort(nc.RemoteAddr().String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap()
}
