package quorum

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// dropAfter makes the kernel close a connection whose sent data is not acknowledged for so long. If that fails, it
// only takes longer to detect a dead connection.
func dropAfter(c syscall.RawConn, limit time.Duration) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}

// shortestRoundTrip returns the shortest round trip that the kernel has measured on a connection.
func shortestRoundTrip(conn *net.TCPConn) (shortest time.Duration, known bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, false
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Min_rtt > 0 {
			shortest, known = time.Duration(info.Min_rtt)*time.Microsecond, true
		}
	})
	return shortest, known
}

// hasUnread reports whether received bytes wait in a socket, which may be nil.
func hasUnread(conn *net.TCPConn) bool {
	if conn == nil {
		return false
	}
	n := 0
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	}
	return n > 0
}
