package inventory

import (
	"strconv"
	"time"

	"gopkg.in/yaml.v3"
)

// MarshalYAML returns the settings as a mapping in their order, as an inventory file has them.
func (c Config) MarshalYAML() (any, error) {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, s := range c {
		value := &yaml.Node{Kind: yaml.ScalarNode, Value: s.Value}
		if _, err := strconv.Atoi(s.Value); err != nil && s.Value != "true" && s.Value != "false" {
			value.Tag = "!!str" // it is quoted where that is necessary
		}
		out.Content = append(out.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: s.Key}, value)
	}
	return out, nil
}

// MarshalYAML returns the duration as an inventory file has it, such as 1m30s.
func (d Duration) MarshalYAML() (any, error) { return time.Duration(d).String(), nil }
