//go:build !linux

package daemon

import (
	"errors"
	"net"
)

// peerOf fails: servers run only on Linux.
func peerOf(*net.UnixConn) (peer, error) { return peer{}, errors.ErrUnsupported }
