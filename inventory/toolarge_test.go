package inventory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestFilesBeyondLimits(t *testing.T) {
	repeat := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	const one, host = "hosts: [{address: a}]\n", "- address: h%d\n"
	for _, tt := range []struct {
		text, want string
		lines      int
	}{
		{"hosts:\n" + repeat(256, host), "there are 256 hosts; the limit is 255", 4},
		{"hosts:\n" + repeat(8000, host), "more than 20000 values", 4},
		{one + "a: &a " + strings.Repeat("x", 60_000) + "\nb: [" + strings.Repeat("*a, ", 100) + "]", "more than 4 MiB", 3},
		{one + "name: " + strings.Repeat("x", maxValue+1), "this value has 65537 bytes", 3},
		{one + "name: " + strings.Repeat("x", 1000) + "\npaths: {dataDir: '/" + strings.Repeat("{ensemble}", 300) + "'}", "exceeds the limit of 64 KiB", 20},
		{one + repeat(500, "key%d: 1\n"), "\nand 480 more\n500 faults", 62},
		{"{hosts: [{address: a}], " + repeat(500, "key%d: 1, ") + "}", "\nand 480 more\n500 faults", 42},
		{one + "config:\n  a: " + repeat(500, "${V%d}"), "\nand 480 more\n500 faults", 42},
	} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Dir: "/", Text: []byte(tt.text)})
		if got := fmt.Sprint(err); !strings.Contains(got, tt.want) || strings.Count(got, "\n") >= tt.lines || len(got) > 10_000 {
			t.Errorf("%.60q: %d bytes: %.1000s; want %q", tt.text, len(got), got, tt.want)
		}
	}
	text := "connection: ssh\nhosts:\n" + repeat(255, "- {address: h%d, connection: local, ssh: {user: u}, paths: {baseDir: /d%[1]d}, "+
		"ports: {client: 1%03[1]d, quorum: 2%03[1]d, election: 3%03[1]d}}\n")
	inv, err := Parse(Options{}, Source{Name: "hosts.yaml", Dir: "/", Text: []byte(text)})
	testutil.Must(t, err)
	if n := len(inv.Warnings); n != 21 || inv.Warnings[20].Message != "and 235 more" {
		t.Errorf("%d warnings", n)
	}
}

func TestEndlessPassword(t *testing.T) {
	for _, s := range []Secret{{File: "/dev/zero"}, {Command: "yes"}} {
		if _, err := s.Read(t.Context()); err == nil || !strings.Contains(err.Error(), "the limit is 4096 bytes") {
			t.Errorf("%s: %v", s, err)
		}
	}
}
