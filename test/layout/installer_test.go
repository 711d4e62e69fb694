package layout

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

const installer = "pkg/install/internal/"

// stages returns the main packages of the installer. Each may import only those before it.
func stages() []string {
	return []string{"spec", "gather", "facts", "gather/live", "identity/admit", "plan/action", "plan", "secure/certs", "check/preflight", "check", "execute/turn", "execute",
		"ops", "ops/service", "ops/secure", "ops/setup", "ops/members", "ops/repair", "ops/migrate", "gather/snapshot"}
}

// decides reports whether a package of the installer plans or checks.
func decides(name string) bool {
	return in(name, "ops", "facts", "check", "risk", "apache/compare", "pkg/install/safety") && name != "ops/repair/recovery" ||
		slices.Contains([]string{"plan", "secure/certs", "secure/authplan", "secure/tlsplan", "identity/serverid"}, name)
}

// sourceOf returns the code of a package without its tests.
func sourceOf(t *testing.T, p pkg) (all []byte) {
	t.Helper()
	for _, name := range p.GoFiles {
		text := testutil.ReadFile(t, filepath.Join("../..", strings.TrimPrefix(p.ImportPath, module), name))
		all = append(all, text...)
	}
	return all
}

// Every function that reaches a host or a server takes a context. The packages that plan and check cannot have one, and
// open no connection and no process themselves. No package of the installer may grow into the place of the former root.
func TestInstaller(t *testing.T) {
	const mostLines = 4000
	connects := regexp.MustCompile(`\b(net|tls)\.(Dial|Listen|Lookup|Resolve)|\bos\.StartProcess`)
	marksChecked := regexp.MustCompile(`\bChecked(:|(, [\w.]+)* = )`)
	seen := 0
	for _, p := range packages(t) {
		if !strings.HasPrefix(p.ImportPath, module+"pkg/install") || p.ImportPath == module+"pkg/install/transport" {
			continue
		}
		name, source := strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, module), installer), sourceOf(t, p)
		if n := bytes.Count(source, []byte("\n")); n > mostLines {
			t.Errorf("%s has %d lines, and may have %d: split it", name, n, mostLines)
		}
		if found := connects.Find(source); found != nil && decides(name) {
			t.Errorf("%s calls %s: let package gather or live read the fact", name, found)
		}
		if marksChecked.Match(source) != (name == "check") {
			t.Errorf("%s: package check, and no other, must mark plans as checked", name)
		}
		stage := slices.Index(stages(), name)
		if stage >= 0 {
			seen++
		}
		for _, imp := range p.Imports {
			if decides(name) && slices.Contains([]string{"context", "os/exec", "net/http", "syscall", module + installer + "execute"}, imp) {
				t.Errorf("%s imports %s: let package gather or live read the fact, or add a change to package action", name, imp)
			}
			if name != "pkg/install" && slices.Index(stages(), strings.TrimPrefix(imp, module+installer)) > stage {
				t.Errorf("%s imports %s, which is a later stage", name, imp)
			}
		}
	}
	if seen != len(stages()) {
		t.Errorf("%d of the %d stages exist", seen, len(stages()))
	}
}
