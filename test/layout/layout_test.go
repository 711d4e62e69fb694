// Package layout checks which folders may import which others. See docs/dev/design.md.
package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const (
	module   = "github.com/zkctl/zkctl/"
	commands = "cmd/zkctl/internal/"
	server   = "pkg/server/"
)

// may lists what the packages in a folder may import, beside that folder and [common]. The deepest folder counts.
func may() map[string][]string {
	return map[string][]string{
		"cmd":       {"inventory", "pkg", "templates"},
		"test":      {"inventory", "pkg", "templates"},
		"tools":     {"inventory", "pkg", "templates", "test"},
		"internal":  {"inventory", "pkg"},
		"pkg":       {"inventory"},
		"inventory": {"pkg/authority", "pkg/client"},
		"templates": {},

		"pkg/install":     {"inventory", "templates", "pkg/authority", "pkg/client", "pkg/clients", "pkg/four-letter", "pkg/program", "pkg/server"},
		"pkg/client":      {server + "auth/digestmd5", server + "jute", server + "proto"},
		"pkg/recipes":     {"pkg/client"},
		"pkg/four-letter": {server + "certname", server + "condition", server + "events"},
		"pkg/purge":       {server + "storage/replaced"},

		"pkg/server":          {"pkg/doctor", "pkg/four-letter", "pkg/purge"},
		server + "servertest": {"pkg/server", "pkg/four-letter"},
		server + "zab":        {server + "internal/backing"},
		server + "jute":       {},
		server + "proto":      {server + "jute"},
		server + "tree":       {server + "jute", server + "proto", server + "txn"},
		server + "storage":    {server + "jute", server + "proto", server + "txn", server + "tree", server + "metrics"},
	}
}

// common returns the folders that all others may import.
func common() []string { return []string{"internal", "pkg/plaintext", "pkg/spelling", "pkg/textfile"} }

// in reports whether a package is in one of the folders.
func in(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(name+"/", f+"/") })
}

// level orders the packages of the command line. Each imports only lower ones, so no group of commands imports another.
func level(name string) int {
	if name == "cmd/zkctl" {
		return 100
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(name, commands), "/")
	return slices.Index([]string{"golden", "cmdutil", "ui", "target", "datadir", "health", "hostrun", "cmd"}, first)
}

type pkg struct {
	ImportPath    string
	Doc           string
	Imports, Deps []string
	GoFiles       []string
}

func (p pkg) name() string { return strings.TrimPrefix(p.ImportPath, module) }

// packages returns the packages of the module without their tests.
func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,Deps,GoFiles", "../../...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	var list []pkg
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return list
		} else if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
}

func TestImports(t *testing.T) {
	rules, unused := may(), may()
	for _, p := range packages(t) {
		name := p.name()
		folder := name
		for rules[folder] == nil && folder != "." {
			folder = path.Dir(folder)
		}
		delete(unused, folder)
		for _, imp := range p.Imports {
			below, ours := strings.CutPrefix(imp, module)
			switch {
			case strings.HasPrefix(imp, "github.com/jcmturner/") && name != "internal/kerberos":
				t.Errorf("%s imports %s: only internal/kerberos may, which contains its panics and its errors", name, imp)
			case !ours:
			case strings.HasPrefix(below, commands) && level(name) <= level(below):
				t.Errorf("%s imports %s: move what they share into a lower package", name, below)
			case !in(below, slices.Concat(rules[folder], common(), []string{folder})...):
				t.Errorf("%s imports %s, which the rules for %s do not allow: move the code, or change the rules", name, below, folder)
			}
		}
	}
	for folder := range unused {
		t.Errorf("the rules name %s, which has no package", folder)
	}
}

// The server and the installer share files and protocols, but neither contains the other. A client contains neither.
func TestServerAndInstallerStayApart(t *testing.T) {
	for _, p := range packages(t) {
		name := p.name()
		for _, dep := range p.Deps {
			dep = strings.TrimPrefix(dep, module)
			runs := in(dep, server+"front", server+"pipeline", server+"quorum")
			if runs && !in(name, "pkg/server", "cmd", "test", "tools") {
				t.Errorf("%s depends on %s, a part of the running server", name, dep)
			}
			if in(dep, "pkg/install") && in(name, "pkg/server", "pkg/client", "pkg/recipes", "pkg/four-letter", "pkg/purge") && dep != "pkg/install/problem" {
				t.Errorf("%s depends on %s, a part of the installer", name, dep)
			}
		}
	}
}

func TestEveryPackageHasComment(t *testing.T) {
	for _, p := range packages(t) {
		if p.Doc == "" && !in(p.name(), "test") {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}

// The tree at the top of the design must name each folder of the installer and of the command line.
func TestDesignNamesTheFolders(t *testing.T) {
	page := testutil.ReadFile(t, "../../docs/dev/design.md")
	for _, p := range packages(t) {
		for _, parent := range []string{installer, commands} {
			rest, ok := strings.CutPrefix(p.name(), parent)
			folder, _, _ := strings.Cut(rest, "/")
			if ok && folder != "golden" && !regexp.MustCompile(`(?m)^    .*\b`+folder+`/`).Match(page) {
				t.Errorf("the tree in docs/dev/design.md lacks %s%s", parent, folder)
			}
		}
	}
}
