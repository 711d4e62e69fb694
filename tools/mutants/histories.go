package main

// ofHistories are mutants that lose a history to an empty server, or to that of another
// ensemble.
func ofHistories() []mutant {
	const empty, election, origin, former, leader = zab + "/empty.go", zab + "/election.go", zab + "/origin.go", zab + "/former.go", zab + "/leader.go"
	return []mutant{
		{"an empty server votes", storage + "/recover.go", "if err := s.writeEpoch(RejoinName, 0, true); err != nil {\n\t\t\treturn s.fail(err)\n\t\t}", "", storage, "Origin|Empty"},
		{"an empty server starts a new ensemble without the others", empty, "return sid == p.cfg.Self || e.heard[sid] == hasNone })", "return sid == p.cfg.Self || len(e.heard) > 0 })", zab, "Traces"},
		{"an empty server starts a new ensemble although another one has data", empty, "return sid == p.cfg.Self || e.heard[sid] == hasNone })", "_, ok := e.heard[sid]; return sid == p.cfg.Self || ok })", zab, "Traces"},
		{"an empty server votes while it has not heard from all", empty, "if h == wroteAlone && p.allVoters(hasNoMore) {", "if hasNoMore != nil && h == wroteAlone {", zab, "Traces"},
		{"an empty server that may vote for another votes for itself", empty, "if !allEmpty {", "if p.cfg.Self < 0 {", zab, "Histories"},
		{"a server that stood alone gives way to an empty epoch", election, " || p.origin.Alone && a.Zxid == 0", "", zab, "Traces|Histories"},
		{"a server that stood alone does not wait for all voters", empty, "if p.origin.Alone && p.allVoters(all) {", "if p.origin.Alone {", zab, "Traces"},
		{"a leader steps down for a server with another history", leader, "if lead.stage == established && !p.mayYield(in.From) {", "if lead == nil {", zab, "Traces|Histories"},
		{"a vote of another ensemble counts", election, "if p.isForeign(in.From, in.Database) {", "if in.Database == 1 && p.isForeign(in.From, in.Database) {", zab, "Traces"},
		{"a history is numbered before the leader serves", origin, "if o.Proposed = database; database == o.Database {", "if o.Database = database; database == o.Database {", zab, "Histories"},
		{"a leader that lost the number of its ensemble gives it another one", origin, "if reported != 0 && ", "if reported == 0 && ", zab, "Traces"},
		{"empty voters start a new ensemble although an observer has the data", empty, "|| len(p.witnesses()) > 0 {", "|| p.cfg.Self < 0 {", zab, "Traces"},
		{"the former member list does not count", former, "if m != nil && !m.sameVoters(own) {", "if m != nil && m.Version < 0 {", zab, "Traces"},
	}
}
