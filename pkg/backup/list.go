package backup

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// An Entry is a backup in a directory.
type Entry struct {
	File     string `json:"file"`
	Size     int64  `json:"size"`            // of the file, in bytes
	Error    string `json:"error,omitempty"` // why the manifest cannot be read
	Manifest `json:"manifest"`
}

// List returns the backups in a directory, oldest first. It reads their manifests only.
func List(dir string) ([]Entry, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	out := []Entry{}
	for _, f := range files {
		if !backupName.MatchString(f.Name()) {
			continue
		}
		info, err := f.Info()
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
			continue
		}
		if err != nil {
			return nil, err
		}
		e := Entry{File: filepath.Join(dir, f.Name()), Size: info.Size()}
		if e.Manifest, err = Read(e.File); err != nil {
			e.Error = err.Error()
		}
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b Entry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.File, b.File)) })
	return out, nil
}

// Prune deletes the oldest backups of an ensemble in a directory until keep are left. It never deletes newest, nor files
// that are not backups of this ensemble: both its name and its id must be the same. The scheduled backups of each server
// count on their own, and so do those made by hand. It returns the deleted files.
func Prune(dir, newest string, keep int) (deleted []string, err error) {
	return PruneOlder(dir, newest, keep, 0)
}

// PruneOlder is like [Prune], but it also keeps the backups that were made less than keepFor before newest.
func PruneOlder(dir, newest string, keep int, keepFor time.Duration) (deleted []string, err error) {
	m, err := Read(newest)
	if err != nil {
		return nil, err
	}
	list, err := List(dir)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(e Entry) bool {
		return e.Error != "" || e.Ensemble != m.Ensemble || e.EnsembleID != m.EnsembleID || e.ScheduledOn != m.ScheduledOn ||
			filepath.Base(e.File) != e.FileName() || filepath.Base(e.File) == filepath.Base(newest) ||
			e.Epoch > m.Epoch // newest is from servers that went back, such as those that a recovery gave up
	})
	for _, e := range list[:max(len(list)-max(keep-1, 0), 0)] {
		if keepFor > 0 && m.Time.Sub(e.Time) < keepFor {
			break
		}
		if err := os.Remove(e.File); err != nil {
			return deleted, err
		}
		deleted = append(deleted, e.File)
	}
	return deleted, nil
}
