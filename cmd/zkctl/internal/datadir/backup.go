package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// BackupError adds advice to the error of a backup with this name that cannot be read.
func BackupError(name string, err error) error {
	do := ""
	switch {
	case errors.Is(err, input.ErrTerminal):
		return cmdutil.UsageError{Err: fmt.Errorf("read the backup: %w", err)}
	case errors.Is(err, backup.ErrDamaged) && input.IsPipe(name):
		do = "check that the commands before zkctl in the pipe succeed, and that they decrypt the backup"
	case errors.Is(err, backup.ErrDamaged):
		do = "use another backup; zkctl backup list DIR shows what there is"
	case errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission), input.IsPipe(name):
	default:
		do = "a backup is unpacked in the directory for temporary files, which $TMPDIR names"
	}
	return &problem.Problem{Op: "read the backup", Err: err, Do: do}
}

// AsBackup returns a backup with the data of file. If that is a snapshot, it creates a temporary backup, which remove
// deletes.
func AsBackup(ctx context.Context, file string) (path string, remove func(), err error) {
	if kind, _ := storage.ParseName(filepath.Base(file)); kind != storage.KindSnapshot {
		return file, func() {}, nil
	}
	if err := input.NeedFile(file, "a snapshot is read more than once"); err != nil {
		return "", nil, err
	}
	info, err := os.Stat(file)
	if err != nil {
		return "", nil, err
	}
	dir, err := os.MkdirTemp("", "zkctl-backup-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) } // it is only a copy
	path, _, err = backup.Write(ctx, dir, file, backup.Manifest{Ensemble: filepath.Base(file), Time: info.ModTime().UTC()})
	if err != nil {
		remove()
	}
	return path, remove, err
}
