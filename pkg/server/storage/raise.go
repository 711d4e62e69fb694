package storage

import "github.com/zkctl/zkctl/pkg/server/storage/disk"

// HighestEpoch returns the highest epoch that the readable files of version-2 directories have. The
// first directory has the snapshots, the last one the logs.
func HighestEpoch(fsys disk.FS, versions ...string) int64 {
	s := &Store{fs: fsys, snapDir: versions[0], logDir: versions[len(versions)-1]}
	highest := epochOf(LastZxid(fsys, versions...))
	snaps, logs, _ := s.list() // the names count even if the files are damaged
	for _, f := range append(snaps, logs...) {
		highest = max(highest, epochOf(f.Zxid))
	}
	for _, name := range []string{acceptedName, currentName, RejoinName} {
		if e, err := s.readEpoch(name); err == nil {
			highest = max(highest, e.value)
		}
	}
	return highest
}

// RaiseEpoch raises the acceptedEpoch of a stopped member with a history, so that its next leader
// has a later epoch than this one. The history stays the same. The directories are those of
// [HighestEpoch].
func RaiseEpoch(fsys disk.FS, epoch int64, versions ...string) error {
	s := &Store{fs: fsys, snapDir: versions[0], logDir: versions[len(versions)-1]}
	current, err := s.readEpoch(currentName)
	if err != nil {
		return err
	}
	epoch = max(epoch, HighestEpoch(fsys, versions...))
	if !current.found {
		return s.writeBoth(Epochs{Accepted: epoch, Current: epochOf(LastZxid(fsys, versions...))})
	}
	return s.writeEpoch(acceptedName, epoch, !s.apacheWrote()) // apacheWrote must not change
}
