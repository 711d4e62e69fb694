package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// openHTTP opens the ports of the AdminServer and of the metrics provider, if they are
// configured. The caller runs their Serve.
func (s *Server) openHTTP(ctx context.Context) ([]*admin.Server, error) {
	ports, err := s.openMetrics(ctx)
	if err != nil {
		return ports, err
	}
	p, err := s.openAdmin(ctx)
	if p != nil {
		ports = append(ports, p)
	}
	return ports, err
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// openAdmin opens the AdminServer's port; nil if it is disabled. If a port that zoo.cfg
// configures is in use, a standalone server stops, as in Apache, and a member of an
// ensemble continues without an AdminServer. If the default port is in use, every server
// continues without: another server on the same host may use it.
func (s *Server) openAdmin(ctx context.Context) (*admin.Server, error) {
	c := s.cfg.Admin
	s.removeToken() // of a server that has crashed
	if !c.Enabled {
		return nil, nil //nolint:nilnil // a disabled AdminServer is not an error
	}
	o := admin.Options{Address: hostPort(c.Address, c.Port), Idle: c.IdleTimeout, Handler: s.report.AdminHandler(), Once: c.HTTPVersion == 10, Logger: s.log}
	if err := s.adminTLS(&o); err != nil {
		return nil, err
	}
	p, err := admin.Listen(ctx, o)
	if err == nil {
		s.log.Info("AdminServer", "address", p.Addr().String(), "commands", c.CommandURL)
		s.writeToken(p.Addr())
		return p, nil
	}
	_, configured := s.cfg.Raw["admin.serverPort"]
	switch {
	case !configured && errors.Is(err, syscall.EADDRINUSE):
		s.log.Info("no AdminServer: its default port is taken; admin.serverPort gives it another, admin.enableServer=false turns it off", "err", err)
	case s.cfg.Distributed():
		s.log.Warn("no AdminServer: correct admin.serverAddress and admin.serverPort, or turn it off with admin.enableServer=false", "err", err)
	default:
		return nil, fmt.Errorf("AdminServer: %w; correct admin.serverAddress and admin.serverPort, or turn it off with admin.enableServer=false", err)
	}
	return nil, nil //nolint:nilnil // likewise
}

// adminTLS adds the certificates for the quorum if the AdminServer uses TLS.
func (s *Server) adminTLS(o *admin.Options) error {
	c := s.cfg.Admin
	if !c.PortUnification && !c.ForceHTTPS {
		if c.NeedClientAuth {
			return errors.New("admin.needClientAuth needs admin.forceHttps=true or admin.portUnification=true: without TLS there are no certificates")
		}
		return nil
	}
	stores := s.cfg.QuorumTLS
	stores.ClientKeyStore, stores.ServerTrustStore = config.Store{}, config.Store{} // they are only for other servers, as in Apache
	keys, err := tlsconf.New(tlsconf.Options{Prefix: "ssl.quorum.", TLS: stores, Logger: s.log})
	if err != nil {
		return fmt.Errorf("TLS of the AdminServer: %w", err)
	}
	s.adminKeys = keys
	o.TLS, o.Plain, o.NeedCertificate, o.Metrics = keys.Server, !c.ForceHTTPS, c.NeedClientAuth, s.metrics
	return nil
}
