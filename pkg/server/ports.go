package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// loadKeys reads the certificates of the client ports, if TLS is enabled.
func (s *Server) loadKeys() (err error) {
	if !s.cfg.TLS.Enabled {
		return nil
	}
	if s.keys, err = tlsconf.New(tlsconf.Options{Prefix: "ssl.", TLS: s.cfg.TLS, Logger: s.log}); err != nil {
		return fmt.Errorf("TLS for clients: %w", err)
	}
	return nil
}

// listen opens the client ports: the plain one, which may also accept TLS, and the one for
// TLS only. Each of them applies the limits to its own connections, like Apache's
// factories.
func (s *Server) listen(ctx context.Context) error {
	c := s.cfg
	if c.ClientPort != 0 || s.opts.ClientAddr != "" {
		f := s.frontConfig()
		host, port := s.clientAddress()
		f.Addr = net.JoinHostPort(host, strconv.Itoa(port))
		choose := s.opts.ClientAddr != "" && s.clientServer.Load() == nil // a restart within Run keeps the port
		if choose {
			f.Addr = s.opts.ClientAddr
		}
		if c.TLS.PortUnification {
			f.TLS = s.frontTLS()
			f.TLS.Unify = true
		}
		if err := s.open(ctx, f); err != nil {
			return err
		}
		if at, ok := s.Addr().(*net.TCPAddr); ok && choose {
			s.clientServer.Store(&config.Server{ClientHost: at.IP.String(), ClientPort: at.Port})
		}
	}
	if c.SecureClientPort != 0 {
		f := s.frontConfig()
		f.Addr = net.JoinHostPort(c.SecureClientPortAddress, strconv.Itoa(c.SecureClientPort))
		f.TLS = s.frontTLS()
		if err := s.open(ctx, f); err != nil {
			return errors.Join(err, s.closePorts())
		}
	}
	return nil
}

func (s *Server) open(ctx context.Context, f front.Config) error {
	port, err := front.Listen(ctx, f, s.pipeline)
	if err == nil {
		s.fronts = append(s.fronts, port)
		s.firstPort.Store(s.fronts[0])
	}
	return err
}

// closePorts closes ports for which Serve is not called.
func (s *Server) closePorts() error {
	var errs []error
	for _, f := range s.fronts {
		errs = append(errs, f.Close())
	}
	for _, h := range s.httpPorts {
		errs = append(errs, h.Close())
	}
	return errors.Join(errs...)
}

func (s *Server) frontTLS() *front.TLS {
	c := s.cfg.TLS
	return &front.TLS{Accept: s.keys.Accept, DetectTimeout: c.HandshakeDetectionTimeout, MaxHandshakes: c.OutstandingHandshakes}
}
