//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The ways to watch a file. An eventfd that is watched by edge need not be read.
const (
	level = unix.EPOLLIN
	edge  = unix.EPOLLIN | unix.EPOLLET
)

// poller is an epoll instance.
type poller struct {
	fd     int
	events [1024]unix.EpollEvent
}

func newPoller() *poller {
	fd, err := unix.EpollCreate1(0)
	check(os.NewSyscallError("epoll_create1", err))
	return &poller{fd: fd}
}

func (p *poller) watch(fd int, events uint32) { p.control(unix.EPOLL_CTL_ADD, fd, events) }

func (p *poller) control(op, fd int, events uint32) {
	check(os.NewSyscallError("epoll_ctl", unix.EpollCtl(p.fd, op, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)})))
}

// wait returns the next events. It does not tell the runtime that it waits, because that wakes other threads. The runtime then
// interrupts it every 10 ms. After a few times the server is idle, and waits in the usual way.
func (p *poller) wait() []unix.EpollEvent {
	const forever = ^uintptr(0)
	for range 5 {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.events[0])), uintptr(len(p.events)), forever, 0, 0)
		if errno == 0 {
			return p.events[:n]
		}
	}
	n, err := unix.EpollWait(p.fd, p.events[:], -1)
	if !errors.Is(err, unix.EINTR) {
		check(os.NewSyscallError("epoll_wait", err))
	}
	return p.events[:max(n, 0)]
}

func eventFD() int {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK)
	check(os.NewSyscallError("eventfd", err))
	return fd
}

func signal(fd int) {
	one := uint64(1)
	if _, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&one)), 8); errno != 0 {
		check(os.NewSyscallError("write to an eventfd", errno))
	}
}

// transfer sends or receives without waiting. ok is false if the connection has ended.
func transfer(call uintptr, fd int, b []byte) (n int, ok bool) {
	done, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno == unix.EAGAIN || errno == unix.EINTR
	}
	return int(done), done > 0
}

// socket returns a TCP socket. Those that it accepts inherit its options.
func socket(at netip.AddrPort) (int, unix.Sockaddr) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	check(os.NewSyscallError("socket", err))
	check(os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)))
	check(os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)))
	return fd, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
}

func listen(at netip.AddrPort) int {
	fd, address := socket(at)
	check(os.NewSyscallError("bind "+at.String(), unix.Bind(fd, address)))
	check(os.NewSyscallError("listen", unix.Listen(fd, unix.SOMAXCONN)))
	return fd
}

func accept(listener int) int {
	for {
		fd, _, err := unix.Accept(listener)
		if !errors.Is(err, unix.EINTR) {
			check(os.NewSyscallError("accept", err))
			return fd
		}
	}
}

// dial connects to the leader, which may start later.
func dial(to netip.AddrPort) int {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		fd, address := socket(to)
		err := unix.Connect(fd, address)
		if err == nil {
			return fd
		}
		_ = unix.Close(fd)
		if time.Since(began) > time.Minute {
			check(fmt.Errorf("connect to the leader at %s: %w", to, err))
		}
	}
}
