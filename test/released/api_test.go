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
)

// TestReleasedGoAPI compares the packages that other programs may import with testdata/go-api.txt.
func TestReleasedGoAPI(t *testing.T) {
	api := describe(compiled(t))
	for _, message := range api.refused(lines(t, "testdata/go-api.txt")) {
		t.Error("go-api: " + message) // check adds nothing after an error
	}
	check(t, "testdata", "go-api", "programs that import the package", api.lines, api.missing)
}

// compiled returns the public packages, from the compiler's export data.
func compiled(t *testing.T) []*types.Package {
	t.Helper()
	files := exportData(t, "../../pkg/...", "../../inventory/...", "../../templates/...")
	gc := importer.ForCompiler(token.NewFileSet(), "gc", files.open)
	var pkgs []*types.Package
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if isPublic(path) && files[path] != "" {
			p, err := gc.Import(path)
			must(t, err)
			pkgs = append(pkgs, p)
		}
	}
	return pkgs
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
	const facade = `pkg/a: import "@pkg/a/internal/b"; type Plan = b.Plan; func New() *Plan { return nil }`
	defined := []string{"pkg/a: " + plan + "; func New() *Plan { return nil }"}
	one := func(source string) []string { return []string{"pkg/a: " + source} }
	for _, c := range []struct {
		name          string
		before, after []string
		lost          string // the start of a missing line; "" if the change is compatible
	}{
		{"removed package", []string{"pkg/a:", "pkg/b:"}, []string{"pkg/a:"}, "pkg/b: package"},
		{"package became internal", []string{"pkg/a/b: func F() {}"}, []string{"pkg/a/internal/b: func F() {}"}, "pkg/a/b: package"},
		{"removed internal package", []string{"pkg/a/internal/b: func F() {}", "test/c: func F() {}"}, nil, ""},
		{"removed function", one("func F() {}"), one(""), "pkg/a.F: func()"},
		{"renamed parameter", one("func F(a []byte) {}"), one("func F(b []uint8) {}"), ""},
		{"other parameter", one("func F([]int) {}"), one("func F(...int) {}"), "pkg/a.F: func([]int)"},
		{"other constant", one("const C = 1"), one("const C = 2"), "pkg/a.C: const"},
		{"other variable", one("var V int"), one("var V int64"), "pkg/a.V: var"},
		{"other underlying type", one("type T int"), one("type T string"), "pkg/a.T: underlying"},
		{"other constraint", one("func F[T any](T) {}"), one("func F[T comparable](T) {}"), "pkg/a.F: func["},
		{"new field", one("type T struct{ A int }"), one("type T struct{ A, B int }"), ""},
		{"not comparable", one("type T struct{}"), one("type T struct{ a []int }"), "pkg/a.T: comparable"},
		{"field became promoted", one("type T struct{ A int }"), one("type T struct{ u }; type u struct{ A int }"), "pkg/a.T.A: field"},
		{"removed promoted field", one("type T struct{ *u }; type u struct{ A int }"), one("type T struct{}"), "pkg/a.T.A: promoted"},
		{"method became promoted", one(plan), one("type Plan struct{ Size int; u }; type u int; func (u) Run() {}"), ""},
		{"method needs a pointer", one(plan), one("type Plan struct{ Size int }; func (*Plan) Run() {}"), "pkg/a.Plan.Run: method of values"},
		{"larger interface", one("type I interface{ A() }"), one("type I interface{ A(); B() }"), "pkg/a.I: implemented by"},
		{"larger closed interface", one("type I interface{ a() }"), one("type I interface{ a(); B() }"), ""},
		{"field of an unexported result", one("var V t; type t struct{ A int }"), one("var V t; type t struct{}"), "_.t.A: field"},
		{"moved to an internal package", defined, []string{"pkg/a/internal/b: " + plan, facade}, ""},
		{"moved back", []string{"pkg/a/internal/b: " + plan, facade}, defined, ""},
		{"moved and renamed", defined, []string{"pkg/b: type List struct{ Size, More int }; func (List) Run() {}", `pkg/a: import "@pkg/b"; type Plan = b.List; func New() *b.List { return nil }`}, ""},
		{"moved without a field", defined, []string{"pkg/a/internal/b: type Plan struct{}; func (Plan) Run() {}", facade}, "pkg/a.Plan.Size: field"},
		{"moved without a method", defined, []string{"pkg/a/internal/b: type Plan struct{ Size int }", facade}, "pkg/a.Plan.Run: func"},
		{"moved without an alias", defined, []string{"pkg/a/internal/b: " + plan, `pkg/a: import "@pkg/a/internal/b"; func New() *b.Plan { return nil }`}, "pkg/a.Plan: type"},
		{"alias became a type", one("type T int; type U = T"), one("type T int; type U int"), "pkg/a.U: type"},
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

func TestReleasedGoAPIRefusesAdditions(t *testing.T) {
	const name, leak = ": a new exported name", ": uses the internal type internal/b."
	const b, old = "internal/b: type T struct{}; type U struct{}", `: import "@internal/b"; var Old b.T; type S struct{}; type u struct{}; var V u; `
	const tree, a = "pkg/server/tree" + old, "pkg/a" + old
	added := regexp.MustCompile(`<.*>`)
	for source, want := range map[string]string{ // the release lacks what is in angle brackets
		tree + "<func F() {}>":                                   "pkg/server/tree.F" + name,
		tree + "<const C = 1>":                                   "pkg/server/tree.C" + name,
		tree + "<type A = S>":                                    "pkg/server/tree.A" + name,
		tree + "<func (*S) M() {}>":                              "pkg/server/tree.S.M" + name,
		tree + "<func (u) M() {}>":                               "_.u.M" + name,
		tree + "type T struct{ <F int> }":                        "pkg/server/tree.T.F" + name,
		tree + "<func f(b.U) {}>":                                "",
		"pkg/<server/>new:":                                      "pkg/server/new" + name,
		"pkg/server/internal/a: <func F() {}>":                   "",
		"pkg/server/servertest: <func F() {}>":                   "",
		"pkg/server" + old + "<func F(b.T) {}>":                  "pkg/server.F" + leak + "T",
		a + "<func (S) M([]*b.U) {}>":                            "pkg/a.S.M" + leak + "U",
		a + "<func (u) M(b.U) {}>":                               "_.u.M" + leak + "U",
		a + "<var W map[int]func() b.U>":                         "pkg/a.W" + leak + "U",
		a + "type T struct{ <F b.U> }":                           "pkg/a.T.F" + leak + "U",
		a + "<type T = b.T; type U = b.U; func F(b.T, U, u) {}>": "",
	} {
		released := apiOf(t, []string{b, added.ReplaceAllString(source, "")}).lines
		got := strings.Join(apiOf(t, []string{b, strings.NewReplacer("<", "", ">", "").Replace(source)}).refused(released), "\n")
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: refused %q, want %q", source, got, want)
		}
	}
}
