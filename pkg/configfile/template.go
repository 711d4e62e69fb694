package configfile

import (
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"text/template"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/render"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Template is a Go template, see [text/template]. It has these functions in addition:
//
//	get PATH            the data of a znode
//	getOr PATH DEFAULT  the same, or DEFAULT if it does not exist
//	exists PATH         whether a znode exists
//	ls PATH             the sorted names of its children; none if it does not exist
//	members PATH        its children as entries with .Name and .Data
//	tree PATH           all znodes below it, as entries whose .Name is the path from there
//	env NAME            an environment variable
//	parseJSON, toJSON, split, join, replace, trim, lower, upper, contains, hasPrefix, hasSuffix
//
// Numbers from parseJSON keep their digits, and can be compared with any number. Printing null is an error. So is
// exceeding the limits of size, time and memory in docs/reference/limits.md.
type Template struct{ t *template.Template }

// An Entry is a znode of a list.
type Entry struct{ Name, Data string }

// ParseTemplate parses a template. name is for error messages.
func ParseTemplate(name, text string) (*Template, error) {
	t, err := render.Parse(template.New(name).Option("missingkey=error").Funcs(printers()).Funcs((&reader{}).functions()), text)
	if err == nil {
		for _, defined := range t.Templates() {
			checkPrints(defined.Root)
		}
	}
	return &Template{t}, err
}

func (t *Template) execute(r *reader) ([]byte, error) {
	clone, err := t.t.Clone() // as it can be executed by several sources
	if err != nil {
		return nil, err
	}
	r.run = render.Start(r.ctx)
	return r.run.Execute(clone.Funcs(r.functions()), nil)
}

// reader has the functions of templates.
type reader struct {
	ctx context.Context
	v   *view
	run *render.Run
	// shown collects the paths of the znodes that were found.
	shown map[string]bool
}

// read returns what the requests ask for. Waiting for the servers does not count for the limits of the template.
func (r *reader) read(requests ...request) ([]answer, error) {
	if slices.ContainsFunc(requests, func(q request) bool { _, known := r.v.answers[q]; return !known }) {
		defer r.run.Pause()()
	}
	answers, err := r.v.read(r.ctx, requests...)
	for i, a := range answers {
		if a.err == nil {
			r.shown[requests[i].path] = true
		}
	}
	return answers, err
}

func (r *reader) functions() template.FuncMap {
	return template.FuncMap{
		"get": r.get, "getOr": r.getOr, "exists": r.exists, "ls": r.ls, "members": r.members, "tree": r.tree,
		"env": os.Getenv, "parseJSON": parseJSON, "toJSON": toJSON,
		"split": render.Split, "join": join, "replace": render.Replace, "trim": strings.TrimSpace,
		"lower": strings.ToLower, "upper": strings.ToUpper,
		"contains": strings.Contains, "hasPrefix": strings.HasPrefix, "hasSuffix": strings.HasSuffix,
		"eq": equal,
		"ne": comparison("ne", func(order int) bool { return order != 0 }),
		"lt": comparison("lt", func(order int) bool { return order < 0 }),
		"le": comparison("le", func(order int) bool { return order <= 0 }),
		"gt": comparison("gt", func(order int) bool { return order > 0 }),
		"ge": comparison("ge", func(order int) bool { return order >= 0 }),
	}
}

func (r *reader) get(path string) (string, error) {
	a, err := r.read(request{path: path})
	if err != nil {
		return "", err
	}
	return string(a[0].data), a[0].err
}

func (r *reader) getOr(path, otherwise string) (string, error) {
	text, err := r.get(path)
	if errors.Is(err, client.ErrNoNode) {
		return otherwise, nil
	}
	return text, err
}

func (r *reader) exists(path string) (bool, error) {
	_, err := r.get(path)
	if errors.Is(err, client.ErrNoNode) {
		return false, nil
	}
	return err == nil, err
}

func (r *reader) ls(path string) ([]string, error) {
	a, err := r.read(request{children: true, path: path})
	if err != nil {
		return nil, err
	}
	return a[0].names, nil
}

func (r *reader) members(dir string) (list []Entry, err error) {
	names, err := r.ls(dir)
	if err != nil {
		return nil, err
	}
	answers, err := r.read(lists.Map(names, func(name string) request { return request{path: path.Join(dir, name)} })...)
	for i, a := range answers {
		if a.err == nil { // else it was deleted in between, and the view is not used
			list = append(list, Entry{names[i], string(a.data)})
		}
	}
	return list, err
}

func (r *reader) tree(dir string) (list []Entry, err error) {
	direct, err := r.members(dir)
	for _, e := range direct {
		below, err := r.tree(path.Join(dir, e.Name))
		if err != nil {
			return nil, err
		}
		list = append(list, e)
		for _, b := range below {
			list = append(list, Entry{e.Name + "/" + b.Name, b.Data})
		}
	}
	return list, err
}
