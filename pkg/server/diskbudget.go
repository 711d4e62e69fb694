package server

import (
	"path/filepath"
	"slices"
	"syscall"

	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// A server can free the space of its log only by writing a snapshot, and the former snapshot must stay until then. So the
// budget has one rule: the next snapshot must always fit into the free space and that of the files that may be given up.
// All sizes are bytes.

const (
	// diskFloor stays free for small files, the server's messages, and errors of the estimates.
	diskFloor = 512 << 10
	// leastStep is the least amount of log that is worth a snapshot, a file or a measurement.
	leastStep = 64 << 10
	// fillPercent is the share of free space below which the server does not wait for the scheduled purge.
	fillPercent = 20
	// roomyCredit is the credit from which the limits of a budget have no effect on the default settings.
	roomyCredit = 128 << 20
)

// A volume is a file system with snapshots, logs or both.
type volume struct {
	dir        string
	device     uint64
	free, size int64 // as in df: without the blocks that are reserved for root

	next     int64 // the next snapshot; 0 if the volume has only logs
	writing  int64 // what a snapshot that is being written still needs
	needed   int64 // the newest snapshot and the logs after it
	unused   int64 // the part of needed that is preallocated
	partial  int64 // what a snapshot that is being written has so far
	spares   int64 // older snapshots and logs
	valuable int64 // files that are given up last, because they cannot be made again

	// inFlux means that a snapshot was being written. Its file grows and is renamed between the steps of a measurement, so
	// the room may seem smaller than it is.
	inFlux bool
}

// readVolumes returns the volume of the snapshots, and that of the logs if it is another one. It returns nil if a file
// system does not tell its space.
func readVolumes(dataDir, logDir string) (volumes []volume) {
	for _, dir := range slices.Compact([]string{dataDir, logDir}) {
		var st syscall.Statfs_t
		files := filepath.Join(dir, storage.VersionDir) // it may be a link to another disk
		if syscall.Statfs(files, &st) != nil || st.Blocks == 0 {
			return nil
		}
		volumes = append(volumes, volume{dir: dir, device: purge.DeviceOf(files),
			free: int64(st.Bavail) * int64(st.Bsize), size: int64(st.Blocks-st.Bfree+st.Bavail) * int64(st.Bsize)})
	}
	return slices.CompactFunc(volumes, func(a, b volume) bool { return a.device == b.device })
}

// own returns the space of the snapshots and logs.
func (v volume) own() int64 { return v.needed + v.partial + v.spares }

// capacity returns the space that other programs leave to the server.
func (v volume) capacity() int64 { return v.free + v.own() + v.valuable }

// besieged reports whether the preallocated space is most of what the log has left. The server keeps that file for as long as it
// can: another program has filled the disk, and would take that space too.
func (v volume) besieged() bool { return v.unused > max(v.free, 0) }

// slack returns the space that is left when the next snapshot is written and all spares are given up.
func (v volume) slack() int64 { return v.free + v.partial + v.spares - v.next - diskFloor }

// waste returns the space that a snapshot and a purge would add to the slack.
func (v volume) waste() int64 { return v.needed - v.unused - v.next }

// head returns the slack right after a snapshot: the room for the log, beside two snapshots.
func (v volume) head() int64 { return v.slack() + v.unused + v.waste() }

// fits reports whether a snapshot can be written at all. It may use a part of the floor.
func (v volume) fits() bool { return v.fitsWith(0) }

func (v volume) fitsWith(more int64) bool {
	return v.next == 0 || v.inFlux || v.slack()+v.unused+more+diskFloor*3/4 >= 0
}

// cramped reports whether valuable files must go, and whether that is of any use.
func (v volume) cramped(record int64) bool {
	return !v.inFlux && (v.head() < v.wantedHead(record) || !v.fits()) && v.head()+v.valuable >= 0 && v.fitsWith(v.valuable)
}

// interval returns the waste at which a snapshot is due. It leaves room for several snapshots with their logs, but a large
// tree is not written again for a little log.
func (v volume) interval() int64 { return max(v.head()/8, min(v.next, v.head()/2), leastStep) }

// logRoom returns what the log can take without any removal.
func (v volume) logRoom() int64 { return v.unused + max(v.free-v.writing-diskFloor/2, 0) }

// leastHead returns the head below which the tree must not grow. record is the longest transaction.
func (v volume) leastHead(record int64) int64 {
	return min(max(2*record, v.next/64), v.capacity()/8)
}

// wantedHead returns the head for which valuable files are given up. It is less than what [purge.Room] makes a backup leave.
func (v volume) wantedHead(record int64) int64 {
	return max(v.leastHead(record), min((purge.Room(v.next)-v.next)/2, (v.head()+v.valuable)/2))
}

// wantedFree returns the free space below which the history does not grow. It is for backups, upgrades and other programs.
func (v volume) wantedFree() int64 {
	return min(max(min(v.size/10, 10<<30), 6*v.next+512<<20), (v.free+v.own())/2)
}

// fills reports whether the scheduled purge is not awaited.
func (v volume) fills() bool { return v.free < max(v.size/100*fillPercent, v.wantedFree()) }

// A budget is one measurement of the disks.
type budget struct {
	volumes   []volume // see readVolumes
	tree      int64    // the size of a snapshot without compression
	taken     int64    // see diskKeeper
	committed bool     // see diskKeeper.committed
	stock     purge.Stock
	files     []SpareFile // that count as valuable
}

func (b *budget) data() *volume { return &b.volumes[0] }
func (b *budget) log() *volume  { return &b.volumes[len(b.volumes)-1] }

// count adds the stock to the volumes.
func (b *budget) count() {
	for i := range b.volumes {
		v := &b.volumes[i]
		v.needed, v.partial = b.stock.Needed[v.device], b.stock.Partial[v.device]
		for _, s := range b.stock.Spares {
			if s.Loss == purge.LosesAside {
				v.valuable += s.Frees[v.device]
			} else {
				v.spares += s.Frees[v.device]
			}
		}
	}
}

func (b *budget) addFiles(files []SpareFile) {
	b.files = files
	for i := range b.volumes {
		for _, f := range files {
			b.volumes[i].valuable += f.frees[b.volumes[i].device]
		}
	}
}

// takesSnapshot reports whether the snapshot of a demand fits without any further removal.
func (b *budget) takesSnapshot() bool { return b.data().free-b.data().writing >= diskFloor/4 }

// lacks returns the space that must be freed on a volume at once.
func (b *budget) lacks(v *volume, d demand) (n int64) {
	if short := v.writing + diskFloor/4 - v.free; d.snapshot > 0 && v == b.data() && short <= v.spares {
		n = min(short+diskFloor, v.spares) // files are not given up for a snapshot that does not fit anyway
	}
	if d.waits && d.log == 0 {
		n = max(n, diskFloor/4-v.free)
	}
	if d.log > 0 && v == b.log() && v.logRoom() < 3*d.log {
		n = max(n, 3*d.log-v.unused+v.writing+diskFloor-v.free)
	}
	return n
}

// credit returns how much may be logged before the next measurement. A logged byte can also add more than a byte to the
// next snapshot, and the preallocation takes up to as much as the credit.
func (b *budget) credit() int64 {
	credit := b.log().logRoom() / 3
	if b.data().fits() { // otherwise there is nothing to keep room for
		credit = min(credit, (b.log().slack()+b.log().unused)/4)
	}
	return max(credit, 0)
}

// untilSnapshot returns how much more waste makes a snapshot due.
func (b *budget) untilSnapshot(percent int64) int64 {
	until := func(v *volume) int64 { return v.interval()/100*percent - v.waste() }
	return min(until(b.data()), until(b.log()))
}

// treeLimit returns the size up to which the tree may grow. Each byte is in two snapshots.
func (b *budget) treeLimit(record int64) int64 {
	v := b.data()
	return b.tree + (v.head()+v.valuable-v.leastHead(record))/2
}

// roomy reports whether the server need not do or limit anything.
func (b *budget) roomy(record int64) bool {
	return !slices.ContainsFunc(b.volumes, volume.fills) && b.credit() >= roomyCredit && b.treeLimit(record)-b.tree >= roomyCredit
}
