// Package disk is the file system that packages storage and config use. It has few operations, a
// test can make each of them fail, and each has a defined durability:
//
//   - written bytes are durable after [File.Sync];
//   - created, renamed and removed names are durable after [FS.SyncDir] of their directory;
//   - before that, a crash may keep any part of the changes.
//
// [OS] is the real file system. Package faultdisk is one for tests, which can simulate crashes.
package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// ErrLocked is wrapped by the error of [FS.Lock] if the lock is held already, by another process or
// by this one.
var ErrLocked = errors.New("locked")

// Info describes one file or directory.
type Info struct {
	Name    string // without its directory
	Size    int64  // bytes
	Dir     bool
	ModTime time.Time
}

// File is an open file. Its methods may be used from several goroutines.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Size returns the file's length in bytes.
	Size() (int64, error)
	// Sync makes the contents and the length durable. After an error the contents of the disk are
	// unknown, and a second Sync proves nothing.
	Sync() error
	// Truncate sets the length.
	Truncate(size int64) error
	// Allocate extends the file to size with zeros, reserving the space where
	// the file system can. It never shortens the file.
	Allocate(size int64) error
}

// WriteBack writes a part of a file to the disk and waits for that. It does not make it durable, but a
// later Sync takes less time, and delays other files less. A file system may do nothing.
func WriteBack(f File, off, n int64) error {
	if f, ok := f.(interface{ writeBack(off, n int64) error }); ok {
		return f.writeBack(off, n)
	}
	return nil
}

// DropCache tells the system that a part of a file will probably not be read; n is 0 for all the rest. It may do nothing.
func DropCache(f File, off, n int64) {
	if f, ok := f.(interface{ dropCache(off, n int64) }); ok {
		f.dropCache(off, n)
	}
}

// FS is a file system. Errors satisfy errors.Is with the values of io/fs,
// such as fs.ErrNotExist. It is safe for concurrent use.
type FS interface {
	// OpenFile is like os.OpenFile; perm applies to a file that it creates.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Rename renames a file, and replaces an existing one of the new name. The new name may be in
	// another directory; it is durable after either directory is synced.
	Rename(from, to string) error
	// Link creates a hard link, whose name must not exist.
	Link(name, second string) error
	// Remove removes a file.
	Remove(name string) error
	// ReadDir lists a directory, sorted by name.
	ReadDir(name string) ([]Info, error)
	// Stat describes a file or directory.
	Stat(name string) (Info, error)
	// MkdirAll creates a directory with its parents, and makes the new names durable.
	MkdirAll(name string, perm fs.FileMode) error
	// SyncDir makes the names in a directory durable.
	SyncDir(name string) error
	// Lock takes an exclusive lock on the named file without waiting. It creates the file if
	// necessary, and never removes it. The lock ends with Close or with the process. An error that
	// wraps ErrLocked has the pid of the process that holds the lock.
	Lock(name string) (io.Closer, error)
}

// ReadFile reads a small file. It returns an error if the file is longer than limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: errors.New("file is too long")}
	}
	return b, nil
}

// WriteAtomic replaces the contents of a file. After a crash the file has either the old or the new
// contents; they are the new ones if WriteAtomic had returned without an error. It writes
// name+".tmp" first, as AtomicFileOutputStream.java does. The file keeps its extended attributes.
func WriteAtomic(fsys FS, name string, content []byte, perm fs.FileMode) error {
	return writeAtomic(fsys, name, content, perm, func(f File) error {
		if f, ok := f.(*osFile); ok {
			if err := f.keepAttributes(name); err != nil {
				return err
			}
		}
		return f.Sync()
	})
}

// WriteAtomicLike does the same as [WriteAtomic], but the file gets the mode and, if this user may
// set it, the owner of an existing file. That can be the file that it replaces. A file system whose
// files have no mode and owner does without.
func WriteAtomicLike(fsys FS, name string, content []byte, existing string) error {
	err := writeAtomic(fsys, name, content, 0o600, func(f File) error {
		if f, ok := f.(interface{ syncLike(other string) error }); ok {
			return f.syncLike(existing)
		}
		return f.Sync()
	})
	if err != nil {
		_ = fsys.Remove(name + ".tmp") // also after a failed rename, unlike WriteAtomic
	}
	return err
}

func writeAtomic(fsys FS, name string, content []byte, perm fs.FileMode, sync func(File) error) error {
	tmp := name + ".tmp"
	if err := writeSynced(fsys, tmp, content, perm, sync); err != nil {
		_ = fsys.Remove(tmp) // the first error is returned
		return err
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}

func writeSynced(fsys FS, name string, content []byte, perm fs.FileMode, sync func(File) error) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = sync(f)
	}
	return errors.Join(err, f.Close())
}
