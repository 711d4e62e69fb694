package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
)

// Severity tells how urgent a finding is.
type Severity string

// With a Critical finding, the ensemble does not serve as one. With an Error, it serves, but a part of it does not work. With a
// Warning, everything works, but that will not last.
const (
	Critical Severity = "critical"
	Error    Severity = "error"
	Warning  Severity = "warning"
)

func (s Severity) rank() int { return slices.Index([]Severity{Critical, Error, Warning}, s) }

// A Finding is one thing that is wrong.
type Finding struct {
	Code     Code
	Severity Severity
	On       string    // the server or host; "" if it concerns the whole ensemble
	What     string    // what is wrong, as one or two sentences without a full stop at the end
	Since    time.Time // zero if unknown
	Why      string    // why it matters
	Advice   string    // what to do, before or beside the commands; may be ""
	Commands []string  // what to type next, in this order
}

// Diagnose returns what is wrong, the most serious first.
func Diagnose(f Facts) []Finding {
	var out []Finding
	for _, check := range checks() {
		out = append(out, check(f)...)
	}
	for i := range out {
		out[i] = f.admitted(out[i])
		out[i].Why = cmp.Or(out[i].Why, out[i].Code.Why())
		out[i].Severity = cmp.Or(out[i].Severity, out[i].Code.Severity())
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return cmp.Compare(a.Severity.rank(), b.Severity.rank()) })
	return out
}

// checks are in the order in which findings of the same severity are shown: what an operator has to do first is first.
func checks() []func(Facts) []Finding {
	return []func(Facts) []Finding{
		noQuorum, unfinished, gate, twoLeaders, eachServer(wrongEngine), eachServer(sameID), down, conditions, cutOff,
		eachServer(shutOut), eachServer(outside), memberLists, missingVotes, logins,
		eachHost(fragile), eachHost(volatile), flapping, eachHost(diskFilling), eachServer(diskSpace), eachServer(slowSyncs), eachHost(purge), backups,
		expiredSessions, lag, eachServer(requests), eachServer(connections), eachServer(openFiles), eachServer(largeData), eachServer(watches), ephemerals, counters,
		clocks, eachHost(certificates), versions, eachHost(openPorts), inventory,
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
