package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// The system time of a machine can jump. Everything that a server waits for
// (ticks, sessions, silent peers) must be measured with the monotonic clock.
// Go's time values include it until they are converted to numbers. So these
// packages may convert times to numbers only where they need the system time
// itself.

// dates returns, for each package, the functions that may do so.
func dates() map[string][]string {
	return map[string][]string{
		"pkg/server/zab":     nil,
		"pkg/server/session": nil,
		"pkg/server/quorum":  {"observeAge"}, // metrics compare with the time in transactions
		"pkg/server/front":   nil,
		"pkg/server/storage": {"Stretches"}, // the date of a snapshot
		"pkg/server/pipeline": {
			"New",             // the first part of session ids
			"newPreparer",     // the time in transactions, like in Apache's server
			"containerLoop",   // a TTL starts at the time in the transaction
			"observeAges",     // metrics compare with the time in transactions
			"writeMembership", // mtime of the config znode
			"wallTime",        // reported in statistics
		},
	}
}

func TestMonotonicClock(t *testing.T) {
	makes := []string{"Unix", "UnixMilli", "UnixMicro", "UnixNano", "UTC", "Local", "AddDate"}
	for pkg, may := range dates() {
		files, err := filepath.Glob(filepath.Join("..", "..", pkg, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatal(pkg, err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			text := testutil.ReadFile(t, file)
			set := token.NewFileSet()
			tree, err := parser.ParseFile(set, file, text, 0)
			testutil.Must(t, err)
			for _, d := range tree.Decls {
				f, ok := d.(*ast.FuncDecl)
				if !ok || slices.Contains(may, f.Name.Name) {
					continue
				}
				ast.Inspect(f, func(n ast.Node) bool {
					if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(makes, s.Sel.Name) {
						t.Errorf("%s: %s makes a number of a time, or a time of a number; measure on the clock that does not jump (time.Since of a time that was kept), or list the function in dates", set.Position(n.Pos()), f.Name.Name)
					}
					return true
				})
			}
		}
	}
}
