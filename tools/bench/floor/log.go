//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// blockSize is the unit in which the log is written.
const blockSize = 4096

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// txnLog writes records in batches, with one write and one fdatasync for each batch.
type txnLog struct {
	fd        int
	size, pos int64  // pos is the offset of the block in which the next record begins
	out       []byte // aligned in memory; it begins with the records that this block has already
	durable   atomic.Int64

	mu      sync.Mutex
	pending []byte
	last    int64 // the zxid of the last record in pending
	asleep  bool  // the thread waits for wake

	threaded bool
	wake     int // an eventfd
}

// openLog creates the file and writes all its blocks, so that no later sync has to write metadata.
func openLog(path string, size int64, direct bool) *txnLog {
	flags := unix.O_WRONLY | unix.O_CREAT | unix.O_TRUNC
	if direct {
		flags |= unix.O_DIRECT
	}
	fd, err := unix.Open(path, flags, 0o644)
	check(os.NewSyscallError("open "+path, err))
	l := &txnLog{fd: fd, size: size, out: aligned(1 << 20)}
	for at := int64(0); at < size; at += int64(cap(l.out)) {
		l.writeAt(l.out[:cap(l.out)], at)
	}
	check(os.NewSyscallError("fsync", unix.Fsync(fd)))
	// Large writes leave large pages in the cache, and those make each small write slower.
	check(os.NewSyscallError("fadvise", unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED)))
	return l
}

// aligned returns an empty buffer that begins at a page.
func aligned(capacity int) []byte {
	b := make([]byte, capacity+blockSize)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % blockSize)
	return b[skip : skip : skip+capacity]
}

// add appends a record: checksum, length, transaction and end mark.
func (l *txnLog) add(zxid int64, txn []byte) {
	l.mu.Lock()
	l.pending = binary.BigEndian.AppendUint64(l.pending, uint64(crc32.Checksum(txn, castagnoli)))
	l.pending = binary.BigEndian.AppendUint32(l.pending, uint32(len(txn)))
	l.pending, l.last = append(append(l.pending, txn...), 'B'), zxid
	l.mu.Unlock()
}

// sync makes the pending records durable, and reports whether there were any.
func (l *txnLog) sync() bool {
	l.mu.Lock()
	if len(l.pending) == 0 {
		l.asleep = true
		l.mu.Unlock()
		return false
	}
	if need := len(l.out) + len(l.pending) + blockSize; need > cap(l.out) {
		l.out = append(aligned(2*need), l.out...)
	}
	l.out, l.pending = append(l.out, l.pending...), l.pending[:0]
	last := l.last
	l.mu.Unlock()

	blocks := l.out[:(len(l.out)+blockSize-1)/blockSize*blockSize]
	clear(blocks[len(l.out):])
	if l.pos+int64(len(blocks)) > l.size {
		l.pos = 0
	}
	l.writeAt(blocks, l.pos)
	if _, _, errno := unix.RawSyscall(unix.SYS_FDATASYNC, uintptr(l.fd), 0, 0); errno != 0 {
		check(os.NewSyscallError("fdatasync", errno))
	}
	l.durable.Store(last)
	full := len(l.out) / blockSize * blockSize
	l.pos += int64(full)
	l.out = l.out[:copy(l.out, l.out[full:])]
	return true
}

func (l *txnLog) writeAt(b []byte, at int64) {
	n, _, errno := unix.RawSyscall6(unix.SYS_PWRITE64, uintptr(l.fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(at), 0, 0)
	if errno != 0 {
		check(os.NewSyscallError("write the log", errno))
	} else if int(n) < len(b) {
		check(errors.New("write the log: the disk is full"))
	}
}

// start begins to sync the pending records. It reports whether it has also finished that.
func (l *txnLog) start() bool {
	if !l.threaded {
		return l.sync()
	}
	l.mu.Lock()
	wake := l.asleep && len(l.pending) > 0
	l.asleep = l.asleep && !wake
	l.mu.Unlock()
	if wake {
		signal(l.wake)
	}
	return false
}

// startThread starts the thread that syncs. It returns an eventfd that is signaled after each sync.
func (l *txnLog) startThread() (done int) {
	l.threaded, l.wake, done = true, eventFD(), eventFD()
	p := newPoller()
	p.watch(l.wake, edge)
	go func() {
		for {
			for l.sync() {
				signal(done)
			}
			p.wait()
		}
	}()
	return done
}
