//go:build !unix

package nonblock

import (
	"io"
	"net"
)

// writeFD writes nothing.
func writeFD(uintptr, []byte) (int, error) { return 0, nil }

// writev writes nothing.
func writev(uintptr, [][]byte) (int, error) { return 0, nil }

// NewReader returns conn.
func NewReader(conn net.Conn) io.Reader { return conn }
