package main

// ofSafety breaks the features that must do no harm.
func ofSafety() []mutant {
	const receiver, outages, recoveries = "./internal/notice/receiver.go", "./internal/notice/outages.go", "^TestRecoveries$"
	return []mutant{
		{"a server that served during a recovery stops", receiver, "case !r.Outages.Cover(recovered, now):", "case !r.Outages.Cover(recovered, now) && r.ID < 0:", simulation, recoveries},
		{"a server stops although it has heard the source", receiver, "case n.Source != nil &&", "case r.ID < 0 &&", simulation, recoveries},
		{"a server that serves stops without proof", receiver, "if n.Stop && n.Down != nil &&", "if n.Stop && n.Down == nil &&", simulation, recoveries},
		{"a recovery that was revoked stops servers", receiver, "case r.Outages.Revoked(recovered):", "case r.Outages.Revoked(now):", simulation, recoveries},
		{"a server that was lost in an election ignores the notice", outages, "max(o.state.Epoch, o.state.Joins)", "o.state.Epoch", simulation, recoveries},
		{"a winner with a closed port keeps its longer time when others open", zab + "/candidates.go", "u.times = 0", "u.times += 0", simulation, "^TestPortsOpenAgain$"},
		{"a port that is open again is still refused", zab + "/candidates.go", "ok && u.joins < vainJoins &&", "ok && u.joins < 0 &&", zab, "^TestReached$"},
	}
}
