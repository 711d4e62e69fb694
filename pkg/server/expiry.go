package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// expiryInterval is the time between checks of the certificates' expiry dates.
const expiryInterval = 5 * time.Second

// watchExpiry reports certificates that expire soon, or are not valid, until ctx ends.
func (s *Server) watchExpiry(ctx context.Context) error {
	for {
		now := time.Now()
		var cause condition.Cause
		if slices.ContainsFunc(s.loadedKeys(), func(k loadedKeys) bool { return k.cert.Leaf.NotAfter.Before(now) }) {
			cause = condition.Expired
		}
		for code, text := range map[condition.Code]string{condition.CertificateExpires: s.expiry(now), condition.CertificateInvalid: s.invalidity(now)} {
			if text != "" {
				s.conditions.SetCaused(code, cause, text, "renew it with zkctl tls rotate, or replace the file if zkctl did not create it")
			} else {
				s.conditions.Clear(code)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-periodic.After(expiryInterval):
		}
	}
}

// loadedKeys are keys in use, with one of their certificates and the file of its key store.
type loadedKeys struct {
	keys *tlsconf.Keys
	cert tls.Certificate
	file string
}

func (s *Server) loadedKeys() (all []loadedKeys) {
	add := func(k *tlsconf.Keys, file string) {
		if k != nil {
			all = append(all, loadedKeys{k, k.Server().Certificates[0], file})
		}
	}
	add(s.quorumKeys, s.cfg.QuorumTLS.KeyStore.Location)
	add(s.keys, s.cfg.TLS.KeyStore.Location)
	if file := s.cfg.QuorumTLS.ClientKeyStore.Location; file != "" && s.quorumKeys != nil {
		all = append(all, loadedKeys{s.quorumKeys, s.quorumKeys.Outgoing(), file})
	}
	return all
}

// invalidity describes a certificate that others refuse because of its dates. It returns "" if there is none.
func (s *Server) invalidity(now time.Time) string {
	for _, k := range s.loadedKeys() {
		if text := readiness.Outdated(k.file, k.cert.Certificate, k.keys.Roots(), now); text != "" {
			return text + ", so new connections with TLS fail"
		}
	}
	return ""
}

// expiry describes the certificate that expires first. It returns "" if that is not soon.
func (s *Server) expiry(now time.Time) string {
	var first time.Time
	file := ""
	for _, k := range s.loadedKeys() {
		if end := k.cert.Leaf.NotAfter; file == "" || end.Before(first) {
			first, file = end, k.file
		}
	}
	if file == "" || first.Sub(now) >= tlsconf.ExpirySoon {
		return ""
	}
	verb := "expires"
	if first.Before(now) {
		verb = "expired"
	}
	return fmt.Sprintf("the certificate in %s %s on %s", file, verb, first.UTC().Format(time.DateOnly))
}
