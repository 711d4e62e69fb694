package zab

import (
	"flag"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

var operatorsFlag = flag.Int64("operators", 1000, "how many seeds of TestOperators to play")

// operators simulates administrators who change an ensemble whose members are listed in
// zoo.cfg. They act in random order, while servers, disks and the network fail.
type operators struct {
	*simulation
	did map[string]int
	old map[Sid]node // replaced disks that may be reinstalled
}

// TestOperators empties servers, creates ensembles again, adds and removes servers, writes
// wrong member lists and reinstalls old disks. Servers that serve clients must always have
// all acknowledged data, unless an operator gave it up. After all mistakes are corrected,
// the ensemble must serve.
func TestOperators(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	if *seedFlag != 0 {
		if err := operate(*seedFlag, t.Logf, map[string]int{}); err != nil {
			t.Fatal(err)
		}
		return
	}
	seeds, did := *operatorsFlag, map[string]int{}
	for seed := range seeds {
		if err := operate(seed+1, nil, did); err != nil {
			t.Fatalf("seed %d: %v\n  replay: go test -run TestOperators -v -seed %d", seed+1, err, seed+1)
		}
	}
	t.Logf("%d seeds: %v", seeds, did)
	for _, what := range []string{"new", "stood alone", "emptied", "old disk", "everything emptied", "founded anew", "added", "list changed", "wrong list", "recovered", "too much is lost"} {
		if did[what] == 0 && seeds >= 1000 {
			t.Errorf("%d seeds never reached: %s", seeds, what)
		}
	}
}

func operate(seed int64, trace func(string, ...any), did map[string]int) error {
	rnd := rand.New(rand.NewSource(seed))
	c := fastConfig([]int{3, 3, 3, 5}[rnd.Intn(4)], 0)
	c.Jitter = rnd.Intn
	o := &operators{simulation: &simulation{world: newWorld(c), rnd: rnd}, did: did, old: map[Sid]node{}}
	o.lists = map[string]*Membership{}
	if trace != nil {
		o.trace = trace
	}
	o.config.NewDatabase = 2
	o.runs = uint64(seed % 2)
	o.begin()
	trouble := rnd.Intn(30) // faults per 1000 moves
	for i := 0; i < *stepsFlag && len(o.faults) == 0; i++ {
		o.config.NewDatabase = rnd.Uint64() | 1
		if rnd.Intn(300) == 0 {
			o.work()
			if n := o.nodes[i%len(o.nodes)]; seed%4 == 1 { // a rollback or an upgrade, from its next start on
				n.older = !n.older
			}
		} else {
			o.move(trouble)
		}
		o.everythingLost()
	}
	if len(o.faults) == 0 {
		o.repair()
	}
	if len(o.faults) > 0 {
		return fmt.Errorf("%s%s", strings.Join(o.faults, "\n  "), o.describeAll())
	}
	return nil
}

func (o *operators) note(n *node, what string) {
	o.did[what]++
	o.trace("OPERATOR: %d: %s", n.sid, what)
}

// begin creates an ensemble in one of three ways: with the file initialize, from empty
// servers, or from a standalone server and empty ones.
func (o *operators) begin() {
	how := o.rnd.Intn(3)
	for i, n := range o.nodes {
		n.list = o.config.Ensemble.Voters
		n.rejoin, n.empty = how > 0, how > 0
		if how == 2 && i == 0 {
			for k := range 5 {
				n.disk = append(n.disk, Proposal{Zxid: Zxid(k + 1), Data: fmt.Appendf(nil, "alone %d", k)})
			}
			n.files, n.rejoin, n.empty = slices.Clone(n.disk), false, false
			n.origin = Origin{Database: 1, Alone: true}
			o.order, o.served = slices.Clone(n.disk), &Membership{Ensemble: Ensemble{Voters: []Sid{n.sid}}}
			o.note(n, "stood alone")
		}
	}
	if how == 1 {
		o.note(o.nodes[0], "new")
	}
	for _, n := range o.nodes {
		n.start(0)
	}
}

// work performs one random action of an operator.
func (o *operators) work() {
	n, do := o.anyNode(), o.rnd.Intn(8)
	if do > 3 && len(o.order) == 0 {
		return // with different lists, new servers could form two ensembles with separate histories
	}
	switch do {
	case 0, 1:
		if !o.knowOfData(n) {
			return
		}
		o.note(n, "emptied")
		o.wipe(n)
	case 2:
		o.bringBack(n)
	case 3:
		o.startNewEnsemble()
	case 4:
		if len(o.nodes) < 6 {
			added := &node{world: o.world, sid: Sid(len(o.nodes) + 1), rejoin: true, empty: true}
			o.nodes = append(o.nodes, added)
			o.give(added, o.someList(added))
			o.note(added, "added")
		}
	case 5:
		o.note(n, "wrong list")
		o.give(n, o.someList(n))
	default: // the same list for all servers, one after the other
		list := o.someList(n)
		for _, sid := range list {
			if o.rnd.Intn(4) > 0 {
				o.note(o.node(sid), "list changed")
				o.give(o.node(sid), list)
			}
		}
	}
}

// someList returns a random member list with n and at least one other server.
func (o *operators) someList(n *node) []Sid {
	list := []Sid{n.sid}
	for _, other := range o.nodes {
		if other != n && (o.rnd.Intn(3) > 0 || len(list) == 1 && other == o.nodes[len(o.nodes)-1]) {
			list = append(list, other.sid)
		}
	}
	if len(list) == 1 {
		list = append(list, o.nodes[0].sid)
	}
	for _, other := range o.nodes { // see knowOfData
		if len(other.disk) > 0 && !slices.ContainsFunc(list, func(sid Sid) bool { return len(o.node(sid).disk) > 0 }) {
			list = append(list, other.sid)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// knowOfData reports whether each member list would still contain a server with data if the
// disk of n were lost, or whether no data would be left at all. Servers that know only
// empty servers create a new ensemble with a separate history.
func (o *operators) knowOfData(n *node) bool {
	has := func(sid Sid) bool { return sid != n.sid && len(o.node(sid).disk) > 0 }
	if !slices.ContainsFunc(o.nodes, func(other *node) bool { return has(other.sid) }) {
		return true
	}
	return !slices.ContainsFunc(o.nodes, func(other *node) bool { return !slices.ContainsFunc(other.list, has) })
}

// give writes a member list to a server's zoo.cfg, in which the other servers are observers or missing. The
// server reads it at its next start.
func (o *operators) give(n *node, list []Sid) {
	if len(list) < 2 { // a standalone server is not part of an ensemble
		return
	}
	n.list, n.observers = list, nil
	observe := o.rnd.Intn(2) == 0
	for _, other := range o.nodes {
		if observe && !slices.Contains(list, other.sid) {
			n.observers = append(n.observers, other.sid)
		}
	}
	o.trace("  zoo.cfg of %d: %v", n.sid, list)
	if n.peer != nil {
		n.crash(0)
	}
}

// wipe replaces a server's disk with an empty one.
func (o *operators) wipe(n *node) {
	if n.peer != nil {
		n.crash(0)
	}
	if len(n.disk) > 0 {
		o.old[n.sid] = *n
	}
	n.lost = append(n.lost, n.disk)
	n.reached = max(n.reached, n.epochs.Current)
	n.foreign, n.roster = false, Roster{}
	n.disk, n.files, n.base, n.whole, n.epochs, n.origin = nil, nil, 0, 0, Epochs{}, Origin{}
	n.rejoin, n.empty = true, true
}

// everythingLost resets the expectations if no disk has a transaction. Then there is no
// data to keep, and epochs may start from the beginning.
func (o *operators) everythingLost() {
	if slices.ContainsFunc(o.nodes, func(n *node) bool { return len(n.disk) > 0 || len(n.applied) > 0 }) ||
		!slices.ContainsFunc(o.nodes, func(n *node) bool { return len(n.lost) > 0 && n.had(o.order) }) {
		return
	}
	if len(o.order) > 0 {
		o.did["everything emptied"]++
	}
	for sid, n := range o.old { // the other servers create a new history
		n.foreign = true
		o.old[sid] = n
	}
	o.order, o.leaders = nil, map[int64]Sid{}
}

// bringBack reinstalls the previous disk of a server if its new disk is still empty.
func (o *operators) bringBack(n *node) {
	before, ok := o.old[n.sid]
	if !ok || len(n.disk) > 0 || n.epochs.Current > 0 || len(o.order) == 0 { // if all data was lost, the others may have created a new history
		return
	}
	o.note(n, "old disk")
	if n.peer != nil {
		n.crash(0)
	}
	n.disk, n.files, n.base, n.whole, n.epochs, n.origin = before.disk, before.files, before.base, before.whole, before.epochs, before.origin
	n.rejoin, n.empty, n.foreign, n.roster = before.rejoin, before.empty, before.foreign, before.roster
	n.returned = true
	delete(o.old, n.sid)
}

// startNewEnsemble gives up the history. It stops all servers and starts a majority of them
// with new disks and the file initialize. The others keep their data.
func (o *operators) startNewEnsemble() {
	most := len(o.nodes)/2 + 1
	for _, n := range o.nodes[most:] {
		if n.origin.Database == 0 && len(n.disk) > 0 {
			return // its history does not have a number yet
		}
	}
	if len(o.order) == 0 || slices.ContainsFunc(o.nodes, func(n *node) bool { return n.foreign }) {
		return
	}
	list := make([]Sid, len(o.nodes))
	for i, n := range o.nodes {
		list[i] = n.sid
		if n.peer != nil {
			n.crash(0)
		}
		if i < most {
			o.wipe(n)
			n.rejoin, n.empty = false, false
		} else if len(n.disk) > 0 {
			n.foreign = true
		}
	}
	o.note(o.nodes[0], "founded anew")
	for _, n := range o.nodes {
		n.list, n.observers = list, nil
	}
	clear(o.old)
	o.order, o.leaders, o.served = nil, map[int64]Sid{}, nil
	for _, n := range o.nodes {
		n.lost, n.reached = nil, 0
	}
}

// repair ends the faults, gives all servers the same list, and makes the servers that are
// kept out copy the data. If enough servers with a vote are left, all servers must serve.
func (o *operators) repair() {
	o.trace("all is put right")
	clear(o.cuts)
	list := make([]Sid, len(o.nodes))
	for i, n := range o.nodes {
		list[i] = n.sid
	}
	for _, n := range o.nodes {
		n.older = false
		o.give(n, list)
	}
	for _, n := range o.nodes {
		if n.foreign || n.returned && o.isRetired(n) {
			o.wipe(n)
			n.empty = false
		}
	}
	if !o.canDecide() {
		o.did["too much is lost"]++
		for range 300 {
			for _, n := range o.nodes {
				if n.peer == nil {
					n.start(0)
				}
				o.tick(n)
			}
			o.settle()
		}
		return
	}
	o.recover()
	o.did["recovered"]++
}

// isRetired reports whether another disk shows that a later one has had the id of n.
func (o *operators) isRetired(n *node) bool {
	self := &Identity{Roster: n.roster, Epoch: n.epochs.Current, NoVote: !n.votes(), Run: math.MaxUint64}
	return slices.ContainsFunc(o.nodes, func(other *node) bool { return other.roster.retires(n.sid, self) })
}

// votes reports whether a server may vote, according to its disk.
func (n *node) votes() bool { return !n.rejoin || n.epochs.Current > 0 }

// canDecide reports whether enough servers may vote, for each member list that any server
// remembers.
func (o *operators) canDecide() bool {
	votes := func(sid Sid) bool { return o.node(sid).votes() }
	if !slices.ContainsFunc(o.nodes, func(n *node) bool { return len(n.disk) > 0 || !votes(n.sid) && !n.empty }) {
		return true // a new ensemble
	}
	for _, n := range o.nodes {
		if n.origin.Alone {
			return false // it may lead if no other server has a history; transcripts in testdata cover this
		}
		for _, text := range []string{n.origin.Served, n.origin.ServedNext} {
			if m := o.lists[text]; m != nil && !m.HasQuorum(votes) {
				return false
			}
		}
	}
	return Ensemble{Voters: o.nodes[0].list}.HasQuorum(votes)
}
