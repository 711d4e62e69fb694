package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
)

// TestMarkPlace checks that a batch of the expected size does not overwrite the mark before it.
func TestMarkPlace(t *testing.T) {
	for end := int64(logHeaderSize); end < 3*pageSize; end++ {
		for _, n := range []int64{1, nearMark, nearMark + 1, nearMark + pageSize, nearMark + pageSize + 1, 12_800, 99_999} {
			first := markPlace(end, n, 0)
			second := markPlace(end, n, first)
			if first < recordsEnd(end+n) || first%pageSize != pageSize-markPlaces || second != first+sectorSize || markPlace(end, n, second) != first {
				t.Fatalf("after records up to %d, the marks are at %d and %d; a batch of %d bytes follows", end, first, second, n)
			}
		}
	}
}

// batchSizes are lengths of data with which batches stay in a page, move to the next one, reach the
// newest mark, and pass it.
func batchSizes() []int {
	sizes := slices.Repeat([]int{100}, 22)
	return append(sizes, 2000, 10, 2500, 3000, 10, 3900, 4096, 10, 9000, 10, 10, 30_000, 10, 90_000, 10, 10)
}

// TestEveryCrashPointOfBatches loses power at each operation. It must find all acknowledged records,
// and damage in them must not look like a torn tail. Only damage in the last batch may.
func TestEveryCrashPointOfBatches(t *testing.T) {
	testutil.Repeating(t)
	t.Parallel()
	for _, c := range []struct {
		name       string
		preAllocKB int64
		together   int // bytes
	}{{"sectors", 64, faultdisk.Sector}, {"pages", 64, pageSize}, {"not preallocated", 0, faultdisk.Sector}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for ops := 0; ; ops++ {
				d := faultdisk.New()
				d.KeepTogether(c.together)
				o := testOptions(d)
				o.PreAllocKB = c.preAllocKB
				s, _ := mustOpen(t, o)
				d.StopAfter(ops)
				run := &script{}
				var err error
				for i, size := range batchSizes() {
					if err = run.append(s, recSize(int64(i)+1, size)); err != nil {
						break
					}
				}
				for seed := range uint64(5) {
					crashed := d.Crash(keeping(seed, uint64(ops)))
					err := foundUpTo(fresh(crashed), run.acked, run.begun)
					if err == nil && run.acked > 1 && seed%3 == 0 {
						err = guarded(crashed, run.acked)
					}
					if err != nil {
						t.Fatalf("stopped after %d operations, crash %d, acknowledged 0x%x: %v", ops, seed, run.acked, err)
					}
				}
				if err == nil {
					return
				}
			}
		})
	}
}

// guarded checks that damage before the last acknowledged batch is reported. The batches had one
// record each.
func guarded(d *faultdisk.Disk, acked int64) error {
	start, err := offsetOf(d, log1, acked-1)
	if err != nil {
		return err
	}
	end, err := offsetOf(d, log1, acked)
	if err != nil {
		return err
	}
	for _, at := range []int{logHeaderSize, start + recordHead - 1, end - 1} {
		damaged := fresh(d)
		damaged.Flip(log1, at, 4)
		if r, err := tryRecover(damaged); !errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("with damage at offset %d, 0x%x at %d: recovered %+v, error %w", at, acked, end, r, err)
		}
	}
	return nil
}

// foundUpTo starts a server on a disk. It must find all records up to one between first and last.
func foundUpTo(d *faultdisk.Disk, first, last int64) error {
	r, err := tryRecover(d)
	if err != nil {
		return err
	}
	if r.LastZxid < first || r.LastZxid > last || int64(len(zxidsOf(r.Tree))) != r.LastZxid {
		return fmt.Errorf("recovered 0x%x with %x", r.LastZxid, zxidsOf(r.Tree))
	}
	return nil
}

// offsetOf returns the offset of a record.
func offsetOf(fsys disk.FS, path string, zxid int64) (int, error) {
	l, err := openLog(fsys, path)
	if err != nil {
		return 0, err
	}
	for {
		at := l.Offset()
		if r, err := l.Next(); err != nil || r.Zxid == zxid {
			return int(at), errors.Join(err, l.Close())
		}
	}
}

// openLogs returns disks with a log that was being written: after the process was killed, and after
// a power failure, which undoes the last mark. They have the records 1 to last, one in each batch.
func openLogs(t *testing.T) (killed, failed *faultdisk.Disk, last int64) {
	t.Helper()
	d, s, _ := emptyStore(t)
	for last < 90 {
		last++
		mustAppend(t, s, rec(last))
	}
	return d.Crash(faultdisk.All), d.Crash(faultdisk.Nothing), last
}

// TestDamagedPagesOfOpenLog destroys each page of a log that was being written. A start must find all
// records, or report the damage. After a power failure, only the last batch may look torn.
func TestDamagedPagesOfOpenLog(t *testing.T) {
	killed, failed, last := openLogs(t)
	for name, c := range map[string]struct {
		d     *faultdisk.Disk
		least int64
	}{"killed": {killed, last}, "power failure": {failed, last - 1}} {
		whole := get(t, c.d, log1)
		reported := 0
		for _, fill := range []byte{0, 0xa5} {
			for from := 0; from < len(whole); from += pageSize {
				for _, n := range []int{faultdisk.Sector, pageSize} {
					b := slices.Clone(whole)
					for i := from + pageSize - n; i < min(from+pageSize, len(b)); i++ {
						b[i] = fill
					}
					d := fresh(c.d)
					put(t, d, log1, b)
					err := foundUpTo(d, c.least, last)
					if err != nil && !errors.Is(err, ErrCorrupt) {
						t.Errorf("%s, %d bytes of 0x%x at the end of the page at %d: %v", name, n, fill, from, err)
					}
					if err != nil {
						reported++
					}
				}
			}
		}
		if reported < 4 {
			t.Errorf("%s: damage was reported %d times", name, reported)
		}
	}
}

// TestEveryLengthOfOpenLog cuts a log that was being written. Also if it ends directly after a
// record, a start must report that the end is lost.
func TestEveryLengthOfOpenLog(t *testing.T) {
	testutil.Repeating(t)
	killed, failed, last := openLogs(t)
	for _, base := range []*faultdisk.Disk{killed, failed} {
		whole := get(t, base, log1)
		end, sizes := logHeaderSize, []int{logHeaderSize}
		for z := int64(1); z <= last; z++ {
			end += len(appendRecord(nil, rec(z).Data))
			sizes = append(sizes, end, end+1, end+recordHead-1)
		}
		for size := 0; size < len(whole); size += stride(40) {
			sizes = append(sizes, size)
		}
		for _, size := range sizes {
			d := fresh(base)
			put(t, d, log1, whole[:size])
			err := foundUpTo(d, last, last)
			if err != nil && !errors.Is(err, ErrCorrupt) || err == nil && size < end+recordHead {
				t.Fatalf("records up to %d, cut to %d bytes: %v", end, size, err)
			}
		}
	}
}

// TestForgedMark: a client's data looks like a mark, and a power failure tears its transaction. That
// mark must not count, because the client does not know the file's key.
func TestForgedMark(t *testing.T) {
	for _, knowsKey := range []bool{false, true} {
		d, s, _ := emptyStore(t)
		mustAppend(t, s, recSize(1, 20_000), rec(2)) // then the next batch is written up to its mark at once
		mustAppend(t, s, rec(3))
		key := s.seg.key
		if !knowsKey {
			key ^= 1
		}
		forged := recSize(4, 10_000)
		data := s.seg.pos + recordHead + int64(strings.Index(string(forged.Data), strings.Repeat("\x04", 100)))
		for at := roundUp(data, pageSize) + pageSize - markPlaces; at+markSize < data+10_000; at += pageSize {
			mark{from: at}.put(forged.Data[at-s.seg.pos-recordHead:], key)
		}
		testutil.Must(t, s.Append([]Record{forged}))
		d.StopOn("sync", "log.*")
		if err := s.Sync(); !errors.Is(err, faultdisk.ErrStopped) {
			t.Fatal(err)
		}
		sectors := 0
		r, err := tryRecover(d.Crash(func() bool { sectors++; return sectors > 2 && sectors < 18 }))
		if knowsKey && !errors.Is(err, ErrCorrupt) {
			t.Errorf("the test does not reach the place of a mark: %+v %v", r, err)
		}
		if !knowsKey && (err != nil || r.LastZxid != 3) {
			t.Errorf("with a forged mark: %+v %v", r, err)
		}
	}
}

// watchedFS reports the writes and syncs of files.
type watchedFS struct {
	disk.FS
	write func(name string, b []byte, off int64)
	sync  func(name string)
}

type watchedFile struct {
	disk.File
	w    *watchedFS
	name string
}

func (w *watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &watchedFile{f, w, name}, nil
}

func (f *watchedFile) WriteAt(b []byte, off int64) (int, error) {
	f.w.write(f.name, b, off)
	return f.File.WriteAt(b, off)
}

func (f *watchedFile) Sync() error {
	f.w.sync(f.name)
	return f.File.Sync()
}

// notePages returns a function for watchedFS.write that adds the written pages to a set.
func notePages(pages map[int64]bool) func(string, []byte, int64) {
	return func(_ string, b []byte, off int64) {
		for p := off / pageSize; p*pageSize < off+int64(len(b)); p++ {
			pages[p] = true
		}
	}
}

// TestOneWriteForEachSync counts the writes that syncs cost a disk. Adjacent pages are one write.
func TestOneWriteForEachSync(t *testing.T) {
	for _, c := range []struct {
		name  string
		sizes func(i int) int
		limit float64
	}{
		{"a client that sets 100 bytes", func(int) int { return 100 }, 1.02},
		{"batches of 64", func(int) int { return 64 * 200 }, 1.1},
		{"with a long one now and then", func(i int) int { return 100 + i%500/499*50_000 }, 1.3},
	} {
		writes, syncs, pages := 0, 0, map[int64]bool{}
		o := testOptions(&watchedFS{
			FS:    faultdisk.New(),
			write: notePages(pages),
			sync: func(string) {
				for p := range pages {
					if !pages[p-1] {
						writes++
					}
				}
				syncs++
				clear(pages)
			},
		})
		o.PreAllocKB = 64 << 10
		s, _ := mustOpen(t, o)
		mustAppend(t, s, rec(1))
		writes, syncs = 0, 0
		const n = 1000
		for i := range n {
			mustAppend(t, s, recSize(int64(i)+2, c.sizes(i)))
		}
		if got := float64(writes) / n; got > c.limit || syncs > n+n/50 {
			t.Errorf("%s: %.2f writes for each of %d batches, %d syncs", c.name, got, n, syncs)
		}
	}
}

// TestZerosInAdvance counts the syncs that use new pages, which also costs a write of the metadata.
func TestZerosInAdvance(t *testing.T) {
	const n = 100
	for _, c := range []struct {
		name        string
		usual, some int // bytes of a batch; every tenth has the second size
		least, most int
	}{
		{"short batches", 20_000, 20_000, 1, n / 5},
		{"with a longer one now and then", 20_000, 100_000, 1, n / 5},
		{"long batches are not written twice", 100_000, 100_000, 3 * n / 4, n},
	} {
		growing, known, pages := 0, 0, map[int64]bool{}
		o := testOptions(&watchedFS{
			FS:    faultdisk.New(),
			write: notePages(pages),
			sync:  func(string) {},
		})
		o.PreAllocKB = 16 << 10
		s, _ := mustOpen(t, o)
		for i := range int64(n) {
			size := c.usual
			if i%10 == 0 {
				size = c.some
			}
			if mustAppend(t, s, recSize(i+1, size)); len(pages) > known {
				growing, known = growing+1, len(pages)
			}
		}
		if growing < c.least || growing > c.most {
			t.Errorf("%s: %d of %d syncs use new pages, want %d to %d", c.name, growing, n, c.least, c.most)
		}
	}
}

// TestLongBatch appends more than is kept in memory before a Sync, and loses power at each operation.
func TestLongBatch(t *testing.T) {
	testutil.NoRace(t)
	t.Parallel()
	for ops := 0; ; ops++ {
		d, s, _ := emptyStore(t)
		mustAppend(t, s, rec(1))
		d.StopAfter(ops)
		run, err := &script{acked: 1, begun: 1}, error(nil)
		for z := int64(2); z < 7 && err == nil; z++ {
			run.begun = z
			err = s.Append([]Record{recSize(z, 600<<10)})
			if size := len(s.buf); size > writeStep {
				t.Fatalf("%d bytes are in memory", size)
			}
		}
		if err == nil && s.LogSize() < 5*600<<10 {
			t.Fatalf("the log has %d bytes", s.LogSize())
		}
		if err == nil {
			err = s.Sync()
		}
		if err == nil {
			run.acked = run.begun
		}
		for seed := range uint64(4) {
			if err := foundUpTo(d.Crash(keeping(seed, uint64(ops))), run.acked, run.begun); err != nil {
				t.Fatalf("stopped after %d operations, crash %d: %v", ops, seed, err)
			}
		}
		if err == nil {
			return
		}
	}
}

// TestReadersOfOpenLog: a log that is being written reads as one with a normal end.
func TestReadersOfOpenLog(t *testing.T) {
	d, s, _ := emptyStore(t)
	for z := int64(1); z < 100; z++ {
		mustAppend(t, s, rec(z))
		l, err := openLog(d, log1)
		testutil.Must(t, err)
		for err == nil {
			_, err = l.Next()
		}
		if !errors.Is(err, io.EOF) || l.last != z {
			t.Fatalf("read up to 0x%x of 0x%x: %v", l.last, z, err)
		}
	}
	if _, err := CopyLog(d, log1, "/logs/version-2/log.copy", 50); err != nil {
		t.Fatal(err)
	}
	l, err := openLog(d, "/logs/version-2/log.copy")
	testutil.Must(t, err)
	for err == nil {
		_, err = l.Next()
	}
	if m, lost, markErr := l.lastMark(); !errors.Is(err, io.EOF) || m.from != l.size || lost || markErr != nil {
		t.Errorf("the copy ends at %d with %v, and is marked up to %d", l.size, err, m.from)
	}
	if _, err := s.Recover(context.Background()); err != nil {
		t.Error(err)
	}
}
