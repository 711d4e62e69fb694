package datacopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// The functions of this file make all changes. Each is durable when it returns.

// tempName is a file while it is written. Apache ZooKeeper would read one whose name begins with that of a log.
const tempName = "zkctl.tmp"

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// change makes a change in a directory.
func (c copier) change(dir string, do func() error) error {
	if c.crash != nil {
		if err := c.crash(); err != nil {
			return err
		}
	}
	if err := do(); err != nil {
		return err
	}
	return disk.OS{}.SyncDir(dir)
}

// A pacedFile syncs often, so that the running server's own syncs do not wait for much data.
type pacedFile struct {
	f        *os.File
	unsynced int
}

func (p *pacedFile) Write(b []byte) (int, error) {
	n, err := p.f.Write(b)
	if p.unsynced += n; err == nil && p.unsynced >= 4<<20 {
		p.unsynced, err = 0, p.f.Sync()
	}
	return n, err
}

func (p *pacedFile) close() error { return errors.Join(p.f.Sync(), p.f.Close()) }

// open creates a file of the target.
func (c copier) open(path string) (*pacedFile, error) {
	var f *os.File
	err := c.change(filepath.Dir(path), func() (err error) {
		if f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return err
		}
		return errors.Join(f.Chown(c.uid, c.gid), f.Chmod(0o640))
	})
	if err != nil {
		_ = f.Close() // it may be nil
		return nil, err
	}
	return &pacedFile{f: f}, nil
}

func (c copier) create(path string, fill func(io.Writer) error) error {
	f, err := c.open(path)
	if err != nil {
		return err
	}
	return errors.Join(fill(f), f.close())
}

// write replaces a file or a link atomically.
func (c copier) write(path string, text []byte) error {
	temp := filepath.Join(filepath.Dir(path), tempName)
	if err := c.remove(temp); err != nil {
		return err
	}
	if err := c.create(temp, func(w io.Writer) error { _, err := w.Write(text); return err }); err != nil {
		return err
	}
	return c.change(filepath.Dir(path), func() error { return os.Rename(temp, path) })
}

func (c copier) remove(path string) error {
	if !exists(path) {
		return nil
	}
	return c.change(filepath.Dir(path), func() error { return os.RemoveAll(path) })
}

// mkdir creates a directory of the target, and gives it to the target's account also if it exists.
func (c copier) mkdir(dir string, mode fs.FileMode) error {
	return c.change(filepath.Dir(dir), func() error {
		if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
			return err
		}
		if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return os.Lchown(dir, c.uid, c.gid)
	})
}

// loose returns the files of a version-2 directory that belong to a server.
func loose(dir string) (files []fs.DirEntry, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if name := e.Name(); !e.IsDir() && name != storage.FenceName && name != ReadyName && name != tempName {
			files = append(files, e)
		}
	}
	return files, err
}

// move moves the files of a server to another directory. Both must be behind a fence.
func (c copier) move(from, to string) error {
	files, err := loose(from)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := c.change(to, func() error { return os.Rename(filepath.Join(from, f.Name()), filepath.Join(to, f.Name())) }); err != nil {
			return err
		}
	}
	return disk.OS{}.SyncDir(from)
}

// owner returns the ids of a side's account, or -1 if it has none.
func owner(ctx context.Context, s Side) (uid, gid int, err error) {
	if s.User == "" {
		return -1, -1, nil
	}
	// The program id also knows the accounts in LDAP.
	id := func(flag string) (int, error) {
		out, err := exec.CommandContext(ctx, "id", flag, "--", s.User).Output()
		if err != nil {
			return 0, fmt.Errorf("find the account %s: %w", s.User, err)
		}
		return strconv.Atoi(strings.TrimSpace(string(out)))
	}
	uid, errUser := id("-u")
	gid, errGroup := id("-g")
	if g, err := user.LookupGroup(s.Group); err == nil {
		gid, errGroup = strconv.Atoi(g.Gid)
	}
	return uid, gid, cmp.Or(errUser, errGroup)
}

// lock waits for other copies of the same server. One may go on after its operator was cut off.
func lock(ctx context.Context, dir string) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	for errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) { // some file systems have no locks
		select {
		case <-ctx.Done():
			return nil, errors.Join(context.Cause(ctx), f.Close())
		case <-time.After(50 * time.Millisecond):
		}
	}
	return f, nil
}
