package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/fileattr"
)

// OS is the operating system's file system.
type OS struct{}

var _ FS = OS{}

// OpenFile opens a file of the operating system.
func (OS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &osFile{f}, nil
}

// Rename renames a file.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Link makes a hard link.
func (OS) Link(name, second string) error { return os.Link(name, second) }

// Remove removes a file.
func (OS) Remove(name string) error { return os.Remove(name) }

// ReadDir lists a directory. It omits files that disappear at the same time.
func (OS) ReadDir(name string) ([]Info, error) {
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, err
	}
	infos := make([]Info, 0, len(entries))
	for _, e := range entries {
		st, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		infos = append(infos, infoOf(st))
	}
	return infos, nil
}

// Stat describes a file. It follows symbolic links.
func (OS) Stat(name string) (Info, error) {
	st, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return infoOf(st), nil
}

func infoOf(st fs.FileInfo) Info {
	return Info{Name: st.Name(), Size: st.Size(), Dir: st.IsDir(), ModTime: st.ModTime()}
}

// MkdirAll creates a directory, and syncs the parent of each directory that it created.
func (o OS) MkdirAll(name string, perm fs.FileMode) error {
	if st, err := os.Stat(name); err == nil {
		if !st.IsDir() {
			return &fs.PathError{Op: "mkdir", Path: name, Err: syscall.ENOTDIR}
		}
		return nil
	}
	parent := filepath.Dir(name)
	if parent != name {
		if err := o.MkdirAll(parent, perm); err != nil {
			return err
		}
	}
	if err := os.Mkdir(name, perm); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return o.SyncDir(parent)
}

// SyncDir fsyncs a directory.
func (OS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Lock locks the named file with flock(2) and writes this process's pid to it.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = fmt.Errorf("%w by pid %s", ErrLocked, holder(f))
		}
		f.Close()
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	if err := f.Truncate(0); err != nil {
		f.Close()
		return nil, err
	}
	if _, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// holder returns the pid of the process that holds the lock.
func holder(f *os.File) string {
	b := make([]byte, 32)
	n, _ := f.ReadAt(b, 0)
	if pid := strings.TrimSpace(string(b[:n])); pid != "" {
		return pid
	}
	return "unknown"
}

type osFile struct{ f *os.File }

func (o *osFile) ReadAt(p []byte, off int64) (int, error)  { return o.f.ReadAt(p, off) }
func (o *osFile) WriteAt(p []byte, off int64) (int, error) { return o.f.WriteAt(p, off) }
func (o *osFile) Close() error                             { return o.f.Close() }
func (o *osFile) Truncate(size int64) error                { return o.f.Truncate(size) }

func (o *osFile) Size() (int64, error) {
	st, err := o.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (o *osFile) Sync() error {
	if err := datasync(o.f); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: o.f.Name(), Err: err}
	}
	return nil
}

func (o *osFile) writeBack(off, n int64) error {
	if err := writeBack(o.f, off, n); err != nil {
		return &fs.PathError{Op: "sync_file_range", Path: o.f.Name(), Err: err}
	}
	return nil
}

func (o *osFile) dropCache(off, n int64) { dropCache(o.f, off, n) }

// syncLike gives the file the mode, the attributes and, if this user may set it, the owner of another
// file. It makes them and the contents durable.
func (o *osFile) syncLike(other string) error {
	st, err := os.Stat(other)
	if err != nil {
		return err
	}
	if err := copyOwner(o.f, st); err != nil {
		return err
	}
	if err := o.f.Chmod(st.Mode().Perm()); err != nil {
		return err
	}
	if err := o.keepAttributes(other); err != nil {
		return err
	}
	return o.f.Sync() // fdatasync would not include the mode and the owner
}

// keepAttributes gives the file the extended attributes of another one, if that exists.
func (o *osFile) keepAttributes(other string) error {
	_, err := fileattr.Keep(other, o.f.Name())
	return err
}

// copyOwner sets the owner and group of a file to those of another. If the user may not do that, it
// sets only the group, or nothing.
func copyOwner(f *os.File, other fs.FileInfo) error {
	st, ok := other.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	err := f.Chown(int(st.Uid), int(st.Gid))
	if errors.Is(err, fs.ErrPermission) {
		err = f.Chown(-1, int(st.Gid))
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// Allocate reserves the space. If that is impossible, for instance because the disk has less space
// than that, it only extends the file.
func (o *osFile) Allocate(size int64) error {
	have, err := o.Size()
	if err != nil || have >= size {
		return err
	}
	if reserve(o.f, have, size) == nil {
		return nil
	}
	// After a failure, ext4 keeps what it has reserved so far. Other files need that space.
	if err := o.f.Truncate(have); err != nil {
		return err
	}
	return o.f.Truncate(size)
}
