// Package userfile writes files that a user has named. They may be symbolic links, pipes, or mounted into a container, and
// their directories have other files that must stay as they are.
package userfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/zkctl/zkctl/internal/fileattr"
)

// A Draft is the new content of a file. The file does not change before Commit.
type Draft struct {
	*os.File
	target string // without symbolic links
}

// Resolve returns the file that a name leads to. It need not exist.
func Resolve(name string) (string, error) {
	for range 40 {
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			return name, nil // such as /dev/stdout, whose link names no file
		}
		dir, base := filepath.Split(name)
		dir, err := filepath.EvalSymlinks(dir + ".")
		if err != nil {
			return "", err
		}
		name = filepath.Join(dir, base)
		link, err := os.Readlink(name)
		if err != nil {
			return name, nil
		}
		if name = link; !filepath.IsAbs(link) {
			name = dir + "/" + link
		}
	}
	return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
}

// New starts a draft in a file with a new name. That is in the directory of the file, if possible. Only its owner can read it.
func New(name string) (*Draft, error) {
	target, err := Resolve(name)
	if err != nil {
		return nil, err
	}
	create := func(dir string) (*os.File, error) {
		temp := fmt.Sprintf(".%.50s.%.8s.new", filepath.Base(target), rand.Text())
		return os.OpenFile(filepath.Join(dir, temp), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	}
	dir := filepath.Dir(target)
	info, missing := os.Stat(target)
	if missing == nil && !info.Mode().IsRegular() {
		dir = os.TempDir()
	}
	f, err := create(dir)
	if missing == nil && refused(err) {
		f, err = create(os.TempDir())
	}
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: name, Err: errors.Unwrap(err)} // the temporary name would tell nothing
	}
	return &Draft{File: f, target: target}, nil
}

// Masked returns a mode without the permissions that the umask forbids.
func Masked(mode fs.FileMode) fs.FileMode {
	umask := syscall.Umask(0o077) // it can only be read by setting it
	syscall.Umask(umask)
	return mode &^ fs.FileMode(umask)
}

// refused reports whether an error says that a directory entry cannot be made or replaced. The file may still be writable.
func refused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EXDEV)
}

// Target returns the name of the file, without symbolic links.
func (d *Draft) Target() string { return d.target }

// Commit gives the file the content of the draft, in one step if it can be replaced. Otherwise it is overwritten. The file
// keeps its owner if this user may set that, and else its group if possible. It keeps its extended attributes.
func (d *Draft) Commit(mode fs.FileMode) error { return d.commit(mode, false) }

// CommitPrivate is Commit for content that only this user may read. It does not overwrite a file of another user.
func (d *Draft) CommitPrivate() error { return d.commit(0o600, true) }

func (d *Draft) commit(mode fs.FileMode, private bool) error {
	info, err := os.Stat(d.target)
	if err == nil && (!info.Mode().IsRegular() || filepath.Dir(d.Name()) != filepath.Dir(d.target)) {
		return d.overwrite(private)
	}
	if err == nil && !private {
		if st, ok := info.Sys().(*syscall.Stat_t); ok && d.Chown(int(st.Uid), int(st.Gid)) != nil {
			_ = d.Chown(-1, int(st.Gid))
		}
	}
	if err := d.Chmod(mode); err != nil {
		return err
	}
	if _, err := fileattr.Keep(d.target, d.Name()); err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		return err
	}
	if err := os.Rename(d.Name(), d.target); refused(err) {
		return d.overwrite(private)
	} else if err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(d.target)); err == nil { // it may be writable only
		return errors.Join(dir.Sync(), dir.Close())
	}
	return nil
}

// overwrite copies the draft into the file. It adds the new end first, so a full disk leaves the old content.
func (d *Draft) overwrite(private bool) error {
	f, err := os.OpenFile(d.target, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ENXIO) {
		return fmt.Errorf("nobody reads from it: %w", err)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	old, err1 := f.Stat()
	next, err2 := d.Stat()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if !old.Mode().IsRegular() {
		_, err := io.Copy(f, io.NewSectionReader(d, 0, next.Size()))
		return err
	}
	if private {
		if st, ok := old.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() {
			return fmt.Errorf("%s cannot be replaced, and belongs to another user, who could read it; name another file", d.target)
		}
		if err := f.Chmod(0o600); err != nil {
			return err
		}
	}
	common := min(old.Size(), next.Size())
	if _, err := io.Copy(io.NewOffsetWriter(f, common), io.NewSectionReader(d, common, next.Size()-common)); err != nil {
		return errors.Join(err, f.Truncate(old.Size()))
	}
	if _, err := io.Copy(f, io.NewSectionReader(d, 0, common)); err != nil {
		return err
	}
	return errors.Join(f.Truncate(next.Size()), f.Sync())
}

// Discard removes what is left of a draft, also after Commit.
func (d *Draft) Discard() {
	_ = d.Close()
	_ = os.Remove(d.Name())
}
