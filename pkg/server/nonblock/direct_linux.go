//go:build !race

package nonblock

import (
	"syscall"
	"unsafe"
)

// These calls never block, so the Go scheduler need not know of them. Otherwise the first call after
// each idle moment wakes its monitor thread, which takes a tenth of the time of a client that waits
// for each answer. The race detector needs the usual calls.

func read(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b))) //nolint:gosec // a system call
	return result(n, errno)
}

func write(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b))) //nolint:gosec // a system call
	return result(n, errno)
}

// writev takes at most maxPieces pieces.
func writev(fd uintptr, pieces [][]byte) (int, error) {
	var v [maxPieces]syscall.Iovec
	for i, b := range pieces {
		v[i].Base = unsafe.SliceData(b) //nolint:gosec // for a system call
		v[i].SetLen(len(b))
	}
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&v)), uintptr(len(pieces))) //nolint:gosec // a system call
	return result(n, errno)
}

func result(n uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
