//go:build unix && (!linux || race)

package nonblock

import "syscall"

func read(fd uintptr, b []byte) (int, error)  { return syscall.Read(int(fd), b) }
func write(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }

// writev writes nothing, and so leaves all pieces to the caller.
func writev(uintptr, [][]byte) (int, error) { return 0, nil }
