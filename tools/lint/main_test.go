package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

func TestOnlyNewLinesCount(t *testing.T) {
	need.Program(t, "git", "git")
	t.Chdir(t.TempDir())
	const history = `git init -q . && mkdir -p cmd/tool cmd/cmdutil
printf 'func f() {\n\tshow(out, size)\n\tdb.Sync()\n}\n' >cmd/tool/main.go
git add . && git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm first
touch cmd/cmdutil/show.go`
	testutil.Run(t, exec.Command("sh", "-ec", history))
	for _, c := range []struct {
		name, linter, lines string
		reported            bool
	}{
		{"unchanged", "errcheck", `"\tshow(out, size)"`, false},
		{"moved to another package", "errcheck", `"\t\tcmdutil.Show(out, size)"`, false},
		{"other argument", "errcheck", `"\tshow(out, age)"`, true},
		{"other variable", "errcheck", `"\tfile.Sync()"`, true},
		{"does not compile", "typecheck", `"\tshow(out, size)"`, true},
		{"about no line", "revive", ``, true},
	} {
		report := filepath.Join(t.TempDir(), "report.json")
		text := `{"Issues": [{"FromLinter": "` + c.linter + `", "Text": "wrong", "SourceLines": [` + c.lines + `], "Pos": {"Filename": "a.go", "Line": 7}}]}`
		testutil.Must(t, os.WriteFile(report, []byte(text), 0o600))
		var out strings.Builder
		err := run("HEAD", report, &out)
		if (err != nil) != c.reported || strings.HasPrefix(out.String(), "a.go:7: wrong ("+c.linter) != c.reported {
			t.Errorf("%s: printed %q, %v", c.name, out.String(), err)
		}
	}
}
