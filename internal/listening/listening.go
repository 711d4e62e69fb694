// Package listening finds the sockets that listen on a TCP port.
package listening

import (
	"bufio"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Inodes returns those of all sockets that listen on a port, as far as /proc shows them.
func Inodes(port int) []string {
	return slices.Concat(inodesIn("/proc/net/tcp", port), inodesIn("/proc/net/tcp6", port))
}

// inodesIn reads one table (proc(5): field 1 is the local address, field 3 the state, field 9 the inode).
func inodesIn(table string, port int) (inodes []string) {
	const listens = "0A"
	f, err := os.Open(table)
	if err != nil {
		return nil
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		fields := strings.Fields(s.Text())
		if len(fields) < 10 || fields[3] != listens {
			continue
		}
		_, hexPort, ok := strings.Cut(fields[1], ":")
		if n, err := strconv.ParseUint(hexPort, 16, 16); ok && err == nil && int(n) == port {
			inodes = append(inodes, fields[9])
		}
	}
	return inodes
}

// OnlyOwn reports whether this process keeps others from listening on an address, and no other process does.
func OnlyOwn(address string) bool {
	want, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return false
	}
	own := ownOn(want.Port)
	covers := func(ip net.IP) bool { return ip.IsUnspecified() || ip.Equal(want.IP) }
	return slices.ContainsFunc(own, covers) || len(own) > 0 && len(Inodes(want.Port)) <= len(own)
}

// ownOn returns the addresses at which this process listens on a port.
func ownOn(port int) (ips []net.IP) {
	open, _ := os.ReadDir("/dev/fd") // without it, no socket counts as this process's
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		if accepts, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err != nil || accepts == 0 {
			continue
		}
		name, _ := unix.Getsockname(fd) // it may have been closed meanwhile
		if a, ok := name.(*unix.SockaddrInet4); ok && a.Port == port {
			ips = append(ips, a.Addr[:])
		} else if a, ok := name.(*unix.SockaddrInet6); ok && a.Port == port {
			ips = append(ips, a.Addr[:])
		}
	}
	return ips
}
