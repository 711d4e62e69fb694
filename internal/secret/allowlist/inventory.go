package allowlist

import (
	"bytes"
	"errors"
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// reference matches a value that only names an environment variable.
var reference = regexp.MustCompile(`^\$\{\w+\}$`)

// Inventory filters an inventory that zkctl has accepted, so that only the keys under config can be unknown.
func (f *Filter) Inventory(text string) (string, error) {
	var root yaml.Node
	if yaml.Unmarshal(textfile.Decode([]byte(text)), &root) != nil {
		return "", errors.New("it is not valid YAML") // the parser's message may quote the text
	}
	if root.IsZero() {
		return "", nil
	}
	f.node(&root, "", false)
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	err := errors.Join(enc.Encode(&root), enc.Close())
	return strings.ReplaceAll(out.String(), "'"+secret.Masked+"'", secret.Masked), err
}

// node filters the value of a key. inConfig means that the key is one of zoo.cfg.
func (f *Filter) node(n *yaml.Node, key string, inConfig bool) {
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	switch n.Kind {
	case yaml.ScalarNode:
		if shown := f.scalar(key, n.Value, inConfig); shown != n.Value {
			*n = yaml.Node{Kind: yaml.ScalarNode, Value: shown, Anchor: n.Anchor}
		}
	case yaml.AliasNode: // the anchor may be at a harmless key
		if n.Alias.Kind == yaml.ScalarNode {
			f.node(n.Alias, key, inConfig)
		}
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			name := n.Content[i]
			name.HeadComment, name.LineComment, name.FootComment = "", "", ""
			f.node(n.Content[i+1], name.Value, inConfig || key == "config")
		}
	case yaml.DocumentNode, yaml.SequenceNode:
		for _, item := range n.Content {
			f.node(item, key, inConfig)
		}
	}
}

func (f *Filter) scalar(key, value string, inConfig bool) string {
	switch {
	case reference.MatchString(value), value == secret.Masked:
		return value
	case inConfig:
		return f.setting(key, value)
	case secret.Key(key), key == "command", key == "copy": // a command that prints a password, or copies a backup, may contain one
		return f.mask(key, value)
	}
	return secret.Value(key, value)
}
