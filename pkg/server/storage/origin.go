package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// OriginName is the file in a version-2 directory that describes where the history comes from: see
// [Origin].
const OriginName = "zkctl.origin"

// OriginCopyName is a copy of the file OriginName. If that file were lost, this server could not
// join the other ones with the same history.
const OriginCopyName = "zkctl.origin.copy"

const originLimit = 4 << 20 // in bytes; the file has two member lists

// Origin describes where the history of an ensemble's member comes from.
type Origin struct {
	// Database is the number of the history, and Proposed its proposed next number: see zab.Origin.
	// 0 means unknown.
	Database, Proposed uint64
	// Alone is true if this server wrote the history without an ensemble, and has not served in one
	// since.
	Alone bool
	// Served is the member list with which the ensemble served last. ServedNext is the list of a
	// leader that had not served yet. Both have the format in which servers send them to each
	// other; "" means none. See zab.Config.
	Served, ServedNext string
}

// The file has a line for each number and then, if Alone is true, the line "alone". The two lists
// follow, each after a separator that occurs in neither of them.
func (o Origin) String() string {
	text := fmt.Sprintf("database %x\nproposed %x", o.Database, o.Proposed)
	if o.Alone {
		text += "\nalone"
	}
	return text + listSeparator + o.Served + listSeparator + o.ServedNext
}

func parseOrigin(text string) (o Origin, err error) {
	head, lists, _ := strings.Cut(text, listSeparator)
	_, err = fmt.Sscanf(head, "database %x\nproposed %x", &o.Database, &o.Proposed)
	o.Alone = strings.HasSuffix(head, "\nalone")
	o.Served, o.ServedNext, _ = strings.Cut(lists, listSeparator)
	if err != nil || o.String() != text {
		return Origin{}, fmt.Errorf("%w: its contents are %q", ErrCorrupt, text)
	}
	return o, nil
}

// KeepOrigin makes the origin of the history durable. Only the goroutine that writes the log may
// call it.
func (s *Store) KeepOrigin(o Origin) error {
	if err := s.usable(); err != nil {
		return err
	}
	if o == s.origin {
		return nil
	}
	if err := WriteOrigin(s.fs, s.snapDir, o); err != nil {
		return s.fail(err)
	}
	s.origin = o
	return nil
}

// WriteOrigin writes the file OriginName and its copy durably to a version-2 directory that no
// Store uses.
func WriteOrigin(fsys disk.FS, dir string, o Origin) error {
	for _, name := range []string{OriginName, OriginCopyName} {
		if err := writeOriginAs(fsys, dir, name, o); err != nil {
			return err
		}
	}
	return nil
}

func writeOriginAs(fsys disk.FS, dir, name string, o Origin) error {
	path := filepath.Join(dir, name)
	if err := disk.WriteAtomic(fsys, path, addChecksum(name, o.String()), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// readOrigin reads the file into s.origin. If it is lost or damaged, its copy replaces it. Earlier
// releases wrote no copy, and an interruption leaves an older one, so the copy is made again if it
// differs.
func (s *Store) readOrigin() error {
	s.origin = Origin{}
	origin, found, err := s.readOriginAs(OriginName)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	backup, hasCopy, copyErr := s.readOriginAs(OriginCopyName)
	whole := hasCopy && copyErr == nil
	if _, statErr := s.fs.Stat(filepath.Join(s.snapDir, RejoinName)); !found && statErr == nil {
		return nil // an earlier release set the history aside, and knew nothing of the copy
	}
	switch {
	case found && err == nil:
		s.origin = origin
		if !whole || backup != origin {
			s.repairOrigin(OriginCopyName)
		}
		return nil
	case whole:
		s.log.Warn("using the copy of a file that is missing or damaged", "file", filepath.Join(s.snapDir, OriginName))
		s.origin = backup
		s.repairOrigin(OriginName)
		return nil
	case err == nil: // a damaged copy shows that the history had a number
		return copyErr
	}
	return err
}

func (s *Store) readOriginAs(name string) (o Origin, found bool, err error) {
	found, err = s.readChecked(name, originLimit, func(text string) (err error) {
		o, err = parseOrigin(text)
		return err
	})
	return o, found, err
}

// repairOrigin writes one of the two files again. The other one is whole, so an error only means
// that there is still no copy.
func (s *Store) repairOrigin(name string) {
	if err := writeOriginAs(s.fs, s.snapDir, name, s.origin); err != nil {
		s.log.Warn("cannot repair a file", "err", err)
	}
}

// NewDatabase returns a random number for a history. All of them have the same length in the file, so
// that a simulated full disk fills at the same byte each time.
func NewDatabase() uint64 { return rand.Uint64()>>1 | 1<<62 }

// updateOrigin sets Origin.Alone if no other server can have more of the history than this one.
// That is so in two cases: a server that never was in an ensemble starts as a member for the first
// time, or a former member starts standalone. What a former member then writes separates its
// history from that of the others, so the history gets another number. Only members have epochs.
func (s *Store) updateOrigin(r *Recovered) error {
	if r.Rejoin || r.EpochsErr != nil && s.o.Member || r.LastZxid <= 0 || s.origin.Alone {
		return nil
	}
	switch member := r.HasEpochs || s.origin != (Origin{}); {
	case s.o.Member && !member:
		return s.KeepOrigin(Origin{Database: r.Tree.HistoryID(), Alone: true})
	case !s.o.Member && member:
		return s.KeepOrigin(Origin{Database: NewDatabase(), Alone: true})
	}
	return nil
}
