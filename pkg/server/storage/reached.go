package storage

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// reachedName is the file in a version-2 directory that reveals missing files, which no checksum
// can do.
const reachedName = "zkctl.reached"

// ReachedName is the file in a version-2 directory that says how far the history in its files must
// reach. If you remove files intentionally, remove this one too.
const ReachedName = reachedName

const reachedLimit = 1 << 20 // in bytes

// reached is the minimum that must be on disk: the history up to last, and the log file that was
// created after it. For each log file that begins an epoch it also has the last zxid before that
// file. Without it, missing transactions before an epoch would go unnoticed, because any epoch can
// follow any other. The lines for log.0, which never exists, have the ends of epochs that are
// known whatever the files are: see [Store.EpochEnds]. Earlier releases drop them.
//
//	0x100000009 log.200000001
//	log.100000001 after 0x0
//	log.200000001 after 0x100000009
//	log.0 after 0x100000009
type reached struct {
	last        int64
	log         int64 // first zxid of the file; 0 means none
	epochStarts []epochStart
	ends        []int64
}

// epochStart is a log file that begins an epoch, and the last zxid before it.
type epochStart struct{ log, last int64 }

func (r reached) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "0x%x", r.last)
	if r.log != 0 {
		fmt.Fprintf(&b, " %s", LogName(r.log))
	}
	for _, a := range r.epochStarts {
		fmt.Fprintf(&b, "\n%s after 0x%x", LogName(a.log), a.last)
	}
	for _, end := range r.ends {
		fmt.Fprintf(&b, "\n%s after 0x%x", LogName(0), end)
	}
	return b.String()
}

func parseReached(text string) (r reached, err error) {
	for i, line := range strings.Split(text, "\n") {
		var log uint64 // a file name has no sign
		switch {
		case i > 0:
			var last int64
			if _, err = fmt.Sscanf(line, "log.%x after 0x%x", &log, &last); log == 0 {
				r.ends = append(r.ends, last)
			} else {
				r.epochStarts = append(r.epochStarts, epochStart{int64(log), last})
			}
		case strings.Contains(line, " "):
			_, err = fmt.Sscanf(line, "0x%x log.%x", &r.last, &log)
			r.log = int64(log)
		default:
			_, err = fmt.Sscanf(line, "0x%x", &r.last)
		}
		if err != nil {
			return reached{}, fmt.Errorf("%w: line %d is %q", ErrCorrupt, i+1, line)
		}
	}
	return r, nil
}

func (s *Store) reachedPath() string { return filepath.Join(s.snapDir, reachedName) }

func (s *Store) readReached() (r reached, found bool, err error) {
	found, err = s.readChecked(reachedName, reachedLimit, func(text string) (err error) {
		r, err = parseReached(text)
		return err
	})
	return r, found, err
}

// EpochStarts returns what a server of this package has recorded in a version-2 directory about the log files that
// begin an epoch: for the first zxid of each, the last zxid before it. It is empty without a readable record.
func EpochStarts(fsys disk.FS, dir string) map[int64]int64 {
	r, _ := Recorded(fsys, dir)
	return r.EpochStarts
}

// Recorded returns what a server of this package has recorded about the files in its version-2 directories.
func Recorded(fsys disk.FS, dirs ...string) (logwalk.Record, error) {
	none := logwalk.Record{EpochStarts: map[int64]int64{}}
	for _, dir := range dirs {
		s := &Store{fs: fsys, snapDir: dir}
		r, found, err := s.readReached()
		if err != nil {
			return none, err
		}
		if !found {
			continue
		}
		if s.apacheWrote() {
			r.last, r.log = 0, 0
		}
		record := r.record(s.reachedPath())
		if f, err := fsys.OpenFile(filepath.Join(dir, logwalk.UnfitName), os.O_RDONLY, 0); err == nil {
			_, _ = fmt.Fscan(io.NewSectionReader(f, 0, 64), new(int64), &record.Unfit) // without it, all digests count
			return record, f.Close()
		}
		return record, nil
	}
	return none, nil
}

func (r reached) record(path string) logwalk.Record {
	starts := map[int64]int64{}
	for _, a := range r.epochStarts {
		starts[a.log] = a.last
	}
	return logwalk.Record{Path: path, Last: r.last, Log: r.log, EpochStarts: starts}
}

// recoveryHint is the remedy for untrustworthy files.
const recoveryHint = logwalk.Remedy

// writeReached makes it durable that the history up to last is on disk and, if log is not 0, a log
// file of that name with only a header.
func (s *Store) writeReached(last, log int64) error {
	s.setEpochEnds(s.reached.ends, last)
	r := reached{last: max(last, 0), log: log, ends: s.reached.ends}
	_, logs, err := s.list()
	if err != nil {
		return err
	}
	for _, a := range s.reached.epochStarts {
		if a.log <= last && a.log != log && slices.ContainsFunc(logs, func(f NamedFile) bool { return f.Zxid == a.log }) {
			r.epochStarts = append(r.epochStarts, a)
		}
	}
	if log&0xffffffff == 1 {
		r.epochStarts = append(r.epochStarts, epochStart{log, r.last})
	}
	s.setReached(r)
	if err := disk.WriteAtomic(s.fs, s.reachedPath(), addChecksum(reachedName, r.String()), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", s.reachedPath(), err)
	}
	return nil
}

// setReached takes the lock for [Store.EpochEnds].
func (s *Store) setReached(r reached) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached = r
}

// keepReached forgets what is noted about the history after a zxid.
func (s *Store) keepReached(zxid int64) {
	s.reached.epochStarts = slices.DeleteFunc(s.reached.epochStarts, func(a epochStart) bool { return a.log > zxid })
	s.setEpochEnds(s.reached.ends, zxid)
}

// loadReached reads the file. If another server has used the directory since, its contents are
// obsolete and it is removed.
func (s *Store) loadReached() error {
	r, found, err := s.readReached()
	s.setReached(r)
	if err != nil || !found || !s.apacheWrote() {
		return err
	}
	s.setEpochEnds(nil, 0)
	s.reached.last, s.reached.log = 0, 0
	if err := s.fs.Remove(s.reachedPath()); err != nil {
		return fmt.Errorf("remove %s: %w", s.reachedPath(), err)
	}
	return s.fs.SyncDir(s.snapDir)
}

// apacheWrote reports whether an Apache server has used the directory. It may have truncated the
// log at its leader's request, but then it has also written one of the epochs.
func (s *Store) apacheWrote() bool {
	for _, name := range []string{acceptedName, currentName} {
		if e, err := s.readEpoch(name); err == nil && e.found && !e.hasChecksum {
			return true
		}
	}
	return false
}
