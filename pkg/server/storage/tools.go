package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// LockName is the file in a data directory that a running server of this package locks.
const LockName = lockName

// IntentName is the file in a version-2 directory that exists during a truncation or an
// installation.
const IntentName = intentName

// Follows reports whether next can directly follow last in a history: it is the next zxid of the
// same epoch, or the first one of a later epoch.
func Follows(last, next int64) bool { return logwalk.Follows(last, next) }

// CheckTorn checks whether damage that Next found in the newest log file of a directory is a torn
// tail, which [Store.Recover] cuts. It returns "" if it is, and otherwise the reason why not.
func (l *LogReader) CheckTorn(d *DamageError) (whyNot string, err error) {
	if l.examined {
		return l.notTorn, nil
	}
	return tornOrLost(l, d)
}

// CheckEnd checks whether a file that ends cleanly had more records. It returns "" if it had not, and
// otherwise how that is known. Call it after Next has returned io.EOF. A file to which a server has
// appended since then counts as complete.
func (l *LogReader) CheckEnd() (lost string, err error) {
	if lost, err = l.lostEnd(); lost == "" || l.shared == nil {
		return lost, err
	}
	again, err := l.refreshed() // a server that closes the file removes the marks
	if err != nil {
		return "", err
	}
	return again.lostEnd()
}

func (l *LogReader) lostEnd() (lost string, err error) {
	m, missing, err := l.lastMark()
	switch {
	case err != nil, m.from <= l.off && !missing:
		return "", err
	case missing:
		lost = "the mark that follows the synced records is missing"
	default:
		lost = fmt.Sprintf("it was synced up to offset %d", m.from)
	}
	var next [recordHead]byte
	if n, _ := l.file.ReadAt(next[:], l.off); !zero(next[:n]) {
		return "", nil
	}
	return lost, nil
}

// ApacheWrote reports whether the epochs in a version-2 directory are from an Apache server. Such a
// server may have truncated the log directly after a record.
func ApacheWrote(fsys disk.FS, dir string) bool {
	return (&Store{fs: fsys, snapDir: dir}).apacheWrote()
}

// CopyLog copies the records of log file src up to and including zxid to a new file dst, durably.
// It returns the length of dst. If src has no such record, it returns 0 and creates no file. It
// ignores damage after zxid; damage before it is an error that wraps [ErrCorrupt].
func CopyLog(fsys disk.FS, src, dst string, zxid int64) (size int64, err error) {
	l, err := openLog(fsys, src)
	if err != nil {
		return 0, err
	}
	defer l.Close()
	end := int64(0)
	for l.last < zxid {
		at, err := l.skip()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, err
		}
		if at <= zxid {
			end = l.off
		}
	}
	if end == 0 {
		return 0, nil
	}
	f, err := fsys.OpenFile(dst, os.O_RDWR|os.O_CREATE|os.O_EXCL, disk.DataMode)
	if err != nil {
		return 0, fmt.Errorf("copy log: %w", err)
	}
	err = errors.Join(l.copyTo(f, end), f.Close())
	if err != nil {
		return 0, fmt.Errorf("copy log %s to %s: %w", src, dst, err)
	}
	return end, nil
}

// copyTo writes the first end bytes of the file, with a matching mark.
func (l *LogReader) copyTo(f disk.File, end int64) error {
	if _, err := io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(l.file, 0, end)); err != nil {
		return err
	}
	if l.mark.valid() {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], mark{from: end}.encode())
		if _, err := f.WriteAt(b[:], markAt); err != nil {
			return err
		}
	}
	return f.Sync()
}

// WriteSnapshotFile writes a snapshot to a file that no Store owns. Like [Store.WriteSnapshot] it
// writes a temporary file first, so the path has either the complete snapshot or its former
// contents. Use a name from SnapshotFileName. The file is private.
func WriteSnapshotFile(path string, snap Snapshotter, digest *uint64, c Compression) (size int64, err error) {
	fsys := disk.OS{}
	aside := filepath.Join(filepath.Dir(path), partialPrefix+filepath.Base(path))
	f, err := createDump(aside)
	if err == nil {
		size, err = writeSnapshotTo(f, snap, digest, c, pacer{check: func() error { return nil }, syncs: func() int64 { return 0 }})
	}
	if err == nil {
		err = fsys.Rename(aside, path)
	}
	if err != nil {
		_ = fsys.Remove(aside) // the first error is returned
		return 0, fmt.Errorf("write snapshot %s: %w", path, err)
	}
	return size, fsys.SyncDir(filepath.Dir(path))
}

// createDump creates a file that only this user can read, or in a data directory only its server. What has the name
// already may belong to somebody else, so it is never written to.
func createDump(path string) (disk.File, error) {
	_ = os.Remove(path) // if it stays, the creation fails
	return disk.CreateDump(path, ofServer(filepath.Dir(path)))
}

// ofServer reports whether a directory is a version-2, or the data directory with one.
func ofServer(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&os.ModeSticky != 0 { // everybody can put a version-2 into /tmp
		return false
	}
	_, missing := os.Stat(filepath.Join(dir, VersionDir))
	beside, _ := os.Stat(dir + "/../" + VersionDir) // dir may be "." or a link
	return missing == nil || filepath.Base(dir) == VersionDir || beside != nil && os.SameFile(info, beside)
}

// SnapshotFileName returns the name of a snapshot with that compression.
func SnapshotFileName(zxid int64, c Compression) string { return SnapshotName(zxid) + c.suffix() }
