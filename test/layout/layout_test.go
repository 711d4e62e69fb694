// Package layout checks which packages may import which others. See
// docs/dev/design.md.
package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/zkctl/zkctl/"

// common returns the packages that all others may import.
func common() []string {
	return []string{"internal/apache", "internal/hostfact", "internal/humanize", "internal/limit", "internal/majority", "internal/shellquote", "internal/secret", "internal/userfile", "internal/lists"}
}

// may lists, for each package, which packages of this module it may import. A
// package that is not listed may import anything below cmd.
func may() map[string][]string {
	return map[string][]string{
		"internal/acl":              {"pkg/client"},
		"inventory":                 {"internal/acl", "pkg/client", "pkg/authority", "pkg/spelling", "pkg/textfile"},
		"internal/backupjob":        {"pkg/four-letter", "pkg/textfile"},
		"internal/clientaddr":       {"pkg/server/config"},
		"internal/datacopy":         {"internal/apache", "internal/logwalk", "pkg/install/problem", "pkg/server/proto", "pkg/server/storage", "pkg/server/storage/disk", "pkg/server/tree", "pkg/server/txn"},
		"internal/logwalk":          {"pkg/server/txn"},
		"internal/route":            {"inventory", "pkg/four-letter", "pkg/install/problem", "pkg/install/transport"},
		"internal/hostfact":         {},
		"internal/epoch":            {},
		"internal/securityscan":     {"internal/acl", "inventory", "pkg/client", "pkg/doctor", "pkg/install/transport", "pkg/server/auth", "pkg/server/auth/jaas", "pkg/server/config"},
		"internal/procgroup":        {"pkg/recipes/process"},
		"internal/login":            {"inventory", "pkg/client", "pkg/server/auth/jaas", "pkg/server/config", "pkg/textfile"},
		"internal/secret/allowlist": {"pkg/server/config", "pkg/textfile"},
		"internal/humanize":         {},
		"internal/kerberos":         {"pkg/textfile"},
		"internal/limit":            {},
		"internal/shellquote":       {},
		"internal/secret":           {},
		"internal/apache":           {},
		"internal/tty":              {"pkg/plaintext"},
		"internal/userfile":         {},
		"internal/watchquery":       {},
		"templates":                 {},
		"pkg/four-letter":           {"internal/wire/reach", "pkg/server/certname", "pkg/server/condition", "pkg/server/events"},
		"pkg/client":                {"internal/kerberos", "pkg/server/auth/digestmd5", "pkg/server/jute", "pkg/server/proto"},
		"pkg/clients":               {"internal/watchquery", "pkg/client", "pkg/four-letter"},
		"pkg/shell/command":         {"internal/past", "pkg/client", "pkg/plaintext", "pkg/shell/internal/treeconn"},
		"pkg/shell/trees":           {"internal/acl", "internal/past", "internal/wire/raise", "internal/tty", "pkg/client", "pkg/plaintext", "pkg/server/proto", "pkg/server/tree", "pkg/shell/command", "pkg/textfile"},
		"pkg/shell":                 {"internal/acl", "internal/tty", "pkg/client", "pkg/plaintext", "pkg/shell/command", "pkg/shell/trees", "pkg/spelling", "pkg/textfile"},
		"pkg/recipes":               {"pkg/client"},
		"pkg/bench":                 {"pkg/client", "pkg/server/jute", "pkg/server/proto"},
		"pkg/configfile":            {"internal/render", "pkg/client"},
		"internal/render":           {"internal/limit"},
		"pkg/recipes/process":       {},
		"pkg/top":                   {"internal/watchquery", "pkg/clients", "pkg/doctor", "pkg/four-letter", "pkg/plaintext", "pkg/server/events"},
		"pkg/plaintext":             {},
		"pkg/install/problem":       {},
		"pkg/install/safety":        {"inventory"},
		"pkg/install/transport":     {"pkg/install/problem", "pkg/server/storage/disk", "pkg/textfile"},
		"internal/past": {
			"internal/logwalk",
			"pkg/backup", "pkg/server/inspect", "pkg/server/jute", "pkg/server/proto", "pkg/server/storage", "pkg/server/storage/disk", "pkg/server/tree", "pkg/server/txn",
		},
		"pkg/shell/internal/treeconn": {
			"pkg/client", "pkg/server/jute", "pkg/server/proto",
		},
		"pkg/install/internal/apache/compare": {
			"internal/clientaddr", "inventory", "pkg/install/internal/identity/serverid", "pkg/server/config",
		},
		"pkg/install/internal/identity/record": {
			"inventory", "pkg/install/internal/host/hostfile", "pkg/install/problem", "pkg/install/transport", "pkg/server/config",
		},
		"pkg/install/internal/identity/gate": {
			"inventory", "pkg/install/internal/identity/serverid", "pkg/install/internal/identity/record", "pkg/install/problem", "pkg/install/transport",
		},
		"pkg/install/internal/host/hostfile": {
			"pkg/install/transport",
		},
		"pkg/install/internal/host/datadir": {
			"internal/epoch", "pkg/server/storage", "inventory", "pkg/install/internal/host/hostfile", "pkg/install/problem", "pkg/install/safety", "pkg/install/transport",
		},
		"pkg/install/internal/host/driver": {
			"inventory", "templates", "pkg/install/internal/host/datadir", "pkg/install/internal/host/hostfile", "pkg/install/problem", "pkg/install/transport", "pkg/server/daemon",
		},
		"pkg/install/internal/secure/authplan": {"inventory", "pkg/four-letter", "pkg/server/auth/jaas"},
		"pkg/install/internal/risk":            {"inventory", "pkg/install/internal/secure/authplan", "pkg/install/safety", "pkg/server/zab"},
		"pkg/install/internal/secure/acltree":  {"pkg/client"},
		"pkg/install/internal/secure/tlsplan": {
			"inventory", "pkg/authority", "pkg/four-letter", "pkg/install/problem", "pkg/server/certname", "pkg/server/condition",
		},
		"pkg/install/internal/execute/roll": {
			"inventory", "pkg/four-letter", "pkg/install/internal/host/driver", "pkg/install/internal/secure/tlsplan", "pkg/install/problem", "pkg/install/safety",
		},
		"pkg/install/internal/apache/migrate": {
			"internal/datacopy", "inventory", "pkg/client", "pkg/install/internal/secure/authplan", "pkg/install/internal/host/datadir", "pkg/install/internal/host/driver", "pkg/install/internal/host/hostfile", "pkg/install/internal/apache/discover",
			"internal/parallel", "pkg/install/internal/apache/disable", "pkg/install/internal/apache/compare", "pkg/install/problem", "pkg/install/transport", "pkg/server/config", "pkg/server/storage", "pkg/server/tree", "pkg/textfile",
		},
		"pkg/install/internal/host/datamove": {
			"inventory", "pkg/install/internal/host/datadir", "pkg/install/internal/host/driver", "pkg/install/internal/host/hostfile", "pkg/install/problem", "pkg/install/safety", "pkg/install/transport", "pkg/server/events",
		},
		"pkg/install/internal/identity/serverid": {
			"inventory", "pkg/install/problem", "pkg/server/config",
		},
		"pkg/install/internal/risk": {
			"inventory", "pkg/four-letter", "pkg/install/problem", "pkg/install/safety",
		},
		"pkg/install/internal/ops/repair/recovery": {
			"internal/epoch", "inventory", "pkg/four-letter", "pkg/install/internal/host/datadir", "pkg/install/internal/host/driver", "pkg/install/internal/host/hostfile", "pkg/install/problem", "pkg/install/safety", "pkg/install/transport",
		},
		"internal/parallel": {
			"pkg/install/problem",
		},
		"pkg/install/internal/host/lock": {
			"inventory", "pkg/install/internal/identity/gate", "internal/parallel", "pkg/install/problem", "pkg/install/transport",
		},
		"pkg/install/internal/host/changelog": {
			"inventory", "pkg/install/internal/host/driver", "pkg/install/internal/host/lock", "pkg/install/problem", "pkg/install/transport",
		},
		"pkg/install/internal/spec": {
			"internal/route", "inventory", "pkg/server/tlsconf",
		},
		"pkg/install/internal/apache/discover": {
			"internal/kerberos", "pkg/server/auth/jaas",
			"inventory", "pkg/install/internal/secure/authplan", "pkg/install/internal/host/datadir", "pkg/install/internal/host/driver", "pkg/install/internal/host/hostfile", "pkg/install/internal/apache/compare", "pkg/install/transport", "pkg/server/config",
		},
		"pkg/install/internal/apache/disable": {
			"inventory", "pkg/install/internal/host/driver", "pkg/install/internal/host/hostfile", "pkg/install/internal/apache/discover", "pkg/install/problem", "pkg/install/transport",
		},
		"pkg/install/internal/apache/adopt": {
			"internal/clientaddr", "pkg/authority", "internal/route", "pkg/server/tlsconf",
			"inventory", "pkg/install/internal/host/driver", "pkg/install/internal/apache/discover", "pkg/install/internal/apache/compare", "pkg/install/problem", "pkg/install/transport", "pkg/plaintext", "pkg/server/config",
		},
		"pkg/install/internal/apache/migrate": {
			"inventory", "pkg/install/internal/apache/migrate", "pkg/install/internal/host/hostfile", "pkg/install/internal/apache/discover", "pkg/install/internal/execute/roll",
			"pkg/install/internal/apache/compare", "pkg/install/problem", "pkg/install/transport",
		},
		"pkg/authority": {"pkg/server/storage/disk"},
		"pkg/doctor":    {"pkg/four-letter", "pkg/server/condition", "pkg/server/config", "pkg/server/events", "pkg/server/zab"},
		"pkg/doctor/gather": {
			"internal/backupjob", "internal/route", "inventory", "pkg/doctor", "pkg/four-letter", "pkg/install", "pkg/install/problem", "pkg/install/transport",
			"pkg/server/config",
		},
		"pkg/support":                         {"internal/secret/allowlist", "pkg/install/transport", "pkg/server/config"},
		"pkg/program":                         {},
		"pkg/backup":                          {"pkg/server/inspect", "pkg/server/storage", "pkg/server/tree"},
		"pkg/purge":                           {"pkg/server/storage/replaced"},
		"pkg/spelling":                        {},
		"pkg/textfile":                        {},
		"pkg/server/config":                   {"pkg/server/storage/disk", "pkg/server/zab", "pkg/spelling", "pkg/textfile"},
		"pkg/server/certname":                 {},
		"pkg/server/tlsconf":                  {"pkg/server/certname", "pkg/server/config", "pkg/server/internal/names", "pkg/server/periodic", "pkg/textfile"},
		"pkg/server/daemon":                   {},
		"pkg/server/portuse":                  {},
		"pkg/server/condition":                {},
		"pkg/server/events":                   {},
		"pkg/server/metrics":                  {"pkg/server/condition"},
		"pkg/server/admin":                    {"pkg/server/internal/openfiles", "pkg/server/metrics", "pkg/server/portuse"},
		"pkg/server/admin/page":               {},
		"pkg/server/samples":                  {},
		"pkg/server/zab":                      {"pkg/server/internal/backing"},
		"pkg/server/jute":                     {},
		"pkg/server/proto":                    {"pkg/server/jute"},
		"pkg/server/txn":                      {"pkg/server/jute", "pkg/server/proto"},
		"pkg/server/watch":                    {"pkg/server/proto"},
		"pkg/server/writers":                  {},
		"pkg/server/session":                  {"pkg/server/proto"},
		"pkg/server/tree":                     {"pkg/server/jute", "pkg/server/proto", "pkg/server/txn"},
		"pkg/server/storage/disk":             {},
		"pkg/server/storage/replaced":         {},
		"pkg/server/storage/internal/adler32": {},
		"pkg/server/storage/disk/faultdisk":   {"pkg/server/storage/disk"},
		"pkg/server/storage": {
			"internal/logwalk",
			"pkg/server/jute", "pkg/server/proto", "pkg/server/txn", "pkg/server/tree", "pkg/server/storage/disk",
			"pkg/server/storage/replaced", "pkg/server/metrics", "pkg/server/storage/internal/adler32",
		},
		"pkg/server/inspect": {
			"internal/logwalk",
			"pkg/server/proto", "pkg/server/txn", "pkg/server/tree", "pkg/server/storage", "pkg/server/storage/disk",
			"pkg/server/storage/replaced", "internal/epoch",
		},
		"pkg/server/audit":          {"internal/logqueue"},
		"pkg/server/auth":           {"internal/kerberos", "pkg/server/proto", "pkg/server/auth/digestmd5"},
		"pkg/server/auth/digestmd5": {},
		"pkg/server/auth/jaas":      {"pkg/spelling", "pkg/textfile"},
		"pkg/server/quorum": {
			"pkg/server/internal/claim", "pkg/server/internal/names",
			"pkg/server/jute", "pkg/server/proto", "pkg/server/txn", "pkg/server/zab", "pkg/server/portuse",
			"pkg/server/metrics", "pkg/server/condition", "pkg/server/auth/digestmd5", "pkg/server/config",
			"pkg/server/workqueue", "pkg/server/nonblock", "pkg/server/periodic", "pkg/server/internal/oldmembers", "internal/kerberos", "pkg/server/internal/tcploss",
		},
		"pkg/server/membership": {
			"pkg/server/config", "pkg/server/proto", "pkg/server/storage", "pkg/server/tree", "pkg/server/internal/oldmembers",
		},
		"pkg/server/pipeline": {
			"internal/tuning", "pkg/server/internal/backing", "pkg/server/internal/claim",
			"internal/wire/raise",
			"pkg/server/config", "pkg/server/jute", "pkg/server/proto", "pkg/server/txn", "pkg/server/tree", "pkg/server/watch",
			"pkg/server/session", "pkg/server/storage", "pkg/server/zab", "pkg/server/quorum", "pkg/server/auth",
			"pkg/server/metrics", "pkg/server/audit", "pkg/server/writers", "pkg/server/workqueue", "pkg/server/periodic",
		},
		"pkg/server/internal/report": {
			"internal/clientaddr", "internal/epoch", "internal/wire/reach", "internal/watchquery", "pkg/doctor", "pkg/four-letter",
			"pkg/server/admin", "pkg/server/admin/page", "pkg/server/auth", "pkg/server/condition", "pkg/server/config", "pkg/server/events",
			"pkg/server/front", "pkg/server/jute", "pkg/server/metrics", "pkg/server/periodic", "pkg/server/pipeline", "pkg/server/proto",
			"pkg/server/quorum", "pkg/server/samples", "pkg/server/session", "pkg/server/storage", "pkg/server/tlsconf", "pkg/server/tree",
			"pkg/server/watch", "pkg/server/writers", "pkg/server/zab",
		},
		"pkg/server/front":     {"internal/tuning", "pkg/server/internal/openfiles", "pkg/server/jute", "pkg/server/nonblock", "pkg/server/pipeline", "pkg/server/portuse"},
		"pkg/server/workqueue": {},
		"pkg/server/nonblock":  {},
		"pkg/server/periodic":  {},

		"internal/memlimit":              {},
		"pkg/server/internal/names":      {},
		"pkg/server/internal/openfiles":  {},
		"pkg/server/internal/backing":    {},
		"pkg/server/internal/tcploss":    {},
		"internal/logqueue":              {},
		"pkg/server/internal/oldmembers": {"pkg/server/config", "pkg/server/zab"},
	}
}

const commands = "cmd/zkctl/internal/"

// level orders the packages of the command line. Each imports only lower ones, so no group of commands imports another.
func level(name string) int {
	if name == "cmd/zkctl" {
		return 4
	}
	if i := slices.Index([]string{"cmdutil", "health", "hostrun"}, strings.TrimPrefix(name, commands)); i >= 0 {
		return i
	}
	if name == commands+"datadir" {
		return 1
	}
	return 3
}

type pkg struct {
	ImportPath string
	Doc        string
	Imports    []string
	GoFiles    []string
}

// packages returns the packages of the module without their tests.
func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,GoFiles", "../../...")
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
	allowed := may()
	seen := make(map[string]bool)
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		seen[name] = true
		want, listed := allowed[name]
		for _, imp := range p.Imports {
			below, ours := strings.CutPrefix(imp, module)
			switch {
			case strings.HasPrefix(imp, "github.com/jcmturner/") && name != "internal/kerberos":
				t.Errorf("%s imports %s: only internal/kerberos may, which contains its panics and its errors", name, imp)
			case !ours:
			case strings.HasPrefix(below, commands):
				if level(name) <= level(below) {
					t.Errorf("%s imports %s: move what they share into cmdutil, health or hostrun", name, below)
				}
			case strings.HasPrefix(below, "cmd/") || strings.HasPrefix(below, "test/") && !strings.HasPrefix(name, "test/"):
				t.Errorf("%s imports %s: nothing imports commands, and only tests import test", name, below)
			case slices.Contains(common(), below) && !slices.Contains(common(), name):
			case listed && !slices.Contains(want, below):
				t.Errorf("%s imports %s, which the plan does not foresee: move the code, or change the plan here and in docs/dev/design.md", name, below)
			}
		}
	}
	for name := range allowed {
		if !seen[name] {
			t.Errorf("the plan lists %s, which does not exist", name)
		}
	}
}

func TestEveryPackageHasComment(t *testing.T) {
	for _, p := range packages(t) {
		if p.Doc == "" && !strings.HasPrefix(p.ImportPath, module+"test/") {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}
