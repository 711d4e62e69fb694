package released

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

// schema has the parts of a JSON schema that the test uses.
type schema struct {
	Ref        string             `json:"$ref"`
	Defs       map[string]*schema `json:"$defs"`
	Properties map[string]*schema
	Additional json.RawMessage `json:"additionalProperties"` // a schema, or false
	Items      *schema
	AnyOf      []*schema
	OneOf      []*schema
	Type       string
	Enum       []any
}

// keys returns the keys below path, with the types of their values and the
// allowed words.
func (s *schema) keys(path string, defs map[string]*schema, within []string) (all []string) {
	if name := s.Ref[strings.LastIndex(s.Ref, "/")+1:]; name != "" {
		if slices.Contains(within, name) {
			return nil
		}
		within = append(slices.Clone(within), name)
		all = append(all, defs[name].keys(path, defs, within)...)
	}
	if s.Type != "" && path != "" {
		all = append(all, path+" "+s.Type)
	}
	for _, word := range s.Enum {
		all = append(all, fmt.Sprintf("%s = %v", path, word))
	}
	for name, p := range s.Properties {
		at := strings.TrimPrefix(path+"."+name, ".")
		below := p.keys(at, defs, within)
		if len(below) == 0 {
			below = []string{at}
		}
		all = append(all, below...)
	}
	var other schema
	if json.Unmarshal(s.Additional, &other) == nil {
		all = append(all, other.keys(path+".*", defs, within)...)
	}
	if s.Items != nil {
		all = append(all, s.Items.keys(path+"[]", defs, within)...)
	}
	for _, sub := range slices.Concat(s.AnyOf, s.OneOf) {
		all = append(all, sub.keys(path, defs, within)...)
	}
	return all
}

func TestReleasedInventory(t *testing.T) {
	text, err := inventory.Schema()
	must(t, err)
	s := testutil.JSON[schema](t, text)
	Check(t, "testdata", "inventory", "inventories that people have", unique(s.keys("", s.Defs, nil)))
}

func unique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}
