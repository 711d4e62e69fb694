package server

import (
	"context"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/pkg/server/periodic"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// watchReach reads the time of the oldest snapshot in a data directory until ctx ends. Another process may purge it. A
// disk that hangs holds up only this goroutine.
func (s *Server) watchReach(ctx context.Context, dataDir string) {
	dir := filepath.Join(dataDir, storage.VersionDir)
	for {
		var since time.Time
		if snapshots, _, _ := storage.List(disk.OS{}, dir); len(snapshots) > 0 { // the store reports errors of the disk
			since = reach.Since(filepath.Join(dir, snapshots[0].Name))
		}
		s.undoSince.Store(&since)
		select {
		case <-ctx.Done():
			return
		case <-periodic.After(spaceInterval):
		}
	}
}
