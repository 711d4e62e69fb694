package released

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// answers collects the fields of JSON values that a program has returned. For
// each path, it has the objects that were found there, each as a set of lines.
type answers map[string][]map[string]bool

// dataName matches names of members that are data, a number or a path. "*"
// replaces them.
var dataName = regexp.MustCompile(`^-?\d+$|^/`)

// add adds a value that encoding/json has decoded, and returns its JSON type.
func (a answers) add(at string, v any) string {
	switch v := v.(type) {
	case map[string]any:
		lines := make(map[string]bool)
		for name, member := range v {
			if dataName.MatchString(name) {
				name = "*"
			}
			path := at + "." + name
			lines[path+" "+a.add(path, member)] = true
		}
		a[at] = append(a[at], lines)
		return "object"
	case []any:
		for _, element := range v {
			if kind := a.add(at+"[]", element); kind != "object" {
				line := at + "[] " + kind
				a[line] = []map[string]bool{{line: true}}
			}
		}
		return "array"
	case string:
		return "string"
	case bool:
		return "bool"
	case nil:
		return "null"
	}
	return "number"
}

// fields returns the fields in the format of [JSONFields]. A "?" at the end
// means that some objects at that path did not have the field.
func (a answers) fields() (all []string) {
	for at, objects := range a {
		for _, object := range objects {
			for line := range object {
				isData := strings.HasPrefix(line, at+".* ")
				if !isData && slices.ContainsFunc(objects, func(o map[string]bool) bool { return !o[line] }) {
					line += "?"
				}
				all = append(all, line)
			}
		}
	}
	return unique(all)
}

func TestAnswers(t *testing.T) {
	a := make(answers)
	for _, text := range []string{
		`{"version": "1", "error": null, "list": [{"id": 1, "new": true}, {"id": 2}], "paths": {"/a": [5], "/b": []}}`,
		`{"version": "1", "error": "refused", "list": [], "paths": {}}`,
	} {
		v := testutil.JSON[any](t, []byte(text))
		a.add("x: ", v)
	}
	want := []string{
		"x: .error null?", "x: .error string?", "x: .list array", "x: .list[].id number", "x: .list[].new bool?",
		"x: .paths object", "x: .paths.* array", "x: .paths.*[] number", "x: .version string",
	}
	if got := a.fields(); !slices.Equal(got, want) {
		t.Errorf("%q\nnot\n%q", got, want)
	}
}
