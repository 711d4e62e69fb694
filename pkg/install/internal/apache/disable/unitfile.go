package disable

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// hardDependency matches the settings with which a unit stops, or fails to start, if another one does not run.
var hardDependency = regexp.MustCompile(`(?s)^\s*(Requires|Requisite|BindsTo|BindTo|PartOf)\s*=(.*)`)

// loosen returns a unit file in which the hard dependencies on names are Wants=, or are restored. A drop-in cannot remove a
// dependency. A comment has each line that was replaced.
func (g goal) loosen(text string, names []string) string {
	text = g.tighten(text)
	if g.state == Untouched {
		return text
	}
	lines := logicalLines(text)
	for i, line := range lines {
		if rest, wants, ok := loosened(line, names); ok {
			lines[i] = fmt.Sprintf("# %s took %s out of %q\n%s%s", g.mark, wants.unit, line, wants.line, rest)
		}
	}
	return strings.Join(lines, "")
}

// A taken is what is taken out of a line: the old server's unit, under one or more names.
type taken struct {
	key, unit string
	line      string // the weaker dependency; "" if the setting did not start the unit
}

// loosened splits a hard dependency into a line for the other units, and the part about names.
func loosened(line string, names []string) (rest string, t taken, ok bool) {
	m := hardDependency.FindStringSubmatch(line)
	if m == nil {
		return "", t, false
	}
	var ours, others []string
	for _, word := range strings.Fields(strings.NewReplacer("\\\n", " ", "\\\r\n", " ").Replace(m[2])) {
		if slices.Contains(names, word) {
			ours = append(ours, word)
		} else {
			others = append(others, word)
		}
	}
	t = taken{key: m[1], unit: strings.Join(ours, " ")}
	if t.key != "PartOf" && t.key != "Requisite" {
		t.line = "Wants=" + t.unit + "\n"
	}
	if len(others) > 0 {
		rest = t.key + "=" + strings.Join(others, " ") + "\n"
	}
	return rest, t, len(ours) > 0
}

// tighten undoes [goal.loosen]. If the operator has changed the new lines, they stay, and the dependency gets a line of its own.
func (g goal) tighten(text string) string {
	comment := regexp.MustCompile(`(?m)^# ` + g.mark + ` took (.+?) out of (".*")\r?\n`)
	for _, m := range slices.Backward(comment.FindAllStringSubmatchIndex(text, -1)) {
		line, _ := strconv.Unquote(text[m[4]:m[5]]) // a damaged comment gives no dependency, and stays
		rest, t, ok := loosened(line, strings.Fields(text[m[2]:m[3]]))
		if !ok {
			continue
		}
		after, same := strings.CutPrefix(strings.TrimPrefix(text[m[1]:], t.line), rest)
		if !same {
			line = t.key + "=" + t.unit + "\n"
		}
		if after != "" && !strings.HasSuffix(line, "\n") {
			line += "\n"
		}
		text = text[:m[0]] + line + after
	}
	return text
}

var execSetting = regexp.MustCompile(`^\s*ExecStart\w*\s*=\s*[-+!:@]*`)

// skipExec returns a unit file whose given Exec lines are in the state of the goal. It is for units that start other programs too.
func (g goal) skipExec(text string, starters []string) (string, error) {
	wrapper := regexp.MustCompile(`/bin/sh -c '[^']*' ` + g.mark + ` `)
	script := ":"
	if g.state == Guarded {
		script = `[ -e "` + strings.ReplaceAll(g.config, "%", "%%") + `" ] || exec "$$@"`
	}
	lines := logicalLines(text)
	for i, line := range lines {
		plain := wrapper.ReplaceAllString(line, "")
		first, _, _ := strings.Cut(plain, "\n")
		lines[i] = plain
		if g.state == Untouched || plain == line && !slices.Contains(starters, first) {
			continue
		}
		setting := execSetting.FindString(plain)
		if setting == "" || strings.ContainsAny(setting, "@:") {
			return "", errors.New("the command that starts the old server has : or @ as a prefix")
		}
		lines[i] = setting + "/bin/sh -c '" + script + "' " + g.mark + " " + plain[len(setting):]
	}
	return strings.Join(lines, ""), nil
}

// copyHeader returns the first line of the copy of a package's unit file. The sum tells later whether the operator has changed
// the copy, even if the package has changed its file.
func (g goal) copyHeader(original string) string {
	sum := sha256.Sum256([]byte(original))
	return fmt.Sprintf("# %s copied this file from a package, to edit it (%x).\n", g.mark, sum[:8])
}

// withoutCopyHeader returns a file without the line of [goal.copyHeader], and whether it is still what was copied.
func (g goal) withoutCopyHeader(text string) (string, bool) {
	if !strings.HasPrefix(text, "# "+g.mark+" copied ") {
		return text, false
	}
	_, rest, _ := strings.Cut(text, "\n")
	return rest, text == g.copyHeader(rest)+rest
}

// logicalLines splits a unit into lines with their line breaks. A line that ends with a backslash includes the next.
func logicalLines(text string) []string {
	var all []string
	continued := false
	for line := range strings.Lines(text) {
		comment := !continued && strings.IndexAny(strings.TrimSpace(line), "#;") == 0
		if continued {
			all[len(all)-1] += line
		} else {
			all = append(all, line)
		}
		continued = !comment && strings.HasSuffix(strings.TrimRight(line, "\r\n"), `\`)
	}
	return all
}
