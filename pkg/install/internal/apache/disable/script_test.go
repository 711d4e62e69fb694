package disable

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func goalFor(s State, config string) goal { return goal{s, "zkctl-abc123", config} }

func mustScript(t *testing.T, g goal, text string, fields int, jobs ...job) string {
	t.Helper()
	out, err := g.script(text, fields, jobs)
	testutil.Must(t, err)
	return out
}

func write(t *testing.T, file, text string) {
	t.Helper()
	testutil.WriteFile(t, file, text, 0o755)
}

// shell runs sh -e in dir, and returns the words of its output.
func shell(t *testing.T, dir string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-e"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.Output()
	return strings.Join(strings.Fields(string(out)), " "), err
}

// In these scripts zkServer.sh prints OLD. All else that they print must not depend on the state.
var scripts = []string{
	"./zkServer.sh start",
	"  ./zkServer.sh start  # it's old",
	"./zkServer.sh start 2>&1 | cat",
	"./zkServer.sh start &\nwait",
	"./zkServer.sh start && echo kafka",
	"echo a; ./zkServer.sh start; echo b",
	"cd . && ./zkServer.sh start || echo failed",
	"false && ./zkServer.sh start\n./zkServer.sh start",
	"if true; then\n\t./zkServer.sh start\nfi",
	"if true; then ./zkServer.sh start; fi",
	"if ! ./zkServer.sh start; then echo failed; fi",
	"case a in\na) ./zkServer.sh start ;;\nesac",
	"(cd .; ./zkServer.sh start)",
	"up() { ./zkServer.sh start; }\nup",
	"A=$(echo 'x;y') B=\"${A};\" ./zkServer.sh start",
	"A=1 \\\n  ./zkServer.sh start \\\n  more",
	"sh -c './zkServer.sh start'",
	"sh -c './zkServer.sh start; echo kafka'",
	`sh -ec "echo a && ./zkServer.sh start"`,
	"sh <<END\n./zkServer.sh start\necho kafka\nEND",
	"sh -c 'cd .\n./zkServer.sh start\necho kafka'",
	"{\n./zkServer.sh start\necho kafka\n} | cat",
	"./zkServer.sh start <<END\ninput\nEND",
	"# a comment \\\n./zkServer.sh start",
	"# GBK \xc6\xf4\xb6\xaf\n./zkServer.sh start # \xc6\xf4\xb6\xaf",
	"echo caf\xe9; A='\xe9' ./zkServer.sh start \xe9; echo \"\xe9\"",
	"# Shift JIS \x95\\\n./zkServer.sh start # \x95\\\necho kafka",
	"sh -c 'echo \xe9; ./zkServer.sh start'",
}

func startersIn(text string) (jobs []job) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.Contains(line, "zkServer.sh start") {
			jobs = append(jobs, job{text: line})
		}
	}
	return jobs
}

func TestScriptSkipsOnlyTheOldServer(t *testing.T) {
	dir := t.TempDir()
	present, missing := filepath.Join(dir, "zoo.cfg"), filepath.Join(dir, "missing.cfg")
	write(t, present, "")
	write(t, filepath.Join(dir, "zkServer.sh"), "#!/bin/sh\necho OLD\n")
	for _, script := range scripts {
		original := script + "\necho later"
		with, err := shell(t, dir, "-c", original)
		if err != nil || !strings.Contains(with, "OLD") {
			t.Fatalf("%s\nprints %q: %v", original, with, err)
		}
		without := strings.ReplaceAll(with, "OLD ", "")
		text, jobs := original, startersIn(script)
		for _, step := range []struct {
			goal
			want string
		}{
			{goalFor(Guarded, missing), with}, {goalFor(Guarded, present), without}, {goalFor(Retired, missing), without}, {goalFor(Guarded, missing), with},
		} {
			text = mustScript(t, step.goal, text, 0, jobs...)
			if got, err := shell(t, dir, "-c", text); err != nil || got != step.want {
				t.Errorf("%s\nprints %q, want %q: %v", text, got, step.want, err)
			}
			if again := mustScript(t, step.goal, text, 0, jobs...); again != text {
				t.Errorf("a second edit changes\n%s\nto\n%s", text, again)
			}
		}
		if text = mustScript(t, goalFor(Untouched, missing), text, 0, jobs...); text != original {
			t.Errorf("the undo gives\n%s\nwant\n%s", text, original)
		}
	}
}

func TestJobs(t *testing.T) {
	for _, c := range []struct {
		file, line string
		cleanup    bool
		want       string // < and > stand for the start and the end of the group
	}{
		{"/etc/cron.d/zk", "@reboot zk /opt/zk/bin/zkServer.sh start", false, "@reboot zk </opt/zk/bin/zkServer.sh start>"},
		{"/var/spool/cron/crontabs/zk", " @reboot\tsleep 9; zkServer.sh start", false, " @reboot\tsleep 9; <zkServer.sh start>"},
		{"/var/spool/cron/zk", "*/5 * * * * pgrep java || zkServer.sh start", false, "*/5 * * * * pgrep java || <zkServer.sh start>"},
		{"/etc/crontab", `17 3 * * * zk zkCleanup.sh -n 10 $(date +\%F) %input`, true, `17 3 * * * zk <zkCleanup.sh -n 10 $(date +\%F)> %input`},
		{"/etc/crontab", "0 0 * * * root test -x /bin/tidy && /bin/tidy", true, "0 0 * * * root test -x /bin/tidy && </bin/tidy>"},
		{"/etc/cron.daily/zk", `find /zk -mtime +3 -exec rm {} \; ; /bin/backup`, true, `<find /zk -mtime +3 -exec rm {} \;> ; /bin/backup`},
		{"/etc/cron.daily/zk", "for d in /a /b; do /bin/tidy $d; done", true, "for d in /a /b; do </bin/tidy $d>; done"},
		{"/etc/rc.local", "service zookeeper start; service kafka start\r", false, "<service zookeeper start>; service kafka start\r"},
	} {
		g, j, fields := goalFor(Retired, "/z"), job{c.line, c.cleanup}, cronFields(c.file)
		text := mustScript(t, g, c.line+"\n", fields, j)
		if want := strings.NewReplacer("<", g.opening(c.cleanup), ">", closing).Replace(c.want) + "\n"; text != want {
			t.Errorf("got  %swant %s", text, want)
		}
		if back := mustScript(t, goalFor(Guarded, "/z"), text, fields, j); (back == c.line+"\n") != c.cleanup {
			t.Errorf("while the host is guarded, only a cleanup job is unchanged: %s", back)
		}
	}
}

func TestScriptKeepsOtherEdits(t *testing.T) {
	ours, theirs := job{text: "/a/zkServer.sh start"}, job{text: "/b/zkServer.sh start"}
	other := goal{Retired, "zkctl-def456", "/y"}
	text := mustScript(t, goalFor(Retired, "/z"), ours.text+"\n"+theirs.text+"\n", 0, ours)
	text = mustScript(t, other, text, 0, theirs)
	text = "mount /data\n" + strings.Replace(text, ours.text, "nice "+ours.text+" 'a; }'", 1)
	want := "mount /data\nnice /a/zkServer.sh start 'a; }'\n" + other.opening(false) + theirs.text + closing + "\n"
	if got := mustScript(t, goalFor(Untouched, "/z"), text, 0, ours); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestScriptRefusesOpenQuotation(t *testing.T) {
	text := "ssh zk 'cd /opt\nzkServer.sh start'\n"
	if out, err := goalFor(Guarded, "/z").script(text, 0, startersIn(text)); err == nil {
		t.Errorf("got\n%s", out)
	}
}

func TestInitScript(t *testing.T) {
	const original = "#!/bin/sh\n### BEGIN INIT INFO\n### END INIT INFO\n\necho OLD"
	dir := t.TempDir()
	script, link, present := filepath.Join(dir, "script"), filepath.Join(dir, "link"), filepath.Join(dir, "it's zoo.cfg")
	write(t, present, "")
	testutil.Must(t, os.Symlink(script, link))
	text := original
	for _, c := range []struct {
		goal
		linked     bool
		call, verb string
		want       string
		fails      bool
	}{
		{goalFor(Guarded, present+".missing"), false, script, "start", "OLD", false},
		{goalFor(Guarded, present), false, script, "start", "", false},
		{goalFor(Retired, present+".missing"), false, script, "restart", "", false},
		{goalFor(Retired, present), false, script, "status", "", true},
		{goalFor(Retired, present), true, link, "start", "", false},
		{goalFor(Retired, present), true, script, "start", "OLD", false},
		{goalFor(Untouched, present), false, script, "start", "OLD", false},
	} {
		var err error
		if text, err = c.initScript(text, c.linked); err != nil {
			t.Fatal(err)
		}
		write(t, script, text)
		if got, err := shell(t, dir, c.call, c.verb); got != c.want || (err != nil) != c.fails {
			t.Errorf("%+v: got %q, %v from\n%s", c, got, err, text)
		}
	}
	if text != original {
		t.Errorf("the undo gives\n%s", text)
	}
	if _, err := goalFor(Guarded, present).initScript("#!/usr/bin/python3\nimport os\n", false); err == nil {
		t.Error("a Python program was edited")
	}
}

func FuzzScriptUndo(f *testing.F) {
	for _, script := range scripts {
		f.Add(script, false)
	}
	f.Add("@reboot zk zkServer.sh start %x\r\n", true)
	f.Fuzz(func(t *testing.T, original string, cron bool) {
		fields, jobs := map[bool]int{true: 6}[cron], startersIn(original)
		text, err := goalFor(Guarded, "/z").script(original, fields, jobs)
		if err != nil || strings.Contains(original, "zkctl-") {
			return
		}
		text = mustScript(t, goalFor(Retired, "/z"), text, fields, jobs...)
		if got := mustScript(t, goalFor(Untouched, "/z"), text, fields, jobs...); got != original {
			t.Errorf("%q became %q, and then %q", original, text, got)
		}
	})
}

func TestProgramOfSupervisord(t *testing.T) {
	const other, guard = "\n\n[program:b]\ncommand=/zk b\nautostart=true", `/bin/sh -c '[ -e "/z" ] || exec "$@"' zkctl-abc123 `
	const original = "[program:a]\n  command = /zk\n    more\n  autostart=true"
	text := original + other
	for _, c := range []struct {
		state State
		want  string
	}{
		{Retired, "[program:a]\n  autostart=false ; zkctl-abc123\n  command = " + guard + "/zk\n    more\n; zkctl-abc123:   autostart=true"},
		{Guarded, strings.Replace(original, "/zk", guard+"/zk", 1)},
		{Untouched, original},
	} {
		for range 2 {
			if text = mustScript(t, goalFor(c.state, "/z"), text, 0, job{text: "  command = /zk"}); text != c.want+other {
				t.Errorf("got\n%s\nwant\n%s", text, c.want+other)
			}
		}
	}
}
