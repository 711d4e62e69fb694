package tcploss

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// read returns zeros if the connection is closed, or the kernel is too old.
func read(conn syscall.Conn) (c counters) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return c
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Bytes_sent > 0 {
			// A segment that has arrived twice was only acknowledged late.
			c = counters{sent: info.Data_segs_out, lost: info.Total_retrans - info.Dsack_dups, delivered: info.Delivered}
		}
	})
	return c
}
