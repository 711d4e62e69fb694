package client

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestCheckPath(t *testing.T) {
	for path, reason := range map[string]string{
		"/": "", "/a": "", "/a/b.c/ü ä": "", "/a..b/...": "",
		"": "empty", "a": "does not start with /", "/a/": "ends with /", "/a//b": "an empty part", "//": "ends with /",
		"/./a": "relative", "/a/..": "relative", "/a\x00b": "U+0000", "/a\nb": "U+000A", "/\uf000": "U+F000", "/a\xff": "UTF-8",
	} {
		err := CheckPath(path)
		if (err == nil) != (reason == "") || err != nil && (!strings.Contains(err.Error(), reason) || !errors.Is(err, ErrBadArguments)) {
			t.Errorf("%q: %v, want %q", path, err, reason)
		}
	}
}

func TestParseServers(t *testing.T) {
	for _, c := range []struct {
		in, chroot string
		servers    []string
	}{
		{"zk1", "", []string{"zk1"}},
		{" zk1:2181 , zk2/", "", []string{"zk1:2181", "zk2"}},
		{"[::1]:2181,zk2/a/b/", "/a/b", []string{"[::1]:2181", "zk2"}},
		{"", "", nil}, {"/a", "", nil}, {",", "", nil}, {"zk1/a//b", "", nil},
	} {
		servers, chroot, err := ParseServers(c.in)
		if !slices.Equal(servers, c.servers) || chroot != c.chroot || (err == nil) != (c.servers != nil) {
			t.Errorf("%q: %q, %q, %v", c.in, servers, chroot, err)
		}
	}
}

func TestChroot(t *testing.T) {
	c := &Client{chroot: "/a"}
	for own, full := range map[string]string{"/": "/a", "/b": "/a/b"} {
		if got := c.full(own); got != full {
			t.Errorf("%s is %s, want %s", own, got, full)
		}
		if got := c.own(full); got != own {
			t.Errorf("%s is %s, want %s", full, got, own)
		}
	}
}

func TestWithPort(t *testing.T) {
	for server, want := range map[string]string{"zk1": "zk1:2181", "zk1:99": "zk1:99", "::1": "[::1]:2181", "[::1]": "[::1]:2181", "[::1]:99": "[::1]:99"} {
		if got := withPort(server); got != want {
			t.Errorf("%s becomes %s, want %s", server, got, want)
		}
	}
}

func TestErrors(t *testing.T) {
	err := wrap("set", "/a", &unanswered{err: ErrConnectionLost, write: true})
	if !errors.Is(err, ErrMaybeWritten) || !errors.Is(err, ErrConnectionLost) || err.Error() != "set /a: no answer: the connection was lost (the write may have happened)" {
		t.Error(err)
	}
	if err := wrap("get", "/a", ErrNoNode); errors.Is(err, ErrMaybeWritten) || !errors.Is(err, ErrNoNode) || err.Error() != "get /a: no node" {
		t.Error(err)
	}
}

func TestCheckPathRefusesSupplementaryCharacters(t *testing.T) {
	if err := CheckPath("/z\U0001f600"); err == nil || !strings.Contains(err.Error(), "U+1F600") {
		t.Errorf("got %v, want an error that names the character", err)
	}
}
