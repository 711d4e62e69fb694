package server

import (
	"time"

	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const (
	surveyPatience = 250 * time.Millisecond
	mostStretches  = 32
)

// stretches returns a function that lists the latest stretches of the history on disk. It looks each time, because
// another process may have purged them. If the disk hangs, it returns none, and only one goroutine waits for it.
func (s *Server) stretches() func() []reach.Stretch {
	idle := make(chan *storage.Surveyor, 1)
	idle <- &storage.Surveyor{FS: disk.OS{}, DataDir: s.cfg.DataDir, LogDir: s.cfg.DataLogDir, Applied: s.pipeline.LastZxid}
	return func() []reach.Stretch {
		found, late := make(chan []reach.Stretch, 1), time.After(surveyPatience)
		for turn := idle; ; turn = nil {
			select {
			case files := <-turn:
				go func() {
					found <- files.Stretches(0)
					idle <- files
				}()
			case list := <-found:
				return list[max(len(list)-mostStretches, 0):]
			case <-late:
				return nil
			}
		}
	}
}
