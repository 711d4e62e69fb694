package templates

import (
	"regexp"
	"strconv"
	"strings"
)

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
