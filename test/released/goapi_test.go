package released

import (
	"cmp"
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/zkctl/zkctl/"

// goAPI is what other programs can use of some packages, one fact per line:
//
//	pkg/client: package
//	pkg/client.Config: struct
//	pkg/client.Config.Servers: field []string
//
// A type may have several names. Its fields and methods are listed under one of them, and lines are
// compared by that name. So a type can move to another package if an alias stays behind. The fields and
// methods of a type of an undocumented package count only if a documented package has an alias for it.
type goAPI struct {
	lines []string
	// names has the name under which each type is listed. A type without a public name is "_.Name".
	names map[*types.TypeName]string
	// aliases maps the other names of a type to that name.
	aliases map[string]string
	pending []*types.Named // these have a name, but no lines yet
}

// documented has the Go API that the user docs show or point to: whole packages, or some names of one.
var documented = map[string][]string{
	"pkg/client":            nil,
	"pkg/recipes":           nil,
	"pkg/server":            nil,
	"pkg/server/servertest": nil,
	"pkg/server/config":     {"Load", "Parse", "Config", "Config.ReadMyID"},
}

// isDocumented reports whether a package is in [documented].
func isDocumented(p *types.Package) bool {
	_, ok := documented[strings.TrimPrefix(p.Path(), module)]
	return ok
}

// isPromised reports whether the docs cover a name such as pkg/server/config.Config.ReadMyID.
func isPromised(name string) bool {
	pkg, within, _ := strings.Cut(name, ".")
	return documented[pkg] == nil || within == "" || slices.Contains(documented[pkg], within)
}

func qualified(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), module) + "." + o.Name()
}

// describe returns the API of the documented packages among pkgs.
func describe(pkgs []*types.Package) *goAPI {
	a := &goAPI{names: map[*types.TypeName]string{}, aliases: map[string]string{}}
	var objects []types.Object
	for _, p := range pkgs {
		if !isDocumented(p) {
			continue
		}
		a.add(strings.TrimPrefix(p.Path(), module), "package")
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				objects = append(objects, o)
			}
		}
	}
	for _, o := range objects {
		a.nameType(o)
	}
	for _, o := range objects {
		a.addObject(o)
	}
	for i := 0; i < len(a.pending); i++ { // addType may find more
		a.addType(a.pending[i])
	}
	slices.Sort(a.lines)
	a.lines = slices.Compact(a.lines)
	return a
}

var qualifiedName = regexp.MustCompile(`[\w/-]+\.\w+`)

// resolve replaces each name of a type by the one under which it is listed.
func (a *goAPI) resolve(line string) string {
	return qualifiedName.ReplaceAllStringFunc(line, func(n string) string { return cmp.Or(a.aliases[n], n) })
}

// missing returns the lines of from that are not in list under any name of their types.
func (a *goAPI) missing(from, list []string) []string {
	has := make(map[string]bool, len(list))
	for _, line := range list {
		has[a.resolve(line)] = true
	}
	return slices.DeleteFunc(slices.Clone(from), func(line string) bool { return has[a.resolve(line)] })
}

func (a *goAPI) add(name, fact string) {
	if isPromised(name) {
		a.lines = append(a.lines, name+": "+fact)
	}
}

// nameType records o if it names a defined type. The definition gives the name if it is public, and
// otherwise the first public alias.
func (a *goAPI) nameType(o types.Object) {
	t, ok := types.Unalias(o.Type()).(*types.Named)
	if _, isType := o.(*types.TypeName); !isType || !ok || t.TypeArgs().Len() > 0 {
		return
	}
	def := t.Obj()
	if _, ok := a.names[def]; !ok {
		a.names[def] = qualified(def)
		if isHidden(def) {
			a.names[def] = qualified(o)
			a.aliases["_."+def.Name()] = qualified(o)
		}
		a.pending = append(a.pending, t)
	}
	a.aliases[qualified(o)] = a.names[def]
}

// isHidden reports whether a type is ours, and the docs do not name its definition.
func isHidden(def *types.TypeName) bool {
	return def.Pkg() != nil && strings.HasPrefix(def.Pkg().Path(), module) && (!def.Exported() || !isDocumented(def.Pkg()))
}

func (a *goAPI) addObject(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		a.add(qualified(o), "const "+a.text(o.Type())+" = "+o.Val().ExactString())
	case *types.Var:
		a.add(qualified(o), "var "+a.text(o.Type()))
	case *types.Func:
		a.add(qualified(o), a.text(o.Type()))
	case *types.TypeName:
		a.add(qualified(o), "type "+a.text(o.Type()))
	}
}

func (a *goAPI) addType(t *types.Named) {
	name := a.names[t.Obj()]
	if t.TypeParams().Len() > 0 {
		a.add(name, "generic "+a.typeParams(t.TypeParams()))
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		a.add(name, "struct")
		a.addFields(t, u, map[*types.Struct]bool{})
		if types.Comparable(t) {
			a.add(name, "comparable")
		}
	case *types.Interface:
		a.addInterface(name, u)
		return
	default:
		a.add(name, "underlying "+a.text(u))
	}
	ofValues := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if f := m.Obj(); f.Exported() {
			a.add(name+"."+f.Name(), a.text(m.Type()))
			if ofValues.Lookup(nil, f.Name()) != nil {
				a.add(name+"."+f.Name(), "method of values")
			}
		}
	}
}

// addFields adds the fields of s that can be selected from t. Those of t itself can also be set in a
// literal; those of embedded structs cannot.
func (a *goAPI) addFields(t *types.Named, s *types.Struct, seen map[*types.Struct]bool) {
	seen[s] = true
	for f := range s.Fields() {
		if found, _, _ := types.LookupFieldOrMethod(t, true, nil, f.Name()); f.Exported() && found == f {
			kind := "field "
			if s != t.Underlying() {
				kind = "promoted field "
			}
			a.add(a.names[t.Obj()]+"."+f.Name(), kind+a.text(f.Type()))
		}
		inner := f.Type().Underlying()
		if p, ok := inner.(*types.Pointer); ok {
			inner = p.Elem().Underlying()
		}
		if inner, ok := inner.(*types.Struct); ok && f.Embedded() && !seen[inner] {
			a.addFields(t, inner, seen)
		}
	}
}

// addInterface adds the methods. If other packages can implement the interface, it must not get more.
func (a *goAPI) addInterface(name string, t *types.Interface) {
	if !t.IsMethodSet() {
		a.add(name, "constraint "+a.text(t))
	}
	var methods []string
	for m := range t.Methods() {
		if m.Exported() {
			methods = append(methods, m.Name())
			a.add(name+"."+m.Name(), a.text(m.Type()))
		}
	}
	a.add(name, "interface")
	if len(methods) == t.NumMethods() {
		a.add(name, "implemented by ["+strings.Join(methods, " ")+"]")
	}
}

// text writes a type without aliases and without the names of parameters.
func (a *goAPI) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return a.named(t)
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.TypeParam:
		return fmt.Sprintf("$%d", t.Index())
	case *types.Pointer:
		return "*" + a.text(t.Elem())
	case *types.Slice:
		return "[]" + a.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.text(t.Elem()))
	case *types.Map:
		return "map[" + a.text(t.Key()) + "]" + a.text(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + a.text(t.Elem())
	case *types.Signature:
		return a.signature(t)
	case *types.Struct:
		return "struct{" + join(t.NumFields(), func(i int) string { return t.Field(i).Name() + " " + a.text(t.Field(i).Type()) }) + "}"
	case *types.Interface:
		if !t.IsMethodSet() {
			return types.TypeString(t, nil)
		}
		return "interface{" + join(t.NumMethods(), func(i int) string { return t.Method(i).Name() + " " + a.text(t.Method(i).Type()) }) + "}"
	default:
		return types.TypeString(t, nil)
	}
}

func (a *goAPI) named(t *types.Named) string {
	name, ok := a.names[t.Obj()]
	if !ok {
		name = qualified(t.Obj())
	}
	if !ok && isHidden(t.Obj()) {
		name = "_." + t.Obj().Name()
		a.names[t.Obj()] = name
		if isDocumented(t.Obj().Pkg()) {
			a.pending = append(a.pending, t.Origin())
		}
	}
	if args := t.TypeArgs(); args.Len() > 0 {
		name += "[" + join(args.Len(), func(i int) string { return a.text(args.At(i)) }) + "]"
	}
	return name
}

func (a *goAPI) signature(s *types.Signature) string {
	params := join(s.Params().Len(), func(i int) string {
		text := a.text(s.Params().At(i).Type())
		if s.Variadic() && i == s.Params().Len()-1 {
			return "... " + strings.TrimPrefix(text, "[]")
		}
		return text
	})
	text := "func" + a.typeParams(s.TypeParams()) + "(" + params + ")"
	if r := s.Results(); r.Len() > 0 {
		text += " (" + join(r.Len(), func(i int) string { return a.text(r.At(i).Type()) }) + ")"
	}
	return text
}

func (a *goAPI) typeParams(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	return "[" + join(list.Len(), func(i int) string { return a.text(list.At(i).Constraint()) }) + "]"
}

func join(n int, item func(int) string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = item(i)
	}
	return strings.Join(all, ", ")
}
