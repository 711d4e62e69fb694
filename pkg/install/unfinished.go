package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/internal/recovery"
)

// findUnfinished adds the runs that have left their marks on the hosts to a verdict.
func (ad *admission) findUnfinished(to *Verdict) {
	recovers := false
	to.Unfinished, to.RecoversFrom = "", ""
	if all := ad.identity.Revisions; len(all) > 0 && !all[len(all)-1].Done {
		last := all[len(all)-1]
		same := ad.isInventory(last)
		command := strings.TrimPrefix(last.Command, "zkctl ")
		to.Unfinished = fmt.Sprintf("%q by %s (revision %d)", last.Command, last.Author, last.Number)
		to.InstallFinishes, recovers = same && !strings.HasPrefix(command, "migrate"), !same && strings.HasPrefix(command, "recover")
	}
	var log []HistoryEntry
	for _, m := range ad.hosts.reached() {
		for _, v := range m.servers {
			log = append(log, m.recentChanges(v)...)
			marked := m.anyExists(recovery.SourceMark(m.installed(v)))
			if marked || recovers && len(m.own[v.Name]) > 0 && len(m.own[v.Name][0].Members) <= 1 {
				to.RecoversFrom = v.Name
			}
		}
	}
	if run := unfinishedRun(log); run.Run != "" && to.Unfinished == "" {
		to.Unfinished = fmt.Sprintf("%q by %s@%s", run.Command, run.User, run.From)
	}
}

// unfinishedRun returns the first entry of the last run if that was killed or interrupted, and is one of those that take
// several steps and make no revision. Otherwise it returns the zero entry.
func unfinishedRun(log []HistoryEntry) (last HistoryEntry) {
	for _, e := range log {
		if e.Result == HistoryBegin && !e.isOf("purge", "server") && e.Time.After(last.Time) {
			last = e
		}
	}
	has := func(result string) bool {
		return slices.ContainsFunc(log, func(e HistoryEntry) bool { return e.Run == last.Run && e.Result == result })
	}
	if !last.isOf("restore", "upgrade", "rollback", "restart", "tls") || has(HistoryEnd) && !has(HistoryInterrupted) {
		return HistoryEntry{}
	}
	return last
}

// isOf reports whether one of these commands has written the entry.
func (e HistoryEntry) isOf(commands ...string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(e.Command, "zkctl "), " ")
	return slices.Contains(commands, name)
}
