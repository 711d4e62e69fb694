package storage

import (
	"fmt"
	"path/filepath"
)

// This file is about directories that have lost all snapshots and logs, but not the small files that describe them.

// forgetLostHistory removes those small files, if an operator has declared the server new.
func (s *Store) forgetLostHistory() error {
	if _, err := s.fs.Stat(s.initializeFile()); err != nil {
		return nil //nolint:nilerr // createDatabase reports it
	}
	if snaps, logs, err := s.list(); err != nil || len(snaps)+len(logs) > 0 {
		return err
	}
	removed := false
	for _, name := range []string{reachedName, currentName, acceptedName, OriginName, OriginCopyName, MembersName, IncarnationsName} {
		err := s.fs.Remove(filepath.Join(s.snapDir, name))
		if err != nil && !notExist(err) {
			return fmt.Errorf("begin a new history: %w", err)
		}
		removed = removed || err == nil
	}
	if !removed {
		return nil
	}
	return s.fs.SyncDir(s.snapDir)
}

// checkNeverServed refuses a member without snapshots and logs that has an epoch. It would vote with that for an empty tree.
func (s *Store) checkNeverServed() error {
	if current, err := s.readEpoch(currentName); s.o.Member && err == nil && current.value > 0 {
		return fmt.Errorf("%w: %s has no snapshot, but this server has served in epoch %d; %s", ErrCorrupt, s.snapDir, current.value, recoveryHint)
	}
	return nil
}
