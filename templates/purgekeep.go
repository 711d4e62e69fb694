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

// KeepOfPurge returns the number of snapshots that a scheduled purge of configFile keeps. line is the ExecStart= of its unit
// or its line for cron. The result is 0 for any other line, also for a purge with further flags.
func KeepOfPurge(line, configFile string) int {
	if strings.HasPrefix(strings.TrimSpace(line), "#") {
		return 0
	}
	words := []string{"purge", "--config", configFile, "--keep"}
	command := regexp.QuoteMeta(unitCommand(words)) + "|" + regexp.QuoteMeta(cronCommand(shellCommand(words)))
	m := regexp.MustCompile(` (?:` + command + `) ([0-9]+)(?: >>.*)?\s*$`).FindStringSubmatch(line)
	if m == nil {
		return 0
	}
	keep, _ := strconv.Atoi(m[1]) // the greatest number if it is too large
	return keep
}
