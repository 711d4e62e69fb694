package datacopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A history is the list of a server's snapshots and logs at one time.
type history struct {
	side      Side
	snapshots []storage.NamedFile
	logs      []storage.NamedFile
	live      bool // the server may be writing the last log
	// repeated makes walk read the logs as Apache ZooKeeper does at its start, and gets the transactions that they have
	// more than once. A follower before 3.9.3 logs them again if it has to join its leader again (ZOOKEEPER-4394). If its
	// log rolls meanwhile, the files overlap, and the server later skips a part of them without notice.
	repeated func(*txn.Txn)
}

func list(s Side, live bool) (h history, err error) {
	h = history{side: s, live: live}
	if h.snapshots, _, err = storage.List(disk.OS{}, s.snapshots()); err != nil {
		return h, err
	}
	_, h.logs, err = storage.List(disk.OS{}, s.logs())
	h.logs = slices.DeleteFunc(h.logs, func(f storage.NamedFile) bool { return f.Name == storage.FenceName })
	return h, err
}

// A base is the tree to which the logs are applied.
type base struct {
	tree *tree.Tree
	zxid int64
	path string // "" for the empty tree: 3.4 writes its first snapshot only after many transactions
}

// load reads the newest valid snapshot.
func (h history) load(o tree.Options) (base, error) {
	for _, f := range slices.Backward(h.snapshots) {
		path := filepath.Join(h.side.snapshots(), f.Name)
		t, _, err := storage.ReadSnapshotFile(path, o)
		if !errors.Is(err, storage.ErrCorrupt) {
			return base{t, f.Zxid, path}, err
		}
	}
	// The first leaders of an ensemble may have written nothing. Only 3.4 has no snapshot even then.
	v, _ := apache.ParseVersion(h.side.Version)
	if len(h.logs) > 0 && h.logs[0].Zxid > 1<<32+1 && !v.Before(5, 0) {
		return base{}, fmt.Errorf("%w: %s has no valid snapshot, and the logs start with 0x%x", storage.ErrCorrupt, h.side.snapshots(), h.logs[0].Zxid)
	}
	return base{tree: tree.New(o)}, nil
}

// errEnough ends a walk without an error.
var errEnough = errors.New("enough records")

// walk visits the transaction from, if the logs have it, and all later ones. It returns the last zxid. It fails if
// transactions are missing.
func (h history) walk(ctx context.Context, from int64, visit func(storage.Record, *txn.Txn) error) (last int64, err error) {
	last = from
	begun := false
	for i := h.firstLog(from); i < len(h.logs) && err == nil; i++ {
		path := filepath.Join(h.side.logs(), h.logs[i].Name)
		err = h.read(path, i == len(h.logs)-1, func(rec storage.Record) error {
			seen := rec.Zxid < last || rec.Zxid == last && begun
			switch {
			case seen && (h.repeated == nil || last == from):
				return nil
			case rec.Zxid > last && !storage.Follows(last, rec.Zxid):
				return fmt.Errorf("%w: %s goes on with 0x%x after 0x%x", storage.ErrCorrupt, path, rec.Zxid, last)
			}
			x, err := txn.Decode(rec.Data)
			if err != nil {
				return fmt.Errorf("%w: %s: %w", storage.ErrCorrupt, path, err)
			}
			if seen {
				h.repeated(x)
				return nil
			}
			last, begun = rec.Zxid, true
			if err := visit(rec, x); err != nil {
				return err
			}
			return ctx.Err()
		})
		// A full disk damages the log of Apache ZooKeeper. It does not read that log again if the next one has all that follows.
		if errors.Is(err, storage.ErrCorrupt) && last == from && i+1 < len(h.logs) && h.logs[i+1].Zxid == from+1 {
			err = nil
		}
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return last, err
}

// firstLog returns the index of the log with which a walk begins.
func (h history) firstLog(from int64) (first int) {
	for i, f := range h.logs {
		if f.Zxid <= from || h.repeated != nil && f.Zxid == from+1 {
			first = i
		}
	}
	return first
}

// read visits the records of a log, up to a torn end.
func (h history) read(path string, newest bool, visit func(storage.Record) error) error {
	l, err := storage.OpenLog(path)
	if err != nil {
		return err
	}
	defer l.Close()
	for {
		rec, err := l.Next()
		switch {
		case err == nil:
			if err := visit(rec); err != nil {
				return err
			}
		case newest && h.live && (errors.Is(err, io.EOF) || errors.Is(err, storage.ErrCorrupt)):
			return nil
		default:
			return h.checkEnd(l, path, err)
		}
	}
}

// checkEnd returns an error unless the log ends where reading it has ended with err.
func (h history) checkEnd(l *storage.LogReader, path string, err error) error {
	var damage *storage.DamageError
	lost := ""
	switch {
	case errors.As(err, &damage):
		lost, err = l.CheckTorn(damage)
	case errors.Is(err, io.EOF) && storage.ApacheWrote(disk.OS{}, h.side.snapshots()):
		return nil
	case errors.Is(err, io.EOF):
		lost, err = l.CheckEnd()
	}
	if err == nil && lost != "" {
		err = fmt.Errorf("%w: %s is damaged at offset %d: %s", storage.ErrCorrupt, path, l.Offset(), lost)
	}
	return err
}

// A milestones value has the zxids of snapshots that are not used, and that the logs must therefore have. A snapshot
// from a leader leaves a gap in the logs, and the zxids do not show a gap before a new epoch.
type milestones map[int64]bool

func (m milestones) check(s Side) error {
	for zxid := range m {
		return fmt.Errorf("%w: snapshot 0x%x in %s cannot be read, and the logs do not have that zxid", storage.ErrCorrupt, zxid, s.snapshots())
	}
	return nil
}

// again repeats work on the files of a running server, which may be purged, truncated or incomplete for a moment.
func again(ctx context.Context, attempts int, work func() error) error {
	for n := 1; ; n++ {
		err := work()
		if err == nil || n == attempts || errors.As(err, new(refusal)) || isFull(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		case <-time.After(time.Duration(n) * 100 * time.Millisecond):
		}
	}
}
