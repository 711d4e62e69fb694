// Package held keeps the files of a running server open, so that a purge does not affect those who read them.
package held

import (
	"errors"
	"io/fs"
	"os"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// Files is a file system on which the held files can be read even after they were removed.
type Files struct {
	disk.FS
	open map[string]disk.File
}

// On returns a file system that holds no file yet.
func On(fsys disk.FS) *Files { return &Files{FS: fsys, open: map[string]disk.File{}} }

// Hold opens a file until Close. It reports false if the file is gone.
func (f *Files) Hold(path string) (bool, error) {
	if f.Has(path) {
		return true, nil
	}
	file, err := f.FS.OpenFile(path, os.O_RDONLY, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	}
	f.open[path] = file
	return true, nil
}

// Has reports whether a file is held.
func (f *Files) Has(path string) bool { return f.open[path] != nil }

// OpenFile returns a held file for reading, and opens any other as usual.
func (f *Files) OpenFile(path string, flag int, perm fs.FileMode) (disk.File, error) {
	if f.Has(path) && flag == os.O_RDONLY {
		return borrowed{f.open[path]}, nil
	}
	return f.FS.OpenFile(path, flag, perm)
}

// Close closes the held files.
func (f *Files) Close() {
	for _, file := range f.open {
		_ = file.Close() // it was only read
	}
}

type borrowed struct{ disk.File }

func (borrowed) Close() error { return nil }
