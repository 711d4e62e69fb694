package storage

import (
	"fmt"
	"path/filepath"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// IncarnationsName is the file in a version-2 directory that says which data directory has each
// server id: see zab.Roster. It stays when a history is set aside or restored, because zab
// recognizes the file of a former history.
const IncarnationsName = "zkctl.incarnations"

const incarnationsLimit = 1 << 20 // in bytes

// ReadIncarnations returns the text of the file IncarnationsName, or "" if it does not exist.
func (s *Store) ReadIncarnations() (string, error) {
	path := filepath.Join(s.snapDir, IncarnationsName)
	b, err := disk.ReadFile(s.fs, path, incarnationsLimit)
	if notExist(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	text, guarded, err := splitChecksum(IncarnationsName, b)
	if err != nil || !guarded {
		return "", fmt.Errorf("%w: %s: its checksum is wrong or missing", ErrCorrupt, path)
	}
	return text, nil
}

// KeepIncarnations makes text the durable contents of that file. Only the goroutine that writes the
// log may call it.
func (s *Store) KeepIncarnations(text string) error {
	if err := s.usable(); err != nil {
		return err
	}
	path := filepath.Join(s.snapDir, IncarnationsName)
	if err := disk.WriteAtomic(s.fs, path, addChecksum(IncarnationsName, text), 0o644); err != nil {
		return s.fail(fmt.Errorf("write %s: %w", path, err))
	}
	return nil
}
