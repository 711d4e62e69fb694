package cmdutil

import (
	"testing"

	"github.com/urfave/cli/v2"
)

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
