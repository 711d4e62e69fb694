package transport

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/zkctl/zkctl/internal/fileattr"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// nativeStore accesses the files of this machine as the user of this process.
type nativeStore struct{}

// patiently gives up on a read that hangs, as on a dead NFS server. The system call cannot be interrupted, and stays behind.
func patiently[T any](ctx context.Context, read func(*stopwatch) (T, error)) (none T, _ error) {
	ctx, clock := newStopwatch(ctx, readPatience)
	defer clock.close()
	var out T
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = read(clock)
		done <- err
	}()
	select {
	case err := <-done:
		return out, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

func (nativeStore) stat(ctx context.Context, p string) (FileInfo, error) {
	return patiently(ctx, func(*stopwatch) (FileInfo, error) { return lstat(p) })
}

func lstat(p string) (FileInfo, error) {
	fi, err := os.Lstat(p)
	if err != nil {
		return FileInfo{}, err
	}
	info := describe(fi)
	if fi.Mode()&fs.ModeSymlink != 0 {
		info.Target, err = os.Readlink(p)
	}
	return info, err
}

func describe(fi fs.FileInfo) FileInfo {
	info := FileInfo{Name: fi.Name(), Size: fi.Size(), Mode: fi.Mode(), ModTime: fi.ModTime()}
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		info.UID, info.GID = int(st.Uid), int(st.Gid)
	}
	info.Owner, info.Group = strconv.Itoa(info.UID), strconv.Itoa(info.GID)
	if u, err := user.LookupId(info.Owner); err == nil {
		info.Owner = u.Username
	}
	if g, err := user.LookupGroupId(info.Group); err == nil {
		info.Group = g.Name
	}
	return info
}

func (nativeStore) readFile(ctx context.Context, p string) ([]byte, error) {
	return patiently(ctx, func(*stopwatch) ([]byte, error) { return limit.ReadFile(p, limit.Data) })
}

func (nativeStore) readDir(ctx context.Context, p string) ([]FileInfo, error) {
	return patiently(ctx, func(*stopwatch) ([]FileInfo, error) { return listDir(p) })
}

func listDir(p string) ([]FileInfo, error) {
	entries, err := os.ReadDir(p)
	if err != nil {
		return nil, err
	}
	infos := make([]FileInfo, 0, len(entries))
	for _, e := range entries {
		fi, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // removed in the meantime
		}
		if err != nil {
			return nil, err
		}
		infos = append(infos, describe(fi))
	}
	return infos, nil
}

func (nativeStore) sum(ctx context.Context, p string) (string, error) {
	return patiently(ctx, func(clock *stopwatch) (string, error) {
		f, err := os.Open(p)
		if err != nil {
			return "", err
		}
		defer f.Close()
		return digest(&ctxReader{ctx: ctx, r: clock.watch(f)})
	})
}

// digest returns the SHA-256 of r in hex.
func digest(r io.Reader) (string, error) {
	h := sha256.New()
	if _, err := io.Copy(h, r); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

func (s nativeStore) put(ctx context.Context, f newFile) error {
	return s.replace(ctx, "write", f.path, f.temp, func() error { return s.putTemp(ctx, f) })
}

// replace lets create make the file temp, and renames that to p.
func (s nativeStore) replace(ctx context.Context, op, p, temp string, create func() error) error {
	if fi, err := os.Lstat(p); err == nil && fi.IsDir() {
		return &fs.PathError{Op: op, Path: p, Err: syscall.EISDIR}
	}
	defer func() { _ = os.Remove(temp) }() // it is left only after an error
	if err := create(); err != nil {
		return err
	}
	return s.rename(ctx, temp, p)
}

func (s nativeStore) putTemp(ctx context.Context, f newFile) error {
	out, err := os.OpenFile(f.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, f.open())
	if err := cmp.Or(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	got, err := s.sum(ctx, f.temp)
	if err != nil {
		return err
	}
	if got != f.sha256 {
		return &fs.PathError{Op: "write", Path: f.path, Err: ErrChecksum}
	}
	return s.setMeta(ctx, f.temp, f.meta)
}

func (nativeStore) setMeta(_ context.Context, p string, meta FileMeta) error {
	fi, err := os.Lstat(p)
	if err != nil {
		return err
	}
	if fi.Mode()&fs.ModeSymlink != 0 {
		return &fs.PathError{Op: "chmod", Path: p, Err: errors.New("is a symbolic link")}
	}
	uid, gid, err := lookup(meta)
	if err != nil {
		return &fs.PathError{Op: "chown", Path: p, Err: err}
	}
	now := describe(fi)
	if uid >= 0 && uid != now.UID || gid >= 0 && gid != now.GID {
		if err := os.Lchown(p, uid, gid); err != nil {
			return err
		}
	}
	return os.Chmod(p, meta.Mode&(fs.ModePerm|fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky))
}

// lookup returns the ids of the owner and group. An id of -1 means no change.
func lookup(meta FileMeta) (uid, gid int, err error) {
	uid, gid = -1, -1
	if meta.Owner != "" {
		if uid, err = strconv.Atoi(meta.Owner); err != nil {
			u, err := user.Lookup(meta.Owner)
			if err != nil {
				return 0, 0, fmt.Errorf("no user %q on this machine: %w", meta.Owner, err)
			}
			uid, _ = strconv.Atoi(u.Uid)
		}
	}
	if meta.Group != "" {
		if gid, err = strconv.Atoi(meta.Group); err != nil {
			g, err := user.LookupGroup(meta.Group)
			if err != nil {
				return 0, 0, fmt.Errorf("no group %q on this machine: %w", meta.Group, err)
			}
			gid, _ = strconv.Atoi(g.Gid)
		}
	}
	return uid, gid, nil
}

func (s nativeStore) mkdirAll(ctx context.Context, p string, meta FileMeta) error {
	if fi, err := os.Stat(p); err == nil {
		if !fi.IsDir() {
			return &fs.PathError{Op: "mkdir", Path: p, Err: syscall.ENOTDIR}
		}
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(p, 0o700); err != nil {
		if fi, statErr := os.Stat(p); errors.Is(err, fs.ErrExist) && statErr == nil && fi.IsDir() {
			return nil // created by another process in the meantime
		}
		return err
	}
	if err := s.setMeta(ctx, p, meta); err != nil {
		os.Remove(p)
		return err
	}
	fileattr.Relabel(ctx, p)
	return nil
}

func (nativeStore) remove(_ context.Context, p string) error    { return os.Remove(p) }
func (nativeStore) removeAll(_ context.Context, p string) error { return os.RemoveAll(p) }

func (nativeStore) rename(ctx context.Context, oldPath, newPath string) error {
	replaces, err := fileattr.Keep(newPath, oldPath)
	if err == nil {
		err = os.Rename(oldPath, newPath)
	}
	if err != nil {
		return err
	}
	if !replaces {
		fileattr.Relabel(ctx, newPath)
	}
	if err := (disk.OS{}).SyncDir(filepath.Dir(newPath)); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil // a directory that is writable but not readable cannot be synced
}

func (s nativeStore) symlink(ctx context.Context, target, p, temp string) error {
	return s.replace(ctx, "symlink", p, temp, func() error { return os.Symlink(target, temp) })
}

// ctxReader is a reader that fails after its context has ended. It reports the number of bytes read.
type ctxReader struct {
	ctx  context.Context
	r    io.Reader
	n    int64
	tell func(n int64) // may be nil
}

func (c *ctxReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, context.Cause(c.ctx)
	}
	n, err := c.r.Read(b)
	if c.n += int64(n); c.tell != nil {
		c.tell(c.n)
	}
	return n, err
}
