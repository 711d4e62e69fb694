package released

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Add is set by `make api-add`.
var Add = flag.Bool("released.add", false, "add what the code has now to the lists of what is released")

// Missing returns the released lines that are not in today. A "?" at the end of
// a released line means that the item is optional; today it may also be
// mandatory.
func Missing(released, today []string) []string {
	has := make(map[string]bool, len(today))
	for _, line := range today {
		has[line] = true
	}
	var missing []string
	for _, line := range released {
		always, optional := strings.CutSuffix(line, "?")
		if !has[line] && !(optional && has[always]) {
			missing = append(missing, line)
		}
	}
	return missing
}

// Check compares the released list in dir/name.txt with the current one, and
// fails the test for each line that is missing. The error message uses who for
// the users that this breaks.
func Check(t *testing.T, dir, name, who string, today []string) {
	t.Helper()
	check(t, dir, name, who, today, Missing)
}

// check is [Check] with another comparison than [Missing].
func check(t *testing.T, dir, name, who string, today []string, missing func(from, list []string) []string) {
	t.Helper()
	path := filepath.Join(dir, name+".txt")
	released := lines(t, path)
	if len(released) == 0 && !*Add {
		t.Fatalf("%s is empty", path)
	}
	for _, line := range missing(released, today) {
		t.Error(message(name, who, line))
	}
	if !*Add || t.Failed() {
		return
	}
	all := slices.Concat(released, missing(today, released))
	slices.Sort(all)
	testutil.Must(t, os.WriteFile(path, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644))
}

func message(list, who, line string) string {
	return fmt.Sprintf("%s: %s: gone or changed since a release. That breaks %s. Restore it. "+
		"If users gain by the break, or the user docs never showed the item, delete the line from test/released/testdata/%[1]s.txt. "+
		"A break needs an upgrade step in CHANGELOG.md.", list, line, who)
}

// lines returns the lines of a list without comments and empty lines.
func lines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil && !(*Add && os.IsNotExist(err)) {
		t.Fatal(err)
	}
	var all []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}
