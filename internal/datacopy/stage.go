package datacopy

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/adler32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// liveAttempts is how often the files of a running server are read before an error counts.
const liveAttempts = 5

// progress describes the copy in zkctl.incoming. It is written after the files, and removed before they change.
type progress struct {
	Last      int64               `json:"last"`
	Logged    bool                `json:"logged"`   // the source's logs have the record Last
	Checksum  uint32              `json:"checksum"` // of that record
	Snapshots []storage.NamedFile `json:"snapshots"`
}

// empty reports whether the source has no data. It may be new, or it may have lost them.
func (p progress) empty() bool { return !p.Logged && len(p.Snapshots) == 0 }

func (c copier) progressFile() string {
	return filepath.Join(c.To.snapshots(), incomingName, "progress")
}

// check reads the source as a copy would, and compares the digest of its tree.
func check(ctx context.Context, r Request) error {
	if err := checkWhole(r.From); err != nil {
		return err
	}
	return again(ctx, liveAttempts, func() error {
		s, err := readSource(ctx, r, true, func(storage.Record) error { return nil })
		if err != nil || s.flatten {
			return err
		}
		return s.files.replayChecked(ctx, &s.base, s.Last)
	})
}

// checkWhole refuses the files of a zkctl server that are not the history with which it has voted.
func checkWhole(s Side) error {
	for _, name := range []string{storage.IntentName, storage.RejoiningName, storage.RejoinName} {
		if path := filepath.Join(s.snapshots(), name); exists(path) {
			return refuse("start the server, wait until it serves, and run the command again", "the server's data are incomplete (%s)", path)
		}
	}
	return nil
}

// source is the result of reading all data.
type source struct {
	progress
	base  base
	files history
	// flatten means that the target cannot read the base or a transaction, but it can read the tree at the end. That
	// tree is in base then.
	flatten bool
	final   *storage.Record // the last record, if the target can read it
}

// readSource reads the newest snapshot, and passes on the records from there on.
func readSource(ctx context.Context, r Request, live bool, write func(storage.Record) error) (s source, err error) {
	h, err := list(r.From, live)
	if err != nil {
		return s, err
	}
	if s.base, err = h.load(r.Tree); err != nil {
		return s, err
	}
	s.files = h
	target, from := readerOf(r.To), s.base.zxid
	s.flatten, s.Snapshots = target.checkTree(s.base.tree) != nil, h.snapshots
	s.Last, err = h.walk(ctx, from, logwalk.End, func(rec storage.Record, x *txn.Txn) error {
		s.Logged, s.Checksum, s.final = true, adler32.Checksum(rec.Data), nil
		if !target.reads(x) {
			s.flatten = s.flatten || rec.Zxid > from
			return nil
		}
		s.final = &storage.Record{Zxid: rec.Zxid, Data: slices.Clone(rec.Data)}
		return write(rec)
	})
	if err != nil {
		return s, err
	}
	if s.empty() && target.apache {
		return s, refuse("start the server, wait until it serves, and run the command again", "%s has no data, and Apache ZooKeeper would vote without them", r.From.DataDir)
	}
	if !s.flatten {
		return s, nil
	}
	if err := h.replayChecked(ctx, &s.base, s.Last); err != nil {
		return s, err
	}
	return s, target.checkTree(s.base.tree)
}

// stage writes a new copy to zkctl.incoming.
//
// It keeps the source's snapshot and does not make one of the last state, because the last transactions may not be
// committed: a leader must be able to truncate them.
func (c copier) stage(ctx context.Context, live bool) (progress, error) {
	if err := c.clearIncoming(); err != nil {
		return progress{}, err
	}
	log := c.newLog()
	s, err := readSource(ctx, c.Request, live, log.write)
	if err = errors.Join(err, log.close()); err != nil {
		return progress{}, err
	}
	if s.empty() { // zkctl's server has no vote if its directories are empty
		return s.progress, nil
	}
	if s.flatten {
		if err := c.clearIncoming(); err != nil {
			return progress{}, err
		}
		if log = c.newLog(); s.final != nil {
			if err := errors.Join(log.write(*s.final), log.close()); err != nil {
				return progress{}, err
			}
		}
	}
	if err := c.stageSnapshot(s.base); err != nil {
		return progress{}, err
	}
	text, err := json.Marshal(s.progress)
	if err == nil {
		err = c.write(c.progressFile(), text)
	}
	return s.progress, err
}

// stageSnapshot writes the snapshot of the copy. Apache ZooKeeper gets it without compression and without a digest,
// which all versions read with all settings.
func (c copier) stageSnapshot(b base) error {
	dir := filepath.Join(c.To.snapshots(), incomingName)
	// A snapshot of Apache ZooKeeper may lack ACLs that the logs add. It cannot be encoded again.
	if b.path == "" || c.To.Version != "" && b.tree.UnknownACLCount() == 0 {
		return c.create(filepath.Join(dir, storage.SnapshotName(b.zxid)), func(w io.Writer) error {
			return storage.EncodeSnapshot(w, b.tree.Snapshot(), nil)
		})
	}
	path := filepath.Join(dir, filepath.Base(b.path))
	err := c.create(path, func(w io.Writer) error {
		f, err := os.Open(b.path)
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		return errors.Join(err, f.Close())
	})
	if err != nil {
		return err
	}
	return storage.VerifySnapshot(path) // Apache ZooKeeper overwrites snapshots in place
}

// errOutdated means that the source no longer continues the copy.
var errOutdated = errors.New("the copy is outdated")

// extend adds the transactions since stage to the copy, and returns the last zxid. After an error the copy is of no use.
func (c copier) extend(ctx context.Context) (int64, error) {
	var p progress
	text, err := os.ReadFile(c.progressFile())
	if err != nil || json.Unmarshal(text, &p) != nil {
		return 0, errOutdated
	}
	if err := c.remove(c.progressFile()); err != nil {
		return 0, err
	}
	h, err := list(c.From, false)
	if err != nil {
		return 0, err
	}
	since := milestones{}
	for _, f := range h.snapshots {
		if !slices.Contains(p.Snapshots, f) {
			since[f.Zxid] = true
		}
	}
	target, log, continues := readerOf(c.To), c.newLog(), !p.Logged && len(since) == 0
	last, err := h.walk(ctx, p.Last, logwalk.End, func(rec storage.Record, x *txn.Txn) error {
		delete(since, rec.Zxid)
		if rec.Zxid == p.Last {
			continues = adler32.Checksum(rec.Data) == p.Checksum
			return nil
		}
		if !target.reads(x) {
			return errOutdated
		}
		return log.write(rec)
	})
	if err = errors.Join(err, log.close()); err == nil && (!continues || len(since) > 0) {
		err = errOutdated
	}
	return last, err
}

// A logWriter writes a transaction log without padding. It creates the file with the first record.
type logWriter struct {
	c    copier
	file *pacedFile
	out  *bufio.Writer
}

func (c copier) newLog() *logWriter { return &logWriter{c: c} }

// logHeader has the magic number, version 2 and the dbid 0.
const logHeader = "ZKLG\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00"

func (l *logWriter) write(rec storage.Record) (err error) {
	var head []byte
	if l.file == nil {
		if l.file, err = l.c.open(filepath.Join(l.c.To.logs(), incomingName, storage.LogName(rec.Zxid))); err != nil {
			return err
		}
		l.out, head = bufio.NewWriterSize(l.file, 1<<20), []byte(logHeader)
	}
	head = binary.BigEndian.AppendUint64(head, uint64(adler32.Checksum(rec.Data)))
	_, _ = l.out.Write(binary.BigEndian.AppendUint32(head, uint32(len(rec.Data)))) // the writer keeps its error
	_, _ = l.out.Write(rec.Data)
	return l.out.WriteByte('B')
}

func (l *logWriter) close() error {
	if l.file == nil {
		return nil
	}
	return errors.Join(l.out.Flush(), l.file.close())
}
