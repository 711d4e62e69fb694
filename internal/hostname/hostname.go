// Package hostname has the rules for names and addresses of hosts that the server and the installer share.
package hostname

import (
	"net/netip"
	"strconv"
	"strings"
)

// IsLoopback reports whether a name or an address is one of the loopback interface.
func IsLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || strings.EqualFold(host, "localhost")
}

// JavaIPv6 writes an IPv6 address as Java does: with all eight groups, and its zone.
func JavaIPv6(a netip.Addr) string {
	raw, groups := a.As16(), make([]string, 8)
	for i := range groups {
		groups[i] = strconv.FormatUint(uint64(raw[2*i])<<8|uint64(raw[2*i+1]), 16)
	}
	return strings.TrimSuffix(strings.Join(groups, ":")+"%"+a.Zone(), "%")
}
