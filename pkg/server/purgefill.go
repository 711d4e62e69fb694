package server

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/periodic"
)

const (
	// A disk fills if less than fillPercent of it are free. Up to half of it, it also fills if the free space is less than
	// fillSnapshots snapshots and two preallocated logs, or if it lasts less than fillSoon at the present rate.
	fillPercent   = 20
	fillSnapshots = 3
	fillSoon      = 30 * time.Second
	// tightPercent replaces fillPercent for a disk on which the purge gives up the history of purge.keepFor.
	tightPercent = 5
	// fillRetry is the time between purges of a filling disk without a new snapshot. Only that makes further files obsolete,
	// but a file may have been in use.
	fillRetry = 10 * time.Minute
)

// A fillGauge tells whether the file system of a directory fills.
type fillGauge struct {
	dir  string
	free int64 // at the last reading
	at   time.Time
	need int64 // the disk is tight with less free space
}

// tight reports whether the disk lacks the space that it needed at the last reading.
func (g fillGauge) tight() bool {
	free, _, err := usableSpace(g.dir)
	return err == nil && free < g.need
}

// fills takes a reading. reserve is the space that the server may need at once.
func (g *fillGauge) fills(free, size, reserve int64, now time.Time) bool {
	if used, since := g.free-free, now.Sub(g.at); !g.at.IsZero() && used > 0 && since > 0 {
		reserve += int64(min(float64(used)*float64(fillSoon)/float64(since), float64(size)))
	}
	g.free, g.at, g.need = free, now, max(size/100*tightPercent, min(reserve, size/2))
	return free < max(size/100*fillPercent, g.need)
}

// usableSpace returns the free space and the size as df does: without the blocks that are reserved for root.
func usableSpace(dir string) (free, size int64, err error) {
	var st syscall.Statfs_t
	err = syscall.Statfs(dir, &st)
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks-st.Bfree+st.Bavail) * int64(st.Bsize), err
}

// watchFill sends the gauge of a disk that fills, whenever a purge may find something new there. snapshot returns the newest
// snapshot.
func (s *Server) watchFill(ctx context.Context, snapshot func() (path string, size int64), filling chan<- fillGauge) {
	var gauges []fillGauge
	for _, dir := range slices.Compact([]string{s.cfg.DataDir, s.cfg.DataLogDir}) {
		gauges = append(gauges, fillGauge{dir: dir})
	}
	type state struct {
		newest string
		tight  bool
	}
	triedFor, triedAt := make([]state, len(gauges)), make([]time.Time, len(gauges))
	for ctx.Err() == nil {
		newest, bytes := snapshot()
		reserve := fillSnapshots*bytes + 2*int64(s.cfg.PreAllocSize)<<10
		for i := range gauges {
			g := &gauges[i]
			free, size, err := usableSpace(g.dir)
			if err != nil || !g.fills(free, size, reserve, time.Now()) {
				continue
			}
			now := state{newest, free < g.need}
			if now == triedFor[i] && time.Since(triedAt[i]) < fillRetry {
				continue
			}
			select {
			case filling <- *g:
				triedFor[i], triedAt[i] = now, time.Now()
			case <-ctx.Done():
			}
		}
		select {
		case <-ctx.Done():
		case <-periodic.After(min(max(s.cfg.TickTime/2, 10*time.Millisecond), time.Second)): // together with watchFiles
		}
	}
}

// purgeWhenFilling purges between the scheduled purges while a disk fills. It does nothing if no purge is enabled.
func (s *Server) purgeWhenFilling(ctx context.Context) {
	filling, store := make(chan fillGauge), s.store
	go s.watchFill(ctx, func() (string, int64) { // not waited for, because the disk may hang
		info := store.Stats().LastSnapshot
		return info.Path, info.Size
	}, filling)
	for {
		select {
		case <-ctx.Done():
			return
		case g := <-filling:
			s.purgeFilling(ctx, g)
		}
	}
}

// purgeFilling purges a disk that fills. While it stays tight, the history to keep is halved: a server that stops is worse
// than a short history.
func (s *Server) purgeFilling(ctx context.Context, g fillGauge) {
	job := s.purgeJob(s.purgeKeep(ctx))
	if job.Keep < purge.MinKeep {
		return
	}
	if s.opts.ScheduledKeepFor != nil {
		job.KeepFor = s.opts.ScheduledKeepFor(ctx)
	}
	for wanted := job.KeepFor; ctx.Err() == nil; job.KeepFor = (job.KeepFor / 2).Truncate(time.Minute) {
		quick := job
		quick.Check = nil // it reads whole snapshots
		if p, err := quick.Plan(); err != nil || len(p.Remove)+len(p.Replaced) > 0 {
			s.log.Info("the disk fills; purging ahead of the schedule", "dir", g.dir, "keep", job.Keep)
			if job.KeepFor < wanted {
				s.log.Warn("the disk is too small for purge.keepFor; keeping less history", "dir", g.dir, "keepFor", wanted, "kept", job.KeepFor)
			}
			if p, r, err := job.Run(ctx); ctx.Err() == nil {
				s.reportPurge(p, r, err)
			}
		}
		if job.KeepFor <= 0 || !g.tight() {
			return
		}
	}
}

// purgeKeep returns the number of snapshots that the enabled purge keeps, or 0 if none is enabled.
func (s *Server) purgeKeep(ctx context.Context) (keep int) {
	if s.opts.ScheduledPurge != nil {
		keep = s.opts.ScheduledPurge(ctx)
	}
	if s.cfg.PurgeInterval > 0 {
		keep = max(keep, s.cfg.PurgeRetainCount)
	}
	return keep
}
