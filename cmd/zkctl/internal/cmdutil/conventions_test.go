package cmdutil

import (
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestYAMLStream(t *testing.T) {
	var out strings.Builder
	w := OutputYAML.Stream(&out)
	for _, part := range []string{"{\n", ` "zxid": 9007199254740993`, "}\n", "{\"a\":\"1\"}\n[2]\n"} {
		if _, err := io.WriteString(w, part); err != nil {
			t.Fatal(err)
		}
	}
	if want := "---\nzxid: 9007199254740993\n---\na: \"1\"\n---\n- 2\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}

func TestSizeFlag(t *testing.T) {
	for text, want := range map[string]int64{"50": 50 << 20, "50MiB": 50 << 20, "10k": 10 << 10, "7B": 7} {
		var got int64
		if err := SizeFlag("size", "", 1<<20, &got).(*cli.StringFlag).Action(nil, text); got != want || err != nil {
			t.Errorf("%s: %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"-1", "much", "1e18"} {
		if SizeFlag("size", "", 1<<20, new(int64)).(*cli.StringFlag).Action(nil, text) == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
