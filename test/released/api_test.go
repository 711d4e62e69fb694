package released

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
)

// TestReleasedGoAPI compares the Go API of the user docs with testdata/go-api.txt.
func TestReleasedGoAPI(t *testing.T) {
	api := describe(compiled(t))
	check(t, "testdata", "go-api", "programs that import the package", api.lines, api.missing)
}

// TestReleasedGoAPIFollowsTheDocs compares [documented] with the packages and names in the user docs.
func TestReleasedGoAPIFollowsTheDocs(t *testing.T) {
	pages := slices.Concat([]string{"../../README.md"}, testutil.Glob(t, "../../docs/*.md", 1), testutil.Glob(t, "../../docs/*/*.md", 1))
	pages = slices.DeleteFunc(pages, func(page string) bool { return strings.HasPrefix(page, "../../docs/dev/") })
	shown := make(map[string]bool)
	for _, page := range pages {
		text := string(testutil.ReadFile(t, page))
		for _, pkg := range regexp.MustCompile(`\bpkg(/[a-z][a-z-]*)+`).FindAllString(text, -1) {
			shown[pkg] = true
		}
		for _, name := range regexp.MustCompile(`\bconfig\.[A-Z]\w+`).FindAllString(text, -1) {
			shown["pkg/server/config"] = true
			if !isPromised("pkg/server/" + name) {
				t.Errorf("%s shows %s: add it to documented in goapi_test.go", page, name)
			}
		}
	}
	if got, want := slices.Sorted(maps.Keys(shown)), slices.Sorted(maps.Keys(documented)); !slices.Equal(got, want) {
		t.Errorf("the user docs name the packages %q, but documented in goapi_test.go has %q", got, want)
	}
}

// compiled returns the documented packages, from the compiler's export data.
func compiled(t *testing.T) []*types.Package {
	t.Helper()
	paths := lists.Map(slices.Sorted(maps.Keys(documented)), func(pkg string) string { return module + pkg })
	gc := importer.ForCompiler(token.NewFileSet(), "gc", exportData(t, paths...).open)
	return lists.Map(paths, func(path string) *types.Package {
		p, err := gc.Import(path)
		must(t, err)
		return p
	})
}

// imports holds the packages that a later one may import.
type imports map[string]*types.Package

func (m imports) Import(path string) (*types.Package, error) { return m[path], nil }

// apiOf returns the API of packages of the form "path: source". "@" stands for the module.
func apiOf(t *testing.T, sources []string) *goAPI {
	t.Helper()
	known, fset := imports{}, token.NewFileSet()
	var pkgs []*types.Package
	for _, source := range sources {
		path, text, _ := strings.Cut(strings.ReplaceAll(source, "@", module), ":")
		file, err := parser.ParseFile(fset, path, "package "+filepath.Base(path)+";"+text, 0)
		must(t, err)
		p, err := (&types.Config{Importer: known}).Check(module+path, fset, []*ast.File{file}, nil)
		must(t, err)
		known[p.Path()], pkgs = p, append(pkgs, p)
	}
	return describe(pkgs)
}

func TestReleasedGoAPINoticesBreaks(t *testing.T) {
	const plan = "type Plan struct{ Size int }; func (Plan) Run() {}"
	const facade = `pkg/client: import "@pkg/client/internal/b"; type Plan = b.Plan; func New() *Plan { return nil }`
	const usesTree = `pkg/client: import "@pkg/server/tree"; func F(tree.T) {}`
	defined := []string{"pkg/client: " + plan + "; func New() *Plan { return nil }"}
	one := func(source string) []string { return []string{"pkg/client: " + source} }
	for _, c := range []struct {
		name          string
		before, after []string
		lost          string // the start of a missing line; "" if the change is compatible
	}{
		{"removed package", []string{"pkg/client:", "pkg/recipes:"}, []string{"pkg/client:"}, "pkg/recipes: package"},
		{"package became internal", []string{"pkg/recipes: func F() {}"}, []string{"pkg/client/internal/b: func F() {}"}, "pkg/recipes: package"},
		{"removed internal package", []string{"pkg/client/internal/b: func F() {}", "test/c: func F() {}"}, nil, ""},
		{"removed undocumented package", []string{"pkg/server/tree: func F() {}"}, nil, ""},
		{"removed documented name", []string{"pkg/server/config: func Load() {}"}, []string{"pkg/server/config:"}, "pkg/server/config.Load: func()"},
		{"removed undocumented names", []string{"pkg/server/config: func F() {}; type Config struct{ A int }"}, []string{"pkg/server/config: type Config struct{}"}, ""},
		{"field of an undocumented type", []string{"pkg/server/tree: type T struct{ A int }", usesTree}, []string{"pkg/server/tree: type T struct{}", usesTree}, ""},
		{"removed function", one("func F() {}"), one(""), "pkg/client.F: func()"},
		{"renamed parameter", one("func F(a []byte) {}"), one("func F(b []uint8) {}"), ""},
		{"other parameter", one("func F([]int) {}"), one("func F(...int) {}"), "pkg/client.F: func([]int)"},
		{"other constant", one("const C = 1"), one("const C = 2"), "pkg/client.C: const"},
		{"other variable", one("var V int"), one("var V int64"), "pkg/client.V: var"},
		{"other underlying type", one("type T int"), one("type T string"), "pkg/client.T: underlying"},
		{"other constraint", one("func F[T any](T) {}"), one("func F[T comparable](T) {}"), "pkg/client.F: func["},
		{"new field", one("type T struct{ A int }"), one("type T struct{ A, B int }"), ""},
		{"not comparable", one("type T struct{}"), one("type T struct{ a []int }"), "pkg/client.T: comparable"},
		{"field became promoted", one("type T struct{ A int }"), one("type T struct{ u }; type u struct{ A int }"), "pkg/client.T.A: field"},
		{"removed promoted field", one("type T struct{ *u }; type u struct{ A int }"), one("type T struct{}"), "pkg/client.T.A: promoted"},
		{"method became promoted", one(plan), one("type Plan struct{ Size int; u }; type u int; func (u) Run() {}"), ""},
		{"method needs a pointer", one(plan), one("type Plan struct{ Size int }; func (*Plan) Run() {}"), "pkg/client.Plan.Run: method of values"},
		{"larger interface", one("type I interface{ A() }"), one("type I interface{ A(); B() }"), "pkg/client.I: implemented by"},
		{"larger closed interface", one("type I interface{ a() }"), one("type I interface{ a(); B() }"), ""},
		{"field of an unexported result", one("var V t; type t struct{ A int }"), one("var V t; type t struct{}"), "_.t.A: field"},
		{"moved to an internal package", defined, []string{"pkg/client/internal/b: " + plan, facade}, ""},
		{"moved back", []string{"pkg/client/internal/b: " + plan, facade}, defined, ""},
		{"moved and renamed", defined, []string{"pkg/recipes: type List struct{ Size, More int }; func (List) Run() {}", `pkg/client: import "@pkg/recipes"; type Plan = recipes.List; func New() *recipes.List { return nil }`}, ""},
		{"moved without a field", defined, []string{"pkg/client/internal/b: type Plan struct{}; func (Plan) Run() {}", facade}, "pkg/client.Plan.Size: field"},
		{"moved without a method", defined, []string{"pkg/client/internal/b: type Plan struct{ Size int }", facade}, "pkg/client.Plan.Run: func"},
		{"moved without an alias", defined, []string{"pkg/client/internal/b: " + plan, `pkg/client: import "@pkg/client/internal/b"; func New() *b.Plan { return nil }`}, "pkg/client.Plan: type"},
		{"alias became a type", one("type T int; type U = T"), one("type T int; type U int"), "pkg/client.U: type"},
	} {
		t.Run(c.name, func(t *testing.T) {
			after := apiOf(t, c.after)
			missing := after.missing(apiOf(t, c.before).lines, after.lines)
			found := slices.ContainsFunc(missing, func(line string) bool { return strings.HasPrefix(line, c.lost) })
			if found != (c.lost != "") {
				t.Errorf("missing %q, want %q", missing, c.lost)
			}
		})
	}
}
