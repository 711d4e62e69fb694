package disable

import (
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
)

var (
	commandOption   = regexp.MustCompile(`(?m)^([ \t]*)command[ \t]*[=:][ \t]*`)
	autostartOption = regexp.MustCompile(`(?mi)^[ \t]*autostart[ \t]*[=:]`)
)

// programs returns a file of supervisord in the state of the goal. supervisord reads it only when it starts, since an update
// would restart the other programs of a group. So a retired program keeps the guarded command, which serves the way back.
func (g goal) programs(text string, jobs []job) string {
	edits := regexp.MustCompile(`(?m)/bin/sh -c '[^']*' ` + g.mark + ` |^[ \t]*autostart=false ; ` + g.mark + `\n|^; ` + g.mark + `: `)
	return discover.Section.ReplaceAllStringFunc(text, func(section string) string {
		plain := edits.ReplaceAllString(section, "")
		m := commandOption.FindStringSubmatchIndex(plain)
		if m == nil || g.state == Untouched || plain == section && !slices.ContainsFunc(jobs, func(j job) bool { return strings.HasPrefix(plain[m[0]:]+"\n", j.text+"\n") }) {
			return plain
		}
		head, rest := plain[:m[0]], plain[m[0]:m[1]]+`/bin/sh -c '[ -e "`+strings.ReplaceAll(g.config, "%", "%%")+`" ] || exec "$@"' `+g.mark+" "+plain[m[1]:]
		if g.state == Guarded {
			return head + rest
		}
		off := func(text string) string { return autostartOption.ReplaceAllString(text, "; "+g.mark+": $0") }
		return off(head) + plain[m[2]:m[3]] + "autostart=false ; " + g.mark + "\n" + off(rest)
	})
}
