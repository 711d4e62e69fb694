// Package logwalk decides which snapshot and which logs make up a history, and whether that history is whole.
//
// A server at its start, backups, migrations and the readers of earlier states all go through a [Walk], so none of them
// accepts a gap that another refuses. They read the bytes themselves; this package does no I/O.
package logwalk

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
)

// ErrCorrupt is wrapped by every error about files that are not one history.
var ErrCorrupt = errors.New("corrupt")

// ErrDone ends [Walk.Run] without an error.
var ErrDone = errors.New("the goal is reached")

// Remedy is what to do about files that cannot be trusted.
const Remedy = "restore a backup only if this is a standalone server; in an ensemble, let this server copy the state from the leader: zkctl server rejoin"

// End is the goal of a walk through all transactions.
const End = math.MaxInt64

// A File is a snapshot or a log.
type File struct {
	Path string
	Zxid int64 // in its name
}

// Follows reports whether next can directly follow last in a history: it is the next zxid of the same epoch, or the
// first one of a later epoch.
func Follows(last, next int64) bool { return next == last+1 || next>>32 > last>>32 && int32(next) == 1 }

// IsFirst reports whether a zxid is the first of a database. Release 3.4 has no snapshot before it.
func IsFirst(zxid int64) bool { return zxid == 1 || zxid == 1<<32|1 }

// FirstLog returns the index of the first of n sorted logs that can have a transaction after a zxid.
func FirstLog(n int, zxidOf func(int) int64, after int64) int {
	for i := n - 1; i > 0; i-- {
		if zxidOf(i) <= after+1 {
			return i
		}
	}
	return 0
}

// A Walk leads from a snapshot through the logs. Call Start or From, and then Run.
type Walk struct {
	Logs   []File // sorted
	LogDir string // for messages; "" means that of the logs
	Record Record
	// Goal is the last zxid to take, or End. With the counter 0, it stands for the start of that epoch.
	Goal       int64
	TrustEmpty bool // without a snapshot, the logs may begin anywhere
	WithBase   bool // also read the log that ends with the transaction of the snapshot
	// SkipEmpty ignores logs without records. Apache ZooKeeper may create one before the end of the last is on disk.
	SkipEmpty bool
	Base      File      // without a path if no snapshot was loaded
	Last      int64     // the zxid that was reached
	Begun     bool      // there was a snapshot or a transaction
	Skipped   []Skipped // newest first

	reading File
	filled  int64 // the name of the newest log with records
}

// Skipped is a snapshot that cannot be used.
type Skipped struct {
	File
	Err    error
	logged bool // the logs have its transaction
}

// Start finds the newest snapshot up to the goal that load accepts. It skips those for which the error wraps ErrCorrupt
// or is [Unusable].
func (w *Walk) Start(snapshots []File, load func(File) error) error {
	for _, f := range slices.Backward(snapshots) {
		if f.Zxid > w.Goal {
			continue
		}
		err := load(f)
		if err == nil {
			w.From(f.Zxid)
			w.Base = f
		}
		if !errors.Is(err, ErrCorrupt) && !errors.As(err, new(unusable)) {
			return err
		}
		w.Skipped = append(w.Skipped, Skipped{File: f, Err: err})
	}
	return nil
}

// Unusable makes Start skip a snapshot, whatever the reason is.
func Unusable(reason error) error { return unusable{reason} }

type unusable struct{ error }

func (u unusable) Unwrap() error { return u.error }

// From begins with the state after a zxid, which the caller has.
func (w *Walk) From(zxid int64) { w.Base, w.Last, w.Begun = File{Zxid: zxid}, zxid, true }

// First returns the index of the first log that Run reads.
func (w *Walk) First() int {
	after := w.Base.Zxid
	if w.WithBase {
		after--
	}
	return FirstLog(len(w.Logs), func(i int) int64 { return w.Logs[i].Zxid }, after)
}

// Run calls read with the index of each log that is needed, and then checks that nothing is missing at the end. read
// passes each record to Take, and returns how many bytes of the file were valid.
func (w *Walk) Run(read func(i int) (valid int64, err error)) error {
	first, blank := w.First(), false
	if first > 0 {
		w.filled = w.Logs[first-1].Zxid
	}
	for i := first; i < len(w.Logs); i++ {
		f := w.Logs[i]
		w.reading = f
		valid, err := read(i)
		if err == nil && !w.SkipEmpty && w.filled != f.Zxid && w.Last < f.Zxid && f.Zxid <= w.Goal {
			err = w.checkNext(f.Zxid) // the name of an empty log shows a gap too
		}
		if errors.Is(err, ErrDone) {
			break
		}
		if err != nil {
			for _, s := range w.Skipped {
				err = fmt.Errorf("%w; the log was needed because of this: %w", err, s.Err)
			}
			return err
		}
		blank = blank || valid == 0 && f.Zxid == w.Record.Log
	}
	return cmp.Or(w.checkSkipped(), w.checkEnd(blank))
}

// A Place says where a record is in the history.
type Place int

// The places.
const (
	Before   Place = iota // the base has it
	Repeated              // it is not after the last one; Apache ZooKeeper may log proposals twice
	Next                  // it is to be applied
)

// Take places a record. The error is ErrDone after the goal, or says that transactions are missing.
func (w *Walk) Take(zxid int64) (Place, error) {
	w.filled = w.reading.Zxid
	switch {
	case zxid > w.Goal:
		return Before, ErrDone
	case w.Begun && zxid <= w.Base.Zxid:
		return Before, nil
	case w.Begun && zxid <= w.Last:
		return Repeated, nil
	}
	if err := w.checkNext(zxid); err != nil {
		return Before, err
	}
	w.Last, w.Begun = zxid, true
	for i := range w.Skipped {
		w.Skipped[i].logged = w.Skipped[i].logged || w.Skipped[i].Zxid == zxid
	}
	return Next, nil
}

func (w *Walk) checkNext(zxid int64) error {
	path := w.reading.Path
	switch {
	case !w.Begun && (IsFirst(zxid) || w.TrustEmpty):
		return nil
	case !w.Begun:
		return fmt.Errorf("%w: the data directory has no snapshot, but %s starts with 0x%x; set snapshot.trust.empty=true for one start if there never was one; else %s",
			ErrCorrupt, path, zxid, Remedy)
	case !Follows(w.Last, zxid):
		return fmt.Errorf("%w: transactions are missing: %s goes on with 0x%x after 0x%x; restore the missing log files, or, in an ensemble, let this server copy the state from the leader: zkctl server rejoin",
			ErrCorrupt, path, zxid, w.Last)
	case !w.Record.Follows(w.Last, zxid):
		return w.Record.missing(fmt.Sprintf("transactions are missing: %s was created after 0x%x, but the files before it end with 0x%x", path, w.Record.EpochStarts[zxid], w.Last))
	}
	return nil
}

// checkSkipped returns an error unless the logs have the transactions of the skipped snapshots. Such a snapshot may have
// come from a leader, without the log that leads to it, and a later epoch can follow any transaction. A snapshot with
// the counter 0 stands for no transaction: an Apache leader that had proposed nothing writes it.
func (w *Walk) checkSkipped() error {
	for _, s := range w.Skipped {
		if !s.logged && (int32(s.Zxid) != 0 || w.Last < s.Zxid) {
			return fmt.Errorf("%w: snapshot 0x%x cannot be read (%w), and snapshot 0x%x with the log after it, which ends with 0x%x, does not have its zxid, so that acknowledged transactions would be lost; %s",
				ErrCorrupt, s.Zxid, s.Err, w.Base.Zxid, w.Last, Remedy)
		}
	}
	return nil
}

// checkEnd returns an error if the history once went further towards the goal. blank means that the newest log of the
// record has no header.
func (w *Walk) checkEnd(blank bool) error {
	r := w.Record
	for _, zxid := range slices.AppendSeq([]int64{r.Last}, maps.Values(r.EpochStarts)) {
		if r.Last != 0 && w.Last < zxid && zxid <= w.Goal {
			return r.missing(fmt.Sprintf("the files end with 0x%x, but 0x%x was on the disk: some are missing", w.Last, zxid))
		}
	}
	log := filepath.Join(cmp.Or(w.LogDir, filepath.Dir(w.reading.Path)), fmt.Sprintf("log.%x", r.Log))
	switch {
	case r.Log == 0 || r.Log > w.Goal || w.Last == w.Goal || w.filled > r.Log: // a purge may remove it if there are newer ones
		return nil
	case blank:
		return r.missing(fmt.Sprintf("%s has lost its contents; it was created after 0x%x", log, r.Last))
	case !slices.ContainsFunc(w.Logs, func(f File) bool { return f.Zxid == r.Log }):
		return r.missing(fmt.Sprintf("%s is missing; it was created after 0x%x", log, r.Last))
	}
	return nil
}
