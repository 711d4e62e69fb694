package doctor

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// unfinished: a command has begun to change the ensemble, and has not reached its end.
func unfinished(f Facts) []Finding {
	g, history := f.Gate, []string{"zkctl history " + f.Inventory + " -n 5"}
	switch {
	case f.recovers():
		return []Finding{{Code: RunUnfinished, Severity: Error, Commands: history,
			What: "zkctl recover has not finished. It continues with the data of " + g.RecoversFrom + ", which may be the only copy",
			Advice: "keep these data, and finish the run: zkctl recover " + f.Inventory + ". " +
				"If the lost hosts are back, see docs/disasters.md, Choose a history, instead"}}
	case g.Unfinished == "":
		return nil
	}
	found := Finding{Code: RunUnfinished, What: g.Unfinished + " has not finished", Advice: "unless that command still runs, run it again", Commands: history}
	switch install, again := "zkctl install "+f.Inventory, f.repeated(); {
	case g.Recovered != "": // hosts have returned, so the operator has to choose a history
	case g.SameInventory && (f.unfinishedIs("remove", "recover") || again == ""): // the inventory no longer has the hosts that leave
		if g.Refusal == "" && !f.adopted() && !f.refuses(install) {
			found.Advice, found.Commands = "unless that command still runs, let install finish it", []string{install}
		}
	case f.unfinishedIs("install") && !g.SameInventory:
		found.Advice, found.Commands = found.Advice+" with its inventory, which differs from this one", []string{g.Pull}
	case again != "" && !f.refuses(again):
		found.Commands = []string{again}
	}
	return []Finding{found}
}

// recovers reports whether the ensemble waits for the end of a recovery.
func (f Facts) recovers() bool {
	return f.Gate.RecoversFrom != "" && f.roles().Verdict != fourletter.Healthy
}

// operationOf returns the name of a command of zkctl, or "" for other commands.
func operationOf(command string) string {
	if words := strings.Fields(command); len(words) > 1 && words[0] == "zkctl" {
		return words[1]
	}
	return ""
}

func (f Facts) unfinishedIs(operations ...string) bool {
	return slices.Contains(operations, operationOf(f.Gate.UnfinishedCommand))
}

var (
	// quotedWords matches a command line in which a shell finds nothing but words.
	quotedWords = regexp.MustCompile(`^(?:[\w@%+=:,./ -]|'[^'\x00-\x1f\x7f]*'|\\')*$`)
	// ofOneRun matches the flags that do not belong to the work of a command, or that would begin it anew. The first ones have a value.
	ofOneRun = regexp.MustCompile(`^'?--?(?:(i|inventory|o|output)|y|yes|break-lock|start-over)(=.*)?'?$`)
)

// repeated returns the command that has not finished, with the inventory of this run. It shows its plan and asks again. The result is ""
// if the hosts have no such command.
func (f Facts) repeated() string {
	if operationOf(f.Gate.UnfinishedCommand) == "" || !quotedWords.MatchString(f.Gate.UnfinishedCommand) {
		return ""
	}
	var kept []string
	for words := shellquote.Fields(f.Gate.UnfinishedCommand); len(words) > 0; words = words[1:] {
		switch flag := ofOneRun.FindStringSubmatch(words[0]); {
		case flag == nil:
			kept = append(kept, words[0])
		case flag[1] != "" && flag[2] == "" && len(words) > 1:
			words = words[1:]
		}
	}
	at := slices.IndexFunc(kept, func(word string) bool { return strings.HasPrefix(word, "-") })
	if at < 0 {
		at = len(kept)
	}
	return strings.Join(slices.Insert(kept, at, f.Inventory), " ")
}

// opposes reports whether a command could undo what an unfinished one has done.
func (f Facts) opposes(command string) bool {
	var opposite []string
	switch {
	case f.Gate.Recovered != "" || strings.Contains(command, " --rescue"):
	case f.recovers() || f.unfinishedIs("remove", "replace", "rename", "restore", "recover", "migrate"):
		opposite = []string{"install", "reconfig", "upgrade", "migrate", "start", "restart"}
	case f.unfinishedIs("upgrade", "rollback"):
		opposite = []string{"install", "upgrade"}
	case f.unfinishedIs("install", "tls") && !f.Gate.SameInventory:
		opposite = []string{"install", "reconfig"}
	}
	return slices.Contains(opposite, operationOf(command))
}

// isHalfway reports whether a finding may only describe a server that has its new name or engine before the inventory has. All other
// findings ask for a correction of an inventory with another engine.
func (f Facts) isHalfway(x Finding) bool {
	if f.unfinishedIs("migrate") {
		return x.Code != Code(condition.FilesGone) && (f.Gate.OtherEngine || x.Code == WrongEngine || x.Code == PortInUse)
	}
	return f.unfinishedIs("rename") && x.Code == PortInUse
}

// ifInterrupted returns the first remedy for those who have only asked the servers, if an interrupted command may have left these as
// they are. Only the hosts know that.
func (f Facts) ifInterrupted(a Assessment) []string {
	halfway := slices.ContainsFunc(a.Findings, func(x Finding) bool {
		return slices.Contains([]Code{MembersDiffer, Code(condition.KeptOut)}, x.Code)
	})
	left := slices.ContainsFunc(a.Members, func(m fourletter.Member) bool { return m.NoVote || errors.Is(m.Err, syscall.ECONNREFUSED) })
	if f.Inventory == "" || len(f.read()) > 0 || !halfway && !left {
		return nil
	}
	return []string{"if a command that changes the hosts was interrupted, repeat it first; doctor names it"}
}

// finishFirst puts the finding of an unfinished command before the others, which may follow from it, and takes from these the advice
// that could undo it. Only a server with the last copy of its data in memory is more urgent. found is in the order of its severities.
func (f Facts) finishFirst(found []Finding) []Finding {
	at := slices.IndexFunc(found, func(x Finding) bool { return x.Code == RunUnfinished })
	if at < 0 || f.Gate.Recovered != "" {
		return found
	}
	for i, x := range found {
		if i != at && (slices.ContainsFunc(x.Commands, f.opposes) || f.isHalfway(x)) {
			found[i].Advice, found[i].Commands = "finish the interrupted command first, then run zkctl doctor "+f.Inventory+" again", nil
		}
	}
	if slices.ContainsFunc(found, func(x Finding) bool { return x.Code == Code(condition.FilesGone) }) {
		return found
	}
	run := found[at]
	run.Severity = found[0].Severity
	return slices.Insert(slices.Delete(found, at, at+1), 0, run)
}
