package datadir

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server/inspect"
)

// holdLimit is how long HoldPurges waits for a purge to end.
const holdLimit = time.Minute

// HoldFiles prepares the files of a running server for zkctl backup. It prevents purges until release is called, and
// leaves out snapshots that are not older than the file before. Such a snapshot may still be written: an Apache
// ZooKeeper server goes on with transactions that are later than the snapshot's name says.
func HoldFiles(ctx context.Context, dataDir string, files *inspect.Files, before string) (release func(), err error) {
	limit, err := os.Stat(before)
	if err != nil {
		return nil, err
	}
	files.Snapshots = slices.DeleteFunc(files.Snapshots, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || !info.ModTime().Before(limit.ModTime())
	})
	if _, err := os.Stat(filepath.Join(dataDir, purge.LockName)); errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil // zkctl purges nothing here
	}
	return HoldPurges(ctx, dataDir)
}

// TryLock returns why this process could not take the lock of the purge, if there is one. It does not take it.
func TryLock(dataDir string) error {
	file := filepath.Join(dataDir, purge.LockName)
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrPermission) { // reading is enough for a lock
		f, err = os.Open(file)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// HoldPurges waits for a purge to end, and prevents others until release is called.
func HoldPurges(ctx context.Context, dataDir string) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, holdLimit)
	defer cancel()
	for {
		release, err := purge.Hold(ctx, dataDir)
		if !errors.Is(err, purge.ErrLocked) {
			return release, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}
