package manual

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

var update = flag.Bool("update", false, "rewrite the pages in docs/reference")

const (
	root      = "../.."
	reference = root + "/docs/reference/"
)

// files returns the files with an extension in directories of the project, without test data and build results.
func files(t *testing.T, ext string, dirs ...string) []string {
	t.Helper()
	var names []string
	for _, dir := range dirs {
		err := fs.WalkDir(os.DirFS(root), dir, func(name string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && name != "." && (d.Name() == "testdata" || d.Name()[0] == '.' || name == "bin" || name == "dist"):
				return fs.SkipDir
			case !d.IsDir() && filepath.Ext(name) == ext:
				names = append(names, filepath.Join(root, name))
			}
			return nil
		})
		testutil.Must(t, err)
	}
	return names
}

// source is parsed Go code.
type source struct {
	fset  *token.FileSet
	files []*ast.File
}

// program parses the code of zkctl for all systems, without its tests.
func program(t *testing.T) source {
	t.Helper()
	s := source{fset: token.NewFileSet()}
	names := files(t, ".go", "cmd", "internal", "inventory", "pkg", "templates")
	forTests := func(name string) bool {
		return strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, root+"/internal/testutil/")
	}
	for _, name := range slices.DeleteFunc(names, forTests) {
		text := testutil.ReadFile(t, name)
		s.add(t, strings.TrimPrefix(name, root+"/"), string(text))
	}
	return s
}

// snippet parses code as a file of the command.
func snippet(t *testing.T, code string) source {
	t.Helper()
	s := source{fset: token.NewFileSet()}
	s.add(t, "cmd/zkctl/new.go", "package main\n"+code)
	return s
}

func (s *source) add(t *testing.T, name, text string) {
	t.Helper()
	f, err := parser.ParseFile(s.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	testutil.Must(t, err)
	s.files = append(s.files, f)
}

// at returns the file and line of a node.
func (s *source) at(n ast.Node) string { return s.fset.Position(n.Pos()).String() }

// lastName returns "c" for the expressions c and a.b.c, and "" for others.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
