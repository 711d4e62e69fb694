package manual

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/invopop/jsonschema"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

const inventoryIntroduction = "An inventory is a YAML file. The [install page](../install.md#inventory) has an example, and explains variables and several files.\n" +
	"`zkctl inventory schema` prints these keys as a JSON schema, for editors."

// inventoryPage writes the page from the schema.
type inventoryPage struct {
	*Page
	top  *jsonschema.Schema
	keys []string // those that have a row
}

// resolve follows a reference, and leaves out the form ${NAME}, which any value may have.
func (p *inventoryPage) resolve(s *jsonschema.Schema) *jsonschema.Schema {
	switch {
	case s.Ref != "":
		return p.top.Definitions[strings.TrimPrefix(s.Ref, "#/$defs/")]
	case len(s.AnyOf) == 2 && s.AnyOf[1].Pattern == `\$\{`:
		return s.AnyOf[0]
	}
	return s
}

// mapping returns the schema of the keys below a key, or nil. It reports whether they are in the items of a list.
func (p *inventoryPage) mapping(s *jsonschema.Schema) (keys *jsonschema.Schema, list bool) {
	s = p.resolve(s)
	if s.Items != nil {
		keys, _ = p.mapping(s.Items)
		return keys, true
	}
	for _, form := range slices.Backward(s.AnyOf) {
		if keys, list = p.mapping(form); keys != nil {
			return keys, list
		}
	}
	if s.Properties == nil {
		return nil, false
	}
	return s, false
}

// kind describes the values that a schema allows.
func (p *inventoryPage) kind(s *jsonschema.Schema) string {
	s = p.resolve(s)
	switch {
	case s.Enum != nil:
		var values []string
		for _, v := range s.Enum {
			values = append(values, Code(fmt.Sprint(v)))
		}
		return strings.Join(values, ", ")
	case len(s.AnyOf) == 2 && s.AnyOf[1].Items != nil:
		return p.kind(s.AnyOf[0]) + ", or a list"
	case len(s.AnyOf) == 2 && s.AnyOf[0].Type == "integer" && s.AnyOf[1].Description != "":
		return p.kind(s.AnyOf[0]) + ", or " + s.AnyOf[1].Description
	case s.AnyOf != nil:
		return p.kind(s.AnyOf[0])
	case s.Maximum != "":
		return fmt.Sprintf("%s to %s", s.Minimum, s.Maximum)
	case s.Minimum != "":
		return fmt.Sprintf("%s or more", s.Minimum)
	}
	return map[string]string{
		"string": "text", "integer": "whole number", "number": "number", "boolean": "`true`, `false`", "array": "list", "object": "mapping",
	}[s.Type]
}

// goName matches the beginning of a field's comment, which has its name in Go.
var goName = regexp.MustCompile(`^\w+ (is |are |has |lists |describes )?`)

// section writes the table of a mapping, and then the sections of the mappings in it.
func (p *inventoryPage) section(prefix string, s *jsonschema.Schema) {
	var rows [][]string
	var below []func()
	for key, value := range s.Properties.FromOldest() {
		keys, list := p.mapping(value)
		if shared, ok := p.resolve(p.top).Properties.Get(key); ok && prefix == "hosts[]." && shared.Description == value.Description {
			p.keys = append(p.keys, prefix+key)
			rows = append(rows, []string{Code(key), p.kind(value), "overrides the key at the [top level](#top-level)", ""})
			continue
		}
		meaning, byDefault, _ := strings.Cut(goName.ReplaceAllString(value.Description, ""), " Default: ")
		name, path := Code(key), prefix+key
		p.keys = append(p.keys, path)
		if keys != nil {
			name = fmt.Sprintf("[%s](#%s)", name, anchor(path))
			below = append(below, func() { p.below(path, keys, list) })
		}
		rows = append(rows, []string{name, p.kind(value), Escape(strings.TrimSuffix(meaning, ".")), Escape(strings.TrimSuffix(byDefault, "."))})
	}
	p.Table([]string{"key", "value", "meaning", "default"}, rows)
	for _, write := range below {
		write()
	}
}

func (p *inventoryPage) below(path string, keys *jsonschema.Schema, list bool) {
	if path == "config" {
		return // the longest table is last
	}
	p.Block("## " + path)
	p.Block(Escape(keys.Description))
	if list {
		path += "[]"
	}
	p.section(path+".", keys)
}

func (p *inventoryPage) config() {
	p.Block("## config")
	p.Block("zkctl knows these keys of `zoo.cfg`, and checks their values. They mean the same as in Apache ZooKeeper, apart from the\n" +
		"[differences](differences.md). `zkctl server config --explain` shows their values and defaults on a host.")
	var rows [][]string
	for key, value := range p.top.Definitions["Config"].Properties.FromOldest() {
		rows = append(rows, []string{Code(key), p.kind(value)})
	}
	p.Table([]string{"key", "value"}, rows)
}

// yamlKeys returns the keys that the decoder reads into a type.
func yamlKeys(t reflect.Type, prefix string) []string {
	if t.Kind() == reflect.Slice {
		return yamlKeys(t.Elem(), strings.TrimSuffix(prefix, ".")+"[].")
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	var keys []string
	for field := range t.Fields() {
		switch key, option, _ := strings.Cut(field.Tag.Get("yaml"), ","); {
		case option == "inline":
			keys = append(keys, yamlKeys(field.Type, prefix)...)
		case cmp.Or(key, "-") != "-":
			keys = append(append(keys, prefix+key), yamlKeys(field.Type, prefix+key+".")...)
		}
	}
	return keys
}

func TestInventoryPage(t *testing.T) {
	text, err := inventory.Schema()
	testutil.Must(t, err)
	p := &inventoryPage{Page: NewPage("Inventory keys", "inventory/types.go and internal/apache/table.go")}
	testutil.Must(t, json.Unmarshal(text, &p.top))
	p.Block(inventoryIntroduction)
	p.Block("## Top level")
	p.Block("The settings apply to all hosts. A host can override each of them, but not `name` and `hosts`.")
	p.section("", p.resolve(p.top))
	p.config()
	p.Check(t, reference+"inventory.md", *update)

	for _, key := range yamlKeys(reflect.TypeFor[inventory.Inventory](), "") {
		if !slices.Contains(p.keys, key) && !slices.Contains(p.keys, strings.TrimPrefix(key, "hosts[].")) {
			t.Errorf("an inventory can have the key %s, but the schema and the page lack it", key)
		}
	}
}
