package limits

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// constantOf evaluates a constant of a package that is written with numbers and units of time.
func constantOf(t *testing.T, dir, name string) int64 {
	t.Helper()
	units := strings.NewReplacer("time.Second", "1", "time.Minute", "60", "math.MaxInt32", "(1<<31-1)", "math.MaxUint32", "(1<<32-1)")
	files := testutil.Glob(t, filepath.Join("../../..", dir, "*.go"), 0)
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		check(t, err)
		for n := range ast.Preorder(f) {
			if v, ok := n.(*ast.ValueSpec); ok && v.Names[0].Name == name && len(v.Values) > 0 && !strings.HasSuffix(file, "_test.go") {
				value, err := types.Eval(token.NewFileSet(), nil, token.NoPos, units.Replace(types.ExprString(v.Values[0])))
				check(t, err)
				number, _ := constant.Int64Val(value.Value)
				return number
			}
		}
	}
	t.Fatalf("%s has no constant %s", dir, name)
	return 0
}

// states reports whether a text has a number, in bytes or seconds. A size may be 2 bytes less than the text says.
func states(text string, want int64) bool {
	units := map[string]int64{"": 1, " KiB": 1 << 10, " MiB": 1 << 20, " GiB": 1 << 30, " min": 60}
	for _, m := range regexp.MustCompile(`([0-9][0-9,]*)( [KMG]iB| min)?`).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseInt(strings.ReplaceAll(m[1], ",", ""), 10, 64)
		if over := n*units[m[2]] - want; over == 0 || strings.HasSuffix(m[2], "B") && over > 0 && over <= 2 {
			return true
		}
	}
	return false
}

func TestPageHasTheConstants(t *testing.T) {
	page := testutil.ReadFile(t, "../../../docs/reference/limits.md")
	for _, tt := range []struct{ row, dir, name string }{
		{"length of a request", "pkg/server/jute", "DefaultMaxBuffer"},
		{"memory for requests", "pkg/server/pipeline", "defaultRequestMemory"},
		{"unsent answers of a client", "pkg/server/front", "softQueue"},
		{"unsent answers in total", "pkg/server/front", "defaultQueued"},
		{"a client that receives nothing", "pkg/server/front", "writeTimeout"},
		{"unsent watch events", "pkg/server/front", "hardQueue"},
		{"identities of a connection", "pkg/server/pipeline", "maxIDs"},
		{"identities of a connection", "pkg/server/pipeline", "maxIDBytes"},
		{"transactions of one leader", "pkg/server/zab", "maxCounter"},
		{"elections", "pkg/server/zab", "maxEpoch"},
		{"log files for a returning server", "pkg/server/storage", "maxHistoryFiles"},
		{"free disk space", "pkg/server", "fillPercent"},
		{"keys of a metric", "pkg/server/metrics", "maxKeys"},
		{"lines that wait for the audit log", "pkg/server/audit", "maxWaiting"},
		{"record of events", "pkg/server/events", "maxSize"},
		{"writers and paths", "pkg/server/internal/report", "longestList"},
		{"clients on the web page", "pkg/server/internal/report", "pageClients"},
		{"high sequence counters", "pkg/server/internal/report", "maxCounters"},
		{"log of a server", "cmd/zkctl/internal/cmd/server", "logMaxMB"},
		{"answer to a request", "cmd/zkctl/internal/target", "maxReply"},
		{"answer to a Go program", "pkg/client", "DefaultMaxReply"},
		{"list of connections", "internal/limit", "Answer"},
		{"answer to any other word", "pkg/four-letter", "maxAnswer"},
		{"a group of requests", "pkg/shell/trees", "patience"},
		{"data of a znode", "internal/limit", "Data"},
		{"path of a new znode", "internal/limit", "Depth"},
		{"path of a new znode", "internal/limit", "PathLength"},
		{"steps that raise counters", "pkg/shell/trees", "maxSteps"},
		{"text that `diff` compares", "pkg/shell/trees", "maxText"},
		{"compressed data", "pkg/shell", "maxUnpacked"},
		{"lines of `logs --since`", "cmd/zkctl/internal/cmd/observe", "maxLogLines"},
		{"names in `txnlog stats`", "pkg/server/inspect", "maxNames"},
		{"watches in a support bundle", "cmd/zkctl/internal/cmd/observe", "manyToList"},
		{"`zoo.cfg`", "internal/limit", "Settings"},
		{"`zoo.cfg`", "pkg/server/config", "maxKeys"},
		{"inventory", "internal/limit", "Settings"},
		{"inventory", "inventory", "maxNodes"},
		{"inventory", "inventory", "maxDepth"},
		{"inventory", "inventory", "maxText"},
		{"inventory", "inventory", "maxValue"},
		{"inventory", "inventory", "maxID"},
		{"password from", "inventory", "maxSecret"},
		{"`krb5.conf`", "internal/kerberos", "maxFiles"},
		{"`krb5.conf`", "internal/kerberos", "maxLevels"},
		{"`myid`", "pkg/backup", "manifestLimit"},
		{"keys and logins", "internal/limit", "Keys"},
		{"ssh config", "internal/limit", "SSH"},
		{"ssh config", "pkg/install/transport", "maxLines"},
		{"ssh config", "pkg/install/transport", "maxIncluded"},
		{"text of a template", "internal/limit", "Template"},
		{"text of a template", "internal/render", "maxActions"},
		{"text of a template", "internal/render", "maxAction"},
		{"text of a template", "internal/render", "maxVariables"},
		{"text of a template", "internal/render", "maxUses"},
		{"run of a template", "internal/render", "maxSteps"},
		{"run of a template", "internal/render", "maxTime"},
		{"run of a template", "internal/render", "maxMemory"},
		{"value in a template", "internal/render", "maxEntries"},
		{"directory of `config set`", "pkg/configfile", "maxEntries"},
		{"export for", "internal/limit", "Export"},
		{"export for", "pkg/shell/trees", "maxImplied"},
		{"script", "internal/limit", "Script"},
		{"executable of", "internal/limit", "Program"},
		{"id of a server", "inventory", "maxID"},
	} {
		_, row, _ := strings.Cut(string(page), "\n| "+tt.row)
		row, _, _ = strings.Cut(row, "\n")
		want := constantOf(t, tt.dir, tt.name)
		if tt.name == "logMaxMB" {
			want <<= 20
		}
		if cells := strings.Split(row, "|"); len(cells) < 2 || !states(cells[1], want) {
			t.Errorf("the row %q does not have the value of %s.%s, %d: %s", tt.row, tt.dir, tt.name, want, row)
		}
	}
}
