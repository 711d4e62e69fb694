package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// replay applies the log to a snapshot.
type replay struct {
	s   *Store
	r   *Recovered
	ctx context.Context

	logwalk.Walk
	digest     logwalk.Digest
	window     window
	recent     recent
	batch      []*txn.Txn // checked, but not applied yet
	batchBytes int

	tail      *tail    // of the newest file with records
	empty     []string // newer files without records
	shortened []tail   // files that another server shortened: their marks are beyond their ends
}

// tail is the end of the newest log file.
type tail struct {
	path string
	end  int64 // offset after the last valid record
	mark mark
	cut  bool // what follows end must be removed
}

// filesFrom returns the files that can contain a record after zxid.
func filesFrom(logs []NamedFile, zxid int64) []NamedFile {
	return logs[logwalk.FirstLog(len(logs), func(i int) int64 { return logs[i].Zxid }, zxid):]
}

func (p *replay) replayLogs(logs []NamedFile) error {
	first := p.First()
	newest, err := p.newest(logs[first:])
	if err != nil {
		return err
	}
	return p.Run(func(i int) (int64, error) {
		l, err := openLog(p.s.fs, p.Logs[i].Path)
		if err != nil {
			return 0, err
		}
		defer func() { _ = l.Close() }() // it was only read
		err = p.replayFile(l, logs[i], i == first+newest)
		return l.off, err
	})
}

// newest returns the index of the newest file with records, or -1. Only this file may have a torn
// tail. Later files were created, but have no usable data.
func (p *replay) newest(files []NamedFile) (int, error) {
	for i := len(files) - 1; i >= 0; i-- {
		l, err := openLog(p.s.fs, filepath.Join(p.s.logDir, files[i].Name))
		if err != nil {
			return 0, err
		}
		_, err = l.skip()
		l.Close()
		if !errors.Is(err, io.EOF) {
			return i, nil // replayFile reports an error in it
		}
	}
	return -1, nil
}

// replayFile replays one log file.
func (p *replay) replayFile(l *LogReader, f NamedFile, newest bool) error {
	err := p.replayRecords(l)
	var d *DamageError
	switch {
	case errors.As(err, &d):
		return p.handleDamage(l, d, f, newest)
	case err != nil:
		return err
	}
	return p.endFile(l, f, newest)
}

// replayRecords replays all records of a file.
func (p *replay) replayRecords(l *LogReader) error {
	defer p.apply()
	own := filepath.Base(l.path) == LogName(p.s.reached.log) // a log of Apache ZooKeeper may have abandoned proposals
	for {
		before := l.last
		rec, err := l.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := p.replayRecord(rec, l); err != nil {
			return err
		}
		if own {
			p.s.noteEpochEnds(cmp.Or(before, p.s.reached.last), rec)
		}
	}
}

// Transactions are applied together, up to these limits.
const (
	replayBatch = 32
	replayBytes = 1 << 20
)

// apply applies the batch.
func (p *replay) apply() {
	if len(p.batch) > 0 {
		p.r.Tree.ReplayAll(p.batch)
		p.r.Tree.SetLastZxid(p.batch[len(p.batch)-1].Zxid)
		clear(p.batch)
		p.batch, p.batchBytes = p.batch[:0], 0
	}
}

func (p *replay) replayRecord(rec Record, l *LogReader) error {
	switch place, err := p.Take(rec.Zxid); {
	case place == logwalk.Before:
		return err
	case place == logwalk.Repeated:
		return p.checkRepeated(rec, l)
	case p.Base.Path == "" && p.r.Replayed == 0:
		p.warnOfFirst(rec.Zxid)
	}
	x, err := txn.Decode(rec.Data)
	if err != nil {
		return fmt.Errorf("log %s: %w: %w; %s", l.path, ErrCorrupt, err, recoveryHint)
	}
	p.noteConfig(x)
	p.batch, p.batchBytes = append(p.batch, x), p.batchBytes+len(rec.Data)
	p.digest.Note(x)
	p.r.Replayed++
	p.window.add(rec)
	p.recent.add(rec.Zxid, l.sum)
	if len(p.batch) < replayBatch && p.batchBytes < replayBytes {
		return nil
	}
	p.apply()
	return p.ctx.Err()
}

// noteConfig stores the current member list before a membership change replaces it.
func (p *replay) noteConfig(x *txn.Txn) {
	if x.Type != proto.OpReconfig {
		return
	}
	p.apply()
	if n, ok := p.r.Tree.Get(tree.ConfigPath); ok {
		p.r.ConfigBefore = n.Data()
	}
}

// warnOfFirst explains why a log is replayed without a snapshot.
func (p *replay) warnOfFirst(zxid int64) {
	if logwalk.IsFirst(zxid) {
		p.warn("there is no snapshot; replaying the log from its start, 0x%x", zxid)
	} else {
		p.warn("there is no snapshot, and the log starts with 0x%x; replaying it, since snapshot.trust.empty is set", zxid)
	}
}

// checkRepeated accepts a repeated record only if it is identical to the first one. Servers before
// 3.4.12 could log a proposal twice (ZOOKEEPER-2845).
func (p *replay) checkRepeated(rec Record, l *LogReader) error {
	if p.recent.has(rec.Zxid, l.sum) {
		return nil
	}
	return fmt.Errorf("%w: %s goes back to 0x%x after 0x%x with a different transaction; in an ensemble, let this server copy the state from the leader: zkctl server rejoin",
		ErrCorrupt, l.path, rec.Zxid, p.Last)
}

// endFile records the end of a file without damage.
func (p *replay) endFile(l *LogReader, f NamedFile, newest bool) error {
	if err := p.checkMark(l); err != nil {
		return err
	}
	if l.last == 0 {
		p.empty = append(p.empty, f.Name)
		return nil
	}
	p.empty = nil
	if newest {
		p.tail = &tail{path: l.path, end: l.off, mark: l.mark, cut: l.mark.valid() && l.size > l.off}
	}
	return nil
}

// checkMark returns an error if a file ends before its synced part does. An Apache server that
// truncates its log leaves such a file; it ends directly after a record.
func (p *replay) checkMark(l *LogReader) error {
	m, lost, err := l.lastMark()
	switch {
	case err != nil:
		return err
	case m.from <= l.off && !lost:
		return nil
	case l.size == l.off && l.last != 0 && p.s.apacheWrote():
	case lost:
		return fmt.Errorf("%w: %s has lost its end: what is left ends at offset %d, after 0x%x; %s",
			ErrCorrupt, l.path, l.off, l.last, recoveryHint)
	default:
		return fmt.Errorf("%w: %s ends at offset %d after 0x%x, but was synced up to offset %d; %s",
			ErrCorrupt, l.path, l.off, l.last, m.from, recoveryHint)
	}
	p.warn("%s was cut to offset %d by an Apache server, after 0x%x", l.path, l.off, l.last)
	p.shortened = append(p.shortened, tail{path: l.path, end: l.off})
	return nil
}

// handleDamage decides whether damage is a torn tail, which is cut, or lost data.
func (p *replay) handleDamage(l *LogReader, d *DamageError, f NamedFile, newest bool) error {
	if !newest && d.Flaw != FlawShort && d.Flaw != FlawMarker {
		return p.lossError(d, "newer log files follow")
	}
	why, err := tornOrLost(l, d)
	if err != nil {
		return err
	}
	if why != "" {
		return p.lossError(d, why)
	}
	if newest {
		p.warn("%v; cut there: the server stopped while it wrote this, and never acknowledged it", d)
	}
	if l.last == 0 {
		p.empty = append(p.empty, f.Name)
		return nil
	}
	p.empty = nil
	if !newest {
		return nil // an Apache server ignored it; the next file must continue without a gap
	}
	p.tail = &tail{path: l.path, end: l.off, mark: l.mark, cut: true}
	return nil
}

func (p *replay) lossError(d *DamageError, why string) error {
	return fmt.Errorf("%w; this is no torn end, since %s (last zxid recovered 0x%x); %s", d, why, p.Last, recoveryHint)
}

// checkDigest compares the tree with its recorded digest. It only warns, because the server decides whether it stops or
// copies the leader's tree.
func (p *replay) checkDigest() {
	if in := p.r.Snapshot; p.r.Replayed == 0 && in.HasDigest && in.DigestZxid == in.Zxid && in.Zxid > 0 {
		p.digest = logwalk.Digest{Zxid: in.Zxid, Want: &txn.Digest{Version: in.DigestVersion, Tree: in.Digest}}
	}
	if err := p.Record.CheckDigest(p.digest, p.r.Tree.Digest()); err != nil {
		p.warn("%v", err)
	}
}

// window keeps the newest records within its limits.
type window struct {
	count int
	bytes int64
	list  []Record
	sum   int64
}

func (w *window) add(r Record) {
	if w.count <= 0 {
		return
	}
	w.list = append(w.list, r)
	w.sum += int64(len(r.Data))
	for len(w.list) > w.count || w.bytes > 0 && w.sum > w.bytes {
		w.sum -= int64(len(w.list[0].Data))
		w.list[0] = Record{}
		w.list = w.list[1:]
	}
}

func (w *window) records() []Record { return append([]Record(nil), w.list...) }

// recent keeps the checksums of the newest records.
type recent struct {
	ring [4096]struct {
		zxid int64
		sum  uint32
	}
}

func (r *recent) add(zxid int64, sum uint32) {
	at := &r.ring[int(zxid)&(len(r.ring)-1)]
	at.zxid, at.sum = zxid, sum
}

func (r *recent) has(zxid int64, sum uint32) bool {
	at := r.ring[int(zxid)&(len(r.ring)-1)]
	return at.zxid == zxid && at.sum == sum
}
