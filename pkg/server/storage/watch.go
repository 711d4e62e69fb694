package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// Writes to an open file succeed after the file was deleted or its disk was unmounted. This file
// detects that: it checks that the configured paths still lead to the files that a restart needs.

// A GoneError means that a restart would not find a file or directory that this server needs.
type GoneError struct {
	Path string
	What string // what happened to it, such as "was deleted or moved"
	// OtherDisk is true if a data directory's path now leads to another file system.
	OtherDisk bool
}

func (e *GoneError) Error() string { return e.Path + " " + e.What }

const (
	wasDeleted  = "was deleted or moved"
	wasReplaced = "was replaced"
	wasCut      = "has lost its contents"
	onOtherDisk = "is no longer on its file system, which was unmounted or is hidden by a mount"
)

// isGone reports whether an error means that a path leads nowhere. Other errors, such as a lack of
// file descriptors, say nothing about the file.
func isGone(err error) bool {
	return notExist(err) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

// A watcher knows the files that a restart needs. A nil *watcher watches nothing.
type watcher struct {
	dirs    []watchedDir
	start   time.Time
	checked atomic.Int64 // start of the last successful check, in nanoseconds after start
	durable atomic.Int64 // the last zxid that was synced

	mu      sync.Mutex
	version int // incremented when a file is no longer needed
	needs   needs
	small   map[string]smallFile // by path
}

// needs are the snapshot and the logs from which a restart would build the tree.
type needs struct {
	known    bool         // false during a recovery, a truncation or an installation
	snapshot SnapshotInfo // without a path if there is none
	logs     []NamedFile  // never modified in place
	open     *openFile    // the log that is being written; may be nil
}

// openFile is a log file, and its identity.
type openFile struct {
	path string
	file disk.File
	info fs.FileInfo
}

// A watchedDir is a version-2 directory. It is kept open, so that no other one gets its inode.
type watchedDir struct {
	path   string
	file   *os.File
	device uint64
}

func newWatcher(dirs []string) (*watcher, error) {
	w := &watcher{start: time.Now(), small: map[string]smallFile{}}
	for _, dir := range dirs {
		f, err := os.Open(dir)
		if err != nil {
			w.close()
			return nil, fmt.Errorf("%w: %w", ErrLayout, err)
		}
		w.dirs = append(w.dirs, watchedDir{dir, f, deviceOf(dir)})
	}
	return w, nil
}

func (w *watcher) close() {
	if w == nil {
		return
	}
	for _, d := range w.dirs {
		_ = d.file.Close() // nothing was written to it
	}
}

// deviceOf returns the file system in which a directory is or would be created; 0 if unknown.
func deviceOf(dir string) uint64 {
	for {
		var st syscall.Stat_t
		err := syscall.Stat(dir, &st)
		if err == nil {
			return uint64(st.Dev)
		}
		if !isGone(err) || dir == filepath.Dir(dir) {
			return 0
		}
		dir = filepath.Dir(dir)
	}
}

// onOtherDevice reports whether dir is known to be in another file system than before.
func onOtherDevice(dir string, before uint64) bool {
	now := deviceOf(dir)
	return now != 0 && before != 0 && now != before
}

// checkDirs returns a [GoneError] unless the paths lead to the directories that were opened.
func (w *watcher) checkDirs() error {
	var first error
	for _, d := range w.dirs {
		gone := d.check()
		switch {
		case gone == nil:
		case gone.OtherDisk: // it needs another remedy
			return gone
		case first == nil:
			first = gone
		}
	}
	return first
}

func (d watchedDir) check() *GoneError {
	now, err := os.Stat(d.path)
	if err == nil {
		if held, err := d.file.Stat(); err != nil && !isGone(err) || err == nil && os.SameFile(now, held) {
			return nil
		}
	} else if !isGone(err) {
		return nil
	}
	home := filepath.Dir(d.path)
	_, homeErr := os.Stat(home)
	switch {
	case onOtherDevice(d.path, d.device):
		return &GoneError{Path: home, What: onOtherDisk, OtherDisk: true}
	case homeErr != nil:
		return &GoneError{Path: home, What: wasDeleted}
	case err != nil:
		return &GoneError{Path: d.path, What: wasDeleted}
	}
	return &GoneError{Path: d.path, What: wasReplaced}
}

// update changes what is needed.
func (w *watcher) update(change func(*needs)) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.version++
	change(&w.needs)
	if at := w.needs.snapshot; at.Path != "" {
		w.needs.logs = filesFrom(w.needs.logs, at.Zxid)
	}
}

// suspend is called before the Store removes or changes snapshots and logs.
func (w *watcher) suspend() { w.update(func(n *needs) { *n = needs{} }) }

// watchHistory starts to watch the newest snapshot and the logs after it.
func (s *Store) watchHistory(snapshot SnapshotInfo) error {
	if s.watch == nil {
		return nil
	}
	_, logs, err := s.list()
	if err != nil {
		return s.fail(err)
	}
	s.watch.synced(s.last)
	s.watch.update(func(n *needs) { *n = needs{known: true, snapshot: snapshot, logs: logs} })
	s.watch.copySmall()
	return nil
}

func (w *watcher) synced(zxid int64) {
	if w != nil {
		w.durable.Store(zxid)
	}
}

// snapshotWritten replaces the needed snapshot by a newer one.
func (w *watcher) snapshotWritten(info SnapshotInfo) {
	w.update(func(n *needs) {
		if info.Zxid >= n.snapshot.Zxid {
			n.snapshot = info
		}
	})
}

// logBegun adds the log file that starts with zxid.
func (w *watcher) logBegun(g *segment, zxid int64) error {
	if w == nil {
		return nil
	}
	info, err := os.Stat(g.path)
	if err != nil {
		return err
	}
	w.update(func(n *needs) {
		n.logs = append(slices.Clip(n.logs), NamedFile{Name: LogName(zxid), Zxid: zxid, Size: logHeaderSize})
		n.open = &openFile{g.path, g.file, info}
	})
	return nil
}

// logEnds is called before the log file is closed. It checks the file, because only its name is
// known afterwards.
func (w *watcher) logEnds() error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	open := w.needs.open
	w.mu.Unlock()
	if err := open.check(); err != nil {
		return err
	}
	w.update(func(n *needs) { n.open = nil })
	return nil
}

// Check returns a [GoneError] if a restart would not find all that the Store has written. It needs
// Options.CheckEvery, and may be called from any goroutine. It usually takes a few calls of stat.
func (s *Store) Check() error {
	w := s.watch
	if w == nil {
		return nil
	}
	began := time.Since(w.start)
	for {
		if err := w.checkDirs(); err != nil {
			return err
		}
		w.mu.Lock()
		version, n, small := w.version, w.needs, w.neededSmall()
		w.mu.Unlock()
		err := s.checkFiles(n, small)
		if err == nil {
			w.checked.Store(int64(began))
			w.copySmall()
			return nil
		}
		w.mu.Lock()
		changed := w.version != version
		w.mu.Unlock()
		if !changed {
			return err
		}
	}
}

// checkIfDue calls Check if the last one began more than Options.CheckEvery ago. Sync calls it, so
// that acknowledgements end in time even if no other goroutine gets to check.
func (s *Store) checkIfDue() error {
	w := s.watch
	if w == nil || time.Since(w.start)-time.Duration(w.checked.Load()) < s.o.CheckEvery {
		return nil
	}
	if err := s.Check(); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) checkFiles(n needs, small []string) error {
	if err := n.open.check(); err != nil {
		return err
	}
	for _, path := range small {
		if err := checkSize(path, 1); err != nil {
			return err
		}
	}
	if !n.known {
		return nil
	}
	err := s.checkHistory(n)
	if err == nil {
		return nil
	}
	// Another snapshot may do as well: an older one with its logs, or one that a tool has written.
	other, ok := s.otherSnapshot(n.snapshot)
	if !ok {
		return err
	}
	was := n.snapshot.Path
	if n.snapshot = other; s.checkHistory(n) != nil {
		return err
	}
	_, logs, listErr := s.list()
	s.watch.update(func(now *needs) {
		if !now.known || now.snapshot.Path != was || listErr != nil {
			return
		}
		older := slices.DeleteFunc(logs, func(f NamedFile) bool { return len(now.logs) == 0 || f.Zxid >= now.logs[0].Zxid })
		now.snapshot, now.logs = other, append(older, now.logs...)
	})
	s.log.Warn("a snapshot or log is gone; the remaining files have all data", "err", err, "snapshot", other.Path)
	return nil
}

// checkHistory checks that the snapshot and the logs after it exist.
func (s *Store) checkHistory(n needs) error {
	if n.snapshot.Path != "" {
		if err := checkSize(n.snapshot.Path, n.snapshot.Size); err != nil {
			return err
		}
		n.logs = filesFrom(n.logs, n.snapshot.Zxid)
	}
	for _, f := range n.logs {
		if err := checkSize(filepath.Join(s.logDir, f.Name), min(f.Size, logHeaderSize)); err != nil {
			return err
		}
	}
	return nil
}

func checkSize(path string, least int64) error {
	info, err := os.Stat(path)
	switch {
	case isGone(err):
		return &GoneError{Path: path, What: wasDeleted}
	case err == nil && info.Size() < least:
		return &GoneError{Path: path, What: wasCut}
	}
	return nil
}

// check checks that the path leads to the open file, and that nobody has emptied it. Its size does
// not show that, because the next write makes it as long as before.
func (o *openFile) check() error {
	if o == nil {
		return nil
	}
	info, err := os.Stat(o.path)
	switch {
	case isGone(err):
		return &GoneError{Path: o.path, What: wasDeleted}
	case err == nil && !os.SameFile(info, o.info):
		return &GoneError{Path: o.path, What: wasReplaced}
	}
	var magic [4]byte
	_, err = o.file.ReadAt(magic[:], 0)
	if errors.Is(err, io.EOF) || err == nil && !bytes.HasPrefix(logHeader(mark{}), magic[:]) {
		return &GoneError{Path: o.path, What: wasCut}
	}
	return nil
}

// otherSnapshot returns the newest valid snapshot, if it is newer than the given one, or if the logs
// lead from it to the given one.
func (s *Store) otherSnapshot(than SnapshotInfo) (SnapshotInfo, bool) {
	snaps, logs, err := s.list()
	if err != nil {
		return SnapshotInfo{}, false
	}
	f := s.newestValid(snaps, math.MaxInt64)
	path := filepath.Join(s.snapDir, f.Name)
	if f.Name == "" || f.Zxid < than.Zxid && !s.leadsTo(f.Zxid, logs, than.Zxid) {
		return SnapshotInfo{}, false
	}
	return SnapshotInfo{Path: path, Zxid: f.Zxid, Size: f.Size}, true
}

// leadsTo reports whether the logs have all transactions after from, up to and including to.
func (s *Store) leadsTo(from int64, logs []NamedFile, to int64) bool {
	r, _, err := s.readReached()
	if err != nil {
		return false
	}
	for _, a := range r.epochStarts { // the zxids alone do not show a gap before an epoch
		if from < a.last && a.last < to {
			if s.checkLog(from, logs, a.last) != nil {
				return false
			}
			from = a.last
		}
	}
	return s.checkLog(from, logs, to) == nil
}

// Intact reports whether a restart would find everything that the Store has made durable. Unlike
// [Store.Check] it reads the files. Call it only while nothing is written.
func (s *Store) Intact() bool {
	w := s.watch
	if w == nil || s.Check() != nil {
		return false
	}
	w.mu.Lock()
	n := w.needs
	w.mu.Unlock()
	_, logs, err := s.list()
	if err != nil || !n.known || !w.smallUnchanged() || verifySnapshot(s.fs, n.snapshot.Path) != nil {
		return false
	}
	last := w.durable.Load()
	return last <= n.snapshot.Zxid || s.leadsTo(n.snapshot.Zxid, logs, last)
}
