package templates

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
)

// KeepForVariable passes [Purge.KeepFor] to zkctl purge. With a flag, the purge would fail after a rollback to a release
// that does not know it, and the disk would fill.
const KeepForVariable = "ZKCTL_PURGE_KEEP_FOR"

// Environment returns the variables of the purge as NAME=VALUE. They need no quotes.
func (p Purge) Environment() []string {
	if p.KeepFor <= 0 {
		return nil
	}
	return []string{KeepForVariable + "=" + humanize.Duration(p.KeepFor)}
}

// assignments returns the variables as the start of a shell command.
func (p Purge) assignments() string { return strings.Join(append(p.Environment(), ""), " ") }

// KeepForOfPurge returns the history that a scheduled purge keeps, or 0. text is its unit or its line for cron.
func KeepForOfPurge(text string) (keepFor time.Duration) {
	for _, m := range regexp.MustCompile(`(?m)^[^#;\n]*\b`+KeepForVariable+`=([0-9a-z.]*)`).FindAllStringSubmatch(text, -1) {
		keepFor, _ = humanize.ParseDuration(m[1]) // the last one counts
	}
	return keepFor
}

// PurgeNoteName is the name of the file beside zoo.cfg that says what a purge keeps, if the server cannot read a schedule.
const PurgeNoteName = "zkctl.purge"

// writtenBy begins the files that zkctl may replace and remove.
const writtenBy = "# Written by zkctl; zkctl install overwrites changes made here.\n"

// Note returns the file [PurgeNoteName]. It has the command of the purge unless Keep is 0.
func (p Purge) Note() []byte {
	line := p.assignments()
	if p.Keep > 0 {
		line += cronCommand(shellCommand(p.ExecStart()))
	}
	return []byte(writtenBy + "# What a purge of this server keeps.\n" + strings.TrimSpace(line) + "\n")
}

var purgeLine = regexp.MustCompile(`^\s*[^#\s].* purge --config (.+?) --keep ([0-9]+)(?: --data-dir (.+?) --data-log-dir .+?)?(?: >>.*)?\s*$`)

// ParsePurge returns ConfigFile, Keep and DataDir of a scheduled purge. line is the ExecStart= of its unit or its line for cron.
// Keep is 0 for any other line, also for a purge with further flags.
func ParsePurge(line string) Purge {
	m := purgeLine.FindStringSubmatch(line)
	if m == nil {
		return Purge{}
	}
	unquote := strings.NewReplacer(`'`, ``, `\%`, `%`)
	if strings.HasPrefix(strings.TrimSpace(line), "ExecStart=") {
		unquote = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `"`, ``, `%%`, `%`, `$$`, `$`)
	}
	keep, _ := strconv.Atoi(m[2]) // the greatest number if it is too large
	return Purge{ConfigFile: unquote.Replace(m[1]), Keep: keep, DataDir: unquote.Replace(m[3])}
}
