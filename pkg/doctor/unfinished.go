package doctor

import (
	"slices"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// unfinished: a command has begun to change the ensemble, and has not reached its end.
func unfinished(f Facts) []Finding {
	g, history := f.Gate, []string{"zkctl history " + f.Inventory + " -n 5"}
	switch {
	case g.RecoversFrom != "" && f.judge().Verdict != fourletter.Healthy:
		return []Finding{{Code: RunUnfinished, Severity: Error, Commands: history,
			What: "zkctl recover has not finished. It continues with the data of " + g.RecoversFrom + ", which may be the only copy",
			Advice: "keep these data. If the lost hosts are back, see docs/disasters.md, Choose a history. " +
				"Else finish the run: zkctl recover " + f.Inventory}}
	case g.Unfinished == "":
		return nil
	}
	found := Finding{Code: RunUnfinished, What: g.Unfinished + " has not finished", Advice: "unless that command still runs, run it again", Commands: history}
	if install := "zkctl install " + f.Inventory; g.InstallFinishes && g.Refusal == "" && !f.adopted() && !f.refuses(install) {
		found.Advice, found.Commands = "unless that command still runs, let install finish it", []string{install}
	}
	return []Finding{found}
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
