//go:build unix

package nonblock

import (
	"errors"
	"syscall"
)

// writeFD writes to a socket that does not block. It returns 0 if there is no room.
func writeFD(fd uintptr, b []byte) (int, error) {
	for {
		n, err := write(fd, b)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return 0, nil
		case err != nil:
			return 0, err
		}
		return n, nil
	}
}
