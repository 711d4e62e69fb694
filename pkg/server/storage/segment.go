package storage

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const (
	// growMargin is the number of free bytes at the end of a file below which its next block is
	// allocated (FilePadding.java).
	growMargin = 4096
	// zeroStep is how many zeros are written in advance. The first write to a preallocated block
	// changes the file system's metadata. Without zeros, each sync would also write the journal.
	zeroStep = 256 << 10
	// zeroPiece is the size of each write of these zeros. Linux may cache a write as one large folio,
	// and each later write and sync of a record would then visit all its blocks.
	zeroPiece = 32 << 10
	// zeroMax is the usual length of batches up to which zeros are written in advance. For longer
	// ones, writing everything twice costs more than the journal.
	zeroMax = 64 << 10
	// zeroLongest is the limit for the longest recent batch, which decides how far away the next mark is.
	zeroLongest = 4 * zeroMax
	// gapMax is how many zeros are written between a batch and its mark to make it one write.
	gapMax = 32 << 10
	// headerStep is how far the mark in the header may be behind.
	headerStep = 1 << 20
	// longestOf is the number of batches after which the longest one is forgotten, at the latest
	// after twice as many.
	longestOf = 64
	// cacheStep is how much of the current log file stays in the page cache at least, and how much is
	// dropped at once.
	cacheStep = 8 << 20
)

// segment is the log file that is currently written.
type segment struct {
	file   disk.File
	path   string
	block  int64 // step in which the file grows, in bytes
	force  bool  // see Options.ForceSync
	pos    int64 // offset of the next record
	size   int64 // of the file
	synced int64 // everything before this offset is durable
	used   int64 // nothing was written after this offset
	marked bool  // markNotSynced has written its mark

	ahead *atomic.Int64 // see Store.LimitPreAlloc

	key     uint32     // of the marks after the records
	kept    placedMark // the newest durable one; at is 0 if there is none
	header  int64      // from of the mark in the header; 0 if that does not have the key yet
	longest [2]int64   // length of the longest batch, among the last ones and among those before
	batches int        // number of the last ones
	usual   int64      // moving average of the lengths of batches

	dropped int64 // everything before this offset was dropped from the page cache

	markBuf [markSize]byte
	zeros   []byte
}

// start writes the header to a new file.
func (g *segment) start() error {
	g.key = rand.Uint32N(markKeys)
	if _, err := g.file.WriteAt(logHeader(mark{from: logHeaderSize}), 0); err != nil {
		return err
	}
	g.pos, g.size, g.synced, g.used = logHeaderSize, logHeaderSize, logHeaderSize, pageSize
	if err := g.grow(logHeaderSize); err != nil {
		return err
	}
	return g.file.Sync()
}

// grow extends the file if something is to be written up to end, by the rule of FilePadding.java.
func (g *segment) grow(end int64) error {
	if g.block <= 0 || end+growMargin < g.size {
		return nil
	}
	block := g.block
	if most := g.ahead.Load(); most > 0 {
		if end-g.pos > most { // a mark can be far ahead, and needs only its page
			return nil
		}
		block = min(block, most)
	}
	size := g.size + block
	for end+growMargin >= size {
		size += block
	}
	if err := g.file.Allocate(size); err != nil {
		return err
	}
	g.size = size
	return nil
}

// write appends records. It may use the free capacity of b.
func (g *segment) write(b []byte) error {
	end := g.pos + int64(len(b))
	if g.force {
		if err := g.keepMark(end); err != nil {
			return err
		}
		b = zeroUpTo(b, recordsEnd(end)-g.pos)
	}
	if err := g.writeAt(b, g.pos); err != nil {
		return err
	}
	g.pos = end
	return nil
}

// sync appends the last records of a batch with its mark, and makes the batch durable. It then
// writes the mark that says so, without another sync. See mark.
func (g *segment) sync(b []byte) error {
	start, end := g.pos, g.pos+int64(len(b))
	if err := g.keepMark(end); err != nil {
		return err
	}
	if err := g.updateHeader(end); err != nil {
		return err
	}
	m := placedMark{mark{from: g.synced, length: end - g.synced}, g.markPlace(end)}
	b = zeroUpTo(b, recordsEnd(end)-start)
	near := m.at-recordsEnd(end) <= gapMax
	if near {
		b = zeroUpTo(b, m.at+markSize-start)
		if g.kept.at < m.at {
			g.kept.put(b[g.kept.at-start:], g.key) // it stays
		}
		m.put(b[m.at-start:], g.key)
	}
	err := g.writeAt(b, start)
	if err == nil && !near {
		err = g.writeMark(m)
	}
	if err != nil {
		return err
	}
	if err := g.file.Sync(); err != nil {
		return err
	}
	g.pos, g.synced, g.kept = end, end, m
	g.usual += (m.length - g.usual) / 8
	g.forgetLongest()
	return g.writeMark(placedMark{mark{from: end}, otherPlace(m.at)})
}

// dropCache frees the cached pages of older records that are durable. Logs and snapshots are seldom read
// again, and would soon fill the page cache. The kernel reuses freed pages at a lower cost than it finds
// others, and syncs can stall for hundreds of milliseconds while it reclaims many at once.
func (g *segment) dropCache() {
	if end := g.synced/cacheStep*cacheStep - cacheStep; end > g.dropped {
		disk.DropCache(g.file, g.dropped, end-g.dropped)
		g.dropped = end
	}
}

// keepMark makes sure that a durable mark remains after records up to end. Only if they are longer
// than all recent batches, that needs another sync.
func (g *segment) keepMark(end int64) error {
	g.longest[0] = max(g.longest[0], end-g.synced)
	if recordsEnd(end) <= g.kept.at {
		return nil
	}
	m := placedMark{mark{from: g.synced}, g.markPlace(end)}
	if err := g.writeMark(m); err != nil {
		return err
	}
	if err := g.file.Sync(); err != nil {
		return err
	}
	g.kept = m
	return nil
}

// markPlace returns the offset for the mark of a batch that ends at end.
func (g *segment) markPlace(end int64) int64 {
	return markPlace(end, max(g.longest[0], g.longest[1]), g.kept.at)
}

// forgetLongest counts a batch, so that a long one does not have an effect forever.
func (g *segment) forgetLongest() {
	if g.batches++; g.batches == longestOf {
		g.batches, g.longest = 0, [2]int64{0, g.longest[0]}
	}
}

// updateHeader writes the mark in the header if that is far behind.
func (g *segment) updateHeader(end int64) error {
	if g.header != 0 && end-g.header <= headerStep {
		return nil
	}
	g.header = g.synced
	return g.writeHeader(keyedMark(g.synced, g.key))
}

// markNotSynced writes a mark that says that any record from here on may be torn.
func (g *segment) markNotSynced() error {
	if g.marked {
		return nil
	}
	g.marked = true
	return g.writeHeader(mark{from: g.synced, length: markOpen})
}

func (g *segment) writeHeader(m mark) error {
	b := g.markBuf[:8]
	binary.BigEndian.PutUint64(b, m.encode())
	_, err := g.file.WriteAt(b, markAt)
	return err
}

func (g *segment) writeMark(m placedMark) error {
	m.put(g.markBuf[:], g.key)
	return g.writeAt(g.markBuf[:], m.at)
}

// writeAt writes b at an offset. If that is in a new part of the file, it first extends the file and
// writes zeros in advance.
func (g *segment) writeAt(b []byte, off int64) error {
	end := off + int64(len(b))
	if err := g.grow(end); err != nil {
		return err
	}
	if end > g.used {
		if err := g.zeroAhead(end); err != nil {
			return err
		}
	}
	if _, err := g.file.WriteAt(b, off); err != nil {
		return err
	}
	g.size = max(g.size, end)
	return nil
}

// zeroAhead writes zeros from the end of the used part to a good distance after end.
func (g *segment) zeroAhead(end int64) error {
	from, to := g.used, min(roundUp(end, pageSize)+zeroStep, g.size)
	g.used = roundUp(end, pageSize)
	if !g.force || g.usual > zeroMax || max(g.longest[0], g.longest[1]) > zeroLongest {
		return nil
	}
	if g.zeros == nil {
		g.zeros = make([]byte, zeroPiece)
	}
	for from < to {
		n, err := g.file.WriteAt(g.zeros[:min(to-from, zeroPiece)], from)
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return nil // the records may still fit
		}
		if err != nil {
			return err
		}
		from += int64(n)
		g.used = max(g.used, from)
	}
	return nil
}

// close appends the last records, makes everything durable, and removes what follows the records.
func (g *segment) close(b []byte) error {
	var err error
	switch {
	case g.synced == g.pos+int64(len(b)):
	case g.force:
		err = g.sync(b)
	default:
		if err = g.write(b); err == nil {
			err = g.file.Sync()
		}
	}
	if err == nil { // the header's mark must be durable before the other marks are gone
		err = replaceMark(g.file, mark{from: g.pos})
	}
	if err == nil {
		err = g.file.Truncate(g.pos)
	}
	if err == nil {
		err = g.file.Sync()
	}
	disk.DropCache(g.file, 0, g.pos)
	return errors.Join(err, g.file.Close())
}

// zeroUpTo extends b to n bytes with zeros.
func zeroUpTo(b []byte, n int64) []byte {
	had := len(b)
	b = slices.Grow(b, int(n)-had)[:n]
	clear(b[had:])
	return b
}
