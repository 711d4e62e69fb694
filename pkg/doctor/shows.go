package doctor

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/shellquote"
)

// showing has the beginnings of the suggested commands that change nothing.
const showing = "tail,journalctl,top,iostat,pgrep,cat,ss,timedatectl,openssl," +
	"doctor,status,plan,history,events,logs,4lw,watches,clients,sessions,znode stat,snapshot,txnlog"

// OnlyShows reports whether the commands of the finding end without a repair. The repair then needs a decision or work by
// hand, and is the end of the advice.
func (x Finding) OnlyShows() bool {
	if len(x.Commands) == 0 {
		return true
	}
	words := shellquote.Fields(x.Commands[len(x.Commands)-1])
	if len(words) > 0 && words[0] == "ssh" {
		words = strings.Fields(strings.ReplaceAll(strings.Join(afterLogin(words[1:]), " "), "'", ""))
	}
	for len(words) > 0 && (words[0] == "sudo" || strings.Contains(words[0], "zkctl")) {
		words = words[1:]
	}
	line := strings.Join(words, " ") + " "
	return len(words) == 0 || slices.Contains(words, "--dry-run") ||
		slices.ContainsFunc(strings.Split(showing, ","), func(start string) bool { return strings.HasPrefix(line, start+" ") })
}

// afterLogin returns the arguments of ssh that follow its options and the host.
func afterLogin(args []string) []string {
	for len(args) > 1 && strings.HasPrefix(args[0], "-") {
		if args[0] != "-t" && args[0] != "--" {
			args = args[1:] // the value of the option
		}
		args = args[1:]
	}
	return args[min(1, len(args)):]
}
