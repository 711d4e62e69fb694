package servertest

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
)

// reservations are sockets that are bound, but do not listen. The system gives their ports to nobody who asks for a
// free one. Yet a server can listen on them, because both sockets have SO_REUSEADDR. While none does, clients cannot connect.
type reservations []int

// take reserves n ports of 127.0.0.1.
func (r *reservations) take(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		var err error
		if ports[i], err = r.bind(); err != nil {
			return nil, fmt.Errorf("reserve a port: %w", err)
		}
	}
	return ports, nil
}

func (r *reservations) bind() (port int, err error) {
	syscall.ForkLock.RLock() // child processes must not inherit the socket
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return 0, err
	}
	*r = append(*r, fd)
	var address syscall.SockaddrInet4 // on BSD and macOS, it must differ from the server's
	if runtime.GOOS == "linux" {
		address.Addr = [4]byte{127, 0, 0, 1}
	}
	// The option comes second, so that the port is one that no other socket has.
	if err := errors.Join(syscall.Bind(fd, &address), syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, nil
}

func (r reservations) release() (err error) {
	for _, fd := range r {
		err = errors.Join(err, syscall.Close(fd))
	}
	return err
}
