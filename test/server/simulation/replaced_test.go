package simulation

import (
	"context"

	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// replacedIsWhole restores, on copies of the disks, the data that was replaced
// by truncations and the leaders' snapshots during a run. All of it must be
// there despite crashes and failed operations. Disks that were full, and runs
// with damaged files, are skipped, as some of it may be gone.
func (w *world) replacedIsWhole() {
	if w.reached["fault: files damaged"] > 0 {
		return
	}
	for _, s := range w.servers {
		if s.fd.WasFull() {
			continue
		}
		list, err := inspect.ListReplaced(s.fd, dataDir)
		if err != nil {
			continue // the server never started
		}
		for _, r := range list {
			if word, _, _ := replaced.Parse(r.Name); word != replaced.ByServer {
				continue
			}
			w.saw("replaced: restored")
			back, err := inspect.Restore(context.Background(), inspect.RestoreOptions{Name: r.Name, DataDir: dataDir, Member: true, FS: s.diskCopy()})
			if err != nil || back.Last < r.Last {
				w.fault("%d: %s ended with %v; it comes back as %+v, %v", s.sid, r.Name, r.Last, back, err)
			}
		}
	}
}

// diskCopy returns a copy of the current disk, as if it were on another
// machine.
func (s *server) diskCopy() *faultdisk.Disk {
	d := s.fd.Crash(faultdisk.All)
	s.fd.StopAfter(1 << 40) // the original disk keeps working
	return d
}
