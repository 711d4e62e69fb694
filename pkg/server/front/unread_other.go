//go:build !linux

package front

import "net"

// unreadBytes returns 0: only Linux is asked how many received bytes wait in a socket.
func unreadBytes(net.Conn) int { return 0 }
