package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// An intent describes a change of several files. It is written durably before the first file is
// changed. The next Recover repeats the whole change after a crash, so the order of its steps does
// not matter:
//
//	truncate <zxid> <limit> <last> <to>   set aside everything after zxid
//	install <zxid> <limit> <last> <to>    the same, and all logs and other snapshots, if the
//	                                      snapshot of that zxid exists and is valid;
//	                                      otherwise do nothing
//	restore <zxid> <limit> <last> <to> <from> [member]   set everything aside, then
//	return <zxid> <limit> <last> <to> <from> [member]    move the files of from to version-2
//
// The limit is the highest zxid at that time. If file names have a higher one, an Apache server has
// used the directory since, and the intent is obsolete. Last is the end of the history, and to is
// the directory for the replaced files (see [replaced.Name]). Both are missing if there was no
// history yet, and in the intents of older releases, which deleted the files.
//
// An installation may keep the committed part of the files. That is not in the line, so that earlier releases can read
// it, but in the description in to, which is written before the snapshot.
type intent struct {
	verb              string
	zxid, limit, last int64
	to, from          string
	member            bool // see Restore

	base *NamedFile // the newest snapshot up to zxid; not part of the file
	keep int64      // an installation keeps the history up to it, or none with 0; not part of the file
	ends []int64    // of the epochs in the snapshot that is installed; not part of the file
}

// kept returns the zxid up to which the former history stays.
func (in intent) kept() int64 {
	if in.verb == verbTruncate {
		return in.zxid
	}
	return in.keep
}

func (in intent) String() string {
	text := fmt.Sprintf("%s 0x%x 0x%x", in.verb, in.zxid, in.limit)
	if in.to != "" {
		text += fmt.Sprintf(" 0x%x %s", in.last, in.to)
	}
	if in.from != "" {
		text += " " + in.from
	}
	if in.member {
		text += " member"
	}
	return text
}

// reason describes for people why the history was replaced.
func (in intent) reason() string {
	switch in.verb {
	case verbTruncate:
		return fmt.Sprintf("the leader had this server go back to 0x%x", in.zxid)
	case verbInstall:
		return fmt.Sprintf("a snapshot of 0x%x took its place", in.zxid)
	}
	return fmt.Sprintf("%s was restored, which ends with 0x%x", in.from, in.zxid)
}

// parseIntent parses the result of String.
func parseIntent(line string) (in intent, err error) {
	fields := strings.Fields(line)
	numbers := []*int64{&in.zxid, &in.limit, &in.last}
	for i, f := range fields {
		switch {
		case i == 0:
			in.verb = f
		case i <= len(numbers):
			var v uint64
			v, err = strconv.ParseUint(f, 0, 64)
			*numbers[i-1] = int64(v)
		case i == 4:
			in.to = f
		case i == 5:
			in.from = f
		case i == 6:
			in.member = true
		}
		if err != nil {
			break
		}
	}
	_, _, to := replaced.Parse(in.to)
	_, _, from := replaced.Parse(in.from)
	known := false
	switch in.verb {
	case verbTruncate, verbInstall:
		known = in.from == "" && !in.member && (to || in.to == "")
	case verbRestore, verbReturn:
		known = to && from
	}
	if !known || err != nil || in.String() != line {
		return intent{}, fmt.Errorf("%w: it does not describe a change of a data directory", ErrCorrupt)
	}
	return in, nil
}

const (
	verbTruncate = "truncate"
	verbInstall  = "install"
	verbRestore  = "restore"
	verbReturn   = "return"
	intentLimit  = 1 << 10 // in bytes
)

func (s *Store) intentPath() string { return filepath.Join(s.snapDir, intentName) }

// beginIntent completes an intent and makes it durable.
func (s *Store) beginIntent(in intent) (intent, error) {
	snaps, logs, err := s.list()
	if err != nil {
		return intent{}, err
	}
	in.last, in.limit = s.last, max(s.last, in.zxid)
	for _, f := range append(snaps, logs...) {
		in.limit = max(in.limit, f.Zxid)
	}
	if in.verb != verbInstall || s.last > 0 { // a new server has no history to set aside
		if in.to, err = s.newReplacedName(); err != nil {
			return intent{}, err
		}
	}
	return in, s.saveIntent(in)
}

func (s *Store) saveIntent(in intent) error {
	if err := disk.WriteAtomic(s.fs, s.intentPath(), addChecksum(intentName, in.String()), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", s.intentPath(), err)
	}
	return nil
}

func (s *Store) readIntent() (in intent, found bool, err error) {
	b, err := disk.ReadFile(s.fs, s.intentPath(), intentLimit)
	if notExist(err) {
		return intent{}, false, nil
	}
	if err != nil {
		return intent{}, false, fmt.Errorf("read intent: %w", err)
	}
	text, _, err := splitChecksum(intentName, b)
	line, single := oneLine(text)
	in, bad := parseIntent(line)
	if err != nil || !single || bad != nil {
		return intent{}, true, fmt.Errorf("%w: %s holds %q; in an ensemble, let this server copy the state from the leader: zkctl server rejoin",
			ErrCorrupt, s.intentPath(), b)
	}
	return in, true, nil
}

// resumeIntent completes an interrupted change.
func (s *Store) resumeIntent() error {
	in, found, err := s.readIntent()
	if err != nil || !found {
		return err
	}
	stale, err := s.stale(in)
	if err != nil {
		return err
	}
	if stale {
		s.log.Warn("ignoring an interrupted change of the data directory, because another server has used the directory since", "change", in.String())
		return s.removeIntent()
	}
	s.log.Info("finishing an interrupted change of the data directory", "change", in.String())
	if in.to == "" { // an older release may have begun it and deleted files
		if in.verb == verbTruncate {
			in.last = in.limit
		}
		if in.to, err = s.newReplacedName(); err == nil {
			err = s.saveIntent(in)
		}
		if err != nil {
			return err
		}
	}
	for _, dir := range s.dirs() {
		about, _, err := ReadReplacedInfo(s.fs, replacedDir(dir, in.to))
		if err != nil && !errors.Is(err, ErrCorrupt) {
			return err
		}
		if in.verb == verbInstall {
			in.keep = max(in.keep, about.After)
		}
	}
	return s.execute(&archiver{s: s, in: in, mustKeep: in.from != "", resumed: true})
}

// stale reports whether another server has used the directory since.
func (s *Store) stale(in intent) (bool, error) {
	snaps, logs, err := s.list()
	if err != nil {
		return false, err
	}
	for _, f := range append(snaps, logs...) {
		if f.Zxid > in.limit {
			return true, nil
		}
	}
	return false, nil
}

// execute carries out the intent and then removes it. It can be repeated after an interruption at
// any point.
func (s *Store) execute(k *archiver) error {
	in := k.in
	if in.from != "" {
		if err := s.restoreFiles(k); err != nil {
			return err
		}
		return s.endIntent(k)
	}
	if in.verb == verbInstall {
		path, _, err := s.findSnapshot(in.zxid)
		if err != nil && path == "" { // some of the replaced files may be gone
			return fmt.Errorf("the snapshot that was being installed cannot be read: %w; let this server copy the state from the leader: zkctl server rejoin", err)
		}
		if path == "" {
			if err := k.dropUnused(); err != nil {
				return err
			}
			return s.removeIntent()
		}
	}
	if k.resumed {
		if err := k.begin(); err != nil { // links may be missing
			return err
		}
	}
	s.keepReached(in.kept())
	s.setEpochEnds(slices.Concat(s.reached.ends, in.ends), in.zxid)
	if err := s.writeReached(in.zxid, 0); err != nil {
		return err
	}
	if err := s.cut(k); err != nil {
		return err
	}
	if m := s.members; m.After > in.zxid { // later transactions belong to the current member list
		m.After = in.zxid
		if err := s.KeepMembers(m); err != nil {
			return err
		}
	}
	return s.endIntent(k)
}

func (s *Store) endIntent(k *archiver) error {
	if err := s.removeIntent(); err != nil {
		return err
	}
	k.logResult()
	return nil
}

func (s *Store) removeIntent() error {
	if err := s.fs.Remove(s.intentPath()); err != nil {
		return err
	}
	return s.fs.SyncDir(s.snapDir)
}
