package install

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// This file decides whether an ensemble needs a recovery, and from which server. It does no I/O.

// survivor is what is known of a member before a recovery. Zxid is the last one in its logs.
type survivor struct {
	safety.Server
	epoch     int64     // of its history
	lastWrite time.Time // zero if unknown
	damage    string    // why its files are unusable; "" if no damage is known
	answers   bool      // its server answers on the client port
	recovered bool      // it has given up all hosts that cannot be reached, as after an interrupted recovery
	chosen    bool      // an interrupted recovery has it as its source
}

// differsFrom reports whether two servers are known to have data of different histories.
func (s survivor) differsFrom(o survivor) bool {
	return s.Data == safety.Held && o.Data == safety.Held && s.History != 0 && o.History != 0 && s.History != o.History
}

// usable reports whether the ensemble can continue with the server's data.
func (s survivor) usable() bool {
	return s.Reached && (s.Data == safety.Held || s.Data == safety.Fresh) && s.damage == ""
}

// inQuorum reports whether the server accepts writes. A read-only server answers without a quorum.
func (s survivor) inQuorum() bool {
	return s.Serves && slices.Contains([]string{fourletter.ModeLeader, fourletter.ModeFollower, fourletter.ModeObserver, fourletter.ModeStandalone}, s.Mode)
}

func (s survivor) observes() bool { return s.Role == inventory.Observer }

// newerFirst orders histories as an election does. A voter comes before an observer with the same one.
func newerFirst(a, b survivor) int {
	return cmp.Or(cmp.Compare(b.epoch, a.epoch), cmp.Compare(b.Zxid, a.Zxid), cmp.Compare(b2i(a.observes()), b2i(b.observes())))
}

// choice is the decision about a recovery.
type choice struct {
	source  survivor // whose data the ensemble continues with
	promote []string // observers that become voters
	serves  bool     // an interrupted run has restored the service, so the data stay as they are
}

func survivorNames(all []survivor, match func(survivor) bool) []string {
	var out []string
	for _, s := range all {
		if match(s) {
			out = append(out, s.Name)
		}
	}
	return out
}

func refuseRecovery(do, format string, args ...any) error {
	return &problem.Problem{Op: "recover", Err: fmt.Errorf(format, args...), Do: do}
}

// choose returns the server with the newest history, or the one with the name from if that is not "". It fails if the
// ensemble can serve without a loss, or if the servers have different histories and from is "".
func choose(all []survivor, from string) (choice, error) {
	if at := slices.IndexFunc(all, func(s survivor) bool { return s.recovered && s.inQuorum() }); at >= 0 {
		voters := all[at].Members
		return choice{source: all[at], serves: true,
			promote: survivorNames(all, func(s survivor) bool { return s.Reached && s.observes() && slices.Contains(voters, s.ID) })}, nil
	}
	if err := needsRecovery(all); err != nil {
		return choice{}, err
	}
	best := slices.DeleteFunc(slices.Clone(all), func(s survivor) bool { return !s.usable() })
	slices.SortStableFunc(best, newerFirst)
	if len(best) == 0 {
		return choice{}, nothingSurvives(all)
	}
	if from == "" && !best[0].recovered && !best[0].chosen && slices.ContainsFunc(all, func(s survivor) bool { return slices.ContainsFunc(best, s.differsFrom) }) {
		return choice{}, severalHistories(all)
	}
	at := slices.IndexFunc(best, func(s survivor) bool { return from == "" || s.Name == from })
	if at < 0 {
		return choice{}, refuseRecovery("leave --from out, or name one of these: "+humanize.List(survivorNames(best, survivor.usable)),
			"%s is not a reachable server with usable data", from)
	}
	return choice{source: best[at], promote: promotions(all, best[at])}, nil
}

// severalHistories is the refusal to choose between histories. Their epochs and zxids say nothing about each other.
func severalHistories(all []survivor) error {
	var parts []string
	for _, s := range all {
		if s.Data == safety.Held && s.History != 0 {
			parts = append(parts, fmt.Sprintf("%s has history %x up to %s", s.Name, s.History, s.end()))
		}
	}
	return refuseRecovery("after an interrupted zkctl restore, run that again; else name the server with the right data with --from: "+humanize.List(survivorNames(all, survivor.usable))+" can be used",
		"the servers have data of different histories, and some may be those of another ensemble: %s", strings.Join(parts, "; "))
}

// needsRecovery fails if a quorum serves or could be started.
func needsRecovery(all []survivor) error {
	if names := survivorNames(all, func(s survivor) bool { return s.Reached && s.inQuorum() }); len(names) > 0 {
		return refuseRecovery("zkctl doctor says what is wrong with the others; for a lost host, use zkctl replace or zkctl remove",
			"there is nothing to recover: the ensemble has a quorum, and clients are served by %s", humanize.List(names))
	}
	if names := survivorNames(all, survivor.inQuorum); len(names) > 0 {
		return refuseRecovery("repair the network or the SSH login, and run zkctl doctor; to give up their data, switch these hosts off first",
			"zkctl cannot log in to %s, but a quorum still serves clients there: two ensembles would accept writes", humanize.List(names))
	}
	if names := survivorNames(all, func(s survivor) bool { return s.InMemory }); len(names) > 0 {
		return refuseRecovery("zkctl restart --rescue writes them to disk again; run this command again if no quorum serves then",
			"the data of %s are only in memory, and may be the newest", humanize.List(names))
	}
	for _, s := range all {
		if !s.usable() || s.recovered {
			continue
		}
		with := survivorNames(all, func(o survivor) bool {
			return o.usable() && slices.Contains(s.Members, o.ID) && (o.History == s.History || o.History == 0 || s.History == 0)
		})
		if len(with) > len(s.Members)/2 {
			start := "zkctl start"
			if slices.ContainsFunc(all, s.differsFrom) { // a start of all servers would be refused
				start = "after an interrupted zkctl restore, run that again; else zkctl start --only " + strings.Join(with, " --only ")
			}
			return refuseRecovery(start+", and zkctl doctor if they do not serve then; if one of them has damaged data, "+
				"set these aside with zkctl server rejoin --force on its host, and run this command again",
				"no write has to be given up: a quorum has its data (%s: %d of %d voters)", humanize.List(with), len(with), len(s.Members))
		}
	}
	return nil
}

// minorityServes reports whether servers claim a quorum, but are too few for one. They may not have noticed the loss yet.
func minorityServes(all []survivor) bool {
	return slices.ContainsFunc(all, func(s survivor) bool {
		with := survivorNames(all, func(o survivor) bool { return o.inQuorum() && slices.Contains(s.Members, o.ID) })
		return s.Reached && s.inQuorum() && len(with) <= len(s.Members)/2
	})
}

func nothingSurvives(all []survivor) error {
	var errs []error
	for _, s := range all {
		if s.damage != "" {
			errs = append(errs, fmt.Errorf("%s: %s", s.Name, s.damage))
		}
	}
	if len(errs) > 0 {
		return refuseRecovery("restore a backup; or keep what precedes the damage with zkctl txnlog cut on that host, and run this command again",
			"all data that can be reached are damaged: %w", errors.Join(errs...))
	}
	return refuseRecovery("check whether the data disks are mounted; else install the ensemble with --start-empty on hosts that work, and run zkctl restore",
		"no server that can be reached has data")
}

// promotions returns the observers that must become voters: the source, because it has to lead, and one more if the source
// would be the only voter, because a standalone server has no observers.
func promotions(all []survivor, source survivor) []string {
	var out []string
	if source.observes() {
		out = append(out, source.Name)
	}
	voters := survivorNames(all, func(s survivor) bool { return s.Reached && s.Name != source.Name && !s.observes() })
	observers := survivorNames(all, func(s survivor) bool { return s.Reached && s.Name != source.Name && s.observes() })
	if len(voters) == 0 && len(observers) > 0 {
		out = append(out, observers[0])
	}
	return out
}

// recoveryNotes says what a recovery may lose, and what it leaves to do.
func recoveryNotes(all []survivor, c choice) []string {
	var notes []string
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if !c.serves {
		note("writes after %s may be lost, even if they were acknowledged: only the lost data could tell whether there were any", c.source.end())
		note("all clients get \"session expired\" and lose their locks. Zxids and lock tokens continue above all earlier ones")
	}
	for _, s := range all {
		switch {
		case c.serves || s.Name == c.source.Name:
		case !s.Reached && s.answers:
			note("the server of %s still answers: if you can repair the login to its host, do that instead", s.Name)
		case s.Reached && s.Data == safety.None:
			note("%s has no data. If the reason is a disk that is not mounted, mount it and start the server instead", s.Name)
		case s.differsFrom(c.source):
			note("%s has data of another history than %s, up to %s, which are not used", s.Name, c.source.Name, s.end())
		case s.Reached && newerFirst(s, c.source) < 0 && s.Zxid != c.source.Zxid:
			note("%s has a newer history, up to %s, which is not used", s.Name, s.end())
		}
	}
	lost := survivorNames(all, func(s survivor) bool { return !s.Reached })
	lostVoters := survivorNames(all, func(s survivor) bool { return !s.Reached && !s.observes() })
	if len(lost) > 0 {
		note("this ensemble keeps %s out from now on. Take these addresses out of the clients' settings", humanize.List(lost))
	}
	if quorum := len(survivorNames(all, func(s survivor) bool { return !s.observes() }))/2 + 1; len(lostVoters) >= quorum {
		note("if %d of them start again, they elect their own leader, and serve the old data to clients that have their addresses. "+
			"Writes there never reach this ensemble, and locks there do not exclude its locks. Keep these hosts off, or wipe them", quorum)
	}
	return notes
}

// end describes the last transaction of a server.
func (s survivor) end() string {
	if s.lastWrite.IsZero() {
		return fmt.Sprintf("%#x", s.Zxid)
	}
	return fmt.Sprintf("%#x (%s)", s.Zxid, s.lastWrite.Local().Format(time.DateTime))
}
