package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/logwalk"
)

// ErrSuperseded is returned by WriteSnapshot if a Truncate or Install made its tree obsolete.
var ErrSuperseded = errors.New("superseded: the history was truncated or replaced in the meantime")

// CanTruncate returns nil if the files lead to exactly zxid, and otherwise the reason why not.
// Unlike the other methods it may be called from any goroutine, as long as nothing after zxid is
// appended. If files are removed at the same time, it may return an error for a possible
// truncation.
func (s *Store) CanTruncate(zxid int64) error {
	_, err := s.findBase(zxid)
	return err
}

// Truncate removes everything after zxid from the log and the snapshots, and sets it aside (see
// [replaced.Name]). Call Recover next, which also completes the truncation after a crash. Truncate
// returns [ErrCannotTruncate] and changes nothing if the remaining files would not lead to exactly
// zxid. A snapshot that is being written is abandoned; do not start another one of the old tree.
func (s *Store) Truncate(zxid int64) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.closeSegment(); err != nil {
		return s.fail(err)
	}
	s.supersedeSnapshots()
	s.snapshots.Lock()
	defer s.snapshots.Unlock()
	base, err := s.findBase(zxid)
	if err != nil {
		return fmt.Errorf("%w %s to 0x%x: %w; %s", ErrCannotTruncate, s.logDir, zxid, err, recoveryHint)
	}
	s.recovered = false
	s.watch.suspend()
	in, err := s.beginIntent(intent{verb: verbTruncate, zxid: zxid, base: base})
	if err == nil {
		err = s.execute(&archiver{s: s, in: in})
	}
	if err != nil {
		return s.fail(fmt.Errorf("truncate to 0x%x: %w", zxid, err))
	}
	s.clearLastSnapshot()
	return nil
}

// Install makes a snapshot the base of this server's history. It is durable, and the next Append
// continues after its zxid in a new file. The former files are set aside (see [replaced.Name]). If the
// snapshot is from a leader with the same history, their committed part stays, and the logs have a gap
// after it. After a crash either the old or the new state exists. Recover is not needed afterwards.
func (s *Store) Install(snap Snapshotter, digest *uint64) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.closeSegment(); err != nil {
		return s.fail(err)
	}
	s.supersedeSnapshots()
	s.snapshots.Lock()
	defer s.snapshots.Unlock()
	s.watch.suspend()
	if err := s.install(snap, digest); err != nil {
		return s.fail(fmt.Errorf("install snapshot: %w", err))
	}
	s.last, s.recovered, s.sinceRoll = snap.Zxid(), true, LogVolume{}
	s.base.Store(snap.Zxid())
	return s.watchHistory(s.Stats().LastSnapshot)
}

func (s *Store) install(snap Snapshotter, digest *uint64) error {
	var keep int64
	var told []int64
	if sent, ok := snap.(logwalk.FromLeader); ok {
		keep, told = s.committedBefore(sent, snap.Zxid()), sent.EpochEnds()
	}
	if keep != 0 && keep == s.last { // no file changes, so there is no intent
		s.clearLastSnapshot()
		if _, err := s.putSnapshot(snap, digest, s.generation.Load()); err != nil {
			return err
		}
		s.setEpochEnds(slices.Concat(s.reached.ends, told), snap.Zxid())
		return s.writeReached(snap.Zxid(), 0)
	}
	in, err := s.beginIntent(intent{verb: verbInstall, zxid: snap.Zxid(), keep: keep, ends: told})
	if err != nil {
		return err
	}
	s.clearLastSnapshot()
	k := &archiver{s: s, in: in}
	if keep != 0 { // after a crash, only the description says what stays
		if err := k.describe(); err != nil {
			return err
		}
	}
	if err := k.linkSnapshots(); err != nil {
		return err
	}
	if _, err := s.putSnapshot(snap, digest, s.generation.Load()); err != nil {
		return err
	}
	return s.execute(k)
}

func (s *Store) clearLastSnapshot() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.LastSnapshot = SnapshotInfo{}
}

// findBase returns the newest valid snapshot up to zxid. It is an error if this snapshot and the
// log after it do not lead to exactly zxid.
func (s *Store) findBase(zxid int64) (*NamedFile, error) {
	snaps, logs, err := s.list()
	if err != nil {
		return nil, err
	}
	base := s.newestValid(snaps, zxid)
	return base, s.checkLog(base.Zxid, logs, zxid)
}

// newestValid returns the newest valid snapshot up to zxid. If there is none, the result has no
// name and the zxid -1.
func (s *Store) newestValid(snaps []NamedFile, zxid int64) *NamedFile {
	for i := len(snaps) - 1; i >= 0; i-- {
		if snaps[i].Zxid <= zxid && verifySnapshot(s.fs, filepath.Join(s.snapDir, snaps[i].Name)) == nil {
			return &snaps[i]
		}
	}
	return &NamedFile{Zxid: -1}
}

// checkLog returns an error unless the log leads from a snapshot to exactly zxid. from is -1 if
// there is no snapshot; the log must then contain the start of the history.
func (s *Store) checkLog(from int64, logs []NamedFile, zxid int64) error {
	c := chain{zxid: zxid, last: from, trustEmpty: s.o.TrustEmpty}
	if c.last < 0 && len(logs) == 0 {
		return errors.New("there is no valid snapshot up to it and no log")
	}
	for _, f := range filesFrom(logs, c.last) {
		if c.last == zxid {
			return nil
		}
		if err := c.file(s, f); err != nil {
			return err
		}
	}
	if c.last != zxid {
		return fmt.Errorf("the snapshots and logs up to it only lead to 0x%x", c.last)
	}
	return nil
}

// chain checks the zxids of a history.
type chain struct {
	zxid       int64 // the expected end
	last       int64 // the zxid of the last record; -1 before the first one
	trustEmpty bool
}

func (c *chain) file(s *Store, f NamedFile) error {
	l, err := openLog(s.fs, filepath.Join(s.logDir, f.Name))
	if err != nil {
		return err
	}
	defer l.Close()
	for c.last != c.zxid {
		zxid, err := l.skip()
		if errors.Is(err, io.EOF) || errors.Is(err, ErrCorrupt) {
			return nil // missing records are found as a gap before the next file, or at the end
		}
		if err != nil {
			return err
		}
		if err := c.record(zxid); err != nil {
			return fmt.Errorf("%s: %w", l.path, err)
		}
	}
	return nil
}

func (c *chain) record(zxid int64) error {
	switch {
	case c.last < 0 && (zxid == 1 || zxid == 1<<32|1 || c.trustEmpty):
		if c.zxid == 0 {
			c.last = 0
			return nil
		}
	case c.last < 0:
		return fmt.Errorf("there is no valid snapshot up to it, and the log starts with 0x%x", zxid)
	case zxid <= c.last:
		return nil
	case zxid > c.zxid || !logwalk.Follows(c.last, zxid):
		return fmt.Errorf("the log goes on with 0x%x after 0x%x", zxid, c.last)
	}
	c.last = zxid
	return nil
}

// cut sets aside every snapshot and every record that the intent does not keep. An installation leaves
// its snapshot too. It can be repeated after an interruption at any point.
func (s *Store) cut(k *archiver) error {
	zxid, installs := k.in.kept(), k.in.verb == verbInstall
	all := installs && zxid == 0
	snaps, logs, err := s.list()
	if err != nil {
		return err
	}
	for _, f := range slices.Backward(snaps) {
		if (f.Zxid > zxid || all) && (!installs || f.Zxid != k.in.zxid) {
			if err := k.move(filepath.Join(s.snapDir, f.Name)); err != nil {
				return err
			}
		}
	}
	for _, f := range slices.Backward(logs) {
		path := filepath.Join(s.logDir, f.Name)
		if all || f.Zxid > zxid {
			if err := k.move(path); err != nil {
				return err
			}
			continue
		}
		clean, err := s.cutFile(k, path)
		if err != nil {
			return err
		}
		if clean {
			break // earlier files end earlier
		}
	}
	if err := k.sync(); err != nil {
		return err
	}
	for _, dir := range s.dirs() {
		if err := s.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// cutFile shortens a log file to the records that the intent keeps. clean is true if the file has
// such records and nothing else.
func (s *Store) cutFile(k *archiver, path string) (clean bool, err error) {
	l, err := openLog(s.fs, path)
	if err != nil {
		return false, err
	}
	defer l.Close()
	end, had := l.off, false
	for {
		at, err := l.skip()
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, ErrCorrupt) {
			return false, err
		}
		if errors.Is(err, io.EOF) {
			if validMark(l).from <= l.off {
				return had, nil
			}
			break
		}
		if err != nil || at > k.in.kept() {
			if done, err := k.saveCut(l, end, max(at, k.in.kept()+1)); done || err != nil {
				return false, err
			}
			break
		}
		end, had = l.off, true
	}
	return false, s.shorten(path, end, l.mark.valid())
}

// shorten truncates a log file and adjusts its mark.
func (s *Store) shorten(path string, end int64, marked bool) error {
	f, err := s.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if marked && end >= logHeaderSize {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], mark{from: end}.encode())
		_, err = f.WriteAt(b[:], markAt)
	}
	if err == nil {
		err = f.Truncate(end)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
