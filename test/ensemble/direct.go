package ensemble

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// An Apache server that gets a greeting on the election port dials back to the
// address in the greeting, which is not a relay (QuorumCnxManager.java,
// connectOne). Gates have no effect on such a connection, so it is closed when
// they close. No new one is made, as greetings do not pass closed gates.

// endDirect closes the connections that pairs of servers have made without a
// relay, in either direction. It needs root and ss of iproute2; without them the
// connections stay.
func (e *Ensemble) endDirect(pairs [][2]int) {
	if os.Geteuid() != 0 {
		return
	}
	all := connections(string(e.subnet) + ".0/24")
	for from := 1; from <= e.Len(); from++ {
		for to := 1; to <= e.Len(); to++ {
			if slices.Contains(pairs, [2]int{from, to}) || slices.Contains(pairs, [2]int{to, from}) {
				endConnections(all, e.PID(from), e.subnet.host(to, to))
			}
		}
	}
}

// endConnections closes those of the connections that a process has to target.
func endConnections(all []connection, pid int, target string) {
	if pid == 0 {
		return
	}
	own := socketsOf(pid)
	for _, c := range all {
		if own[c.inode] && c.remote.Addr().String() == target {
			// An error means that the connection has ended already.
			_ = exec.Command("ss", "-K", "src", c.local.String(), "dst", c.remote.String()).Run()
		}
	}
}

// socketsOf returns the inodes of a process's sockets.
func socketsOf(pid int) map[string]bool {
	own := make(map[string]bool)
	fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return nil
	}
	for _, fd := range fds {
		if link, err := os.Readlink(fd); err == nil && strings.HasPrefix(link, "socket:[") {
			own[strings.Trim(link, "socket:[]")] = true
		}
	}
	return own
}

// A connection is an established TCP connection.
type connection struct {
	local, remote netip.AddrPort
	inode         string
}

// connections returns the connections to a network. It lets the kernel filter
// them: reading /proc/net/tcp takes seconds if other tests have many sockets.
func connections(network string) []connection {
	text, _ := exec.Command("ss", "-Htne", "state", "established", "dst", network).Output()
	var all []connection
	for line := range strings.Lines(string(text)) {
		if c, ok := parseConnection(strings.Fields(line)); ok {
			all = append(all, c)
		}
	}
	return all
}

// parseConnection reads a line of ss. Its fields are two queues, the local and
// the remote address, and details such as ino:12345.
func parseConnection(fields []string) (connection, bool) {
	i := slices.IndexFunc(fields, func(f string) bool { return strings.HasPrefix(f, "ino:") })
	if i < 4 {
		return connection{}, false
	}
	local, err := netip.ParseAddrPort(fields[2])
	remote, err2 := netip.ParseAddrPort(fields[3])
	return connection{unmap(local), unmap(remote), strings.TrimPrefix(fields[i], "ino:")}, err == nil && err2 == nil
}

// unmap turns ::ffff:127.0.0.1, which Java's sockets have, into 127.0.0.1.
func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
