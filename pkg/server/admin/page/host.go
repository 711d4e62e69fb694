package page

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// Misdirected returns what to open instead if a request names a host that should not lead here. A website can let its own
// name point to 127.0.0.1, and its scripts may then read what this server answers to that name. So a request to a
// loopback address must use a name that always means this machine.
func Misdirected(r *http.Request) (instead string, wrong bool) {
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok && !Loopback(hostOf(at.String())) {
		return "", false
	}
	if Loopback(hostOf(r.Host)) {
		return "", false
	}
	scheme, address := "http", "127.0.0.1"
	if r.TLS != nil {
		scheme = "https"
	}
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		address = net.JoinHostPort(address, port)
	}
	return scheme + "://" + address + "/", true
}

// hostOf returns an address without its port.
func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	return host
}

// Loopback reports whether a host is this machine wherever it is used. Browsers do not look up names below localhost.
func Loopback(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().IsLoopback()
	}
	name := strings.TrimSuffix(strings.ToLower(host), ".")
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}
