package released

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestMissing(t *testing.T) {
	released := []string{"zkctl plan", "zkctl plan --only", "zkctl plan -o json: .log string", "zkctl plan -o json: .error string?"}
	for _, c := range []struct {
		name    string
		today   []string
		missing []string
	}{
		{"the same", released, nil},
		{"more", append([]string{"zkctl new"}, released...), nil},
		{"no flag", slices.Delete(slices.Clone(released), 1, 2), released[1:2]},
		{"no field", released[:2], released[2:]},
		{"another name", []string{released[0], "zkctl plan --solely", released[2], released[3]}, released[1:2]},
		{"another type", []string{released[0], released[1], "zkctl plan -o json: .log number", released[3]}, released[2:3]},
		{"now always there", []string{released[0], released[1], released[2], "zkctl plan -o json: .error string"}, nil},
		{"no longer always there", []string{released[0], released[1], released[2] + "?", released[3]}, released[2:3]},
		{"nothing", nil, released},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Missing(released, c.today); !slices.Equal(got, c.missing) {
				t.Errorf("%q, not %q", got, c.missing)
			}
		})
	}
}

func TestMessageSaysWhatAndWhom(t *testing.T) {
	got := message("commands", "scripts that call zkctl", "zkctl plan --only")
	testutil.Contains(t, got, "zkctl plan --only: gone", "scripts that call zkctl", "delete the line from test/released/testdata/commands.txt", "upgrade step")
}
