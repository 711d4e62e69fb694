// Package recovery decides whether an ensemble that has lost a majority needs a recovery, and from which server. [Read] adds
// the facts about a server's data; the rest does no I/O.
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A Survivor is what is known of a member before a recovery. Zxid is the last one in its logs.
type Survivor struct {
	safety.Server
	Epoch     int64     // of its history
	LastWrite time.Time // zero if unknown
	Damage    string    // why its files are unusable; "" if no damage is known
	Answers   bool      // its server answers on the client port
	Recovered bool      // it has given up all hosts that cannot be reached, as after an interrupted recovery
	Chosen    bool      // an interrupted recovery has it as its source
	Outdated  bool      // it takes no part, because the others have known a newer data directory with its id
}

// DiffersFrom reports whether two servers are known to have data of different histories.
func (s Survivor) DiffersFrom(o Survivor) bool {
	return s.Data == safety.Held && o.Data == safety.Held && s.History != 0 && o.History != 0 && s.History != o.History
}

// usable reports whether the ensemble can continue with the server's data.
func (s Survivor) usable() bool {
	return s.Reached && (s.Data == safety.Held || s.Data == safety.Fresh) && s.Damage == ""
}

// InQuorum reports whether the server accepts writes. A read-only server answers without a quorum.
func (s Survivor) InQuorum() bool {
	return s.Serves && slices.Contains([]string{fourletter.ModeLeader, fourletter.ModeFollower, fourletter.ModeObserver, fourletter.ModeStandalone}, s.Mode)
}

func (s Survivor) observes() bool { return s.Role == inventory.Observer }

// newerFirst orders histories as an election does. A voter comes before an observer with the same one.
func newerFirst(a, b Survivor) int {
	return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(b.Zxid, a.Zxid), cmp.Compare(a.rank(), b.rank()))
}

func (s Survivor) rank() int {
	if s.observes() {
		return 1
	}
	return 0
}

// A Choice is the decision about a recovery.
type Choice struct {
	Source  Survivor // whose data the ensemble continues with
	Promote []string // observers that become voters
	Serves  bool     // an interrupted run has restored the service, so the data stay as they are
}

func namesOf(all []Survivor, match func(Survivor) bool) []string {
	return lists.Map(lists.Filter(all, match), func(s Survivor) string { return s.Name })
}

// quorumOf returns the voters in the list of s that match, and whether they are a quorum of it.
func (s Survivor) quorumOf(all []Survivor, match func(Survivor) bool) (names []string, quorum bool) {
	in := make(map[int]bool)
	for _, o := range all {
		if match(o) && slices.Contains(s.Members, o.ID) {
			names, in[o.ID] = append(names, o.Name), true
		}
	}
	return names, s.Votes.Quorum(s.Members, func(id int) bool { return in[id] })
}

// Refuse returns the error for a recovery that is not made, with the advice do.
func Refuse(do, format string, args ...any) error {
	return &problem.Problem{Op: "recover", Err: fmt.Errorf(format, args...), Do: do}
}

// Choose returns the server with the newest history, or the one with the name from if that is not "". It fails if the
// ensemble can serve without a loss, or if the servers have different histories and from is "".
func Choose(all []Survivor, from string) (Choice, error) {
	if at := slices.IndexFunc(all, func(s Survivor) bool { return s.Recovered && s.InQuorum() }); at >= 0 {
		voters := all[at].Members
		return Choice{Source: all[at], Serves: true,
			Promote: namesOf(all, func(s Survivor) bool { return s.Reached && s.observes() && slices.Contains(voters, s.ID) })}, nil
	}
	if err := needsRecovery(all); err != nil {
		return Choice{}, err
	}
	best := lists.Filter(all, Survivor.usable)
	slices.SortStableFunc(best, newerFirst)
	if len(best) == 0 {
		return Choice{}, nothingSurvives(all)
	}
	if from == "" && !best[0].Recovered && !best[0].Chosen && slices.ContainsFunc(all, func(s Survivor) bool { return slices.ContainsFunc(best, s.DiffersFrom) }) {
		return Choice{}, severalHistories(all)
	}
	at := slices.IndexFunc(best, func(s Survivor) bool { return from == "" || s.Name == from })
	if at < 0 {
		return Choice{}, Refuse("leave --from out, or name one of these: "+humanize.List(namesOf(best, Survivor.usable)),
			"%s is not a reachable server with usable data", from)
	}
	return Choice{Source: best[at], Promote: promotions(all, best[at])}, nil
}

// severalHistories is the refusal to choose between histories. Their epochs and zxids say nothing about each other.
func severalHistories(all []Survivor) error {
	known := lists.Filter(all, func(s Survivor) bool { return s.Data == safety.Held && s.History != 0 })
	parts := lists.Map(known, func(s Survivor) string { return fmt.Sprintf("%s has history %x up to %s", s.Name, s.History, s.end()) })
	return Refuse("after an interrupted zkctl restore, run that again; else name the server with the right data with --from: "+humanize.List(namesOf(all, Survivor.usable))+" can be used",
		"the servers have data of different histories, and some may be those of another ensemble: %s", strings.Join(parts, "; "))
}

// needsRecovery fails if a quorum serves or could be started.
func needsRecovery(all []Survivor) error {
	if names := namesOf(all, func(s Survivor) bool { return s.Reached && s.InQuorum() }); len(names) > 0 {
		return Refuse("zkctl doctor says what is wrong with the others; for a lost host, use zkctl replace or zkctl remove",
			"there is nothing to recover: the ensemble has a quorum, and clients are served by %s", humanize.List(names))
	}
	if names := namesOf(all, Survivor.InQuorum); len(names) > 0 {
		return Refuse("repair the network or the SSH login, and run zkctl doctor; to give up their data, switch these hosts off first",
			"zkctl cannot log in to %s, but a quorum still serves clients there: two ensembles would accept writes", humanize.List(names))
	}
	if names := namesOf(all, func(s Survivor) bool { return s.InMemory }); len(names) > 0 {
		return Refuse("zkctl restart --rescue writes them to disk again; run this command again if no quorum serves then",
			"the data of %s are only in memory, and may be the newest", humanize.List(names))
	}
	for _, s := range all {
		if !s.usable() || s.Recovered {
			continue
		}
		with, quorum := s.quorumOf(all, func(o Survivor) bool {
			return o.usable() && !o.Outdated && (o.History == s.History || o.History == 0 || s.History == 0)
		})
		if quorum {
			start := "zkctl start"
			if slices.ContainsFunc(all, s.DiffersFrom) { // a start of all servers would be refused
				start = "after an interrupted zkctl restore, run that again; else zkctl start --only " + strings.Join(with, " --only ")
			}
			return Refuse(start+", and zkctl doctor if they do not serve then; if one of them has damaged data, "+
				"set these aside with zkctl server rejoin --config ZOO.CFG --force on its host, and run this command again",
				"no write has to be given up: a quorum has its data (%s: %d of %d voters)", humanize.List(with), len(with), len(s.Members))
		}
	}
	return nil
}

// MinorityServes reports whether servers claim a quorum, but are too few for one. They may not have noticed the loss yet.
func MinorityServes(all []Survivor) bool {
	return slices.ContainsFunc(all, func(s Survivor) bool {
		_, quorum := s.quorumOf(all, Survivor.InQuorum)
		return s.Reached && s.InQuorum() && !quorum
	})
}

func nothingSurvives(all []Survivor) error {
	errs := lists.Map(lists.Filter(all, func(s Survivor) bool { return s.Damage != "" }), func(s Survivor) error { return fmt.Errorf("%s: %s", s.Name, s.Damage) })
	if len(errs) > 0 {
		return Refuse("restore a backup; or keep what precedes the damage with zkctl txnlog cut on that host, and run this command again",
			"all data that can be reached are damaged: %w", errors.Join(errs...))
	}
	return Refuse("check whether the data disks are mounted, and make all hosts reachable; else install the ensemble with --start-empty on hosts that work (and --revert if most hosts are lost), and run zkctl restore",
		"no server that can be reached has data")
}

// promotions returns the observers that must become voters: the source, because it has to lead, and one more if the source
// would be the only voter, because a standalone server has no observers.
func promotions(all []Survivor, source Survivor) []string {
	var out []string
	if source.observes() {
		out = append(out, source.Name)
	}
	voters := namesOf(all, func(s Survivor) bool { return s.Reached && s.Name != source.Name && !s.observes() })
	observers := namesOf(all, func(s Survivor) bool { return s.Reached && s.Name != source.Name && s.observes() })
	if len(voters) == 0 && len(observers) > 0 {
		out = append(out, observers[0])
	}
	return out
}

// Notes says what a recovery may lose, and what it leaves to do.
func Notes(all []Survivor, c Choice) []string {
	var notes []string
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if !c.Serves {
		note("writes after %s may be lost, even if they were acknowledged: only the lost data could tell whether there were any", c.Source.end())
		note("all clients get \"session expired\" and lose their locks. Zxids and lock tokens continue above all earlier ones")
	}
	for _, s := range all {
		switch {
		case c.Serves || s.Name == c.Source.Name:
		case !s.Reached && s.Answers:
			note("the server of %s still answers: if you can repair the login to its host, do that instead", s.Name)
		case s.Reached && s.Data == safety.None:
			note("%s has no data. If the reason is a disk that is not mounted, mount it and start the server instead", s.Name)
		case s.DiffersFrom(c.Source):
			note("%s has data of another history than %s, up to %s, which are not used", s.Name, c.Source.Name, s.end())
		case s.Reached && newerFirst(s, c.Source) < 0 && s.Zxid != c.Source.Zxid:
			note("%s has a newer history, up to %s, which is not used", s.Name, s.end())
		}
	}
	lost := namesOf(all, func(s Survivor) bool { return !s.Reached })
	if len(lost) > 0 {
		note("this ensemble keeps %s out from now on. Take these addresses out of the clients' settings", humanize.List(lost))
	}
	if safety.Quorum(lists.Map(all, func(s Survivor) safety.Server { return s.Server }), func(s safety.Server) bool { return !s.Reached }) {
		note("if they return, this ensemble tells them to stop serving. Where it cannot reach them, or they run an older release, they elect their own leader, " +
			"and serve the old data to clients that have their addresses. Keep these hosts off, or wipe them")
	}
	return notes
}

// end describes the last transaction of a server.
func (s Survivor) end() string {
	if s.LastWrite.IsZero() {
		return fmt.Sprintf("%#x", s.Zxid)
	}
	return fmt.Sprintf("%#x (%s)", s.Zxid, humanize.Time(s.LastWrite.Local()))
}
