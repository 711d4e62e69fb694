package inventory

import (
	_ "embed"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"text/template"
)

//go:embed example.yaml.tmpl
var exampleText string

// Example writes a commented inventory for servers at the given addresses, named zk1, zk2 and so on. Without addresses,
// it uses three example addresses. It returns an error if an address is not valid in an inventory.
func Example(w io.Writer, addresses ...string) error { return example(w, "", addresses) }

// SecureExample is like [Example], but the ensemble has managed TLS and requires logins. The inventory expects the passwords in
// files in the directory secrets, which is relative to it.
func SecureExample(w io.Writer, secrets string, addresses ...string) error {
	return example(w, secrets, addresses)
}

// example writes an inventory. It is a secure one unless secrets is empty.
func example(w io.Writer, secrets string, addresses []string) error {
	if len(addresses) == 0 {
		addresses = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	}
	type host struct {
		Name, Address string
		ID            int
	}
	hosts := make([]host, len(addresses))
	for i, a := range addresses {
		if wrong := checkAddress(a, false); wrong != "" {
			return fmt.Errorf("inventory: %s", wrong)
		}
		if strings.Contains(a, ":") {
			a = `"` + a + `"` // an IPv6 address must be quoted in YAML
		}
		hosts[i] = host{fmt.Sprintf("zk%d", i+1), a, i + 1}
	}
	t, err := template.New("example").Funcs(template.FuncMap{"file": func(name string) string { return yamlPath(secrets + "/" + name) }}).Parse(exampleText)
	if err != nil {
		return fmt.Errorf("inventory: example: %w", err)
	}
	return t.Execute(w, struct {
		Secure bool
		Hosts  []host
	}{secrets != "", hosts})
}

// yamlPath returns a relative path as a value in an inventory.
func yamlPath(path string) string {
	if regexp.MustCompile(`^[A-Za-z0-9_./-]+$`).MatchString(path) {
		return path
	}
	return strconv.Quote("./" + strings.ReplaceAll(path, "${", "$${"))
}
