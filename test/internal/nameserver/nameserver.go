// Package nameserver is a DNS server for the names zk1.test to zk9.test, which can fall silent.
package nameserver

import (
	"net"
	"slices"
	"sync/atomic"
)

// Serve answers with the address of the numbered server while silent is false. It returns when conn is closed.
func Serve(conn net.PacketConn, address func(sid int) string, silent *atomic.Bool) {
	const header, sample = 12, "\x03zkN\x04test\x00" // RFC 1035, 4.1
	for query := make([]byte, 512); ; {
		n, from, err := conn.ReadFrom(query)
		if err != nil {
			return
		}
		name := query[header : header+slices.Index(query[header:], 0)+1]
		end := header + len(name) + 4
		if n < end || silent.Load() {
			continue
		}
		answer := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[header:end])
		if len(name) == len(sample) && string(name[:3]) == sample[:3] && query[end-3] == 1 { // type A
			answer[7] = 1
			answer = slices.Concat(answer, []byte{0xc0, header, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4}, net.ParseIP(address(int(name[3]-'0'))).To4())
		}
		_, _ = conn.WriteTo(answer, from)
	}
}

// Command returns the arguments that run a program with another /etc/resolv.conf. That needs root.
func Command(resolvConf string, argv ...string) []string {
	return append([]string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, resolvConf}, argv...)
}
