package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const (
	// writeStep is the length of the records from which on Append writes them, in bytes.
	writeStep = 1 << 20
	// tailRoom is the capacity that a segment may use after the records.
	tailRoom = gapMax + pageSize
)

// Append adds records to the end of the log. They are durable after the next Sync, which writes all
// of them at once; Append itself writes only long ones. The first Append after Open, Roll, Truncate
// or Install creates a new file. Each record must follow its predecessor: it has the next zxid of
// the epoch, or the first one of a later epoch. Append does not keep the records. After any error
// the Store has failed permanently.
func (s *Store) Append(records []Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := s.usable(); err != nil {
		return err
	}
	before := len(s.buf)
	last, err := s.encode(records)
	if err != nil {
		return s.fail(err)
	}
	if s.seg == nil {
		if err := s.begin(records[0].Zxid); err != nil {
			return s.fail(fmt.Errorf("begin log file: %w", err))
		}
	}
	added := LogVolume{Txns: int64(len(records)), Bytes: int64(len(s.buf) - before)}
	if len(s.buf) >= writeStep {
		if err := s.write(); err != nil {
			return err
		}
	}
	s.noteEpochEnds(s.last, records...)
	s.last = last
	s.sinceRoll.add(added)
	s.mu.Lock()
	s.stats.Appended.add(added)
	s.mu.Unlock()
	return nil
}

// write writes the records that were appended, without a sync.
func (s *Store) write() error {
	err := s.seg.write(s.buf)
	s.buf = s.buf[:0]
	if err != nil {
		return s.fail(fmt.Errorf("append to log: %w", err))
	}
	return nil
}

func (l *LogVolume) add(m LogVolume) { l.Txns += m.Txns; l.Bytes += m.Bytes }

// encode adds the records to s.buf and returns the last zxid.
func (s *Store) encode(records []Record) (int64, error) {
	if !s.recovered {
		return 0, errors.New("Append called before Recover")
	}
	last := s.last
	for i := range records {
		r := &records[i]
		if len(r.Data) < minEntry || zxidOf(r.Data) != r.Zxid {
			return 0, fmt.Errorf("record 0x%x: its data belongs to another transaction", r.Zxid)
		}
		if !logwalk.Follows(last, r.Zxid) {
			return 0, fmt.Errorf("%w: 0x%x after 0x%x", ErrOutOfOrder, r.Zxid, last)
		}
		if s.o.MaxRecord > 0 && len(r.Data) > s.o.MaxRecord {
			s.log.Warn("transaction is longer than jute.maxbuffer lets an Apache ZooKeeper server read back",
				"zxid", fmt.Sprintf("0x%x", r.Zxid), "bytes", len(r.Data))
		}
		s.buf = appendRecord(s.buf, r.Data)
		last = r.Zxid
	}
	s.buf = slices.Grow(s.buf, tailRoom)
	return last, nil
}

// begin creates the next log file. Three things are durable before the first record is written: the
// header, so a file without one never held a record; the file's name; and the entry in
// zkctl.reached that reveals a missing file.
func (s *Store) begin(zxid int64) error {
	path := filepath.Join(s.logDir, LogName(zxid))
	f, err := s.fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, disk.DataMode)
	if err != nil {
		return err
	}
	g := &segment{file: f, path: path, block: s.o.PreAllocKB << 10, ahead: &s.ahead, force: s.o.ForceSync}
	if err := g.start(); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := s.fs.SyncDir(s.logDir); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := s.writeReached(s.last, zxid); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := s.watch.logBegun(g, zxid); err != nil {
		return errors.Join(err, f.Close())
	}
	s.seg = g
	return nil
}

// Sync makes all appended records durable. After an error the Store has failed permanently, because
// a second sync would prove nothing.
func (s *Store) Sync() error {
	if err := s.syncLog(); err != nil {
		return err
	}
	s.watch.synced(s.last)
	return s.checkIfDue()
}

func (s *Store) syncLog() error {
	if err := s.usable(); err != nil {
		return err
	}
	g := s.seg
	if g == nil || g.synced == g.pos+int64(len(s.buf)) {
		return nil
	}
	if !s.o.ForceSync {
		if err := s.write(); err != nil {
			return err
		}
		if err := g.markNotSynced(); err != nil {
			return s.fail(fmt.Errorf("mark log: %w", err))
		}
		return nil
	}
	start := time.Now()
	err := g.sync(s.buf)
	s.buf = s.buf[:0]
	if err != nil {
		return s.fail(fmt.Errorf("sync log: %w", err))
	}
	s.countSync(time.Since(start), g.path)
	g.dropCache()
	return nil
}

func (s *Store) countSync(took time.Duration, path string) {
	slow := s.o.FsyncWarn > 0 && took > s.o.FsyncWarn
	s.o.Metrics.FsyncTime.Observe(took.Milliseconds())
	s.mu.Lock()
	s.stats.Syncs++
	if slow {
		s.stats.SlowSyncs++
		s.slowest = max(s.slowest, took)
	}
	s.stats.SyncTotal += took
	s.stats.SyncLast = took
	s.stats.SyncMax = max(s.stats.SyncMax, took)
	s.mu.Unlock()
	if slow {
		s.log.Warn("syncing the transaction log was slow; every write waits for it", "file", path, "took", took)
	}
}

// TakeSlowest returns the duration of the longest slow sync since the last call; 0 if there was none.
func (s *Store) TakeSlowest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	took := s.slowest
	s.slowest = 0
	return took
}

// Roll syncs and closes the current log file; the next Append creates another. Call it when a
// snapshot is taken.
func (s *Store) Roll() error {
	if err := s.usable(); err != nil {
		return err
	}
	s.sinceRoll = LogVolume{}
	if err := s.closeSegment(); err != nil {
		return s.fail(fmt.Errorf("end log file: %w", err))
	}
	return nil
}

// closeSegment syncs and closes the current file.
func (s *Store) closeSegment() error {
	g, rest := s.seg, s.buf
	s.seg, s.buf = nil, s.buf[:0]
	switch {
	case g == nil:
		return nil
	case s.usable() != nil:
		return errors.Join(s.usable(), g.file.Close())
	}
	if err := s.watch.logEnds(); err != nil {
		return errors.Join(err, g.file.Close())
	}
	return g.close(rest)
}

// RollTo is Roll, but it creates the next file at once. zxid is that of the next record. The name of that file shows that a
// snapshot of the transaction before it replaces all other logs.
func (s *Store) RollTo(zxid int64) error {
	if s.seg != nil && s.LogSize() == logHeaderSize {
		return nil
	}
	if err := s.Roll(); err != nil {
		return err
	}
	if !s.recovered || !logwalk.Follows(s.last, zxid) {
		return nil // Append reports it
	}
	if err := s.begin(zxid); err != nil {
		return s.fail(fmt.Errorf("begin log file: %w", err))
	}
	return nil
}

// LimitPreAlloc keeps the space that is reserved after the records below about twice so many bytes; 0 means no limit. It may
// be called from any goroutine.
func (s *Store) LimitPreAlloc(bytes int64) { s.ahead.Store(bytes) }

// SinceRoll returns how much was appended since Open or the last Roll. snapCount and
// snapSizeLimitInKb limit it.
func (s *Store) SinceRoll() LogVolume { return s.sinceRoll }

// LastZxid returns the zxid of the last record that was appended, recovered or installed.
func (s *Store) LastZxid() int64 { return s.last }

// LogSize returns the length of the current log file without its padding, in bytes. It is 0 if the
// next Append creates a file.
func (s *Store) LogSize() int64 {
	if s.seg == nil {
		return 0
	}
	return s.seg.pos + int64(len(s.buf))
}
