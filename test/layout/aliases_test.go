package layout

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// go doc does not follow an alias. So the comment of each one in package install names the fields and methods.
func TestAliasesShowTheirFields(t *testing.T) {
	var aliases []*doc.Type
	defined := map[string]*doc.Type{}
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		if name != "pkg/install" && !strings.HasPrefix(name, "pkg/install/internal/") {
			continue
		}
		fset := token.NewFileSet()
		var files []*ast.File
		for _, file := range p.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join("../..", name, file), nil, parser.ParseComments)
			testutil.Must(t, err)
			files = append(files, f)
		}
		d, err := doc.NewFromFiles(fset, files, p.ImportPath) // it drops what is not exported
		testutil.Must(t, err)
		for _, typ := range d.Types {
			defined[d.Name+"."+typ.Name] = typ
		}
		if name == "pkg/install" {
			aliases = d.Types
		}
	}
	spec := func(typ *doc.Type) ast.Expr { return typ.Decl.Specs[0].(*ast.TypeSpec).Type }
	for _, alias := range aliases {
		to, ok := spec(alias).(*ast.SelectorExpr)
		if !ok {
			continue
		}
		target := defined[to.X.(*ast.Ident).Name+"."+to.Sel.Name]
		if target == nil {
			t.Fatalf("the definition of install.%s was not found", alias.Name)
		}
		check := func(name string) {
			if name != "Error" && !regexp.MustCompile(`\b`+name+`\b`).MatchString(alias.Doc) {
				t.Errorf("add %s to the comment of install.%s", name, alias.Name)
			}
		}
		for _, m := range target.Methods {
			check(m.Name)
		}
		if s, ok := spec(target).(*ast.StructType); ok {
			for _, f := range s.Fields.List {
				for _, name := range f.Names {
					check(name.Name)
				}
			}
		}
	}
}
