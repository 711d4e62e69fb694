package client

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/zpath"
)

// CheckPath returns an error with the reason if path is not the path of a znode. Such a path starts with a slash, has no
// slash at the end, no empty part, and no part "." or "..".
func CheckPath(path string) error {
	reason := ""
	switch {
	case path == "/":
		return nil
	case path == "":
		reason = "it is empty"
	case path[0] != '/':
		reason = "it does not start with /"
	case path[len(path)-1] == '/':
		reason = "it ends with /"
	case !utf8.ValidString(path):
		reason = "it is not UTF-8"
	default:
		for part := range strings.SplitSeq(path[1:], "/") {
			if part == "" {
				reason = "it has an empty part"
			} else if part == "." || part == ".." {
				reason = "znodes have no relative paths"
			}
		}
		for _, r := range path {
			// PathUtils.java refuses these. It sees those above U+FFFF as surrogates.
			if r == 0 || r < 0x20 || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 {
				reason = fmt.Sprintf("it contains the character %U", r)
			}
		}
	}
	if reason == "" {
		return nil
	}
	return fmt.Errorf("%w: %q is not a path: %s", ErrBadArguments, path, reason)
}

// full returns the path as the server knows it.
func (c *Client) full(path string) string { return zpath.Below(c.chroot, path) }

// own returns a path from the server as the caller knows it.
func (c *Client) own(path string) string { return zpath.Within(c.chroot, path) }

// ParseServers splits a connect string as Java clients use it, "zk1:2181,zk2:2181/chroot", into servers and the chroot.
func ParseServers(s string) (servers []string, chroot string, err error) {
	list := s
	if i := strings.IndexByte(s, '/'); i >= 0 {
		list, chroot = s[:i], strings.TrimRight(s[i:], "/")
		if chroot != "" {
			if err := CheckPath(chroot); err != nil {
				return nil, "", err
			}
		}
	}
	for server := range strings.SplitSeq(list, ",") {
		if server = strings.TrimSpace(server); server != "" {
			servers = append(servers, server)
		}
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("%w: %q names no server", ErrBadArguments, s)
	}
	return servers, chroot, nil
}
