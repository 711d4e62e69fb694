package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/openfiles"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// An Assessment is the health of an ensemble. All commands show one, and differ only in the facts that they have.
type Assessment struct {
	// Ensemble has the verdict, which is not Healthy if a finding is worse than a warning, and the reasons for it.
	fourletter.Ensemble

	Findings []Finding // the most serious first, and of those the causes before their consequences
	Remedies []string  // for an interruption, and for the reasons that only findings give

	Tolerates  int  // how many more voters may fail, whichever they are; -1 if the voters are unknown
	LinksTried bool // the voters that serve have tried all quorum ports of each other; else Tolerates takes some for open
}

// Assess judges the facts.
func Assess(f Facts) Assessment {
	a := Assessment{Ensemble: f.roles(), Findings: Diagnose(f)}
	a.Remedies = f.ifInterrupted(a)
	for _, x := range a.Findings {
		a.Verdict = max(a.Verdict, x.Severity.verdict())
		if x.Severity != Warning && !f.inRoles(x) {
			a.Reasons, a.Remedies = append(a.Reasons, x.Line()), lists.Add(a.Remedies, x.Advice)
		}
	}
	f = f.withoutGivenUp()
	a.Tolerates, a.LinksTried = f.tolerance(a.Findings), f.linksTried()
	return a
}

// Survives says how many more failures an ensemble that serves survives. It returns "" if that is unknown.
func (a Assessment) Survives() string {
	switch {
	case a.Tolerates < 0 || a.Verdict == fourletter.Down:
		return ""
	case a.Tolerates == 0:
		return "survives: no further failure"
	case a.LinksTried:
		return "survives: " + humanize.Count(a.Tolerates, "more failure")
	}
	return "survives: " + humanize.Count(a.Tolerates, "more failure") + ", by count: not all links were tried"
}

// verdict returns the best verdict for an ensemble with such a finding.
func (s Severity) verdict() fourletter.Verdict {
	return map[Severity]fourletter.Verdict{Critical: fourletter.Down, Error: fourletter.Degraded}[s]
}

// Line returns the finding in one line, without its advice.
func (x Finding) Line() string {
	on := ""
	if x.On != "" {
		on = x.On + ": "
	}
	return fmt.Sprintf("%s%s (%s): %s", on, x.Code, x.Severity, x.What)
}

// roles evaluates what the servers say about themselves: who leads, who follows, and how far behind.
func (f Facts) roles() fourletter.Ensemble {
	kept := f.withoutGivenUp()
	list, known := kept.leadersList()
	statuses := lists.Map(f.Servers, func(s Server) fourletter.Status {
		_, listed := list.Server(int64(s.ID))
		s.Status.GivenUp = f.gaveUp(s) != ""
		s.Status.NoVote = known && !s.Status.GivenUp && s.Status.Role == fourletter.ModeFollower && s.ID > 0 && !listed
		return s.Status
	})
	voters := kept.Voters
	if f.Inventory == "" && voters > len(kept.Servers) { // only some servers were named
		voters = 0
	}
	return fourletter.Evaluate(statuses, kept.votes().Counted(voters))
}

// serves reports whether any server serves the data of a quorum. Two leaders have a finding of their own.
func (f Facts) serves() bool {
	e := f.roles()
	return e.Verdict != fourletter.Down || e.Leaders() > 1
}

// leader returns the server that leads, the one with the newest epoch if several do. Its name is "" if none does.
func (f Facts) leader() Server {
	if at := f.roles().Leader; at >= 0 {
		return f.Servers[at]
	}
	return Server{}
}

// inRoles reports whether the reasons of [Facts.roles] say what a finding says.
func (f Facts) inRoles(x Finding) bool {
	s := lists.First(f.Servers, func(s Server) bool { return s.Name == x.On })
	return slices.Contains([]Code{ServerDown, NoQuorum, TwoLeaders, CutOff, Outside, OldEpoch}, x.Code) ||
		slices.ContainsFunc(s.Status.Conditions, func(c condition.Condition) bool { return Code(c.Code) == x.Code && c.Gravity != condition.Warning })
}

// Diagnose returns what is wrong: the findings of [Assess].
func Diagnose(f Facts) []Finding {
	out := givenUp(f)
	f = f.withoutGivenUp()
	f.account = f.accountOfClients()
	out = append(out, lists.Flat(checks(), func(check func(Facts) []Finding) []Finding { return check(f) })...)
	serves := f.serves()
	for i, x := range out {
		x = f.withPressure(f.admitted(x))
		x.Why, x.Severity = cmp.Or(x.Why, x.Code.Why()), cmp.Or(x.Severity, x.Code.Severity())
		if !serves && f.keepsDown(x) {
			x.Severity = Critical
		}
		x.Advice, x.Commands = advice.Complete(x.Advice, f.Inventory), lists.Filter(x.Commands, func(c string) bool { return c != f.Command })
		out[i] = x
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return cmp.Compare(a.Severity.rank(), b.Severity.rank()) })
	return f.finishFirst(out)
}

// keepsDown reports whether a finding is among the causes for which an ensemble does not serve.
func (f Facts) keepsDown(x Finding) bool {
	observer := slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Name == x.On && !s.Voter && f.Voters > 0 && s.ID > 0 })
	return x.Severity == Error && !observer && !slices.Contains([]Code{BackupOverdue, SequenceLimit, ClientsShutOut, WrongEngine, openfiles.Code}, x.Code)
}

// checks are in the order in which findings of the same severity are shown: causes before what may follow from them.
func checks() []func(Facts) []Finding {
	return []func(Facts) []Finding{
		unfinished, gate, eachServer(oldServer), eachServer(wrongEngine), eachServer(sameID), down, eachHost(fullDisks), eachServer(diskSpace), eachServer(misaddressed), closedLinks,
		memberLists, twoLeaders, conditions, trees, cutOff, eachServer(shutOut), eachServer(outside), missingVoters, missingVotes, logins,
		eachHost(fragile), eachHost(diskFilling), eachHost(unsupervised), eachHost(takenPorts), eachHost(volatile), eachHost(certificates), noQuorum,
		unlistedServers, eachServer(oldFiles), eachHost(purge), backups, eachHost(starved), eachServer(slowSyncs), eachServer(connections), eachServer(openFiles), clocks, inventory,
		flapping, applications, expiredSessions, lag, eachServer(requests), eachServer(largeData), eachServer(watches), ephemerals, subtrees, counters, highVersions,
		versions, eachHost(openPorts), notExamined,
	}
}

// eachServer makes a check of a rule for one server.
func eachServer(rule func(Facts, Server) []Finding) func(Facts) []Finding {
	return func(f Facts) []Finding { return lists.Flat(f.Servers, func(s Server) []Finding { return rule(f, s) }) }
}

// eachHost is like eachServer, but only for the servers whose hosts were read.
func eachHost(rule func(Facts, Server) []Finding) func(Facts) []Finding {
	return func(f Facts) []Finding { return lists.Flat(f.read(), func(s Server) []Finding { return rule(f, s) }) }
}
