package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// datasync makes a file's contents and length durable, but not its timestamps.
func datasync(f *os.File) error {
	return retry(func() error { return unix.Fdatasync(int(f.Fd())) })
}

// reserve extends a file of the length have to size, with allocated blocks that read as zeros.
// It does not try if they cannot fit: fallocate would fill the disk before it fails.
func reserve(f *os.File, have, size int64) error {
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) == nil && st.Bavail*uint64(st.Bsize) < uint64(size-have) {
		return unix.ENOSPC
	}
	return retry(func() error { return unix.Fallocate(int(f.Fd()), 0, 0, size) })
}

// writeBack writes a part of a file to the disk, without its metadata.
func writeBack(f *os.File, off, n int64) error {
	const flags = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	err := retry(func() error { return unix.SyncFileRange(int(f.Fd()), off, n, flags) })
	switch {
	case errors.Is(err, unix.EIO), errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return err
	}
	return nil // not every system and sandbox has this call
}

// dropCache frees the clean pages of a part of a file. If that fails, they only stay in memory.
func dropCache(f *os.File, off, n int64) { _ = unix.Fadvise(int(f.Fd()), off, n, unix.FADV_DONTNEED) }

// retry repeats a system call that a signal interrupted.
func retry(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
