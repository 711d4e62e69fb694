package driver

import (
	"strings"
	"testing"
)

func TestFindServer(t *testing.T) {
	const config = "/etc/zkctl/zoo.cfg"
	argv := func(words ...string) string { return strings.Join(words, "\n") + "\n" }
	for _, tc := range []struct {
		name, out string
		want      int
	}{
		{"none", "", 0},
		{"a server", argv("process 7", "/usr/local/bin/zkctl", "server", "start-foreground", "--config", config), 7},
		{"a reused process id, then the server", argv("process 7", "sleep", "9") + argv("process 8", "zkctl", "server", "start-foreground", "--config", config), 8},
		{"an editor", argv("process 7", "vi", config), 0},
		{"another zoo.cfg", argv("process 7", "zkctl", "server", "start-foreground", "--config", config+".old"), 0},
		{"a command on the server", argv("process 7", "zkctl", "server", "status", "--config", config), 0},
	} {
		if got := findServer(tc.out, config); got != tc.want {
			t.Errorf("%s: process %d, want %d", tc.name, got, tc.want)
		}
	}
}

func TestWithLine(t *testing.T) {
	words := []string{" purge ", "/a/zoo.cfg"}
	for _, tc := range []struct{ before, line, want string }{
		{"", "", ""},
		{"", "new", "new\n"},
		{"mine\n", "new", "mine\nnew\n"},
		{"mine\n0 0 * * * zkctl purge --config /a/zoo.cfg\nother\n", "new", "mine\nnew\nother\n"},
		{"0 0 * * * zkctl purge --config /a/zoo.cfg\n", "", ""},
		{"0 0 * * * zkctl purge --config /b/zoo.cfg\n", "", "0 0 * * * zkctl purge --config /b/zoo.cfg\n"},
	} {
		if got := WithLine(tc.before, words, tc.line); got != tc.want {
			t.Errorf("%q with %q: %q, want %q", tc.before, tc.line, got, tc.want)
		}
	}
}

func TestLastError(t *testing.T) {
	for in, want := range map[string]string{
		"": "",
		"zkctl: start: port 2181 is in use\n  try: stop it\n":        "start: port 2181 is in use",
		"zkctl: warning: odd\nzkctl: read: two faults\n  a:1: bad\n": "read: two faults; a:1: bad",
		"sudo: noise\n": "",
	} {
		if got := LastError(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
