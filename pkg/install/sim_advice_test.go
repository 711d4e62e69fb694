package install

import (
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// The ends of a refusal's advice, from the best to the worst.
const (
	simAccepted = "next step accepted"
	simLater    = "a later step accepted" // the next one meets another fault, and has advice for that
	simByHand   = "step by hand"
	simDeadEnd  = "dead end"
)

// simAdvice turns advice into commands. SAME is the refused command, ALL is the same without --only, HOST is each host
// in the advice, and ONLY limits a command to these hosts.
var simAdvice = []struct {
	words   *regexp.Regexp
	command string
}{
	{regexp.MustCompile(`zkctl ((?:install|start|stop|restart|rollback|uninstall|recover|remove zk\d|replace zk\d)(?: --[a-z-]+(?: zk\d)?)*)`), "$1"},
	{regexp.MustCompile(`\bstart zk[\dzk, and]* first`), "start ONLY"},
	{regexp.MustCompile(`add (--revert|--delete-data)`), "SAME $1"},
	{regexp.MustCompile(`(?:add|with) --start-empty`), "install --start-empty"},
	{regexp.MustCompile(`add( --only zk\d)+`), "ALL ONLY"},
	{regexp.MustCompile(`run the command without --only`), "ALL"},
	{regexp.MustCompile(`name one of zk.*`), "leader HOST"},
	{regexp.MustCompile(`--from.*`), "recover --from HOST"},
	{regexp.MustCompile(`with --address`), "SAME --address"},
	{regexp.MustCompile(`restore a backup`), "restore"},
}

var (
	simHostName = regexp.MustCompile(`zk\d`)
	simRepair   = regexp.MustCompile(`make .* reachable|check whether the data disks are mounted`) // the commands beside it are for other cases
	simOnly     = regexp.MustCompile(` --only zk\d`)
)

// simAdvised returns the commands that the advice for a refused command names.
func simAdvised(line, advice string) (commands []string) {
	for _, a := range simAdvice {
		for _, words := range a.words.FindAllString(advice, -1) {
			hosts := simHostName.FindAllString(words, -1)
			command := strings.NewReplacer("SAME", line, "ALL", simOnly.ReplaceAllString(line, ""), "ONLY", "--only "+strings.Join(hosts, " --only ")).
				Replace(a.words.ReplaceAllString(words, a.command))
			switch {
			case strings.HasSuffix(command, "--only"): // the operator has to fill in a name
			case strings.Contains(command, "HOST"):
				for _, h := range hosts {
					commands = append(commands, strings.Replace(command, "HOST", h, 1))
				}
			default:
				commands = append(commands, command)
			}
		}
	}
	return commands
}

// followAdvice tries what the refusal of the last command advises, except the commands that were refused on the way. It
// returns the best end, and the way to a dead one.
func (w simWorld) followAdvice(refused []string, err error) (end, trail string) {
	advice := strings.Join(problem.Remedies(err), "\n")
	commands := simAdvised(refused[len(refused)-1], advice)
	if len(commands) == 0 && (advice != "" || strings.Contains(err.Error(), "no route to host")) { // package transport has the advice for that
		return simByHand, ""
	}
	end, trail = simDeadEnd, strings.Join(refused, " > ")+": "+err.Error()+"; "+advice
	if simRepair.MatchString(advice) {
		end = simByHand
	}
	errs := make([]error, len(commands))
	for i, command := range commands {
		if slices.Contains(refused, command) {
			continue
		}
		if errs[i] = w.ask(command).err; errs[i] == nil {
			return simAccepted, ""
		}
	}
	for i, command := range commands {
		if errs[i] == nil || len(refused) > 4 {
			continue
		}
		switch next, way := w.followAdvice(append(slices.Clone(refused), command), errs[i]); next {
		case simAccepted, simLater:
			return simLater, ""
		case simByHand:
			end = next
		default:
			trail = way
		}
	}
	return end, trail
}
