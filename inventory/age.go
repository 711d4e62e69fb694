package inventory

import (
	"strconv"
	"time"

	"github.com/invopop/jsonschema"

	"github.com/zkctl/zkctl/internal/humanize"
)

// Age is how long something is kept. In the file it is written as 48h or 7d.
type Age time.Duration

// NoAge is an age that the file gives as 0. In a [Server] it is zero.
const NoAge Age = -1

// String returns the age as it is written in the file, or "" if it is not set.
func (a Age) String() string {
	switch a {
	case 0:
		return ""
	case NoAge:
		return "0"
	}
	return humanize.Duration(time.Duration(a))
}

// MarshalYAML writes an age as 48h or 7d.
func (a Age) MarshalYAML() (any, error) {
	if a == NoAge {
		return 0, nil
	}
	return a.String(), nil
}

// JSONSchema describes an age.
func (Age) JSONSchema() *jsonschema.Schema {
	s := Duration(0).JSONSchema()
	s.Examples = []any{"48h", "7d"}
	return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{s, {Type: "integer", Minimum: "0", Maximum: "0"}}}
}

func (a *Age) decodeTree(d *decoder, n *node, path string) {
	text, ok := d.scalarText(n, path, "a time such as 48h")
	if !ok {
		return
	}
	v, err := humanize.ParseDuration(text)
	number, notBare := strconv.Atoi(text)
	switch {
	case text == "0", err == nil && v == 0:
		*a = NoAge
	case notBare == nil && number > 0:
		d.r.fault(n, "did you mean "+text+"h or "+text+"d?", "%s must be a time such as 48h or 7d, not %q", displayPath(path), text)
	case err != nil:
		d.r.fault(n, "", "%s must be a time such as 48h or 7d, not %q", displayPath(path), text)
	case v < time.Minute:
		d.r.fault(n, "or 0 for none", "%s must be at least 1m, not %s", displayPath(path), text)
	default:
		*a = Age(v)
	}
}
