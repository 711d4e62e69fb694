package server

import (
	"context"

	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/periodic"
)

// watchBackups reads the state of the scheduled backups until ctx ends. A disk that hangs holds up only this goroutine, and
// the server does not wait for it when it stops.
func (s *Server) watchBackups(ctx context.Context) {
	for s.opts.ScheduledBackup != nil {
		s.backup.Store(s.opts.ScheduledBackup())
		select {
		case <-ctx.Done():
			return
		case <-periodic.After(spaceInterval):
		}
	}
}

func (s *Server) backupGauges(g *metrics.Gauges) {
	if b := s.backup.Load(); b != nil {
		b.Gauges(g.Int)
	}
}
