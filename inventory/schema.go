package inventory

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/invopop/jsonschema"

	"github.com/zkctl/zkctl/internal/apache"
)

// typesSource is this package's own description of the file; the comments of its fields are the schema's texts.
//
//go:embed types.go
var typesSource string

// Schema returns the JSON schema (draft 2020-12) of an inventory file, for editors.
func Schema() ([]byte, error) {
	s := newReflector().ReflectFromType(reflect.TypeFor[Inventory]())
	s.Title = "zkctl inventory"
	allowVariables(s)
	for _, def := range s.Definitions {
		allowVariables(def)
	}
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("inventory: schema: %w", err)
	}
	return append(text, '\n'), nil
}

// newReflector returns a reflector that uses the yaml tags and the comments of this package.
func newReflector() *jsonschema.Reflector {
	docs := fieldDocs(typesSource)
	return &jsonschema.Reflector{
		Anonymous:    true,
		FieldNameTag: "yaml",
		LookupComment: func(t reflect.Type, field string) string {
			return docs[t.Name()+"."+field]
		},
	}
}

// allowVariables also allows ${NAME} for every property that does not accept arbitrary text.
func allowVariables(s *jsonschema.Schema) {
	if s.Properties == nil {
		return
	}
	for p := s.Properties.Oldest(); p != nil; p = p.Next() {
		v := p.Value
		narrow := v.Type == "integer" || v.Type == "number" || v.Type == "boolean" || v.Enum != nil || v.Pattern != ""
		if !narrow {
			continue
		}
		plain := *v
		plain.Description = ""
		p.Value = &jsonschema.Schema{
			Description: v.Description,
			AnyOf:       []*jsonschema.Schema{&plain, {Type: "string", Pattern: `\$\{`}},
		}
	}
}

// fieldDocs returns the comments of struct types and their fields from gofmt'd source. The keys are "Type." and
// "Type.Field".
func fieldDocs(source string) map[string]string {
	docs := make(map[string]string)
	var comment []string
	structName := ""
	for _, line := range strings.Split(source, "\n") {
		text := strings.TrimSpace(line)
		words := strings.Fields(text)
		switch {
		case strings.HasPrefix(text, "//"):
			comment = append(comment, strings.TrimSpace(strings.TrimPrefix(text, "//")))
			continue
		case len(words) >= 3 && words[0] == "type" && words[2] == "struct":
			structName = words[1]
			docs[structName+"."] = strings.Join(comment, " ")
		case text == "}":
			structName = ""
		case structName != "" && len(words) >= 2 && len(comment) > 0:
			docs[structName+"."+words[0]] = strings.Join(comment, " ")
		}
		comment = nil
	}
	return docs
}

// JSONSchema allows a single string instead of a list.
func (Strings) JSONSchema() *jsonschema.Schema {
	text := &jsonschema.Schema{Type: "string"}
	return oneOrMany(text)
}

// JSONSchema allows a single bastion instead of a list, and the form user@host:port for each bastion.
func (Bastions) JSONSchema() *jsonschema.Schema {
	r := newReflector()
	r.DoNotReference = true
	full := r.ReflectFromType(reflect.TypeFor[Bastion]())
	full.Version = ""
	return oneOrMany(&jsonschema.Schema{AnyOf: []*jsonschema.Schema{
		{Type: "string", Description: "[user@]host[:port]"}, full,
	}})
}

func oneOrMany(item *jsonschema.Schema) *jsonschema.Schema {
	return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{item, {Type: "array", Items: item}}}
}

// JSONSchemaExtend allows only one key, or else ${NAME}.
func (Secret) JSONSchemaExtend(s *jsonschema.Schema) {
	one := uint64(1)
	keys := *s
	keys.MinProperties, keys.MaxProperties = &one, &one
	*s = jsonschema.Schema{AnyOf: []*jsonschema.Schema{&keys, {Type: "string", Pattern: `^\$\{[A-Za-z_][A-Za-z0-9_]*\}$`}}}
}

// JSONSchema describes a duration in Go's format.
func (Duration) JSONSchema() *jsonschema.Schema {
	return &jsonschema.Schema{Type: "string", Pattern: `^([0-9.]+(d|h|m|s|ms))+$`, Examples: []any{"10s", "1m30s"}}
}

// JSONSchema has the simple schedules as examples, which editors use for completion.
func (Schedule) JSONSchema() *jsonschema.Schema {
	return &jsonschema.Schema{Type: "string", Examples: []any{"daily", "hourly", "weekly", "03:30", "6h", "Mon..Fri 03:30"}}
}

// JSONSchema lists the known zoo.cfg keys and also allows other keys.
func (Config) JSONSchema() *jsonschema.Schema {
	props := jsonschema.NewProperties()
	for _, name := range zooKeys().names {
		props.Set(name, valueSchema(apache.KeyOf(name).Type))
	}
	any := &jsonschema.Schema{AnyOf: []*jsonschema.Schema{{Type: "string"}, {Type: "number"}, {Type: "boolean"}}}
	return &jsonschema.Schema{
		Type: "object", Properties: props, AdditionalProperties: any,
		PropertyNames: &jsonschema.Schema{Not: &jsonschema.Schema{
			Pattern: `^(dataDir|dataLogDir|clientPort|peerType|dynamicConfigFile|server\..*)$`,
		}},
	}
}

// valueSchema returns the schema of a value in YAML.
func valueSchema(t apache.Type) *jsonschema.Schema {
	switch t {
	case apache.Int:
		return &jsonschema.Schema{Type: "integer"}
	case apache.Count:
		return &jsonschema.Schema{Type: "integer", Minimum: "1"}
	case apache.Port:
		return &jsonschema.Schema{Type: "integer", Minimum: "1", Maximum: "65535"}
	case apache.Interval:
		return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{
			{Type: "integer"}, {Type: "string", Pattern: `^[-+]?[0-9]+([mM][sS]|[sSmMhHdD])$`, Description: "one with the unit ms, s, m, h or d"},
		}}
	case apache.Float:
		return &jsonschema.Schema{Type: "number"}
	case apache.Bool:
		return &jsonschema.Schema{Type: "boolean"}
	case apache.YesNo:
		// YAML 1.1 parses an unquoted yes as a boolean, so an editor may see either type.
		return &jsonschema.Schema{Enum: []any{"yes", "no"}}
	default:
		return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{{Type: "string"}, {Type: "number"}, {Type: "boolean"}}}
	}
}
