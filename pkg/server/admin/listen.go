package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/pkg/server/internal/exposure"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/portuse"
)

// Limits for the clients of an HTTP port.
const (
	headerTimeout   = 10 * time.Second
	bodyTimeout     = 60 * time.Second // also for answers; commands with much data disable it
	headerBytes     = 8 << 10
	shutdownTimeout = 5 * time.Second // for answers in progress when the server ends
)

// A Server is a listening HTTP port.
type Server struct {
	ln   net.Listener
	http *http.Server
}

// Options configures an HTTP port.
type Options struct {
	// Address is the address to listen on, "host:port".
	Address string
	// Handler handles the requests.
	Handler http.Handler
	// Idle closes connections without a request; 0 or less means never.
	Idle time.Duration
	// TLS returns the configuration for a new connection; nil for a port without TLS.
	TLS func() *tls.Config
	// Plain accepts connections without TLS on the same port.
	Plain bool
	// Metrics counts connections without TLS on a port with TLS; it may be nil.
	Metrics *metrics.Metrics
	// NeedCertificate refuses TLS clients without a certificate.
	NeedCertificate bool
	// NoCertificate asks TLS clients for no certificate. NeedCertificate overrides it.
	NoCertificate bool
	// Once closes each connection after one answer, as in HTTP/1.0.
	Once bool
	// Logger receives the messages for operators.
	Logger *slog.Logger
}

// Listen opens an HTTP port. Call Serve or Close afterwards. If the port is in use, the
// error names the process.
func Listen(ctx context.Context, o Options) (*Server, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	ln, err := new(net.ListenConfig).Listen(ctx, exposure.Network(ctx, o.Address), o.Address)
	if err != nil {
		return nil, fmt.Errorf("HTTP port %s: %w", o.Address, portuse.Explain(err, o.Address))
	}
	ln = openfiles.Listener{Listener: ln}
	if o.TLS != nil {
		ln = secure(ln, o)
	}
	s := &Server{ln: ln, http: &http.Server{
		Handler: o.Handler, ReadHeaderTimeout: headerTimeout, ReadTimeout: bodyTimeout, WriteTimeout: bodyTimeout,
		IdleTimeout: max(o.Idle, 0), MaxHeaderBytes: headerBytes, DisableGeneralOptionsHandler: true,
		ErrorLog: log.New(debugWriter{o.Logger}, "", 0),
	}}
	s.http.SetKeepAlivesEnabled(!o.Once)
	return s, nil
}

// Close closes the port of a Server for which Serve is not called.
func (s *Server) Close() error { return s.ln.Close() }

// debugWriter logs the messages of net/http about faulty clients.
type debugWriter struct{ log *slog.Logger }

func (w debugWriter) Write(p []byte) (int, error) {
	w.log.Debug("HTTP port", "msg", string(p))
	return len(p), nil
}

var _ io.Writer = debugWriter{}

// Addr returns the address on which the port listens.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

// Serve handles requests until ctx ends.
func (s *Server) Serve(ctx context.Context) error {
	ended := make(chan error, 1)
	go func() { ended <- s.http.Serve(s.ln) }()
	select {
	case err := <-ended:
		return fmt.Errorf("HTTP port %s: %w", s.ln.Addr(), err)
	case <-ctx.Done():
	}
	shutdown, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := s.http.Shutdown(shutdown); err != nil {
		_ = s.http.Close() // close the remaining connections
	}
	<-ended
	return nil
}
