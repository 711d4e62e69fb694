package inventory

import (
	"strconv"
	"time"

	"github.com/invopop/jsonschema"

	"github.com/zkctl/zkctl/internal/humanize"
)

// Age is how long something is kept. In the file it is written as 48h or 7d.
type Age time.Duration

// String returns the age as it is written in the file, or "" if it is not set.
func (a Age) String() string {
	if a == 0 {
		return ""
	}
	return humanize.Duration(time.Duration(a))
}

// MarshalYAML writes an age as 48h or 7d.
func (a Age) MarshalYAML() (any, error) { return a.String(), nil }

// JSONSchema describes an age.
func (Age) JSONSchema() *jsonschema.Schema {
	s := Duration(0).JSONSchema()
	s.Examples = []any{"48h", "7d"}
	return s
}

func (a *Age) decodeTree(d *decoder, n *node, path string) {
	text, ok := d.scalarText(n, path, "a time such as 48h")
	if !ok {
		return
	}
	v, err := humanize.ParseDuration(text)
	number, notBare := strconv.Atoi(text)
	switch {
	case notBare == nil && number > 0:
		d.r.fault(n, "did you mean "+text+"h or "+text+"d?", "%s must be a time such as 48h or 7d, not %q", displayPath(path), text)
	case err != nil:
		d.r.fault(n, "", "%s must be a time such as 48h or 7d, not %q", displayPath(path), text)
	case v < time.Minute:
		d.r.fault(n, "or leave the key out", "%s must be at least 1m, not %s", displayPath(path), text)
	default:
		*a = Age(v)
	}
}
