package server

import (
	"context"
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
		for code, text := range map[condition.Code]string{condition.CertificateExpires: s.expiry(now), condition.CertificateInvalid: s.invalidity(now)} {
			if text != "" {
				s.conditions.Set(code, text, "renew it with zkctl tls rotate, or replace the file if zkctl did not create it")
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

// loadedKeys are keys in use, with the file of their key store.
type loadedKeys struct {
	keys *tlsconf.Keys
	file string
}

func (s *Server) loadedKeys() []loadedKeys {
	all := []loadedKeys{{s.quorumKeys, s.cfg.QuorumTLS.KeyStore.Location}, {s.keys, s.cfg.TLS.KeyStore.Location}}
	return slices.DeleteFunc(all, func(k loadedKeys) bool { return k.keys == nil })
}

// invalidity describes a certificate that others refuse because of its dates. It returns "" if there is none.
func (s *Server) invalidity(now time.Time) string {
	for _, k := range s.loadedKeys() {
		if text := readiness.Outdated(k.file, k.keys.Server().Certificates[0].Certificate, k.keys.Roots(), now); text != "" {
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
		if end := k.keys.Leaf().NotAfter; file == "" || end.Before(first) {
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
