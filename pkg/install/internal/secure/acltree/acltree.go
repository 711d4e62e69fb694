// Package acltree gives the znodes of subtrees their ACLs, while clients create and delete znodes.
package acltree

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/pkg/client"
)

// inFlight is the number of requests that are sent without waiting for an answer.
const inFlight = 64

// The znodes of the servers themselves.
const (
	system  = "/zookeeper"
	quotas  = "/zookeeper/quota"
	members = "/zookeeper/config" // it keeps its ACL, which decides who may use reconfig
)

// A Rule is the ACL of a znode and of the znodes below it, except those of a rule with a longer path.
type Rule struct {
	Path string
	ACL  []client.ACL
}

// aclOf returns the ACL that the rule gives a znode. Everybody may read the servers' own znodes, as clients do to list quotas.
func (r Rule) aclOf(znode string) []client.ACL {
	public := func(a client.ACL) bool { return a.ID.Scheme == "world" && a.Perms&client.PermRead != 0 }
	if own := znode == system || znode == reservation.Path || strings.HasPrefix(znode+"/", quotas+"/"); !own || slices.ContainsFunc(r.ACL, public) {
		return r.ACL
	}
	return append(slices.Clone(r.ACL), client.ACL{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}})
}

// A Count is the result of a comparison.
type Count struct {
	Missing bool  // the znode of the rule does not exist
	Differ  int64 // znodes with another ACL
	Partial bool  // the client may not read all znodes; these count as different
}

// Compare counts the znodes of a rule that have another ACL. all are the rules of the ensemble.
func Compare(ctx context.Context, c *client.Client, rule Rule, all []Rule) (Count, error) {
	if err := c.Sync(ctx, "/"); err != nil {
		return Count{}, err
	}
	if _, err := c.Stat(ctx, rule.Path); errors.Is(err, client.ErrNoNode) {
		return Count{Missing: true}, nil
	}
	w := &walk{c: c, rule: rule, all: all}
	err := descend(ctx, rule.Path, w.visit)
	return Count{Differ: w.differ.Load(), Partial: w.partial.Load()}, err
}

// Apply creates the znode of a rule if it is missing, and sets the ACLs that differ. It can be repeated after an error.
func Apply(ctx context.Context, c *client.Client, rule Rule, all []Rule) error {
	if err := c.Sync(ctx, "/"); err != nil {
		return err
	}
	if err := create(ctx, c, rule.Path, rule.ACL); err != nil {
		return fmt.Errorf("create %s: %w", rule.Path, err)
	}
	return descend(ctx, rule.Path, (&walk{c: c, rule: rule, all: all, sets: true}).visit)
}

// create creates a znode. Missing parents get the ACL of the znode above them, and so does the znode if list is nil.
func create(ctx context.Context, c *client.Client, znode string, list []client.ACL) error {
	_, err := c.Stat(ctx, znode)
	if !errors.Is(err, client.ErrNoNode) {
		return err
	}
	if err = create(ctx, c, path.Dir(znode), nil); err == nil && list == nil {
		list, _, err = c.ACL(ctx, path.Dir(znode))
	}
	if err != nil {
		return err
	}
	if _, err = c.Create(ctx, znode, nil, client.WithACL(list...)); errors.Is(err, client.ErrNodeExists) {
		return nil
	}
	return err
}

// A walk visits the znodes of one rule.
type walk struct {
	c    *client.Client
	rule Rule
	all  []Rule
	sets bool

	differ  atomic.Int64
	partial atomic.Bool
}

// A visitor handles a znode, and returns the paths of the children to visit.
type visitor func(ctx context.Context, znode string) ([]string, error)

// descend visits the znodes in batches, depth first, so that few paths wait in memory.
func descend(ctx context.Context, top string, visit visitor) error {
	const batch = 16 * inFlight
	for waiting := []string{top}; len(waiting) > 0; {
		rest := max(0, len(waiting)-batch)
		children, err := visitAll(ctx, waiting[rest:], visit)
		if err != nil {
			return err
		}
		waiting = append(waiting[:rest], children...)
	}
	return nil
}

func visitAll(ctx context.Context, znodes []string, visit visitor) ([]string, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	children := make([][]string, len(znodes))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(inFlight, len(znodes)) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(znodes)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				var err error
				if children[i], err = visit(ctx, znodes[i]); err != nil && !errors.Is(err, client.ErrNoNode) { // a client may delete it
					fail(err)
				}
			}
		})
	}
	wg.Wait()
	return slices.Concat(children...), context.Cause(ctx)
}

// visit compares or sets the ACL of a znode, and returns its children that belong to the rule.
func (w *walk) visit(ctx context.Context, znode string) (children []string, err error) {
	if znode == members {
		return nil, nil
	}
	defer func() {
		if errors.Is(err, client.ErrNoAuth) && !w.sets {
			w.partial.Store(true)
			err = nil
		}
	}()
	has, stat, err := w.c.ACL(ctx, znode)
	if errors.Is(err, client.ErrNoAuth) || err == nil && !same(has, w.rule.aclOf(znode)) {
		if w.differ.Add(1); w.sets {
			stat, err = w.c.SetACL(ctx, znode, w.rule.aclOf(znode), -1)
		}
	}
	if err != nil || stat.NumChildren == 0 {
		return nil, err
	}
	names, _, err := w.c.Children(ctx, znode)
	for _, name := range names {
		if child := path.Join(znode, name); !slices.ContainsFunc(w.all, func(r Rule) bool { return r.Path == child }) {
			children = append(children, child)
		}
	}
	return children, err
}

// Stranded returns the tops of the subtrees whose ACL names a user of the scheme sasl who does not stay, and lets nobody else change
// it. Znodes that the client may not read count as such.
func Stranded(ctx context.Context, c *client.Client, stays func(user string) bool) ([]string, error) {
	if err := c.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	lost := func(a client.ACL) bool { return a.ID.Scheme == "sasl" && !stays(a.ID.ID) }
	repairs := func(a client.ACL) bool { return !lost(a) && a.Perms&client.PermAdmin != 0 }
	var mu sync.Mutex
	var tops []string
	err := descend(ctx, "/", func(ctx context.Context, znode string) (children []string, err error) {
		list, stat, err := c.ACL(ctx, znode)
		if err == nil && stat.NumChildren > 0 {
			children, _, err = c.Children(ctx, znode)
		}
		if errors.Is(err, client.ErrNoAuth) || err == nil && slices.ContainsFunc(list, lost) && !slices.ContainsFunc(list, repairs) {
			mu.Lock()
			defer mu.Unlock()
			if tops, err = append(tops, znode), nil; znode != "/" { // the root alone says too little
				return nil, nil
			}
		}
		for i, name := range children {
			children[i] = path.Join(znode, name)
		}
		return children, err
	})
	slices.Sort(tops)
	return tops, err
}

// same reports whether two ACLs have the same entries, in any order.
func same(a, b []client.ACL) bool {
	within := func(some, all []client.ACL) bool {
		return !slices.ContainsFunc(some, func(entry client.ACL) bool { return !slices.Contains(all, entry) })
	}
	return within(a, b) && within(b, a)
}
