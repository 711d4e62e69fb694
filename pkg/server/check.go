package server

import (
	"log/slog"

	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Check reads the keys, certificates and passwords that a configuration names, as [Server.Run] does. It returns the error
// with which Run would end. It opens no port and no data, so a server may run with the same configuration meanwhile.
func Check(cfg *config.Config) error {
	s := New(cfg, Options{Logger: slog.New(slog.DiscardHandler)})
	if _, err := s.newPolicy(); err != nil {
		return err
	}
	if err := s.loadKeys(); err != nil {
		return err
	}
	if err := s.loadMetricsKeys(); err != nil {
		return err
	}
	if err := s.loadQuorumSecurity(); err != nil || !cfg.Admin.Enabled {
		return err
	}
	return s.adminTLS(&admin.Options{})
}
