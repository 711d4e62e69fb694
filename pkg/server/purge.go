package server

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// purgeLoop removes old snapshots and logs, and replaced histories, at the start and at
// every purge interval (autopurge.purgeInterval, DatadirCleanupManager.java).
func (s *Server) purgeLoop(ctx context.Context) {
	ticker := time.NewTicker(s.cfg.PurgeInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		job := s.purgeJob(s.cfg.PurgeRetainCount)
		if s.opts.ScheduledKeepFor != nil { // purge.keepFor of an installed server, which may change while it runs
			job.KeepFor = s.opts.ScheduledKeepFor(ctx)
		}
		s.reportPurge(job.Run(ctx))
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

func (s *Server) purgeJob(keep int) purge.Job {
	return purge.Job{DataDir: s.cfg.DataDir, LogDir: s.cfg.DataLogDir, Keep: keep, Check: storage.VerifySnapshot, Replaced: new(purge.DefaultLimits())}
}

func (s *Server) reportPurge(_ purge.Plan, r purge.Result, err error) {
	if err != nil {
		s.log.Warn("purge", "err", err)
	}
	s.record.purged(r, err)
	s.log.Info("purged", "files", len(r.Removed), "bytes", r.Bytes())
	for _, a := range r.Replaced {
		s.log.Info("removed a replaced history", "dirs", a.Dirs, "bytes", a.Disk, "why", a.Reason)
	}
}
