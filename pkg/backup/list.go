package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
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
	Error    string `json:"error,omitempty"` // why it is no backup
	Manifest `json:"manifest"`
}

// List returns the backups in a directory, oldest first. It notices a file that is cut off, but not all other
// damage: see [Verify].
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
		if e.Manifest, err = readWhole(e.File, e.Size); err != nil {
			e.Error = err.Error()
		}
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b Entry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.File, b.File)) })
	return out, nil
}

// readWhole is [Read] for a file that must have its end. A gzip file ends with the size of its content. A large file is
// read whole only if that does not fit the manifest.
func readWhole(path string, size int64) (Manifest, error) {
	f, err := os.Open(path)
	if err != nil {
		return Manifest{}, err
	}
	a, err := begin(path, f)
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = a.Close() }() // it is only read

	const block, mostBlocks = 512, 16 // of tar; for the manifest, the headers and the end
	const small = 4 << 20
	var end [4]byte
	_, err = f.ReadAt(end[:], size-int64(len(end)))
	if n := binary.LittleEndian.Uint32(end[:]); err == nil && size > small && n != 0 && n%block == 0 && n-uint32(a.Bytes()) <= mostBlocks*block {
		return a.Manifest, nil
	}
	if err := a.copyFile(context.Background(), io.Discard, a.Files[0]); err != nil {
		return a.Manifest, fmt.Errorf("%s: %w", path, err)
	}
	return a.Manifest, nil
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
