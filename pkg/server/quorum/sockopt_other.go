//go:build !linux

package quorum

import (
	"net"
	"syscall"
	"time"
)

// dropAfter does nothing where TCP_USER_TIMEOUT does not exist.
func dropAfter(syscall.RawConn, time.Duration) error { return nil }

// shortestRoundTrip is known only on Linux.
func shortestRoundTrip(*net.TCPConn) (shortest time.Duration, known bool) { return 0, false }

// hasUnread is known only on Linux.
func hasUnread(*net.TCPConn) bool { return false }
