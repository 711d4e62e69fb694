package datacopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/logwalk"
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
	record    logwalk.Record
	skipped   []logwalk.Skipped // by load
	live      bool              // the server may be writing the last log
	// repeated makes walk read the logs as Apache ZooKeeper does at its start, and gets the transactions that they have
	// more than once. A follower before 3.9.3 logs them again if it has to join its leader again (ZOOKEEPER-4394). If its
	// log rolls meanwhile, the files overlap, and the server later skips a part of them without notice.
	repeated func(*txn.Txn)
}

func list(s Side, live bool) (h history, err error) {
	h = history{side: s, live: live}
	if h.record, err = storage.Recorded(disk.OS{}, s.snapshots()); err != nil { // first, because a server adds files
		return h, err
	}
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
	// digest is the one that the tree must have. Before the zxid settled, a fuzzy snapshot may be ahead of it.
	digest  logwalk.Digest
	settled int64
}

func walkFiles(dir string, files []storage.NamedFile) (list []logwalk.File) {
	return lists.Map(files, func(f storage.NamedFile) logwalk.File {
		return logwalk.File{Path: filepath.Join(dir, f.Name), Zxid: f.Zxid}
	})
}

// load reads the newest valid snapshot.
func (h *history) load(o tree.Options) (base, error) {
	b, w := base{tree: tree.New(o)}, logwalk.Walk{Goal: logwalk.End}
	err := w.Start(walkFiles(h.side.snapshots(), h.snapshots), func(f logwalk.File) error {
		t, info, err := storage.ReadSnapshotFile(f.Path, o)
		if err == nil {
			b = base{tree: t, zxid: f.Zxid, path: f.Path, settled: max(info.DigestZxid, f.Zxid) + 1}
		}
		return err
	})
	// The first leaders of an ensemble may have written nothing. Only 3.4 has no snapshot even then.
	v, _ := apache.ParseVersion(h.side.Version)
	if err == nil && !w.Begun && len(h.logs) > 0 && !logwalk.IsFirst(h.logs[0].Zxid) && !v.Before(5, 0) {
		err = fmt.Errorf("%w: %s has no valid snapshot, and the logs start with 0x%x", storage.ErrCorrupt, h.side.snapshots(), h.logs[0].Zxid)
	}
	h.skipped = w.Skipped
	return b, err
}

// replayChecked is replay, after which the tree must have the digest in the log.
func (h history) replayChecked(ctx context.Context, b *base, to int64) error {
	if err := replay(ctx, h, b, to); err != nil || b.digest.Zxid < b.settled {
		return err
	}
	return h.record.CheckDigest(b.digest, b.tree.Digest())
}

// walk visits the transaction from, if the logs have it, and the later ones up to goal. It returns the last zxid. It
// fails if transactions are missing.
func (h history) walk(ctx context.Context, from, goal int64, visit func(storage.Record, *txn.Txn) error) (int64, error) {
	w := logwalk.Walk{Logs: walkFiles(h.side.logs(), h.logs), Record: h.record, Goal: goal, SkipEmpty: true, WithBase: h.repeated == nil, Skipped: h.skipped}
	w.From(from)
	begun := false
	take := func(path string, rec storage.Record) error {
		place, err := w.Take(rec.Zxid)
		seen := place != logwalk.Next && (begun || rec.Zxid != from)
		if err != nil || seen && (h.repeated == nil || w.Last == from) {
			return err
		}
		x, err := txn.Decode(rec.Data)
		if err != nil {
			return fmt.Errorf("%w: %s: %w", storage.ErrCorrupt, path, err)
		}
		if seen {
			h.repeated(x)
			return nil
		}
		begun = true
		if err := visit(rec, x); err != nil || rec.Zxid == goal {
			return cmp.Or(err, logwalk.ErrDone)
		}
		return ctx.Err()
	}
	err := w.Run(func(i int) (int64, error) {
		l, err := storage.OpenLog(w.Logs[i].Path)
		if err != nil {
			return 0, err
		}
		defer func() { _ = l.Close() }() // it was only read
		err = h.read(l, w.Logs[i].Path, i == len(h.logs)-1, take)
		// A full disk damages the log of Apache ZooKeeper. It does not read that log again if the next one has all that follows.
		if errors.Is(err, storage.ErrCorrupt) && w.Last == from && i+1 < len(h.logs) && h.logs[i+1].Zxid == from+1 {
			err = nil
		}
		return l.Offset(), err
	})
	return w.Last, err
}

// read visits the records of a log, up to a torn end.
func (h history) read(l *storage.LogReader, path string, newest bool, visit func(string, storage.Record) error) error {
	for {
		rec, err := l.Next()
		switch {
		case err == nil:
			if err := visit(path, rec); err != nil {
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
