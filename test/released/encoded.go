package released

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// EncodedTypes returns the types of all values that the packages in and below the
// working directory encode as JSON: the arguments of encoding/json, and of the
// functions in cmd/zkctl that call it.
func EncodedTypes(t *testing.T) (names []string) {
	t.Helper()
	dirs, err := filepath.Glob("internal/*")
	groups, groupsErr := filepath.Glob("internal/cmd/*")
	testutil.Must(t, errors.Join(err, groupsErr))
	files := token.NewFileSet()
	imports := importer.ForCompiler(files, "gc", exportData(t, "./...").open)
	for _, dir := range append(append(dirs, groups...), ".") {
		names = append(names, encodedIn(t, dir, files, imports)...)
	}
	return names
}

func encodedIn(t *testing.T, dir string, files *token.FileSet, imports types.Importer) (names []string) {
	t.Helper()
	paths := testutil.Glob(t, filepath.Join(dir, "*.go"), 0)
	var parsed []*ast.File
	for _, path := range paths {
		if built, _ := build.Default.MatchFile(dir, filepath.Base(path)); !built || strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		testutil.Must(t, err)
		parsed = append(parsed, f)
	}
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	_, err := (&types.Config{Importer: imports}).Check(dir, files, parsed, info)
	testutil.Must(t, err)
	for _, f := range parsed {
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if value := encoded(info, call); value != nil && hasFields(info.TypeOf(value)) {
				names = append(names, definedName(info.TypeOf(value)))
			}
			return true
		})
	}
	return names
}

// hasFields reports whether a type tells what is encoded. Interfaces and text that is JSON already do not.
func hasFields(t types.Type) bool {
	return !types.IsInterface(t) && t.String() != "encoding/json.RawMessage"
}

// encoded returns the argument of a call that is encoded as JSON, or nil.
func encoded(info *types.Info, call *ast.CallExpr) ast.Expr {
	name := ""
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		name = f.Sel.Name
		if on := info.TypeOf(f.X); on != nil && strings.Contains(on.String(), "yaml") {
			return nil
		}
	case *ast.Ident:
		name = f.Name
	}
	switch {
	case (name == "Encode" || name == "Marshal") && len(call.Args) == 1:
		return call.Args[0]
	case name == "Print" && len(call.Args) == 3, (name == "printJSON" || name == "PrintYAML") && len(call.Args) == 2,
		name == "Run" && strings.Contains(info.TypeOf(call.Fun).String(), "hostrun.Session"): // the report of a command that runs on hosts
		return call.Args[1]
	}
	return nil
}

// exportFiles has the file with the compiler's export data for each import path.
type exportFiles map[string]string

func (e exportFiles) open(path string) (io.ReadCloser, error) { return os.Open(e[path]) }

// exportData finds the export data of some packages, and of those that they import.
func exportData(t *testing.T, patterns ...string) exportFiles {
	t.Helper()
	out := testutil.Output(t, exec.Command("go", append([]string{"list", "-export", "-deps", "-json=ImportPath,Export"}, patterns...)...))
	at := make(exportFiles)
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct{ ImportPath, Export string }
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		at[p.ImportPath] = p.Export
	}
	return at
}

// definedName returns the name that package reflect has for a type, or for the elements of a slice or a pointer.
func definedName(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Slice:
		return definedName(t.Elem())
	case *types.Pointer:
		return definedName(t.Elem())
	default:
		return types.TypeString(t, (*types.Package).Name)
	}
}
