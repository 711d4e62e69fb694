package storage

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const (
	acceptedName = "acceptedEpoch"
	currentName  = "currentEpoch"
	updatingName = "updatingEpoch" // exists while release 3.4 changes currentEpoch
	epochLimit   = 1 << 10         // in bytes
)

// Epochs are the two epochs that a member of an ensemble must remember.
type Epochs struct {
	Accepted int64 // the newest epoch that this server promised to follow
	Current  int64 // the newest epoch whose history it has copied
}

// ReadEpochs reads both files. found is false if neither exists, as after standalone operation. A
// missing value is replaced by the epoch of the last zxid, so call Recover first. ReadEpochs
// repairs files that a crash of an Apache server left (QuorumPeer.loadDataBase). Inconsistent
// values are an error.
func (s *Store) ReadEpochs() (e Epochs, found bool, err error) {
	zxidEpoch := max(epochOf(s.last), 0)
	accepted, err := s.readEpoch(acceptedName)
	if err != nil {
		return Epochs{}, false, err
	}
	current, err := s.readEpoch(currentName)
	if err != nil {
		return Epochs{}, false, err
	}
	e = Epochs{Accepted: accepted.value, Current: current.value}
	if !accepted.found {
		e.Accepted = zxidEpoch
	}
	rejoins, err := s.rejoins()
	if err != nil {
		return Epochs{}, false, err
	}
	if s.rejoin = rejoins && current.value == 0; rejoins && !s.rejoin { // the removal of the file was interrupted
		if err := s.removeRejoin(); err != nil {
			return Epochs{}, false, err
		}
	}
	if s.rejoin {
		promised, err := s.readEpoch(RejoinName)
		if err != nil {
			return Epochs{}, true, err
		}
		e.Accepted = max(e.Accepted, promised.value)
	}
	if err := s.checkBothEpochs(accepted, current); err != nil {
		return Epochs{}, true, err
	}
	if !current.found && !s.rejoin {
		e.Current = zxidEpoch
	}
	if e.Current < zxidEpoch && !s.rejoin && s.origin.Alone { // a standalone server reaches later epochs, and writes none
		e = Epochs{Accepted: max(e.Accepted, zxidEpoch), Current: zxidEpoch}
	}
	if e.Current < zxidEpoch && !s.rejoin {
		if e.Current, err = s.repairCurrent(Epochs{accepted.value, e.Current}, zxidEpoch); err != nil {
			return Epochs{}, true, err
		}
	}
	if e.Accepted < e.Current {
		return Epochs{}, true, fmt.Errorf("%w: %s holds %d, less than the %d of %s; restore both from a backup, or let this server copy the state from the leader: zkctl server rejoin",
			ErrCorrupt, filepath.Join(s.snapDir, acceptedName), e.Accepted, e.Current, currentName)
	}
	return e, accepted.found || current.found, nil
}

// repairCurrent returns the epoch that an interrupted change of currentEpoch was to write. A
// learner logs the transactions that it lacks before it writes the new epoch (Learner.java,
// NEWLEADER). So a crash or a full disk between the two leaves transactions of a later epoch than
// currentEpoch. The server had promised to follow that epoch, otherwise it would not have joined
// it. These transactions are the beginning of its history, and currentEpoch may say so. Apache
// ZooKeeper refuses to start in this case, unless its own temporary file exists.
func (s *Store) repairCurrent(e Epochs, zxidEpoch int64) (int64, error) {
	if _, err := s.fs.Stat(filepath.Join(s.snapDir, updatingName)); err == nil {
		return zxidEpoch, nil
	}
	if next, err := s.readEpoch(currentName + ".tmp"); err == nil && next.found && next.value >= zxidEpoch {
		return next.value, nil
	}
	if e.Accepted >= zxidEpoch {
		return zxidEpoch, nil
	}
	return 0, fmt.Errorf("%w: %s holds %d and %s %d, but the last zxid is 0x%x; restore them from a backup, or let this server copy the state from the leader: zkctl server rejoin",
		ErrCorrupt, filepath.Join(s.snapDir, currentName), e.Current, acceptedName, e.Accepted, s.last)
}

// checkBothEpochs returns an error if one file has a checksum and the other one is missing.
// [Store.WriteEpochs] never leaves this state.
func (s *Store) checkBothEpochs(accepted, current epochFile) error {
	name := ""
	switch {
	case accepted.hasChecksum && !current.found && !s.rejoin:
		name = currentName
	case current.hasChecksum && !accepted.found:
		name = acceptedName
	default:
		return nil
	}
	return fmt.Errorf("%w: %s is missing; %s", ErrCorrupt, filepath.Join(s.snapDir, name), recoveryHint)
}

// epochFile is the contents of an epoch file.
type epochFile struct {
	value       int64
	found       bool
	hasChecksum bool // so this package wrote it
}

func (s *Store) readEpoch(name string) (epochFile, error) {
	path := filepath.Join(s.snapDir, name)
	b, err := disk.ReadFile(s.fs, path, epochLimit)
	if notExist(err) {
		return epochFile{}, nil
	}
	if err != nil {
		return epochFile{}, fmt.Errorf("read epoch: %w", err)
	}
	text, guarded, err := splitChecksum(strings.TrimSuffix(name, ".tmp"), b)
	if err != nil {
		return epochFile{}, fmt.Errorf("%s: %w; %s", path, err, recoveryHint)
	}
	line, ok := oneLine(text)
	v, err := strconv.ParseInt(line, 10, 64)
	if !ok || err != nil || v < 0 || line[0] == '+' {
		return epochFile{}, fmt.Errorf("%w: %s contains %q instead of an epoch; %s", ErrCorrupt, path, text, recoveryHint)
	}
	return epochFile{v, true, guarded}, nil
}

// ReadEpoch reads one of the epoch files. ok is false if it does not exist or is damaged.
func ReadEpoch(fsys disk.FS, path string) (epoch int64, ok bool) {
	s := &Store{fs: fsys, snapDir: filepath.Dir(path)}
	e, err := s.readEpoch(filepath.Base(path))
	return e.value, err == nil && e.found
}

// WriteEpochs makes both epochs durable. It writes acceptedEpoch first, so that it is never less
// than currentEpoch. It does not write files that have the right value already.
func (s *Store) WriteEpochs(e Epochs) error {
	if err := s.usable(); err != nil {
		return err
	}
	if e.Accepted < e.Current || e.Current < 0 {
		return fmt.Errorf("write epochs: current %d above accepted %d", e.Current, e.Accepted)
	}
	if err := s.writeBoth(e); err != nil {
		return s.fail(err)
	}
	if s.rejoin && e.Current > 0 { // the leader's initial history is on disk
		if err := s.removeRejoin(); err != nil {
			return s.fail(err)
		}
	}
	return nil
}

// writeBoth writes both files. If currentEpoch does not exist yet, it first writes acceptedEpoch
// without a checksum, because a checksum means that currentEpoch must exist: see checkBothEpochs.
func (s *Store) writeBoth(e Epochs) error {
	current, err := s.readEpoch(currentName)
	if err == nil && !current.found && !s.rejoin {
		if err := s.writeEpoch(acceptedName, e.Accepted, false); err != nil {
			return err
		}
		if err := s.writeEpoch(currentName, e.Current, true); err != nil {
			return err
		}
	}
	if err := s.writeEpoch(acceptedName, e.Accepted, true); err != nil {
		return err
	}
	return s.writeEpoch(currentName, e.Current, true)
}

func (s *Store) writeEpoch(name string, epoch int64, guarded bool) error {
	have, err := s.readEpoch(name)
	if err == nil && have == (epochFile{epoch, true, guarded}) {
		return s.clearUpdating(name)
	}
	path, text := filepath.Join(s.snapDir, name), strconv.AppendInt(nil, epoch, 10)
	if guarded {
		text = addChecksum(name, string(text))
	}
	if err := disk.WriteAtomic(s.fs, path, text, 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return s.clearUpdating(name)
}

// clearUpdating removes the marker file of release 3.4 after currentEpoch was written.
func (s *Store) clearUpdating(name string) error {
	if name != currentName {
		return nil
	}
	err := s.fs.Remove(filepath.Join(s.snapDir, updatingName))
	if err == nil {
		return s.fs.SyncDir(s.snapDir)
	}
	if notExist(err) {
		return nil
	}
	return err
}
