package main

// ofDuplicates are mutants that let two servers with one id count, or keep out the only one.
func ofDuplicates() []mutant {
	const incarnation, admission, seeds = zab + "/incarnation.go", zab + "/admission.go", "^TestSimulation$"
	return []mutant{
		{"a replaced server counts", incarnation, "return number < holder.Number", "return false", simulation, seeds},
		{"a copy takes the link of the member", incarnation, "l.sender.run() == run || p.displaces(in, l.sender)", "l.sender != nil", simulation, seeds},
		{"a number is shown before it is on disk", incarnation, "p.ids.ownAt = p.out.disk", "p.ids.own = p.ids.roster.Servers[p.cfg.Self]\n\t\tp.ids.ownAt = p.out.disk", simulation, seeds},
		{"an empty server gets the history before its predecessor is retired", admission, "l.awaits != 0 && p.isRecorded(l.awaits)", "l.awaits != 0", zab, "Traces"},
		{"a waiting learner keeps a leader in office", zab + "/leader.go", " && !l.waits() }", " }", zab, "Traces"},
		{"a voter that the former list lacks never withdraws", zab + "/former.go", "p.abstain = true", "p.abstain = false", zab, "VoterUnknown"},
	}
}
