// Package allowlist parses files that others have written, and keeps only what is known to be no secret. A setting that it
// does not know keeps its name and loses its value. Comments are left out.
//
//	harmless.go   zoo.cfg and units of systemd
//	command.go    command lines and variables
//	shell.go      shell scripts, files with variables, and crontabs
//	inventory.go  inventories
package allowlist

import (
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// A Filter remembers what it has masked. Its zero value is ready for use.
type Filter struct {
	Names   []string // of the masked settings, once for each value
	Secrets []string // the masked values whose names say that they are secrets
}

// mask returns what replaces the value of a setting.
func (f *Filter) mask(name, value string) string {
	if value == "" {
		return ""
	}
	f.Names = append(f.Names, name)
	if secret.Key(name) {
		f.Secrets = append(f.Secrets, value)
	}
	return secret.Masked
}

// setting returns the value of a key of zoo.cfg.
func (f *Filter) setting(key, value string) string {
	if shown := config.Shown(key, value); shown != secret.Masked {
		return shown
	}
	return f.mask(key, value)
}

// ZooCfg filters a zoo.cfg, or a file with members.
func (f *Filter) ZooCfg(text string) string {
	shown, masked := config.ShownText(text)
	f.Names = append(f.Names, masked...)
	return joinLines(strings.Split(shown, "\n"))
}

var (
	// unitFrame matches the name of a section, and the headings of systemctl cat and of a support bundle.
	unitFrame = regexp.MustCompile(`^(?:\[(?:Unit|Service|Timer|Install)\]|# (?:state of |/)\S+\.(?:service|timer|conf))$`)
	unitKey   = regexp.MustCompile(`^([A-Z][A-Za-z]+)\s*=\s*([^=].*)?$`)
	// harmlessUnitKey matches the keys for dependencies, accounts, limits, the sandbox, timers and the state.
	harmlessUnitKey = regexp.MustCompile(`^(?:Description|Documentation|After|Before|Wants|Requires|RequiresMountsFor|Conflicts|PartOf|` +
		`WantedBy|Alias|Unit|Type|User|Group|SupplementaryGroups|UMask|Nice|PIDFile|EnvironmentFile|NotifyAccess|RemainAfterExit|` +
		`Standard(?:Output|Error)|SyslogIdentifier|NoNewPrivileges|CapabilityBoundingSet|AmbientCapabilities|LockPersonality|` +
		`RemoveIPC|SendSIGKILL|Persistent|OnCalendar|(?:Active|Sub)State|Result|NRestarts|NextElapseUSecRealtime|` +
		`(?:Limit|Protect|Private|Restrict|Restart|StartLimit|Kill|Memory|CPU|IO|OOM|Tasks|SystemCall|Condition|ExecMain)\w*|` +
		`\w+(?:Sec|Paths|Directory|DirectoryMode|ExitStatus|Timestamp))$`)
)

// Unit filters units of systemd, and their properties.
func (f *Filter) Unit(text string) string {
	var out []string
	logical := ""
	for line := range strings.Lines(string(textfile.Decode([]byte(text))) + "\n\n") {
		line = strings.TrimSpace(line)
		switch {
		case unitFrame.MatchString(line):
			out = append(out, line)
		case strings.HasPrefix(line, "#"), strings.HasPrefix(line, ";"):
		case strings.HasSuffix(line, `\`):
			logical += strings.TrimSuffix(line, `\`) + " "
		default:
			out, logical = append(out, f.unitLine(strings.TrimSpace(logical+line))), ""
		}
	}
	return joinLines(out)
}

func (f *Filter) unitLine(line string) string {
	m := unitKey.FindStringSubmatch(line)
	switch {
	case line == "":
		return ""
	case m == nil:
		return secret.Masked
	case harmlessUnitKey.MatchString(m[1]):
		return line
	case m[1] == "Environment", strings.HasPrefix(m[1], "Exec"):
		return m[1] + "=" + f.words(m[2])
	}
	return m[1] + "=" + f.mask(m[1], m[2])
}

// joinLines returns the lines that are not empty, each with a line feed.
func joinLines(lines []string) string {
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(lines, "\n") + "\n"
}
