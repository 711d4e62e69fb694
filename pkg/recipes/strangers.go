package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// curatorLeases is the child in which Curator's semaphores and its InterProcessSemaphoreMutex keep their holders.
const curatorLeases = "leases"

// parallelStats limits the requests that are on their way for the children of one lock.
const parallelStats = 64

// otherNodes returns the paths of those children whose names do not match, and of Curator's leases.
func otherNodes(ctx context.Context, c *client.Client, path string, children []string, known func(string) bool) ([]string, error) {
	var nodes []string
	for _, name := range children {
		if !known(name) {
			nodes = append(nodes, zpath.Child(path, name))
		}
	}
	if !slices.Contains(children, curatorLeases) {
		return nodes, nil
	}
	dir := zpath.Child(path, curatorLeases)
	leases, _, err := c.Children(ctx, dir)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return nil, err
	}
	for _, name := range leases {
		if !contenderName.MatchString(name) && !leaseName.MatchString(name) { // else it is a nested lock
			nodes = append(nodes, zpath.Child(dir, name))
		}
	}
	return nodes, nil
}

// stranger returns a znode that may stand for a holder with another recipe, or "": one of another session, whose name is not
// one of own. Persistent znodes, such as nested locks, stand for nobody.
func stranger(ctx context.Context, c *client.Client, path string, children []string, own *regexp.Regexp) (string, error) {
	nodes, err := otherNodes(ctx, c, path, children, own.MatchString)
	if err != nil {
		return "", err
	}
	owners, err := ownersOf(ctx, c, nodes)
	if err != nil {
		return "", err
	}
	for i, owner := range owners {
		if owner != 0 && owner != c.Session().ID {
			return nodes[i], nil
		}
	}
	return "", nil
}

// ownersOf returns the session of each znode, or 0 if it is persistent or gone.
func ownersOf(ctx context.Context, c *client.Client, nodes []string) ([]int64, error) {
	owners, errs := make([]int64, len(nodes)), make([]error, len(nodes))
	parallel.Do(nodes, parallelStats, func(i int, node string) {
		switch stat, err := c.Stat(ctx, node); {
		case err == nil:
			owners[i] = stat.EphemeralOwner
		case !errors.Is(err, client.ErrNoNode):
			errs[i] = fmt.Errorf("find out whether another program holds the lock: %w", err)
		}
	})
	return owners, cmp.Or(errs...)
}

// giveWay waits until a stranger is gone. The request's own znodes are deleted first, because the stranger may be waiting for them.
func giveWay(ctx context.Context, c *client.Client, other string, own []string, try bool) error {
	if len(own) > 0 {
		if err := remove(ctx, c, own); err != nil {
			return err
		}
	}
	if try {
		return errStranger
	}
	return awaitDeletion(ctx, c, other)
}

// errStranger is [ErrTaken] for a holder with another recipe.
var errStranger = fmt.Errorf("%w by a program with another recipe", ErrTaken)
