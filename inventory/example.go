package inventory

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

//go:embed example.yaml.tmpl
var exampleText string

// Example writes a commented inventory for servers at the given addresses, named zk1, zk2 and so on. Without addresses,
// it uses three example addresses. An address is [user@]host[:port], with the user and the port for SSH. It returns an
// error if an address is not valid.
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
	hosts := make([]exampleHost, len(addresses))
	for i, a := range addresses {
		l, err := exampleLogin(a)
		if err != nil {
			return fmt.Errorf("inventory: %w", err)
		}
		hosts[i] = exampleHost{l, i + 1}
	}
	shared := shareLogin(hosts)
	t, err := template.New("example").Funcs(template.FuncMap{"word": yamlWord, "file": func(name string) string { return yamlPath(secrets + "/" + name) }}).Parse(exampleText)
	if err != nil {
		return fmt.Errorf("inventory: example: %w", err)
	}
	return t.Execute(w, struct {
		Secure bool
		SSH    sshLogin
		Hosts  []exampleHost
	}{secrets != "", shared, hosts})
}

type exampleHost struct {
	sshLogin
	ID int
}

// exampleLogin parses and checks an address for [Example].
func exampleLogin(text string) (sshLogin, error) {
	if strings.Contains(text, "/") { // a URL or a network
		return sshLogin{}, errors.New(checkAddress(text, false))
	}
	l, err := parseLogin(text)
	if err != nil {
		return l, fmt.Errorf("%s: %w", text[strings.LastIndexByte(text, '@')+1:], err)
	}
	if wrong := checkAddress(l.Address, false); wrong != "" {
		return l, errors.New(wrong)
	}
	// The message leaves out the user, in case it is user:password.
	if strings.Contains(text, "@") && !regexp.MustCompile(`^\w[\w.@\\-]*$`).MatchString(l.User) {
		return l, fmt.Errorf("the text before @%s is not a user name", l.Address)
	}
	// Somebody may paste a connect string or a member list.
	if slices.Contains([]int{2181, 2182, 2183, 2281, 2888, 3888}, l.Port) {
		return l, fmt.Errorf("%s: the port here is for SSH, but %d is a ZooKeeper port; leave it out, and set ports or ssh.port in the inventory", text, l.Port)
	}
	return l, nil
}

// shareLogin returns the user and the port for the top level of the inventory, and clears them in the hosts that have the same.
func shareLogin(hosts []exampleHost) sshLogin {
	shared := hosts[0].sshLogin
	for _, h := range hosts {
		if h.User != shared.User {
			shared.User = ""
		}
		if h.Port != shared.Port {
			shared.Port = 0
		}
	}
	shared.User = cmp.Or(shared.User, "root")
	for i, h := range hosts {
		if h.User == shared.User {
			hosts[i].User = ""
		}
		if h.Port == shared.Port {
			hosts[i].Port = 0
		}
	}
	return shared
}

// yamlWord returns an address or a user name as a value in an inventory.
func yamlWord(word string) string {
	if strings.Contains(word, ":") || strings.EqualFold(word, "null") {
		return strconv.Quote(word)
	}
	return word
}

// yamlPath returns a relative path as a value in an inventory.
func yamlPath(path string) string {
	if regexp.MustCompile(`^[A-Za-z0-9_./-]+$`).MatchString(path) {
		return path
	}
	return strconv.Quote("./" + strings.ReplaceAll(path, "${", "$${"))
}
