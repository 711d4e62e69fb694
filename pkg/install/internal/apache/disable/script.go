package disable

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
)

// A job is a line of a script or a crontab that starts the old server, or cleans up after it.
type job struct {
	text    string
	cleanup bool
}

// closing ends the group that [goal.opening] begins. The group succeeds if it skips its command, so a script goes on under
// sh -e, and it can stand wherever the command stood.
const closing = "; }"

func (g goal) opening(cleanup bool) string {
	switch {
	case g.state == Guarded:
		return "{ : guarded by " + g.mark + "; [ -e " + shellquote.Script(g.config) + " ] || "
	case cleanup:
		return "{ : suspended by " + g.mark + " || "
	default:
		return "{ : retired by " + g.mark + " || "
	}
}

// script returns a script or a crontab in the state of the goal. fields is the result of [cronFields].
func (g goal) script(text string, fields int, jobs []job) (string, error) {
	if len(jobs) > 0 && commandOption.MatchString(jobs[0].text) && strings.Contains(text, "[program:") {
		return g.programs(text, jobs), nil
	}
	plain, edited := g.regroup(text, goal{}), g.regroup(text, g)
	for n, line := range strings.Split(plain, "\n") {
		for _, j := range jobs {
			to, is := g, discover.IsStart
			if j.cleanup {
				to, is = g.forCleanup(), discover.IsCleanup
			}
			if to.state == Untouched || strings.TrimSpace(line) != strings.TrimSpace(g.regroup(j.text, goal{})) {
				continue
			}
			if !is(line) { // the line calls a script
				is = func(command string) bool { return strings.Contains(command, "/") }
			}
			script, at := locate(edited, n, fields)
			part, err := to.group(edited[script.start:script.end], at, is, j.cleanup)
			if err != nil {
				return "", err
			}
			edited = edited[:script.start] + part + edited[script.end:]
		}
	}
	if g.regroup(edited, goal{}) != plain {
		return "", errors.New("the edit could not be undone")
	}
	return edited, nil
}

// regroup changes the groups that a text has from an earlier edit to those of another goal.
func (g goal) regroup(line string, to goal) string {
	opening := regexp.MustCompile(`\{ : (guarded|retired|suspended) by ` + g.mark + `(?:; \[ -e .*? \])? \|\| `)
	for _, m := range slices.Backward(opening.FindAllStringSubmatchIndex(line, -1)) {
		cleanup, rest := line[m[2]:m[3]] == "suspended", line[m[1]:]
		if to.state == Retired || to.state == Guarded && !cleanup {
			line = line[:m[0]] + to.opening(cleanup) + rest
		} else if end := groupEnd(rest); end >= 0 {
			line = line[:m[0]] + rest[:end] + rest[end+len(closing):]
		}
	}
	return line
}

// cronFields returns how many fields come before the command in the lines of a file. It is 0 for a script.
func cronFields(file string) int {
	switch dir := path.Dir(file); {
	case file == "/etc/crontab" || dir == "/etc/cron.d":
		return 6
	case strings.HasPrefix(file, "/var/spool/cron/") || dir == "/etc/crontabs":
		return 5
	}
	return 0
}

// locate returns the part of a file that a shell reads for line n, and the place of the line in that part. For cron, % ends it.
func locate(text string, n, fields int) (script, line span) {
	lines := strings.SplitAfter(text, "\n")
	start := len(strings.Join(lines[:n], ""))
	if fields == 0 {
		return span{0, len(text)}, span{start, start + len(lines[n])}
	}
	if strings.HasPrefix(strings.TrimSpace(lines[n]), "@") {
		fields -= 4
	}
	m := regexp.MustCompile(fmt.Sprintf(`^\s*(?:\S+\s+){0,%d}((?:\\.|[^%%\n])*)`, fields)).FindStringSubmatchIndex(lines[n])
	return span{start + m[2], start + m[3]}, span{0, m[3] - m[2]}
}

var shellScript = regexp.MustCompile(`^(#!.*(sh\b|openrc-run|runscript)|#[^!]|[^#]|$)`)

// initScript returns an init script in the state of the goal. It gets one line after its header. If the script is a link, its
// target may be zkServer.sh, which other servers use too; then only a call through a link is stopped.
func (g goal) initScript(text string, linked bool) (string, error) {
	suffix := " # " + g.mark + "\n"
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(text)), func(l string) bool { return strings.HasSuffix(l, suffix) })
	at := slices.IndexFunc(lines, func(l string) bool { return strings.TrimSpace(l) != "" && !strings.HasPrefix(l, "#") })
	if g.state == Untouched || at < 0 {
		return strings.Join(lines, ""), nil
	}
	if !shellScript.MatchString(text) {
		return "", errors.New("it is not a shell script")
	}
	var tests string
	if linked {
		tests = `[ ! -L "$0" ] || `
	}
	if g.state == Guarded {
		tests += "[ ! -e " + shellquote.Script(g.config) + " ] || "
	}
	line := fmt.Sprintf(`%s{ echo "zkctl has replaced this server: see zkctl status" >&2; [ "${1:-}" != status ] || exit 3; exit 0; }%s`, tests, suffix)
	return strings.Join(slices.Insert(lines, at, line), ""), nil
}
