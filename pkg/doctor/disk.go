package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Limits of the findings about disks.
const (
	fullSoon   = 7 * 24 * time.Hour // warn if the disk is full before that
	purgeRuns  = 36 * time.Hour     // the same if a purge is scheduled, by default once a day
	lowSpace   = 5                  // percent that are free
	lowBytes   = 2 << 30            // a file system with more free space than this is never low
	slowSync   = 100                // milliseconds, the average of all syncs
	fewSlow    = 3                  // slow syncs within an hour that are not worth a warning
	manySyncs  = 20                 // syncs before their average means something
	strayFiles = 3                  // snapshots beyond those that a purge keeps
)

// fullDisks: a disk is full, and the server still runs.
func fullDisks(f Facts, s Server) []Finding {
	return lists.Filter(f.disks(s), func(x Finding) bool { return x.Code == DiskFull })
}

// diskFilling: a disk has little space left, or will be full soon.
func diskFilling(f Facts, s Server) []Finding {
	all := f.disks(s)
	if x := f.fault(s, hostfact.Space); x != nil && all == nil && !slices.ContainsFunc(s.Host.Disks, Disk.full) { // that of the program or of zoo.cfg
		all = []Finding{f.ofFault(DiskFilling, s, x)}
		all[0].Why = refusesChanges
	}
	return lists.Filter(all, func(x Finding) bool { return x.Code != DiskFull })
}

const refusesChanges = "zkctl install refuses every change with so little left, and a server stops when its disk is full"

// tight reports whether an installation refuses a disk.
func (d Disk) tight() bool {
	return d.Free < hostfact.LeastFree || d.Inodes >= 0 && d.Inodes < hostfact.LeastInodes
}

// disks returns the findings about the disks that a server writes to.
func (f Facts) disks(s Server) (out []Finding) {
	for _, d := range s.Host.Disks {
		what := cmp.Or(d.filling(s.Host.Purge.soon()), d.lacksRoomFor(s.Host.Purge))
		if what == "" || isDown(s) && d.full() {
			continue
		}
		const advice = "delete old snapshots and logs, or use a larger disk"
		found := Finding{Code: DiskFilling, On: s.Name, What: what, Advice: advice, Commands: commands(f.purge(s))}
		if d.tight() {
			found.Why = refusesChanges
		}
		if d.Inodes >= 0 && d.Inodes < hostfact.LeastInodes {
			found.Advice = advice + ". To free inodes, delete many small files on " + d.Mount
		}
		if len(d.Largest) > 0 {
			found.Advice += fmt.Sprintf(". The largest file is %s (%s)", d.Largest[0].Path, humanize.Size(d.Largest[0].Size))
		}
		if d.full() {
			found.fullOf(d)
			if seeks(s) { // Apache's server may stay like this
				found.Why = "the server runs, but serves no clients"
				found.Advice = "free some space, then restart the server" + strings.TrimPrefix(found.Advice, advice)
				found.Commands = commands(f.purge(s), f.restart(s))
			}
			found.Advice += f.afterFullDisk(s)
		}
		if keepFor := s.Host.Purge.KeepFor; keepFor > 0 {
			found.Advice += ". purge.keepFor keeps the files of " + humanize.Duration(keepFor) + "; shorten it, or purge with --keep-for 0"
		}
		out = append(out, found)
	}
	return out
}

// afterFullDisk returns the last part of the advice for a full disk. Apache's server may skip the transactions that it could not
// log, and serve without them after its next start.
func (f Facts) afterFullDisk(s Server) string {
	if !f.apache(s) {
		return ""
	}
	return ". Apache ZooKeeper can lose writes on a full disk: afterwards, check with zkctl status that all servers have the same number of znodes, and run zkctl doctor again"
}

// lacksRoomFor says that the history which a purge keeps will not fit on the disk, or returns "".
func (d Disk) lacksRoomFor(p Purge) string {
	const day = 24 * time.Hour
	need := float64(d.PerDay) * float64(p.KeepFor+day) / float64(day) // a day passes between purges
	if p.KeepFor <= 0 || need <= float64(d.Free+p.Bytes) {
		return ""
	}
	return fmt.Sprintf("%s has %s free of %s, but the history of %s needs %s if the server writes as much as during the last day (%s)", d.Mount,
		humanize.Size(d.Free), humanize.Size(d.Size), humanize.Duration(p.KeepFor), humanize.Size(int64(need)), humanize.Size(d.PerDay))
}

// fullOf changes the finding about a disk with little space into that about a full one.
func (x *Finding) fullOf(d Disk) {
	x.Code, x.What, x.Why = DiskFull, d.isFull(), "the server still runs, and stops when it cannot store a write"
}

// soon returns the time for which a disk has to last: until the purge has run, or somebody can react.
func (p Purge) soon() time.Duration {
	if p.Scheduled && !p.Failed {
		return purgeRuns
	}
	return fullSoon
}

// filling says how full a disk is and until when it lasts, or "" if that is longer than soon.
func (d Disk) filling(soon time.Duration) string {
	what := fmt.Sprintf("%s has %s free of %s", d.Mount, humanize.Size(d.Free), humanize.Size(d.Size))
	if d.PerDay > 0 {
		left := time.Duration(float64(d.Free) / float64(d.PerDay) * float64(24*time.Hour))
		if left < soon && left >= 0 {
			return fmt.Sprintf("%s, and is full in %s if the server writes as much as during the last day (%s)", what, humanize.Age(left), humanize.Size(d.PerDay))
		}
	}
	if d.tight() && d.Free >= hostfact.LeastFree {
		return fmt.Sprintf("%s has %d inodes left", d.Mount, d.Inodes)
	}
	if d.tight() || d.Free < lowBytes && d.Free*100 < d.Size*lowSpace {
		return what
	}
	return ""
}

// read returns the servers whose hosts were read.
func (f Facts) read() []Server {
	return lists.Filter(f.Servers, func(s Server) bool { return s.Host != nil && s.Host.Err == nil })
}

// slowSyncs: the disk takes long to store writes.
func slowSyncs(f Facts, s Server) []Finding {
	what := ""
	if m := s.Metrics; m["cnt_fsynctime"] >= manySyncs && m["avg_fsynctime"] >= slowSync {
		what = fmt.Sprintf("a sync of the transaction log takes %.0f ms on average, and up to %.0f ms", m["avg_fsynctime"], m["max_fsynctime"])
	}
	if s.Host != nil && s.Host.Log.SlowSyncs > fewSlow {
		what = fmt.Sprintf("%d syncs of the transaction log were slow during the last hour. The longest took %v", s.Host.Log.SlowSyncs, s.Host.Log.LongestSync.Round(time.Millisecond))
	}
	if what == "" {
		return nil
	}
	return []Finding{{
		Code: SlowSync, On: s.Name, What: what, Advice: "see what else uses the disk. Give the transaction log (dataLogDir) a disk of its own",
		Commands: commands(s.on("iostat -x 1 5 || vmstat 1 5")), // many hosts lack iostat
	}}
}

// diskSpace: a server whose host was not read reports that a disk has little space left.
func diskSpace(f Facts, s Server) (out []Finding) {
	if s.Host != nil && s.Host.Err == nil {
		return nil // diskFilling knows more
	}
	for i, d := range []struct {
		dir, metric string
		space       *fourletter.Space
	}{{"dataDir", "data_dir", s.Status.DataDir}, {"dataLogDir", "data_log_dir", s.Status.DataLogDir}} {
		if d.space == nil || i == 1 && same(s.Status.DataDir, d.space) {
			continue
		}
		disk := Disk{Mount: "the file system of " + d.dir, Free: d.space.Free, Size: d.space.Total, Inodes: -1}
		if inodes, known := s.Status.Mntr.Int(d.metric + "_free_inodes"); known {
			disk.Inodes = inodes
		}
		what := disk.filling(0)
		if what == "" {
			continue
		}
		found := Finding{Code: DiskFilling, On: s.Name, What: what, Advice: "delete old snapshots and logs, or use a larger disk", Commands: commands(f.doctor(s), f.purge(s))}
		if disk.full() {
			found.fullOf(disk)
		}
		out = append(out, found)
	}
	return out
}

// same reports whether two directories are probably in the same file system, whose space was read at different moments.
func same(a, b *fourletter.Space) bool {
	return a != nil && a.Total == b.Total && max(a.Free-b.Free, b.Free-a.Free)*100 < a.Total
}
