package storage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A snapshot is written to the disk in small pieces, because a sync of the log has to wait for the
// piece that is being written. If the log was synced meanwhile, the disk rests before the next piece
// for restFactor times as long as this one took, but at most maxRest. Where a piece takes longer than
// slowPiece, mostly because of seeks, the pieces become larger, so that the snapshot does not take too
// long.
const (
	minPiece   = 64 << 10
	maxPiece   = 1 << 20
	slowPiece  = 5 * time.Millisecond
	restFactor = 4
	maxRest    = 50 * time.Millisecond
)

// nextPiece returns the size of the next piece after one of that size.
func nextPiece(size int64, took time.Duration) int64 {
	if took > slowPiece {
		return min(2*size, maxPiece)
	}
	return max(size/2, minPiece)
}

// ErrStopping is returned by WriteSnapshot after StopSnapshots.
var ErrStopping = errors.New("the server stops")

// StopSnapshots ends the snapshots that are being written, which may take long, and prevents others.
func (s *Store) StopSnapshots() {
	s.stopping.Store(true)
	s.endRest()
}

// supersedeSnapshots ends the snapshot that is being written, because the history is cut.
func (s *Store) supersedeSnapshots() {
	s.generation.Add(1)
	s.endRest()
}

// endRest lets the snapshot that is being written go on at once, to find out that it is not wanted.
func (s *Store) endRest() {
	select {
	case s.restEnds <- struct{}{}:
	default:
	}
}

// WriteSnapshot writes a snapshot, named by its zxid. The file is complete and durable when
// WriteSnapshot returns, and does not exist after an error or an earlier crash. An existing valid
// snapshot of that zxid is kept.
//
// With a digest, which must be that of the tree at this zxid, the file has the digest and the last
// zxid after its first seal, in the format of 3.9. Every release from 3.4 to 3.9 can read that with
// its default settings. Without a digest (nil) the file ends after the first seal, which a 3.9 with
// digest.enabled=false can read too.
//
// The tree must belong to the present history; see Truncate. The Store stays usable if the snapshot
// could not be written, because the log is complete. It fails permanently only if the sync of the
// file or of its directory fails.
func (s *Store) WriteSnapshot(snap Snapshotter, digest *uint64) (SnapshotInfo, error) {
	if err := s.usable(); err != nil {
		return SnapshotInfo{}, err
	}
	generation := s.generation.Load() // before Reserve, which may wait for a truncation
	if sized, ok := snap.(interface{ Size() int64 }); ok && s.o.Reserve != nil {
		done, err := s.o.Reserve(sized.Size())
		if err != nil {
			return SnapshotInfo{}, err
		}
		defer done()
	}
	s.snapshots.Lock()
	defer s.snapshots.Unlock()
	if path, size, _ := s.findSnapshot(snap.Zxid()); path != "" { // an invalid one is replaced
		info := SnapshotInfo{Path: path, Zxid: snap.Zxid(), Size: size}
		s.noteSnapshot(info)
		return info, s.syncSnapshots(path)
	}
	return s.putSnapshot(snap, digest, generation)
}

// findSnapshot returns the path of a valid snapshot of that zxid, compressed or not; "" if there is
// none. The error has the reasons why existing ones are invalid.
func (s *Store) findSnapshot(zxid int64) (path string, size int64, err error) {
	var bad []error
	for _, c := range []Compression{Plain, Gzip, Snappy} {
		path := filepath.Join(s.snapDir, SnapshotName(zxid)+c.suffix())
		st, err := s.fs.Stat(path)
		if notExist(err) {
			continue
		}
		if err == nil {
			err = verifySnapshot(s.fs, path)
		}
		if err == nil {
			return path, st.Size, nil
		}
		bad = append(bad, err)
	}
	return "", 0, errors.Join(bad...)
}

// putSnapshot writes a snapshot to a temporary file and renames it, unless its history is cut in
// the meantime. The caller holds s.snapshots.
func (s *Store) putSnapshot(snap Snapshotter, digest *uint64, generation uint64) (SnapshotInfo, error) {
	start := time.Now()
	name := SnapshotName(snap.Zxid()) + s.o.Compression.suffix()
	path, aside := filepath.Join(s.snapDir, name), filepath.Join(s.snapDir, partialPrefix+name)
	check := func() error {
		switch {
		case s.generation.Load() != generation:
			return ErrSuperseded
		case s.stopping.Load():
			return ErrStopping
		}
		return nil
	}
	size, err := writeSnapshotFile(s.fs, aside, snap, digest, s.o.Compression, pacer{check, s.syncs, s.restEnds})
	if err == nil {
		err = check()
	}
	if err == nil {
		err = s.fs.Rename(aside, path)
	}
	if err != nil {
		_ = s.fs.Remove(aside) // if this fails, Open removes it
		err = fmt.Errorf("write snapshot %s: %w", path, err)
		if errors.As(err, new(syncError)) {
			err = s.fail(err)
		}
		return SnapshotInfo{}, err
	}
	if err := s.syncSnapshots(path); err != nil {
		return SnapshotInfo{}, err
	}
	info := SnapshotInfo{Path: path, Zxid: snap.Zxid(), Size: size, Took: time.Since(start)}
	if digest != nil {
		info.HasDigest, info.DigestVersion, info.Digest, info.DigestZxid = true, txn.DigestVersion, *digest, snap.Zxid()
		info.HasLast, info.LastZxid = true, snap.Zxid()
	}
	s.noteSnapshot(info)
	return info, nil
}

// syncError is the error of a sync, after which the contents of the disk are unknown.
type syncError struct{ error }

func (e syncError) Unwrap() error { return e.error }

// syncSnapshots makes the name of a snapshot durable.
func (s *Store) syncSnapshots(path string) error {
	if err := s.fs.SyncDir(s.snapDir); err != nil {
		return s.fail(fmt.Errorf("write snapshot %s: %w", path, err))
	}
	return nil
}

func (s *Store) noteSnapshot(info SnapshotInfo) {
	s.watch.snapshotWritten(info)
	s.mu.Lock()
	defer s.mu.Unlock()
	if info.Zxid >= s.stats.LastSnapshot.Zxid {
		s.stats.LastSnapshot = info
	}
}

// syncs returns how often the log was synced.
func (s *Store) syncs() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats.Syncs
}

// pacer lets others stop or slow down the writing of a file.
type pacer struct {
	check func() error    // says why the file is not wanted any more
	syncs func() int64    // how often other files were synced
	ends  <-chan struct{} // ends a rest
}

// writeSnapshotFile writes a snapshot, which is durable when it returns, and returns the size of
// the file.
func writeSnapshotFile(fsys disk.FS, path string, snap Snapshotter, digest *uint64, c Compression, p pacer) (int64, error) {
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.DataMode)
	if err != nil {
		return 0, err
	}
	return writeSnapshotTo(f, snap, digest, c, p)
}

// writeSnapshotTo is writeSnapshotFile for an open file, which it closes.
func writeSnapshotTo(f disk.File, snap Snapshotter, digest *uint64, c Compression, p pacer) (int64, error) {
	out := &fileWriter{f: f, pacer: p, piece: minPiece, seen: p.syncs()}
	packed := c.writer(out)
	err := writeSnapshot(&sumWriter{w: packed, sum: adler32.New()}, snap, digest)
	if err == nil {
		err = packed.Close()
	}
	if err == nil {
		err = out.sync()
	}
	return out.off, errors.Join(err, f.Close())
}

// fileWriter writes to a file from its start.
type fileWriter struct {
	f disk.File
	pacer
	off     int64
	written int64 // the disk has everything before this offset
	piece   int64 // size of the next piece
	seen    int64 // result of syncs at the start or after the last piece
}

func (w *fileWriter) Write(p []byte) (int, error) {
	if err := w.check(); err != nil {
		return 0, err
	}
	n, err := w.f.WriteAt(p, w.off)
	w.off += int64(n)
	for err == nil && w.off-w.written >= w.piece {
		if err = w.writePiece(); err == nil {
			err = w.check()
		}
	}
	return n, err
}

// writePiece writes the next piece to the disk.
func (w *fileWriter) writePiece() error {
	start := time.Now()
	err := disk.WriteBack(w.f, w.written, w.piece)
	took := time.Since(start)
	w.written += w.piece
	disk.DropCache(w.f, 0, w.written) // see segment.dropCache; from 0, since a large page can span pieces
	w.piece = nextPiece(w.piece, took)
	if n := w.syncs(); n != w.seen {
		w.seen = n
		w.rest(min(restFactor*took, maxRest))
	}
	return err
}

// rest waits, unless the snapshot may not be wanted any more.
func (p *pacer) rest(d time.Duration) {
	select {
	case <-p.ends:
	case <-time.After(d):
	}
}

func (w *fileWriter) sync() error {
	if err := w.f.Sync(); err != nil {
		return syncError{err}
	}
	return nil
}

// sumWriter calculates the checksum of the data that it passes to w, before compression.
type sumWriter struct {
	w   io.Writer
	sum hash.Hash32
}

func (w *sumWriter) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	_, _ = w.sum.Write(p[:n]) // never fails
	return n, err
}

func writeSnapshot(w *sumWriter, snap Snapshotter, digest *uint64) error {
	h := binary.BigEndian.AppendUint32(nil, snapshotMagic)
	h = binary.BigEndian.AppendUint32(h, formatVersion)
	dbid := uint64(1<<64 - 1)
	if sent, ok := snap.(logwalk.FromLeader); ok && sent.EpochEnds() != nil {
		dbid = exactMark
	}
	if _, err := w.Write(binary.BigEndian.AppendUint64(h, dbid)); err != nil {
		return err
	}
	b := bufio.NewWriterSize(w, readBuffer)
	if _, err := snap.WriteTo(b); err != nil {
		return err
	}
	if err := b.Flush(); err != nil {
		return err
	}
	if err := w.seal(nil); err != nil || digest == nil {
		return err
	}
	last := binary.BigEndian.AppendUint64(nil, uint64(snap.Zxid()))
	d := binary.BigEndian.AppendUint32(last[:8:8], txn.DigestVersion)
	if err := w.seal(binary.BigEndian.AppendUint64(d, *digest)); err != nil {
		return err
	}
	return w.seal(last)
}

// seal writes a part, and then the checksum of everything before.
func (w *sumWriter) seal(part []byte) error {
	if _, err := w.Write(part); err != nil {
		return err
	}
	s := binary.BigEndian.AppendUint64(nil, uint64(w.sum.Sum32()))
	_, err := w.Write(append(s, sealEnd[:]...))
	return err
}
