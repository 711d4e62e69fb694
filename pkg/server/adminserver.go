package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// An adminServer implements the commands of the AdminServer.
type adminServer struct {
	w         *words
	snapshots admin.Limiter
	restores  admin.Limiter
	initial   any // zoo.cfg as it was at the start, without secrets; nil when it cannot be read
}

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
	if !c.Enabled {
		return nil, nil //nolint:nilnil // a disabled AdminServer is not an error
	}
	o := admin.Options{Address: hostPort(c.Address, c.Port), Idle: c.IdleTimeout, Handler: s.adminHandler(), Once: c.HTTPVersion == 10, Logger: s.log}
	if err := s.adminTLS(&o); err != nil {
		return nil, err
	}
	p, err := admin.Listen(ctx, o)
	if err == nil {
		s.log.Info("AdminServer", "address", p.Addr().String(), "commands", c.CommandURL)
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

func (s *Server) adminHandler() http.Handler {
	a := &adminServer{w: &s.words, initial: initialConfiguration(s.cfg)}
	a.snapshots.Every, a.restores.Every = s.cfg.Admin.RateLimiterInterval, s.cfg.Admin.RateLimiterInterval
	return admin.Handler(admin.Config{
		URL: s.cfg.Admin.CommandURL, Commands: a.commands(), Serving: s.pipeline.Serving, Admit: a.admit, Authorize: a.authorize,
		Metrics: s.metricsHandler(), Page: s.page(a), Logger: s.log,
	})
}

// initialConfiguration returns the content of zoo.cfg without secrets.
func initialConfiguration(c *config.Config) any {
	text, err := limit.ReadFile(c.File, limit.Settings)
	if err != nil {
		return nil
	}
	shown, _ := config.ShownText(string(text))
	return shown
}

// peer returns the sender of a request as ACLs identify it.
func (a *adminServer) peer(r *http.Request) auth.Peer {
	peer := auth.Peer{IP: a.clientIP(r)}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		peer.Certificates = r.TLS.VerifiedChains[0]
	}
	return peer
}

// clientIP returns the client's address for the scheme ip. Of X-Forwarded-For only the last address counts: the proxy
// appends it to whatever the client has sent, on the same line or on a new one.
func (a *adminServer) clientIP(r *http.Request) string {
	if a.w.s.cfg.Admin.UseXForwardedFor {
		all := strings.Join(r.Header.Values("X-Forwarded-For"), ",")
		if last := strings.TrimSpace(all[strings.LastIndexByte(all, ',')+1:]); last != "" {
			return last
		}
	}
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}
