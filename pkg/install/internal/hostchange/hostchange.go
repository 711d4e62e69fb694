// Package hostchange decides, without I/O, whether a host may be removed, replaced or renamed, and what that means for
// clients.
package hostchange

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// An Outlook is what a change means for the ensemble.
type Outlook struct {
	Notes   []string // the risks, for the user
	NoSpare bool     // there is no quorum while a server restarts, so restarts must not wait for one
}

func (o *Outlook) note(format string, args ...any) {
	o.Notes = append(o.Notes, fmt.Sprintf(format, args...))
}

// Remove returns the outlook of the removal of facts[at], or an error if package safety refuses it. byReconfig tells that the
// others learn of it without a restart.
func Remove(facts []safety.Server, at int, byReconfig bool) (o Outlook, err error) {
	name := facts[at].Name
	if a := safety.Check(facts, safety.Step{Kind: safety.Remove, Servers: []string{name}}); !a.Safe() {
		return o, &problem.Problem{Op: "remove", On: name, Err: errors.New(a.Why), Do: a.Do}
	}
	o.removalNotes(facts, at, byReconfig)
	return o, nil
}

// removalNotes describes the risks of a removal.
func (o *Outlook) removalNotes(facts []safety.Server, at int, byReconfig bool) {
	leaves := facts[at]
	var stay []string
	for i, f := range facts {
		if i != at && f.Role != inventory.Observer {
			stay = append(stay, f.Name)
		}
	}
	if !leaves.Reached {
		o.note("%s could not be reached: its server may still run, and must not be started again", leaves.Name)
	}
	if leaves.Role == inventory.Observer {
		return
	}
	if leaves.Mode == fourletter.ModeLeader {
		o.note("%s leads: clients wait for a moment while the others elect a new leader", leaves.Name)
	}
	if !byReconfig {
		o.noteRestarts(facts, leaves.Name, false)
	}
	o.Notes = append(o.Notes, Survives(leaves.Votes, len(stay)+1, stay)...)
}

// noteRestarts warns if the ensemble has no quorum while one of the others restarts. These restarts do not wait for one.
// stays reports whether the given server remains a voter.
func (o *Outlook) noteRestarts(facts []safety.Server, name string, stays bool) {
	if !stays {
		facts = slices.DeleteFunc(slices.Clone(facts), func(f safety.Server) bool { return f.Name == name })
	}
	if serve, needed := othersThatVote(facts, name); needed {
		o.NoSpare, o.Notes = true, append(o.Notes, onlyTheseVote(serve))
	}
}

// othersThatVote returns the voters that serve, except the given one. needed tells that there is no quorum without one of them.
func othersThatVote(facts []safety.Server, name string) (serve []string, needed bool) {
	for _, f := range facts {
		if f.Role != inventory.Observer && f.Serves && f.Name != name {
			serve, needed = append(serve, f.Name), needed || !QuorumWithout(facts, name, f.Name)
		}
	}
	return serve, needed
}

// QuorumWithout reports whether the voters that serve are a quorum without the given servers.
func QuorumWithout(facts []safety.Server, names ...string) bool {
	return safety.Quorum(facts, func(f safety.Server) bool { return f.Serves && !slices.Contains(names, f.Name) })
}

// Rename returns the outlook of the restart of facts[at] under a new name.
func Rename(facts []safety.Server, at int) (o Outlook) {
	f := facts[at]
	if f.Mode == fourletter.ModeLeader {
		o.note("%s leads: clients wait for a moment while the others elect a new leader", f.Name)
	}
	if o.NoSpare = f.Role != inventory.Observer && !QuorumWithout(facts, f.Name); o.NoSpare {
		o.note("clients wait while %s restarts, because the others have no quorum without it", f.Name)
	}
	return o
}

// CheckReplace returns an error if facts[at] must not start empty. moves tells that it gets another machine. dataDir and address
// are its present ones. done reports that the server needs no replacement.
func CheckReplace(facts []safety.Server, at int, moves bool, dataDir, address string) (done bool, err error) {
	name := facts[at].Name
	refuse := func(do, why string) (bool, error) {
		return false, &problem.Problem{Op: "replace", On: name, Err: errors.New(why), Do: do}
	}
	switch a := safety.Check(facts, safety.Step{Kind: safety.Replace, Servers: []string{name}}); {
	case moves && !facts[at].Reached && facts[at].Serves:
		return refuse("stop the server there first: the same id must never run twice", "its server still serves at "+address+", but the host cannot be reached")
	case !moves && !facts[at].Reached:
		return refuse("make the host reachable, or name its new machine with --address", "the host cannot be reached")
	case !moves && facts[at].Data != safety.None && facts[at].Serves: // as after an earlier run that was interrupted while it waited
		return true, nil
	case !moves && facts[at].Data != safety.None && (a.Safe() || !facts[at].Runs): // else it only waits for the others
		return refuse("zkctl install repairs the installation and keeps the data; to copy the data from the others again, use zkctl server rejoin on the host",
			"it still has its data in "+dataDir)
	case !moves && facts[at].Serves:
		return refuse("stop it first: zkctl stop --only "+name+" refuses that if no other server has its data", "it serves, although its data directory is empty")
	case !a.Safe():
		return refuse(a.Do, a.Why)
	}
	return false, nil
}

// Replace returns the outlook of the move of facts[at] to another machine. byReconfig is as for [Remove].
func Replace(facts []safety.Server, at int, byReconfig bool) (o Outlook) {
	name := facts[at].Name
	if !facts[at].Reached {
		o.note("the former machine of %s could not be reached: its id %d goes to the new one. Servers of this zkctl keep it out if it returns, but those of Apache ZooKeeper and of earlier releases do not", name, facts[at].ID)
	}
	if !byReconfig {
		o.noteRestarts(facts, name, true)
	} else if serve, needed := othersThatVote(facts, name); needed && facts[at].Role != inventory.Observer {
		o.note("only %s can vote until %s has copied the data: if one of them fails, the ensemble does not serve", humanize.List(serve), name)
	}
	return o
}
