package inventory

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// checkAddress returns why text is not a valid host name or IP address, or "". If wildcard is true, it accepts 0.0.0.0
// and ::.
func checkAddress(text string, wildcard bool) string {
	switch {
	case text == "":
		return "an address is missing"
	case strings.Contains(text, "://"):
		return fmt.Sprintf("%q is a URL; give only the host name or IP address", text)
	case strings.Contains(text, "/"):
		return fmt.Sprintf("%q is a network; give the address of one host", text)
	case strings.HasPrefix(text, "["):
		return fmt.Sprintf("write the IPv6 address %s without brackets", text)
	}
	if ip, err := netip.ParseAddr(text); err == nil {
		return checkIP(ip, wildcard)
	}
	if strings.Contains(text, "@") {
		return fmt.Sprintf("%q contains a user name; set it with ssh.user", text)
	}
	if name, port, ok := strings.Cut(text, ":"); ok {
		if strings.Contains(port, ":") {
			return fmt.Sprintf("%q is not an IPv6 address", text)
		}
		return fmt.Sprintf("%q contains a port; give only %q here, and set ports under ports or ssh.port", text, name)
	}
	return checkHostName(text)
}

func checkIP(ip netip.Addr, wildcard bool) string {
	switch {
	case ip.Zone() != "":
		return fmt.Sprintf("%s has a zone; give an address that is valid on every host", ip)
	case ip.IsUnspecified() && !wildcard:
		return fmt.Sprintf("%s stands for all addresses; give the address of one host", ip)
	case ip.IsMulticast() || ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return fmt.Sprintf("%s is not the address of one host", ip)
	}
	return ""
}

// checkHostName applies RFC 1123. It also accepts '_', which some networks use.
func checkHostName(name string) string {
	if strings.Trim(name, "0123456789.") == "" {
		return fmt.Sprintf("%q is not an IPv4 address", name)
	}
	if len(name) > 253 {
		return "a host name has at most 253 characters"
	}
	for _, label := range strings.Split(strings.TrimSuffix(name, "."), ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return fmt.Sprintf("%q is not a host name", name)
		}
		for _, c := range []byte(label) {
			if !isAlnum(c) && c != '-' && c != '_' {
				return fmt.Sprintf("%q is not a host name", name)
			}
		}
	}
	return ""
}

func isAlnum(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

// sshLogin says where to log in over SSH, and as whom. User and Port are zero if they were not given.
type sshLogin struct {
	User, Address string
	Port          int
}

// parseLogin parses [user@]host[:port]. An IPv6 address with a port is in brackets. It does not check the host.
func parseLogin(text string) (sshLogin, error) {
	var l sshLogin
	if i := strings.LastIndexByte(text, '@'); i >= 0 {
		l.User, text = text[:i], text[i+1:]
	}
	l.Address = text
	if i := strings.LastIndexByte(text, ':'); i >= 0 && (strings.Count(text, ":") == 1 || strings.HasPrefix(text, "[")) {
		port, err := strconv.Atoi(text[i+1:])
		if err == nil && port >= 1 && port <= 65535 {
			l.Port, l.Address = port, text[:i]
		} else if !strings.HasSuffix(text, "]") {
			return sshLogin{}, fmt.Errorf("%q is not a port from 1 to 65535", text[i+1:])
		}
	}
	l.Address = strings.TrimSuffix(strings.TrimPrefix(l.Address, "["), "]")
	return l, nil
}
