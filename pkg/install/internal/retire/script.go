package retire

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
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
	case g.state == guarded:
		return "{ : guarded by " + g.mark + "; [ -e " + quote.Script(g.config) + " ] || "
	case cleanup:
		return "{ : suspended by " + g.mark + " || "
	default:
		return "{ : retired by " + g.mark + " || "
	}
}

// script returns a script or a crontab in the state of the goal. fields is the result of [cronFields].
func (g goal) script(text string, fields int, jobs []job) (string, error) {
	var out strings.Builder
	for _, line := range logicalLines(text) {
		body := strings.TrimRight(line, "\r\n")
		plain := strings.Split(g.regroup(body, goal{}), "\n")
		edited := g.regroup(body, g)
		for _, j := range jobs {
			to, wanted := g, strings.TrimSpace(g.regroup(j.text, goal{}))
			if j.cleanup {
				to = g.forCleanup()
			}
			if to.state == untouched || !slices.ContainsFunc(plain, func(l string) bool { return strings.TrimSpace(l) == wanted }) {
				continue
			}
			start := cronCommand(edited, fields)
			command, err := to.group(edited[start:], fields > 0, j.cleanup)
			if err != nil {
				return "", err
			}
			edited = edited[:start] + command
		}
		out.WriteString(edited + line[len(body):])
	}
	return out.String(), nil
}

// regroup changes the groups that a line has from an earlier edit to those of another goal.
func (g goal) regroup(line string, to goal) string {
	opening := regexp.MustCompile(`\{ : (guarded|retired|suspended) by ` + g.mark + `(?:; \[ -e .*? \])? \|\| `)
	for _, m := range slices.Backward(opening.FindAllStringSubmatchIndex(line, -1)) {
		cleanup, rest := line[m[2]:m[3]] == "suspended", line[m[1]:]
		if to.state == retired || to.state == guarded && !cleanup {
			line = line[:m[0]] + to.opening(cleanup) + rest
		} else if end := groupEnd(rest); end >= 0 {
			line = line[:m[0]] + rest[:end] + rest[end+len(closing):]
		}
	}
	return line
}

// group puts the commands of a line that start the server, or clean up, into groups that skip them. Its other commands still run.
func (g goal) group(line string, cron, cleanup bool) (string, error) {
	spans, ok := commandsIn(line, cron)
	if !ok {
		return "", errors.New("a command of the old server has a quotation that does not end on its line")
	}
	is := oldinstall.IsStart
	if cleanup {
		is = oldinstall.IsCleanup
	}
	if !is(line) { // the line calls a script
		is = func(command string) bool { return strings.Contains(command, "/") }
	}
	for _, s := range slices.Backward(spans) {
		command := line[s.start:s.end]
		if !is(command) || syntax.MatchString(command) || grouped.MatchString(line[:s.start]) || strings.Contains(command, " by "+g.mark) {
			continue
		}
		edited := g.opening(cleanup) + command + closing
		if q, ok := s.nested(line, is); ok && quote.Script(g.config) == g.config {
			inner, err := g.group(line[q.start:q.end], false, cleanup)
			if err != nil {
				return "", err
			}
			edited = line[s.start:q.start] + inner + line[q.end:s.end]
		}
		line = line[:s.start] + edited + line[s.end:]
	}
	return line, nil
}

var (
	// grouped matches the text before a command that is in a group already.
	grouped = regexp.MustCompile(`\{ : \w+ by zkctl-\w+(?:; \[ -e [^|]* \])? \|\| $`)
	// syntax matches tests, and the parts of compound commands that cannot stand in a group.
	syntax = regexp.MustCompile(`^(\[|\}|(test|for|case|done|fi|esac)\b)|\]\]$`)
)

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

var field = regexp.MustCompile(`\S+\s*`)

// cronCommand returns where the command of a line begins.
func cronCommand(line string, fields int) int {
	if fields == 0 {
		return 0
	}
	if strings.HasPrefix(strings.TrimSpace(line), "@") {
		fields -= 4
	}
	all := field.FindAllStringIndex(line, fields)
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1][1]
}

var shellScript = regexp.MustCompile(`^(#!.*(sh\b|openrc-run|runscript)|#[^!]|[^#]|$)`)

// initScript returns an init script in the state of the goal. It gets one line after its header. If the script is a link, its
// target may be zkServer.sh, which other servers use too; then only a call through a link is stopped.
func (g goal) initScript(text string, linked bool) (string, error) {
	suffix := " # " + g.mark + "\n"
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(text)), func(l string) bool { return strings.HasSuffix(l, suffix) })
	at := slices.IndexFunc(lines, func(l string) bool { return strings.TrimSpace(l) != "" && !strings.HasPrefix(l, "#") })
	if g.state == untouched || at < 0 {
		return strings.Join(lines, ""), nil
	}
	if !shellScript.MatchString(text) {
		return "", errors.New("it is not a shell script")
	}
	var tests string
	if linked {
		tests = `[ ! -L "$0" ] || `
	}
	if g.state == guarded {
		tests += "[ ! -e " + quote.Script(g.config) + " ] || "
	}
	line := fmt.Sprintf(`%s{ echo "zkctl has replaced this server: see zkctl status" >&2; [ "${1:-}" != status ] || exit 3; exit 0; }%s`, tests, suffix)
	return strings.Join(slices.Insert(lines, at, line), ""), nil
}
