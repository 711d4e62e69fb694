package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// archiver moves the files that a change of the history replaces to the directory that the intent
// names (see [replaced.Name]), in dataDir and in dataLogDir. It also adds hard links to the
// snapshot and the logs that lead up to the change and stay in use. So the directory has a complete
// history, whatever a purge removes later.
//
// All its steps can be repeated after an interruption at any point. If the disk is full, it deletes
// files instead and logs which, because the server has to follow its leader.
type archiver struct {
	s        *Store
	in       intent
	begun    bool
	resumed  bool     // after an interruption
	mustKeep bool     // fail rather than delete files
	disabled bool     // the directory could not be created
	files    int      // number of files that were moved or written there
	deleted  []string // files that were deleted instead
	errs     []error
	dirty    bool // the directories have names that are not synced
	info     ReplacedInfo
}

// CanSkipArchive reports whether an error allows the server to continue without keeping replaced
// files: the disk or a quota is full, or dataDir belongs to another user.
func CanSkipArchive(err error) bool {
	return slices.ContainsFunc([]error{syscall.ENOSPC, syscall.EDQUOT, syscall.EACCES, syscall.EPERM}, func(e error) bool { return errors.Is(err, e) })
}

// CanSkipLink reports whether an error allows the server to continue without a hard link: that of
// [CanSkipArchive], or the file system does not support links, or not between these directories.
func CanSkipLink(err error) bool {
	return CanSkipArchive(err) || slices.ContainsFunc([]error{syscall.EXDEV, syscall.EMLINK, syscall.ENOTSUP, syscall.ENOSYS}, func(e error) bool { return errors.Is(err, e) })
}

// newReplacedName returns the name of a directory that does not exist yet.
func (s *Store) newReplacedName() (string, error) {
	for now := time.Now(); ; now = now.Add(time.Millisecond) {
		name, taken := replaced.Name(replaced.ByServer, now), false
		for _, dir := range s.dirs() {
			_, err := s.fs.Stat(replacedDir(dir, name))
			if err != nil && !notExist(err) {
				return "", err
			}
			taken = taken || err == nil
		}
		if !taken {
			return name, nil
		}
	}
}

// replacedDir returns the directory of that name for the files of a version-2 directory.
func replacedDir(version, name string) string { return filepath.Join(filepath.Dir(version), name) }

// begin creates the directories, each with its description, and the links to earlier files.
func (k *archiver) begin() error {
	if k.begun || k.in.to == "" {
		return nil
	}
	k.begun = true
	if err := k.describe(); err != nil || k.disabled {
		return err
	}
	if k.in.from != "" {
		return nil // a restore moves all files and needs no links
	}
	if _, err := k.s.fs.Stat(filepath.Join(k.s.snapDir, OriginName)); err == nil {
		if err := k.link(filepath.Join(k.s.snapDir, OriginName)); err != nil {
			return err
		}
	} else if !notExist(err) {
		return err
	}
	if k.in.verb == verbTruncate || k.in.keep != 0 {
		return k.linkBase()
	}
	return nil
}

// describe creates the directories, each with its description.
func (k *archiver) describe() error {
	k.dirty = true
	k.info = k.s.replacedInfo(k.in)
	for _, dir := range k.s.dirs() {
		aside := replacedDir(dir, k.in.to)
		if err := k.s.fs.MkdirAll(aside, 0o755); CanSkipArchive(err) && !k.mustKeep {
			k.disabled, k.dirty, k.errs = true, false, []error{err}
			return nil
		} else if err != nil {
			return err
		}
		if _, found, err := ReadReplacedInfo(k.s.fs, aside); found && err == nil {
			continue // it was written before an interruption
		}
		if err := WriteReplacedInfo(k.s.fs, aside, k.info); CanSkipArchive(err) {
			k.s.log.Warn("could not write the description of the data that is set aside", "dir", aside, "err", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// dropUnused removes the directories of an installation that did not take place, unless they have a snapshot or a log.
func (k *archiver) dropUnused() error {
	if k.in.to == "" {
		return nil
	}
	var paths []string
	for _, dir := range k.s.dirs() {
		aside := replacedDir(dir, k.in.to)
		infos, err := k.s.fs.ReadDir(aside)
		if err != nil && !notExist(err) {
			return err
		}
		for _, in := range infos {
			if kind, _ := ParseName(in.Name); kind != KindOther {
				return nil
			}
			paths = append(paths, filepath.Join(aside, in.Name))
		}
		paths = append(paths, aside)
	}
	for _, path := range paths {
		if err := k.s.fs.Remove(path); err != nil && !notExist(err) {
			return err
		}
	}
	for _, dir := range k.s.dirs() {
		if err := k.s.fs.SyncDir(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// replacedInfo describes the data that an intent replaces.
func (s *Store) replacedInfo(in intent) ReplacedInfo {
	a := ReplacedInfo{Why: in.reason(), Last: in.last, After: in.kept()}
	a.Epochs.Accepted, _ = ReadEpoch(s.fs, filepath.Join(s.snapDir, acceptedName))
	a.Epochs.Current, _ = ReadEpoch(s.fs, filepath.Join(s.snapDir, currentName))
	return a
}

// linkBase links the files that lead up to the point where the history is cut.
func (k *archiver) linkBase() error {
	snaps, logs, err := k.s.list()
	if err != nil {
		return err
	}
	base := k.in.base
	if base == nil { // after an interruption, or for an installation
		base = k.s.newestValid(snaps, k.in.kept())
	}
	if base.Name != "" {
		if err := k.link(filepath.Join(k.s.snapDir, base.Name)); err != nil {
			return err
		}
	}
	for _, f := range filesFrom(logs, base.Zxid) {
		if f.Zxid > k.in.kept() {
			break
		}
		if err := k.link(filepath.Join(k.s.logDir, f.Name)); err != nil {
			return err
		}
	}
	return nil
}

// linkSnapshots links the snapshots that the new one replaces because they have the same zxid.
func (k *archiver) linkSnapshots() error {
	snaps, _, err := k.s.list()
	if err != nil {
		return err
	}
	for _, f := range snaps {
		if f.Zxid == k.in.zxid {
			if err := k.link(filepath.Join(k.s.snapDir, f.Name)); err != nil {
				return err
			}
		}
	}
	return k.sync()
}

func (k *archiver) link(path string) error {
	if err := k.begin(); err != nil || k.disabled || k.in.to == "" {
		return err
	}
	err := k.s.fs.Link(path, k.target(path))
	switch {
	case err == nil:
		k.dirty = true
	case errors.Is(err, os.ErrExist): // it was linked before an interruption
	case !CanSkipLink(err):
		return err
	default:
		k.s.log.Warn("could not link a file to the data that is set aside; restoring that data needs the file",
			"file", path, "err", err)
	}
	return nil
}

func (k *archiver) target(path string) string {
	return filepath.Join(replacedDir(filepath.Dir(path), k.in.to), filepath.Base(path))
}

// move sets a whole file aside.
func (k *archiver) move(path string) error {
	if err := k.begin(); err != nil {
		return err
	}
	if k.in.to == "" {
		return k.s.fs.Remove(path)
	}
	if !k.disabled {
		err := Move(k.s.fs, path, k.target(path))
		if err == nil {
			k.files++
			k.dirty = true
			return nil
		}
		if !CanSkipArchive(err) || k.mustKeep {
			return err
		}
		k.errs = append(k.errs, err)
	}
	k.deleted = append(k.deleted, filepath.Base(path))
	return k.s.fs.Remove(path)
}

// saveCut saves the records of a log after an offset durably, before they are cut; zxid is the
// first of them. done is true if it has already shortened the log.
func (k *archiver) saveCut(l *LogReader, from, zxid int64) (done bool, err error) {
	if err := k.begin(); err != nil {
		return false, err
	}
	shared, err := k.hasOtherLinks(l.path)
	if err == nil && shared {
		if err = k.sync(); err == nil {
			done, err = k.replaceLog(l.path, k.in.kept())
		}
	}
	if done || err != nil {
		return done, err
	}
	if err := k.saveTail(l, from, zxid); err != nil {
		return false, err
	}
	return false, k.sync()
}

// saveTail copies the records of a log after an offset to a log file of their own, which begins
// with zxid. The reader is at that offset or one record further.
func (k *archiver) saveTail(l *LogReader, from, zxid int64) error {
	var err error
	for err == nil {
		_, err = l.skip()
	}
	to := l.off
	if errors.Is(err, ErrCorrupt) {
		to = l.size // include the damaged part: there may be records after it
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	name := LogName(zxid)
	if !k.disabled {
		path := filepath.Join(replacedDir(k.s.logDir, k.in.to), name)
		err := writePart(k.s.fs, path, l, from, to)
		if err == nil {
			k.files++
			k.dirty = true
			return nil
		}
		if !CanSkipArchive(err) {
			return err
		}
		_ = k.s.fs.Remove(path) // an incomplete copy is useless, and needs space
		k.errs = append(k.errs, err)
	}
	k.deleted = append(k.deleted, name)
	return nil
}

// writePart writes a log file with the records between two offsets of another one.
func writePart(fsys disk.FS, path string, l *LogReader, from, to int64) error {
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.DataMode)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(logHeader(mark{from: logHeaderSize + l.off - from}), 0)
	if err == nil {
		_, err = io.Copy(io.NewOffsetWriter(f, logHeaderSize), io.NewSectionReader(l.file, from, to-from))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// hasOtherLinks reports whether both this directory and an older one may have a link to a log. The
// log must then not be shortened in place.
func (k *archiver) hasOtherLinks(path string) (bool, error) {
	home := filepath.Dir(filepath.Dir(path))
	infos, err := k.s.fs.ReadDir(home)
	if err != nil {
		return false, err
	}
	here, elsewhere := false, false
	for _, in := range infos {
		if _, _, ok := replaced.Parse(in.Name); !ok || !in.Dir {
			continue
		}
		_, err := k.s.fs.Stat(filepath.Join(home, in.Name, filepath.Base(path)))
		if err != nil && !notExist(err) {
			return false, err
		}
		here = here || err == nil && in.Name == k.in.to
		elsewhere = elsewhere || err == nil && in.Name != k.in.to
	}
	return here && elsewhere, nil
}

// replaceLog replaces a log, whose other links stay, by a new file with the records up to zxid.
// done is false if the disk is full.
func (k *archiver) replaceLog(path string, zxid int64) (done bool, err error) {
	part := filepath.Join(filepath.Dir(path), partialPrefix+filepath.Base(path))
	if err := k.s.fs.Remove(part); err != nil && !notExist(err) { // from an earlier attempt
		return false, err
	}
	size, err := CopyLog(k.s.fs, path, part, zxid)
	switch {
	case CanSkipArchive(err):
		_ = k.s.fs.Remove(part) // the disk is full already
		return false, nil
	case err != nil:
		return false, err
	case size == 0:
		return true, k.s.fs.Remove(path)
	}
	k.files++
	return true, k.s.fs.Rename(part, path)
}

// sync makes the names in the directories durable.
func (k *archiver) sync() error {
	if !k.dirty {
		return nil
	}
	for _, dir := range k.s.dirs() {
		if err := k.s.fs.SyncDir(replacedDir(dir, k.in.to)); err != nil {
			return err
		}
	}
	k.dirty = false
	return nil
}

// logResult logs what was set aside and what was deleted.
func (k *archiver) logResult() {
	if !k.begun {
		return
	}
	a := k.info
	args := []any{"why", a.Why, "after", fmt.Sprintf("0x%x", a.After), "last", fmt.Sprintf("0x%x", a.Last)}
	if epochOf(a.After) == epochOf(a.Last) { // otherwise only the log has their number
		args = append(args, "transactions", max(a.Last-a.After, 0))
	}
	if k.files > 0 {
		k.s.log.Info("set the replaced history aside; zkctl server replaced lists it and brings it back",
			append(args, "files", k.files, "dir", replacedDir(k.s.logDir, k.in.to))...)
	}
	if len(k.deleted) > 0 {
		k.s.log.Error("deleted what was replaced, since it could not be set aside", append(args, "files", k.deleted, "err", errors.Join(k.errs...))...)
	}
}

// Move moves a file to another directory, which may be on another file system. The new name is
// durable after a sync of either directory. A partial copy from an earlier attempt is overwritten.
func Move(fsys disk.FS, from, to string) error {
	err := fsys.Rename(from, to)
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if err := copyFile(fsys, from, to); err != nil {
		return err
	}
	if err := fsys.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	return fsys.Remove(from)
}

func copyFile(fsys disk.FS, from, to string) error {
	src, err := fsys.OpenFile(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer src.Close()
	size, err := src.Size()
	if err != nil {
		return err
	}
	dst, err := fsys.OpenFile(to, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.DataMode)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(dst, 0), io.NewSectionReader(src, 0, size))
	if err == nil {
		err = dst.Sync()
	}
	if err = errors.Join(err, dst.Close()); err != nil {
		_ = fsys.Remove(to) // the first error is returned
	}
	return err
}
