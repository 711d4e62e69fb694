package trees

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/internal/wire/raise"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// A znode counts the children that were ever created below it, and a sequential child gets that count as its number. A leader of
// zkctl raises the counter at once; see raise.go. Under another leader a copy gets it by steps, each of which creates and deletes a child.

const (
	stepName = raise.Step
	// maxSteps is the number of steps that a command makes without being asked. They add at least 100 MB to the servers' logs.
	maxSteps = 1_000_000
)

var countersOption = command.Option{Name: "counters", Value: "MODE", Usage: "keep or reset the counters of sequential znodes"}

const countersHelp = "New sequential znodes continue with the next number. If the leader is Apache ZooKeeper, or zkctl before 0.4, the command " +
	"must raise the counter by creating and deleting a child once for each used number. If that takes more than a million steps, the command " +
	"changes nothing, and asks you to choose --counters keep or --counters reset."

// counterMode is the value of countersOption, or "".
type counterMode string

const keepCounters, resetCounters counterMode = "keep", "reset"

// resetRisk is what resetCounters costs.
const resetRisk = "--counters reset lets numbers repeat, and applications such as ClickHouse then lose new data without an error"

func parseCounterMode(s *command.Session, a command.Args) (counterMode, error) {
	mode := counterMode(a.Options[countersOption.Name])
	if a.Has(countersOption.Name) && mode != keepCounters && mode != resetCounters {
		return "", command.Usagef("--counters %s: keep or reset", mode)
	}
	if mode == resetCounters {
		s.Warn([]string{resetRisk})
	}
	return mode, nil
}

// nextNumber returns the counter of a znode. Cversion counts creations and deletions, and may have overflowed.
func nextNumber(s client.Stat) int64 { return int64((uint32(s.Cversion) + uint32(s.NumChildren)) / 2) }

// numberOf returns the number at the end of a name that may be that of a sequential znode.
func numberOf(name string) (int64, bool) {
	if len(name) < 10 {
		return 0, false
	}
	n, err := strconv.ParseUint(name[len(name)-10:], 10, 31)
	return int64(n), err == nil
}

func isNumbered(name string) bool { _, ok := numberOf(name); return ok }

// counterOf returns the counter that a copy of a znode needs, or 0 if the znode cannot have given out a number.
func counterOf(s client.Stat, kids []string) int64 {
	if n := nextNumber(s); n > int64(len(kids)) || slices.ContainsFunc(kids, isNumbered) {
		return n
	}
	return 0
}

// guessCounter returns the counter for a znode of a file that does not state it. Numbers without a leading zero are taken for
// times or ids.
func guessCounter(kids []string) (counter int64) {
	for _, name := range kids {
		if n, ok := numberOf(name); ok && n < 1e9 {
			counter = max(counter, n+1)
		}
	}
	return counter
}

// A shortfall is a znode of the destination whose counter will be too low.
type shortfall struct {
	path    string
	counter int64 // that it needs
	steps   int64
	exists  bool
	direct  bool // the leader raises it without steps
}

// checkSteps returns an error if the counters need too many steps for the mode.
func checkSteps(list []shortfall, mode counterMode) error {
	list = slices.DeleteFunc(slices.Clone(list), func(s shortfall) bool { return s.direct })
	var total int64
	for _, s := range list {
		total += s.steps
	}
	if total <= maxSteps || mode == keepCounters {
		return nil
	}
	most := slices.MaxFunc(list, func(a, b shortfall) int { return cmp.Compare(a.steps, b.steps) })
	return fmt.Errorf("nothing was changed: to keep the counters of sequential znodes, %d children must be created and deleted; "+
		"the next number of %s would have to be %d\n"+
		"--counters keep does that anyway; a leader of zkctl 0.4 or later needs no such steps if you may change the ACL of the znode",
		total, most.path, most.counter)
}

// rehearseSteps returns an error if the client may not make steps in a znode that exists. Its transactions cannot succeed.
func rehearseSteps(ctx context.Context, c *client.Client, list []shortfall) error {
	return inGroups(ctx, list, func(ctx context.Context, s *shortfall) error {
		if !s.exists {
			return nil
		}
		_, err := c.Multi(ctx, append(stepOps(nil, s.path, 1), client.CheckOp(zpath.Child(s.path, stepName), client.AnyVersion))...)
		if errors.Is(err, client.ErrNoAuth) {
			return fmt.Errorf("nothing was changed: to keep its counter of sequential znodes, children of %s must be created and deleted: %w\n"+
				"use a login that may do that, such as the super user", s.path, client.ErrNoAuth)
		}
		return nil // another error is the expected one, or appears again
	})
}

// checkCounters returns an error if the counters of the source cannot be kept. It calls visit for each znode.
func (t *transfer) checkCounters(ctx context.Context, visit func(*znode) error) error {
	if t.counters == resetCounters {
		return walk(ctx, t.src.c, t.src.path, t.depth, visit)
	}
	var list []shortfall
	index := make(map[string]int) // by the path in the source
	err := walk(ctx, t.src.c, t.src.path, t.depth, func(z *znode) error {
		if i, ok := index[path.Dir(z.path)]; ok && ephemeral(z.stat) {
			list[i].steps++ // it is not copied
		}
		system := t.src.path == "/" && t.src.c.Chroot() == "" && zpath.Inside(z.path, "/zookeeper")
		if n := counterOf(z.stat, z.kids); n > 0 && !system {
			index[z.path] = len(list)
			list = append(list, shortfall{path: zpath.Below(t.dst.path, zpath.Within(t.src.path, z.path)), counter: n, steps: n - int64(len(z.kids))})
		}
		return visit(z)
	})
	if err == nil && t.exists {
		err = eachCounter(ctx, t.dst.c, list, func(s *shortfall, have int64) { s.exists, s.steps = true, min(s.steps, s.counter-have) })
	}
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(s shortfall) bool { return s.steps <= 0 })
	if len(index) > 0 {
		if t.raises, err = findDirect(ctx, t.dst.c, list); err != nil {
			return err
		}
	}
	if err := checkSteps(list, t.counters); err != nil {
		return err
	}
	return rehearseSteps(ctx, t.dst.c, list)
}

// eachCounter calls f with the present counter of each znode of the list that exists.
func eachCounter(ctx context.Context, c *client.Client, list []shortfall, f func(s *shortfall, have int64)) error {
	return inGroups(ctx, list, func(ctx context.Context, s *shortfall) error {
		stat, err := c.Stat(ctx, s.path)
		if errors.Is(err, client.ErrNoAuth) { // a writer may only change the ACL of a new znode
			_, stat, err = c.ACL(ctx, s.path)
		}
		if err == nil {
			f(s, nextNumber(stat))
		} else if !errors.Is(err, client.ErrNoNode) {
			return err
		}
		return nil
	})
}

// stepSize estimates the bytes of one step in a transaction.
func stepSize(node string) int { return 2*len(node) + 128 }

func stepOps(ops []client.Op, node string, steps int64) []client.Op {
	for range steps {
		ops = appendStep(ops, node, zpath.Child(node, stepName))
	}
	return ops
}

// appendStep appends a step whose create has the given path.
func appendStep(ops []client.Op, node, create string) []client.Op {
	// The child never exists outside of its transaction, so the client's policy has nothing to choose or to warn of.
	readOnly := client.WithACL(client.ACL{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}})
	return append(ops, client.CreateOp(create, nil, readOnly), client.DeleteOp(zpath.Child(node, stepName), client.AnyVersion))
}

// keepCounter notes the counter that a znode must have at the end.
func (w *writer) keepCounter(node string, counter int64) {
	if counter > 0 {
		w.counters = append(w.counters, shortfall{path: node, counter: counter})
	}
}

// raiseCounters makes the steps that are missing. After a lost connection, it reads the counters again.
func (w *writer) raiseCounters(ctx context.Context) (err error) {
	seen := newProgress(w.seen.w, "created and deleted for counters")
	for range maxTries {
		if err := eachCounter(ctx, w.c, w.counters, func(s *shortfall, have int64) { s.steps = s.counter - have }); err != nil {
			return err
		}
		if err = w.raiseDirectly(ctx, w.counters); err == nil {
			err = w.makeSteps(ctx, seen)
		}
		if !errors.Is(err, client.ErrMaybeWritten) || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (w *writer) makeSteps(ctx context.Context, seen *progress) error {
	var ops []client.Op
	size := 0
	flush := func() error {
		limited, cancel := soon(ctx)
		defer cancel()
		_, err := w.c.Multi(limited, ops...)
		seen.add(len(ops) / 2)
		ops, size = ops[:0], 0
		return err
	}
	for _, s := range w.counters {
		for range s.steps {
			ops, size = stepOps(ops, s.path, 1), size+stepSize(w.c.Chroot()+s.path)
			if len(ops) < maxOps && size < maxTransaction {
				continue
			}
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// shortfalls returns the znodes whose counters stay too low after the changes. These must include the unchanged znodes.
func shortfalls(changes []change) []shortfall {
	created := make(map[string]int64)
	for _, c := range changes {
		if c.from == nil {
			created[path.Dir(c.path)]++
		}
	}
	var list []shortfall
	for _, c := range changes {
		s := shortfall{path: c.path, counter: c.to.counter, steps: c.to.counter - created[c.path], exists: c.from != nil}
		if s.exists {
			s.steps -= nextNumber(c.from.stat)
		}
		if s.steps > 0 {
			list = append(list, s)
		}
	}
	return list
}

// repeatsNumbers reports whether a znode of a server would give out numbers again that its counterpart has used. Children with
// other names raise a counter too, so a znode that has only those is not compared.
func repeatsNumbers(e, other *entry) bool {
	return e.live && nextNumber(e.stat) < other.counter && (len(other.kids) == 0 || slices.ContainsFunc(other.kids, isNumbered))
}

// next returns the number of the next sequential child, as far as it is known.
func (e *entry) next() int64 {
	if e.live {
		return nextNumber(e.stat)
	}
	return e.counter
}

// stateCounter sets the counter that a file has.
func (e *entry) stateCounter(n int64) error {
	if n < 0 || n > math.MaxInt32 {
		return fmt.Errorf("%s: the counter %d is not between 0 and %d", e.path, n, math.MaxInt32)
	}
	e.counter, e.stated = n, true
	return nil
}
