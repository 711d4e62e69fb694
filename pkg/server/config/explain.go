package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/secret"
)

// Effective is a setting with the value that the server uses.
type Effective struct {
	Key string
	// Value as in zoo.cfg; [Masked] if it is a secret.
	Value string
	// Origin is where the value was given.
	Origin Origin
	// Overridden are other values for the key, which had no effect. The one with the highest
	// precedence comes first.
	Overridden []Overridden
	// Note is the reason why the key has no effect, or "".
	Note string
}

// Overridden is a value that another one overrides.
type Overridden struct {
	Value  string
	Origin Origin
}

// Masked replaces a secret.
const Masked = secret.Masked

// Explain returns the effective configuration: all keys with an effect, in the order of the
// table of keys and with their defaults; the member list; and then the given keys without an
// effect, sorted by name. Before [Config.ReadMyID] it does not have the client port of the member
// list.
func (c *Config) Explain() []Effective {
	var out []Effective
	fields := c.fields()
	for k := range apache.Keys() {
		if f, bound := fields[k.Name]; bound && k.NoEffect == "" {
			out = append(out, c.effective(k.Name, f.get()))
		}
	}
	out = append(out, c.explainMembers()...)
	for _, key := range slices.Sorted(maps.Keys(c.Raw)) {
		_, bound := fields[key]
		switch reason := apache.KeyOf(key).NoEffect; {
		case bound && reason == "" || isMemberKey(key):
		case reason == "" && known(key):
			out = append(out, c.effective(key, c.Raw[key]))
		default:
			e := c.effective(key, c.Raw[key])
			if e.Note = reason; reason == "" {
				e.Note = "not a key of ZooKeeper"
			}
			out = append(out, e)
		}
	}
	return out
}

func (c *Config) effective(key, value string) Effective {
	e := Effective{Key: key, Value: secret.Text(secret.Settings, secret.Value(key, value))}
	if from, ok := c.derived[key]; ok {
		e.Origin = from
		return e
	}
	values := c.given[key]
	for i, g := range slices.Backward(values) {
		if i == len(values)-1 {
			e.Origin = g.origin
			continue
		}
		e.Overridden = append(e.Overridden, Overridden{secret.Value(key, g.value), g.origin})
	}
	return e
}

func (c *Config) explainMembers() []Effective {
	var out []Effective
	add := func(key, value string) { out = append(out, Effective{Key: key, Value: value, Origin: c.member[key]}) }
	for _, s := range c.Servers {
		add(fmt.Sprintf("server.%d", s.ID), s.String())
	}
	for _, g := range c.Groups {
		add(fmt.Sprintf("group.%d", g.ID), strings.Trim(strings.ReplaceAll(fmt.Sprint(g.Servers), " ", ":"), "[]"))
	}
	for _, id := range slices.Sorted(maps.Keys(c.Weights)) {
		add(fmt.Sprintf("weight.%d", id), fmt.Sprint(c.Weights[id]))
	}
	return out
}

// Secret reports whether the value of a key must not be shown.
func Secret(key string) bool { return secret.Key(key) }
