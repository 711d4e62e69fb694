package inventory

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"reflect"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
)

// Stdin is the path for standard input, which [Options].Stdin provides.
const Stdin = "-"

// Options provides what an inventory needs from its environment.
type Options struct {
	Stdin     io.Reader                   // read for the path "-"; if nil, "-" is an error
	LookupEnv func(string) (string, bool) // looks up ${NAME}, for example os.LookupEnv; if nil, no variable is set
	Home      string                      // home directory that replaces ~ on this machine; if empty, ~ is an error

	// AllowUnset leaves out values that refer to a variable that is not set, unless they tell which servers there are and
	// how clients reach them. The caller must check those that it uses with [Inventory.Need].
	AllowUnset bool
}

// Source is the text of one inventory file.
type Source struct {
	Name string // name shown in positions
	Dir  string // absolute directory for relative paths
	Text []byte
}

// Load reads the inventory files at paths, in order, and parses them like [Parse]. The path "-" is standard input.
// Relative paths in it, and in a pipe such as /dev/fd/63, start from the working directory.
func Load(opts Options, paths ...string) (*Inventory, error) {
	sources := make([]Source, 0, len(paths))
	for _, path := range paths {
		s, err := readSource(opts, path)
		if err != nil {
			return nil, err
		}
		sources = append(sources, s)
	}
	return Parse(opts, sources...)
}

func readSource(opts Options, path string) (Source, error) {
	s := Source{Name: path, Dir: filepath.Dir(path)}
	if input.IsNameless(path) {
		s.Dir = "."
	}
	var err error
	if s.Dir, err = filepath.Abs(s.Dir); err != nil {
		return Source{}, fmt.Errorf("inventory %s: %w", path, err)
	}
	if path == Stdin {
		if opts.Stdin == nil {
			return Source{}, fmt.Errorf("inventory: standard input cannot be read here; name a file instead of -")
		}
		r, err := input.Inventory.From(opts.Stdin)
		if err != nil {
			return Source{}, err
		}
		s.Name = "<stdin>"
		return readAll(s, r)
	}
	f, err := input.Inventory.Open(path)
	if err != nil {
		return Source{}, fmt.Errorf("inventory: %w", err)
	}
	defer func() { _ = f.Close() }() // it is only read
	return readAll(s, f)
}

func readAll(s Source, r io.Reader) (Source, error) {
	text, err := limit.Read(s.Name, r, limit.Settings)
	if err != nil {
		return s, fmt.Errorf("inventory: %w", err)
	}
	s.Text = text
	return s, nil
}

// Parse merges the sources into one inventory. If several sources set the same key, the last one wins. Hosts and users
// with the same name are merged, as are ACLs for the same path. Other lists are replaced. It returns all faults at once
// as an [*Error]. Warnings are in Inventory.Warnings.
func Parse(opts Options, sources ...Source) (*Inventory, error) {
	if len(sources) == 0 {
		return nil, fmt.Errorf("inventory: no file given")
	}
	r := &report{}
	env := newExpander(opts.LookupEnv, r)
	env.allowUnset = opts.AllowUnset
	order := make(map[string]int)
	var root *node
	var first *document
	var mixed *Problem
	for i, s := range sources {
		if len(s.Text) > limit.Settings {
			return nil, fmt.Errorf("inventory: %w", limit.TooLarge(s.Name, limit.Settings))
		}
		doc := newDocument(s)
		if first == nil {
			first = doc
		}
		if _, again := order[s.Name]; !again {
			order[s.Name] = i
		}
		tree := parseTree(doc, r)
		if r.tooLarge != nil {
			return nil, r.tooLarge
		}
		markSecrets(tree)
		hideCopy(tree)
		env.tree(tree, "")
		mixed = cmp.Or(warnOfTwoEnsembles(root, tree, r), mixed)
		root = mergeTrees(root, tree)
	}
	if root == nil {
		if len(r.faults) == 0 {
			r.fault(first.at(1, 1), "zkctl init writes an example", "the inventory is empty")
		}
		return nil, r.err(order)
	}
	if hosts := root.get("hosts"); hosts != nil && len(hosts.items) > maxID {
		return nil, beyondLimit(hosts, "list only the servers of one ensemble", "there are %d hosts; the limit is %d", len(hosts.items), maxID)
	}
	inv := decode(root, opts, r)
	inv.Warnings, inv.unset, inv.mixed = r.shownWarnings(order), env.unset, mixed
	if len(r.faults) > 0 && mixed != nil { // it is their likely cause
		r.add(&r.faults, *mixed)
	}
	if len(r.faults) > 0 { // a missing value may be their cause
		for _, v := range env.unset {
			r.add(&r.faults, v.problem)
		}
	}
	if err := r.err(order); err != nil {
		return nil, err
	}
	return inv, nil
}

// decode converts a tree to an inventory and checks it. It reports faults and warnings to r.
func decode(root *node, opts Options, r *report) *Inventory {
	d := newDecoder(r)
	inv := &Inventory{home: opts.Home, places: d.places}
	d.value(root, "", nil, reflect.ValueOf(inv).Elem())
	if root.kind == mapping {
		if len(inv.Hosts) == 0 {
			at := cmp.Or(d.places.at("hosts"), root)
			if len(r.faults) == 0 || root.get("hosts") != nil {
				r.fault(at, "zkctl init writes an example", "an inventory must list at least one server under hosts")
			}
		}
		c := &checker{inv: inv, r: r}
		c.version()
		c.settings("", inv.Settings)
		for i := range inv.Hosts {
			c.host(i)
		}
		servers := inv.resolve(nil, r)
		c.ensemble(servers)
		c.auth(servers)
	}
	return inv
}
