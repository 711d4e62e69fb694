package doctor

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/shellquote"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Gate is the result of the check that commands pass before they change hosts. It is zero without an inventory.
type Gate struct {
	Err      error  // why the check could not be made
	Refusal  string // why these commands refuse the inventory; "" if they do not
	Mismatch bool   // the hosts have another ensemble or other servers; else the inventory is outdated
	Remedy   string // for a mismatch, or another engine

	OtherEngine bool // a host has another engine than the inventory says

	Undone  []string          // the changes that the inventory lacks, one text for each revision
	Pull    string            // the command that prints the current inventory
	Missing map[string]string // by server: its data is gone, and an installation would refuse to start it

	OtherHistory map[string]string // by server: its data have another history than the others', and a start would be refused

	Unfinished        string // the last run, if it has not finished
	UnfinishedCommand string // its command line
	SameInventory     bool   // it was applying this inventory
	RecoversFrom      string // the server whose data an unfinished recovery continues with
	Recovered         string // a server with the data of a recovery, if others still have those that it gave up

	LoginsDiffer []string // one text for each user whose password is not the same on all servers
}

// gate: the inventory belongs to other hosts, or lacks changes that were applied.
func gate(f Facts) []Finding {
	g := f.Gate
	switch {
	case g.Mismatch:
		return []Finding{{Code: InventoryMismatch, What: g.Refusal, Advice: g.Remedy, Commands: []string{g.Pull}}}
	case g.OtherEngine:
		return []Finding{{Code: InventoryOutdated, Severity: Error, What: g.Refusal, Why: "zkctl does not start or stop servers with this inventory", Advice: g.Remedy}}
	case g.Refusal == "" && len(g.Undone) == 0:
		return nil
	}
	found := Finding{Code: InventoryOutdated, What: g.Refusal, Advice: "use the current inventory, which the hosts have", Commands: []string{g.Pull}}
	if len(g.Undone) > 0 {
		found.What = "the inventory is outdated: " + strings.Join(g.Undone, ", and ")
	}
	if g.Refusal != "" {
		found.Severity = Error
	}
	return []Finding{found}
}

// logins: the servers have different passwords.
func logins(f Facts) []Finding {
	if len(f.Gate.LoginsDiffer) == 0 {
		return nil
	}
	return []Finding{{Code: LoginsDiffer, What: strings.Join(f.Gate.LoginsDiffer, "; "),
		Advice: "get the current secrets, and install them on all hosts", Commands: []string{"zkctl install " + f.Inventory}}}
}

// dataMissing: the server had data, and its directories are empty or missing now.
func dataMissing(f Facts, s Server) (Finding, bool) {
	what := f.Gate.Missing[s.Name]
	if h := s.Host; what == "" && h.Bare && !h.MyID.Exists && h.Denied == "" && len(h.DataDirs) > 0 && !h.Log.Last.IsZero() {
		what = "the server has run before, but " + h.DataDirs[0] + " is missing or empty now"
	}
	if what == "" {
		return Finding{}, false
	}
	return Finding{
		Code: DataMissing, What: what, Commands: []string{s.on("mount -a")},
		Advice: "mount the disk, and run zkctl doctor again. If the data is lost for good, see docs/disasters.md: zkctl replace copies it from the other servers, and zkctl restore needs a backup",
	}, true
}

// otherHistory: the server is stopped, and the others would keep it out.
func otherHistory(f Facts, s Server) (Finding, bool) {
	what := f.Gate.OtherHistory[s.Name]
	return Finding{Code: Code(condition.KeptOut), What: what, Advice: chooseHistory, Commands: []string{"zkctl history " + f.Inventory + " -n 5"}}, what != ""
}

const chooseHistory = "after an interrupted zkctl restore, run that again. Otherwise see docs/disasters.md, Choose a history"

// admitted removes the commands of a finding if one of them would be refused, or would undo another operator's change.
// The others may be dangerous without it. With a refused inventory, any command may be meant for the wrong server.
func (f Facts) admitted(found Finding) Finding {
	ofGate := found.Code == InventoryMismatch || found.Code == InventoryOutdated || found.Code == RunUnfinished || found.Code == Code(condition.GivenUp)
	if ofGate || f.Gate.Refusal == "" && !slices.ContainsFunc(found.Commands, f.refuses) {
		return found
	}
	found.Commands = nil
	switch {
	case found.Code == Code(condition.FilesGone):
		found.Advice = "do not stop the server: it may have the last copy of the data. Correct the inventory, then run zkctl doctor again"
	case f.Gate.Refusal != "" || len(f.Gate.Undone) > 0:
		found.Advice = "correct the inventory first, then run zkctl doctor again"
	case len(f.Gate.Missing) == 0:
		found.Advice = "the servers have different histories: " + chooseHistory
	default:
		found.Advice = "bring back the missing data first, then run zkctl doctor again"
	}
	return found
}

// refuses reports whether a command must not be suggested with an inventory that the gate admits.
func (f Facts) refuses(command string) bool {
	words := shellquote.Fields(command)
	if len(words) < 2 || words[0] != "zkctl" {
		return false
	}
	only := slices.Index(words, "--only")
	switch verb := words[1]; {
	case verb == "install" && len(f.Gate.Undone) > 0:
		return true
	case !slices.Contains([]string{"install", "start", "restart", "upgrade"}, verb) || slices.Contains(words, "--rescue"):
		return false
	case only >= 0 && only+1 < len(words):
		return f.Gate.Missing[words[only+1]] != "" || f.Gate.OtherHistory[words[only+1]] != ""
	}
	return len(f.Gate.Missing)+len(f.Gate.OtherHistory) > 0
}

// replaceable reports whether a server could copy the data of a quorum after it has set its own aside.
func (f Facts) replaceable(s Server) bool {
	return s.Name != f.Gate.RecoversFrom && f.Gate.Recovered == "" && slices.ContainsFunc(f.Servers, func(o Server) bool {
		return o.Name != s.Name && o.Serves() && o.Status.Role == fourletter.ModeLeader
	})
}

// hostsReturned returns the advice for servers that are divided by a recovery. The quorum may have the data that it gave up.
func (f Facts) hostsReturned() string {
	return "keep the data of " + f.Gate.Recovered + ": zkctl recover chose them, and hosts have returned with the old ones. See docs/disasters.md, If the lost hosts return"
}
