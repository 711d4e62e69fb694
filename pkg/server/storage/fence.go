package storage

import (
	"fmt"
	"path/filepath"
)

// FenceName is the file in a version-2 directory whose data may be outdated, because a migration has
// given the server other directories. It has the name of the last possible log, but contains text. So no
// version of Apache ZooKeeper starts with it, and neither does this server.
const FenceName = "log.7fffffffffffffff"

func (s *Store) checkNotFenced() error {
	path := filepath.Join(s.logDir, FenceName)
	_, err := s.fs.Stat(path)
	switch {
	case notExist(err):
		return nil
	case err != nil:
		return fmt.Errorf("cannot determine whether the data are current: %w", err)
	}
	return fmt.Errorf("%w: zkctl migrate has closed these directories, whose data may be outdated (%s); run that command again", ErrLayout, path)
}
