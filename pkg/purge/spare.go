package purge

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A Loss says what is lost with some files. The constants are in the order in which a server gives the files up.
type Loss int

// The losses.
const (
	NoLoss       Loss = iota // a purge would remove the files too
	LosesHistory             // [Job.KeepFor] needs them
	LosesSpare               // fewer snapshots than [Job.Keep] remain
	LosesAside               // a replaced history that a purge would keep
)

// Space is an amount of disk space: the bytes on each device.
type Space map[uint64]int64

// DeviceOf returns the device of a directory, or 0. Its files count for that device: on an overlay file system, they report
// another one.
func DeviceOf(dir string) uint64 {
	info, err := os.Stat(dir)
	if err != nil {
		return 0
	}
	id, _ := inodeOf(info)
	return id.dev
}

// SpaceOf returns what the removal of a regular file frees.
func SpaceOf(path string) Space {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return Space{DeviceOf(filepath.Dir(path)): frees(info)}
}

// frees returns the disk space of a file, or 0 if it has further names.
func frees(info fs.FileInfo) int64 {
	if _, links := inodeOf(info); links > 1 {
		return 0
	}
	return onDisk(info)
}

// A Spare is a set of files without which a server can still restart with all its transactions.
type Spare struct {
	Loss  Loss
	Frees Space

	files    []File
	base     File // the snapshot that makes files obsolete
	replaced []Replaced
}

// Stock is what a running server has on its disks.
type Stock struct {
	// Spares are sorted by their loss. Each may only be given up after, or together with, those before it. That does not
	// apply to those with [LosesAside].
	Spares  []Spare
	Needed  Space // by the newest snapshot and the logs after it
	Partial Space // by a snapshot that is being written
	LastLog File
}

// Stock lists the files of a server that is short of space. usable says which snapshots may be the oldest one that stays.
// Stock reads no snapshot, and takes no lock.
func (j Job) Stock(usable func(File) bool) (Stock, error) {
	var p Plan
	snapshots, logs, err := j.collect(&p)
	if err != nil {
		return Stock{}, err
	}
	devices := [...]uint64{Snapshot: DeviceOf(filepath.Join(j.DataDir, versionDir)), Log: DeviceOf(filepath.Join(j.logDir(), versionDir))}
	total := func(files []File) Space {
		space := Space{}
		for _, f := range files {
			space[devices[f.Kind]] += frees(f.info)
		}
		return space
	}
	s := Stock{Partial: Space{}}
	if len(logs) > 0 {
		s.LastLog = logs[len(logs)-1]
	}
	if j.planReplaced(&p) == nil { // otherwise they stay, and the scheduled purge reports the error
		s.addReplaced(p)
	}
	bases := slices.DeleteFunc(slices.Clone(snapshots), func(f File) bool { return !usable(f) })
	loss := NoLoss
	for i, base := range bases {
		var obsolete []File
		for ; snapshots[0].Zxid < base.Zxid; snapshots = snapshots[1:] {
			obsolete = append(obsolete, snapshots[0])
		}
		for ; len(logs) > 1 && logs[1].Zxid <= base.Zxid+1; logs = logs[1:] {
			obsolete = append(obsolete, logs[0])
		}
		switch {
		case i > 0 && len(bases)-i < j.Keep:
			loss = LosesSpare
		case j.KeepFor > 0 && time.Since(base.info.ModTime()) < j.KeepFor:
			loss = LosesHistory
		}
		if len(obsolete) > 0 {
			s.Spares = append(s.Spares, Spare{Loss: loss, Frees: total(obsolete), files: obsolete, base: base})
		}
	}
	slices.SortStableFunc(s.Spares, func(a, b Spare) int { return int(a.Loss - b.Loss) })
	s.Needed = total(slices.Concat(snapshots, logs))
	for _, path := range p.Others {
		if strings.HasPrefix(filepath.Base(path), "partial.snapshot.") {
			s.Partial[devices[Snapshot]] += SpaceOf(path)[devices[Snapshot]]
		}
	}
	return s, nil
}

// addReplaced adds the replaced histories of a plan. A file with several names counts for the newest history that has it, even
// if version-2 has it too: it takes the space for as long as that history stays.
func (s *Stock) addReplaced(p Plan) {
	seen := map[inode]bool{}
	for i, r := range slices.Backward(slices.Concat(p.Replaced, p.Aside)) {
		spare := Spare{Loss: LosesAside, Frees: Space{}, replaced: []Replaced{r}}
		if i < len(p.Replaced) {
			spare.Loss = NoLoss
		}
		for n, f := range r.files {
			if id, links := inodeOf(f); !seen[id] && (links == 1 || spare.Loss == LosesAside) {
				seen[id] = true
				spare.Frees[r.devices[n]] += onDisk(f)
			}
		}
		if p.Busy == "" && r.foreign == "" {
			s.Spares = slices.Insert(s.Spares, 0, spare)
		}
	}
}

// Error implements error.
func (r Rejected) Error() string { return fmt.Sprintf("%s is no valid snapshot: %v", r.Path, r.Err) }

// GiveUp removes spares of a [Stock], under the lock of the purge. It first checks the snapshot that will be the oldest one.
// If that is invalid, it removes nothing, and the error is a [Rejected]. With evenOpen it also removes files that a process
// has open; that process can go on reading them.
func (j Job) GiveUp(ctx context.Context, spares []Spare, evenOpen bool) (Result, error) {
	var p Plan
	for _, s := range spares {
		p.Remove, p.Replaced = append(p.Remove, s.files...), append(p.Replaced, s.replaced...)
		if len(s.files) > 0 {
			p.Keep = []File{s.base}
		}
	}
	unlock, err := j.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()
	for _, base := range p.Keep {
		if err := j.test(base.Path); errors.Is(err, fs.ErrNotExist) {
			return Result{}, fmt.Errorf("%w: %w", ErrChanged, err)
		} else if err != nil {
			return Result{}, Rejected{base, err}
		}
	}
	if err := stillKept(p); err != nil {
		return Result{}, err
	}
	j.evenOpen = evenOpen
	return j.removeAll(ctx, p)
}
