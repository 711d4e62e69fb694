package storage

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// A watched Store keeps a copy of the small files in dataDir, its version-2 and dataLogDir, such as
// myid and the epochs, so that a rescue can write them again. It has no list of them: it copies what
// it finds there, and what it reads or writes itself.

const (
	smallLimit  = 4 << 20  // in bytes, of a file that the Store uses
	othersLimit = 64 << 10 // in bytes, of any other file
	othersCount = 64
	// forgetAfter is how long the copy of another program's file is kept after that was deleted.
	// The deletion of the whole directory may have just begun.
	forgetAfter = time.Minute
	myidName    = "myid"
)

// A smallFile is the copy of a file.
type smallFile struct {
	data    []byte
	mode    fs.FileMode
	changed time.Time // of the file when it was copied
	used    bool      // the Store has read or written it, so only the Store may replace the copy
	needed  bool      // a restart needs it
	missed  time.Time // since when it is missing; zero if it is not
}

// worthCopying reports whether a file of that name belongs into a rescued directory. Snapshots, logs
// and the files that describe them do not, nor do those of the running process.
func worthCopying(name string) bool {
	for _, prefix := range []string{snapshotPrefix, logPrefix, partialPrefix, "zkctl.events", "zkctl.log"} {
		if strings.HasPrefix(name, prefix) {
			return false
		}
	}
	return !slices.Contains([]string{".tmp", ".lock", ".pid", ".log", ".gz", ".out"}, filepath.Ext(name)) &&
		!slices.Contains([]string{reachedName, intentName, RejoiningName, updatingName, "initialize"}, name)
}

// smallDirs returns the directories with small files.
func (w *watcher) smallDirs() []string {
	dirs := []string{w.dirs[0].path}
	for _, d := range w.dirs {
		dirs = append(dirs, filepath.Dir(d.path))
	}
	return dirs
}

func (w *watcher) isSmall(path string) bool {
	return slices.Contains(w.smallDirs(), filepath.Dir(path)) && worthCopying(filepath.Base(path))
}

// neededSmall returns the paths of the small files that a restart needs. w.mu is locked.
func (w *watcher) neededSmall() (paths []string) {
	for path, f := range w.small {
		if f.needed {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

func readSmall(path string, limit int64) (smallFile, error) {
	info, err := os.Stat(path)
	if err != nil {
		return smallFile{}, err
	}
	data, err := disk.ReadFile(disk.OS{}, path, limit)
	return smallFile{data: data, mode: info.Mode().Perm(), changed: info.ModTime()}, err
}

// use keeps the copy of a file that the Store has read or written. A server does not need myid until
// its next start, at which anybody can write it again.
func (w *watcher) use(path string, f smallFile) {
	name := filepath.Base(path)
	f.used, f.needed = true, len(f.data) > 0 && name != OriginCopyName && name != IncarnationsName && name != myidName
	w.mu.Lock()
	defer w.mu.Unlock()
	w.small[path] = f
}

// copySmall updates the copies of the files that the Store does not use itself. Errors only mean
// that a copy is older.
func (w *watcher) copySmall() {
	found := map[string]bool{}
	for _, dir := range w.smallDirs() {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return
		}
		for _, e := range entries {
			// worthCopying also judges what an earlier release sends, which does not know the token.
			if path := filepath.Join(dir, e.Name()); !e.IsDir() && worthCopying(e.Name()) && e.Name() != "zkctl.token" {
				found[path] = true
				w.copyOther(path)
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for path, f := range w.small {
		switch {
		case f.used || filepath.Base(path) == myidName:
		case found[path]:
			f.missed = time.Time{}
			w.small[path] = f
		case f.missed.IsZero():
			f.missed = time.Now()
			w.small[path] = f
		case time.Since(f.missed) > forgetAfter:
			delete(w.small, path)
		}
	}
}

func (w *watcher) copyOther(path string) {
	w.mu.Lock()
	have, known := w.small[path]
	version, full := w.version, len(w.small) >= othersCount
	w.mu.Unlock()
	isID := filepath.Base(path) == myidName
	if have.used || known && isID || !known && full && !isID { // this process keeps the id with which it started
		return
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > othersLimit || info.ModTime().Equal(have.changed) && info.Size() == int64(len(have.data)) {
		return
	}
	f, err := readSmall(path, othersLimit)
	if err != nil || w.checkDirs() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.version == version && !w.small[path].used {
		w.small[path] = f
	}
}

// smallUnchanged reports whether the needed small files have the contents of their copies.
func (w *watcher) smallUnchanged() bool {
	for path, f := range w.copies() {
		if now, err := readSmall(path, smallLimit); f.needed && (err != nil || !bytes.Equal(now.data, f.data)) {
			return false
		}
	}
	return true
}

func (w *watcher) copies() map[string]smallFile {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.small)
}

// guardedFS is the file system of a watched Store. It changes nothing in directories that have taken
// the place of the Store's, and it tells the watcher about small files.
type guardedFS struct {
	disk.FS
	w *watcher
}

// OpenFile implements [disk.FS].
func (f guardedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if flag != os.O_RDONLY {
		if err := f.w.checkDirs(); err != nil {
			return nil, err
		}
	} else if f.w.isSmall(name) {
		f.w.mu.Lock()
		used := f.w.small[name].used
		f.w.mu.Unlock()
		if small, err := readSmall(name, smallLimit); !used && err == nil {
			f.w.use(name, small)
		}
	}
	return f.FS.OpenFile(name, flag, perm)
}

// Rename implements [disk.FS]. Small files are written under another name, and then renamed.
func (f guardedFS) Rename(from, to string) error {
	if err := f.w.checkDirs(); err != nil {
		return err
	}
	if !f.w.isSmall(to) {
		return f.remove(from, func() error { return f.FS.Rename(from, to) })
	}
	small, err := readSmall(from, smallLimit)
	if err == nil {
		err = f.remove(from, func() error { return f.FS.Rename(from, to) })
	}
	if err == nil {
		f.w.use(to, small)
	}
	return err
}

// Remove implements [disk.FS].
func (f guardedFS) Remove(name string) error {
	if err := f.w.checkDirs(); err != nil {
		return err
	}
	return f.remove(name, func() error { return f.FS.Remove(name) })
}

// remove calls do, which removes a file on purpose. The copy stays if that fails.
func (f guardedFS) remove(name string, do func() error) error {
	w := f.w
	w.mu.Lock()
	small, known := w.small[name]
	if known {
		w.version++
		w.small[name] = smallFile{data: small.data, mode: small.mode, used: true}
	}
	w.mu.Unlock()
	err := do()
	w.mu.Lock()
	defer w.mu.Unlock()
	if known && err == nil {
		w.version++
		delete(w.small, name)
	}
	return err
}

// Link implements [disk.FS].
func (f guardedFS) Link(name, second string) error {
	if err := f.w.checkDirs(); err != nil {
		return err
	}
	return f.FS.Link(name, second)
}

// MkdirAll implements [disk.FS].
func (f guardedFS) MkdirAll(name string, perm fs.FileMode) error {
	if err := f.w.checkDirs(); err != nil {
		return err
	}
	return f.FS.MkdirAll(name, perm)
}
