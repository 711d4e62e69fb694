package server

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/memlimit"
	"github.com/zkctl/zkctl/pkg/backup"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/inspect"
)

// What a backup leaves for the server. Apache's needs more disk space than zkctl's, because each of its new logs takes 64 MiB.
const (
	backupSpareMemory = 64 << 20
	apacheSpareDisk   = 128 << 20
)

// heldKey is the memory of zkctl's server in mntr.
const heldKey = "memory_held_bytes"

// makeRoom refuses a backup that would take the memory or the disk space that the server needs.
func (r *backupRun) makeRoom(st fourletter.Status, files inspect.Files) error {
	const perZnode = 100 // bytes in a snapshot, beside path and data
	size := max(st.DataSize, 0) + st.NodeCount*perZnode
	if n := len(files.Snapshots); n > 0 && st.DataSize == fourletter.Unknown {
		if info, err := os.Stat(files.Snapshots[n-1]); err == nil {
			size = max(size, info.Size())
		}
	}
	if free, need := r.memory(st), 2*size+backupSpareMemory; free >= need {
		debug.SetMemoryLimit(free - backupSpareMemory/2) // garbage must not take the rest
	} else if free > 0 {
		return &problem.Problem{Op: "too little memory", Err: fmt.Errorf("%s are free, and a backup may need %s", humanize.Size(free), humanize.Size(need)),
			Do: "give the host more memory: a backup loads a second copy of the znodes"}
	}
	spare := purge.Room(size)
	if _, own := st.Mntr.Int(heldKey); !own {
		spare = max(spare, apacheSpareDisk)
	}
	return r.freeUp(2*size+spare, int64(st.Zxid)>>32) // the snapshot and its archive
}

// freeUp deletes the oldest backups of the job until its disk has some free space. It deletes none if all would not be enough.
func (r *backupRun) freeUp(need, epoch int64) error {
	free, err := r.disk(r.job.Dir)
	if err != nil || free >= need {
		return err
	}
	old, possible := dispensable(r.job, epoch), free
	for _, e := range old {
		possible += e.Size
	}
	if possible < need {
		return &problem.Problem{Op: "too little disk space", Err: fmt.Errorf("%s has %s free, and a backup may need %s", r.job.Dir, humanize.Size(free), humanize.Size(need)),
			Do: "free some space there, or name a larger disk as backup.dir"}
	}
	for ; free < need; old = old[1:] { // a file system may be slow to report the space
		if err := os.Remove(old[0].File); err != nil {
			return r.unwritable(err)
		}
		r.say("deleted %s, to make room", old[0].File)
		free += old[0].Size
	}
	return nil
}

// dispensable returns the backups of a job that may go before a new one is verified, the oldest first. The newest one stays, the
// last verified one, and those from a later epoch than the newest one or the server has.
func dispensable(job backupjob.Job, epoch int64) []backup.Entry {
	all, _ := backup.List(job.Dir) // then none can go
	own := lists.Filter(all, func(e backup.Entry) bool {
		return e.Error == "" && e.Ensemble == job.Ensemble && e.EnsembleID == job.EnsembleID && e.ScheduledOn == job.ID && filepath.Base(e.File) == e.FileName()
	})
	if len(own) == 0 {
		return nil
	}
	newest, verified := own[len(own)-1], job.ReadRecord().File
	return lists.Filter(own[:len(own)-1], func(e backup.Entry) bool { return e.File != verified && e.Epoch <= min(epoch, newest.Epoch) })
}

// freeMemory returns the memory that a backup can take. In a container, the server is under the same limit.
func freeMemory(st fourletter.Status) int64 {
	root := os.DirFS("/")
	free := memlimit.Machine(root)
	if limit, _ := memlimit.Cgroup(root); limit > 0 {
		held, _ := st.Mntr.Int(heldKey)
		free = max(min(cmp.Or(free, limit), limit-held), 1)
	}
	return free
}

func freeDisk(dir string) (int64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, err
	}
	if st.Blocks == 0 { // a file system that does not tell
		return math.MaxInt64, nil
	}
	return int64(st.Bavail) * int64(st.Bsize), nil
}
