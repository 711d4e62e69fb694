package server

import (
	"net"
	"net/http"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// An adminServer implements the commands of the AdminServer.
type adminServer struct {
	w         *words
	snapshots admin.Limiter
	restores  admin.Limiter
	initial   any // zoo.cfg as it was at the start, without secrets; nil when it cannot be read
}

// adminHandler returns the handler of the AdminServer's port.
func (s *reporter) adminHandler() http.Handler {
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
