package action

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// This runs the scripts that set and remove a label on this machine. The SELinux programs are replaced with scripts
// that keep the label in a file.
func TestSELinuxLabelScripts(t *testing.T) {
	for _, tc := range []struct {
		name     string
		semanage string // the last command of the fake semanage; "" if it is not installed
		want     []string
	}{
		{"new rule", "exit 0", []string{`semanage fcontext -a -t bin_t /srv/my zk/bin/zk\.ctl`, "restorecon -F /srv/my zk/bin/zk.ctl"}},
		{"rule is there", `[ "$2" != -a ]`, []string{`semanage fcontext -a -t bin_t /srv/my zk/bin/zk\.ctl`, `semanage fcontext -m -t bin_t /srv/my zk/bin/zk\.ctl`, "restorecon -F /srv/my zk/bin/zk.ctl"}},
		{"no rule is taken", "exit 1", []string{`semanage fcontext -a -t bin_t /srv/my zk/bin/zk\.ctl`, `semanage fcontext -m -t bin_t /srv/my zk/bin/zk\.ctl`, "chcon -t bin_t /srv/my zk/bin/zk.ctl"}},
		{"no semanage", "", []string{"chcon -t bin_t /srv/my zk/bin/zk.ctl"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			log, label := filepath.Join(dir, "log"), filepath.Join(dir, "label")
			note := "#!/bin/sh\necho \"${0##*/} $*\" >>'" + log + "'\n"
			programs := map[string]string{"stat": "#!/bin/sh\necho system_u:object_r:$(cat '" + label + "'):s0\n", "restorecon": note + "echo bin_t >'" + label + "'\n",
				"chcon": note + "echo bin_t >'" + label + "'\n", "selinuxenabled": "#!/bin/sh\n"}
			if tc.semanage != "" {
				programs["semanage"] = note + tc.semanage + "\n"
			}
			programs["cut"] = "#!/bin/sh\nexec /usr/bin/cut \"$@\"\n"
			for name, text := range programs {
				testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
			}
			testutil.Must(t, os.WriteFile(label, []byte("var_t\n"), 0o644))
			run := func(script string, args ...string) {
				t.Helper()
				cmd := exec.Command("/bin/sh", append([]string{"-c", script, "sh"}, args...)...)
				cmd.Env = []string{"PATH=" + dir + ":/usr/bin:/bin"}
				if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
					t.Errorf("%v: %s", err, out)
				}
			}
			run(LabelScript, "/srv/my zk/bin/zk.ctl", regexp.QuoteMeta("/srv/my zk/bin/zk.ctl"), gather.ProgramType)
			if text, _ := os.ReadFile(log); !slices.Equal(spec.SplitLines(string(text)), tc.want) {
				t.Errorf("ran %q, want %q", spec.SplitLines(string(text)), tc.want)
			}
			run(unlabelScript, regexp.QuoteMeta("/srv/my zk/bin/zk.ctl"))
			if text, _ := os.ReadFile(log); (tc.semanage != "") != strings.Contains(string(text), `semanage fcontext -d /srv/my zk/bin/zk\.ctl`) {
				t.Errorf("the rule was not removed: %s", text)
			}
		})
	}
}
