package inventory_test

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

// edit applies a command such as "remove zk2", "rename zk2 b" or "address zk2 10.0.0.9".
func edit(text, command string) (string, error) {
	src, words := inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(text)}, strings.Fields(command)
	var out []byte
	var err error
	switch words[0] {
	case "remove":
		out, err = inventory.RemoveHost(src, words[1])
	case "rename":
		out, err = inventory.RenameHost(src, words[1], words[2])
	default:
		out, err = inventory.SetHostAddress(src, words[1], words[2])
	}
	return string(out), err
}

const commented = `# Ours
hosts:
  # rack 1
  - name: zk1   # the old one
    address: 10.0.0.1
    # its disk is slow
    config:
      snapCount: 5

  # rack 2
  -
    address: 10.0.0.2
  - {name: "zk3", address: '10.0.0.3'} # new
# the rest
name: orders
`

func TestEditHost(t *testing.T) {
	for _, tc := range []struct{ name, text, command, want string }{
		{"first of a list", commented, "remove zk1", strings.Replace(commented, "  - name: zk1   # the old one\n    address: 10.0.0.1\n    # its disk is slow\n    config:\n      snapCount: 5\n", "", 1)},
		{"dash on its own line", commented, "remove 10.0.0.2", strings.Replace(commented, "  -\n    address: 10.0.0.2\n", "", 1)},
		{"last of a list", commented, "remove zk3", strings.Replace(commented, "  - {name: \"zk3\", address: '10.0.0.3'} # new\n", "", 1)},
		{"name", commented, "rename zk1 a", strings.Replace(commented, "zk1 ", "a ", 1)},
		{"quoted name", commented, "rename zk3 c", strings.Replace(commented, `"zk3"`, `"c"`, 1)},
		{"host without a name", commented, "rename 10.0.0.2 zk2", strings.Replace(commented, "    address: 10.0.0.2\n", "    name: zk2\n    address: 10.0.0.2\n", 1)},
		{"address", commented, "address zk1 fd00::1", strings.Replace(commented, "10.0.0.1", "fd00::1", 1)},
		{"quoted address", commented, "address zk3 zk3.example", strings.Replace(commented, "10.0.0.3", "zk3.example", 1)},
		{"address that is the name", commented, "address 10.0.0.2 10.0.0.9", strings.Replace(commented, "10.0.0.2", "10.0.0.9", 1)},
		{"a name that is a word of YAML", "hosts: [{name: a, address: x}]", "rename a null", `hosts: [{name: "null", address: x}]`},

		{"flow: first", "hosts: [{address: a}, {address: b}]", "remove a", "hosts: [{address: b}]"},
		{"flow: last", "hosts: [{address: a}, {address: b}]", "remove b", "hosts: [{address: a}]"},
		{"flow: between", "hosts: [{address: a}, {address: \"}\", name: b}, {address: c}]\n", "remove b", "hosts: [{address: a}, {address: c}]\n"},
		{"flow: a name is added", "hosts: [{address: a}, {address: b}]", "rename b c", "hosts: [{address: a}, {name: c, address: b}]"},
		{"flow: lines", "hosts: [\n  {address: a}, # }\n  {address: b,\n   id: 2} # it's b\n]\n", "remove b", "hosts: [\n  {address: a}, # }\n]\n"},
		{"flow: first line", "hosts: [\n  {address: a}, # }\n  {address: b}\n]\n", "remove a", "hosts: [\n  {address: b}\n]\n"},
		{"no indentation", "hosts:\n- address: a\n- address: b\nname: x\n", "remove b", "hosts:\n- address: a\nname: x\n"},
		{"no line break at the end", "hosts:\n- address: a\n- address: b", "remove b", "hosts:\n- address: a\n"},
		{"long text", "hosts:\n- address: a\n  service:\n    name: |-\n      x\n\n      y\n- address: b\n", "remove a", "hosts:\n- address: b\n"},
		{"merge", "hosts:\n- &m\n  address: a\n  id: 1\n- {<<: *m, address: b, id: 2}\n", "remove b", "hosts:\n- &m\n  address: a\n  id: 1\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for name, encode := range map[string]func(string) string{
				"as it is": func(s string) string { return s },
				"Windows":  func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") + "\x1a" },
				"UTF-16":   func(s string) string { return encoded("# ü😀\n"+s, binary.LittleEndian) },
				"code page": func(s string) string {
					return "# Donn\xe9es \x93zk\x94 \xc4\xe3\r" + strings.ReplaceAll(s, "\n", "\r")
				},
			} {
				if got, err := edit(encode(tc.text), tc.command); err != nil || got != encode(tc.want) {
					t.Errorf("%s: %v, got\n%q, want\n%q", name, err, got, encode(tc.want))
				}
			}
		})
	}
}

// What cannot be edited safely gets an error with the line to edit by hand.
func TestEditHostByHand(t *testing.T) {
	for _, tc := range []struct{ name, text, command, want string }{
		{"only host", "hosts:\n  - address: a\n", "remove a", "hosts.yaml:2:5: a is the only host"},
		{"its anchor is in use", "hosts:\n- &m {address: a, id: 1}\n- {<<: *m, address: b}\n", "remove a", "hosts.yaml:2:3: this host cannot be changed"},
		{"the name has an anchor", "hosts:\n- {address: a, name: &n a1}\n- {address: b}\n", "rename a1 c", "hosts.yaml:2:3: this host cannot be changed"},
		{"the address is merged", "x: &m {address: a}\nhosts:\n- {<<: *m, name: n}\n- {address: b}\n", "address n c", ""},
		{"alias", "a: &h {address: a}\nhosts:\n  - *h\n  - address: b\n", "remove a", "this host is written with an alias"},
		{"list is an alias", "a: &h [{address: a}, {address: b}]\nhosts: *h\n", "remove a", "this host is written with an alias"},
		{"variable", "hosts:\n  - address: ${ZK}\n  - address: b\n", "remove zk1", "hosts.yaml:2:5: the name of a host comes from an environment variable"},
		{"two addresses", "hosts:\n  - address: a\n    ssh: {address: b}\n", "address a c", "hosts.yaml:3:20: a has more than one address"},
		{"another name", "hosts:\n  - address: a\n", "remove b", "no such host"},
		{"no hosts", "name: x\n", "remove b", "no such host"},
		{"no YAML", "hosts: [", "remove b", "1 fault in the inventory"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := edit(tc.text, tc.command)
			if tc.want == "" { // the host gets its own address
				if err != nil || !strings.Contains(got, "address: c") {
					t.Errorf("%v: got %q", err, got)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %q, %v; want %s", got, err, tc.want)
			}
		})
	}
}

func TestEditFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		return testutil.WriteFile(t, filepath.Join(dir, name), text, 0o640)
	}
	remove := func(src inventory.Source) ([]byte, error) { return inventory.RemoveHost(src, "b") }
	base, more := write("base.yaml", "name: x\nssh: {user: u}\n"), write("more.yaml", "hosts:\n- address: a\n- address: b\n- address: c\n")
	link := filepath.Join(dir, "link.yaml")
	testutil.Must(t, os.Symlink("more.yaml", link))
	e, err := inventory.NewEdit([]string{base, link}, "b", remove)
	testutil.Must(t, err)
	if inv, err := e.Load(inventory.Options{}); err != nil || inv.Name != "x" || len(inv.Hosts) != 2 {
		t.Errorf("the changed inventory is %+v, %v", inv, err)
	}
	write("more.yaml", "hosts:\n- address: a\n- address: b\n- address: d\n") // by someone else
	for range 2 {
		testutil.Must(t, e.Write())
	}
	text, err := os.ReadFile(more)
	info, err2 := os.Lstat(more)
	if err := errors.Join(err, err2); err != nil || string(text) != "hosts:\n- address: a\n- address: d\n" || info.Mode() != 0o640 {
		t.Errorf("%v: the file is %v\n%s", err, info.Mode(), text)
	}
	if target, err := os.Readlink(link); err != nil || target != "more.yaml" {
		t.Errorf("the link is %s, %v", target, err)
	}
	testutil.WantEntries(t, dir, 3)

	again := write("again.yaml", "hosts: [{address: b}, {address: a}]")
	write("more.yaml", "hosts:\n- address: a\n- address: b\n")
	for want, paths := range map[string][]string{
		"is defined in several files": {base, more, again}, "standard input": {inventory.Stdin}, "no such host: b": {base}, "no such file": {filepath.Join(dir, "none")},
	} {
		if _, err := inventory.NewEdit(paths, "b", remove); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", paths, err)
		}
	}
}

// FuzzEditHost checks that an edited inventory parses and differs only in the chosen host.
func FuzzEditHost(f *testing.F) {
	f.Add(commented, "zk1", "new")
	f.Add("hosts: [{address: a}, {address: \"b\", name: 'it''s'}]", "a", "b c")
	f.Add("hosts:\r\n- &m\r\n  address: a\r\n- {<<: *m, address: b}\r\n", "b", "null")
	f.Fuzz(func(t *testing.T, text, name, to string) {
		src := inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(text)}
		before, err := inventory.Parse(inventory.Options{}, src)
		if err != nil {
			return
		}
		at := slices.IndexFunc(before.Hosts, func(h inventory.Host) bool { return h.Name == name || h.Name == "" && h.Address == name })
		for kind, change := range map[string]func() ([]byte, error){
			"remove":  func() ([]byte, error) { return inventory.RemoveHost(src, name) },
			"rename":  func() ([]byte, error) { return inventory.RenameHost(src, name, to) },
			"address": func() ([]byte, error) { return inventory.SetHostAddress(src, name, to) },
		} {
			out, err := change()
			if err != nil {
				continue
			}
			if at < 0 {
				t.Fatalf("%s: there is no host %q in %q", kind, name, text)
			}
			after, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: "/", Text: out})
			if err != nil {
				if kind == "remove" {
					t.Fatalf("%s %q: %v\n%q\n%q", kind, name, err, text, out)
				}
				continue // the new name or address is not valid
			}
			want := slices.Clone(before.Hosts)
			switch kind {
			case "remove":
				want = slices.Delete(want, at, at+1)
			case "rename":
				want[at].Name = to
			case "address":
				want[at].Address = to
			}
			if !slices.EqualFunc(after.Hosts, want, func(a, b inventory.Host) bool { return a.Name == b.Name && a.Address == b.Address && a.ID == b.ID }) {
				t.Errorf("%s %q: %+v, want %+v\n%q\n%q", kind, name, after.Hosts, want, text, out)
			}
		}
	})
}
