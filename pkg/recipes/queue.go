package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Request is a client that holds a lock or a slot, or waits for it.
type Request struct {
	Node    string // path of its znode, the first one if it has several
	Session int64
	Token   int64 // see [Hold.Token]
	Shared  bool
	// Ahead is the number of requests that must end before this one gets the lock; 0 means that it holds the lock.
	Ahead int
	Data  []byte
	Since time.Time // when it asked for the lock, by the clock of the leader
}

// Queue returns who holds the lock, semaphore or leadership at path and who waits for it, in the order in which they get it.
// It knows the znodes of this package, Curator, kazoo and go-zookeeper.
func Queue(ctx context.Context, c *client.Client, path string) ([]Request, error) {
	children, _, err := c.Children(ctx, path)
	if err != nil {
		return nil, err
	}
	out, err := requests(ctx, c, path, contenders(children), 0)
	if err != nil {
		return nil, err
	}
	slots := 0
	for _, name := range children {
		if !leaseName.MatchString(name) {
			continue
		}
		r, err := describe(ctx, c, zpath.Child(path, name))
		if errors.Is(err, client.ErrNoNode) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out, slots = append(out, r), slots+1
	}
	waiting, _, err := c.Children(ctx, path+semaphoreQueue)
	if errors.Is(err, client.ErrNoNode) {
		return out, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := requests(ctx, c, path+semaphoreQueue, contenders(waiting), 1)
	return append(out, list...), err
}

// Unknown returns the znodes at path that [Queue] leaves out: children with other names, and path itself if it is ephemeral.
// Recipes of programs such as Solr and Kafka make them. The oldest is first. Ahead and Shared are not set.
func Unknown(ctx context.Context, c *client.Client, path string) ([]Request, error) {
	children, stat, err := c.Children(ctx, path)
	if err != nil {
		return nil, err
	}
	nodes, err := otherNodes(ctx, c, path, children, func(name string) bool { return contenderName.MatchString(name) || leaseName.MatchString(name) })
	if err != nil {
		return nil, err
	}
	if stat.EphemeralOwner != 0 {
		nodes = append(nodes, path)
	}
	var out []Request
	for _, node := range nodes {
		r, err := describe(ctx, c, node)
		if errors.Is(err, client.ErrNoAuth) {
			stat, err = c.Stat(ctx, node)
			r = Request{Node: node, Session: stat.EphemeralOwner, Token: stat.Czxid, Since: stat.Created()}
		}
		switch {
		case err == nil:
			out = append(out, r)
		case !errors.Is(err, client.ErrNoNode):
			return nil, err
		}
	}
	slices.SortFunc(out, func(a, b Request) int { return cmp.Or(cmp.Compare(a.Token, b.Token), cmp.Compare(a.Node, b.Node)) })
	return out, nil
}

// requests describes the requests with these znodes. ahead is added to those before each one.
func requests(ctx context.Context, c *client.Client, path string, list []contender, ahead int) ([]Request, error) {
	var out []Request
	seen := make(map[string]bool)
	all, writers := ahead, ahead
	for _, k := range list {
		if k.id != "" && seen[k.id] {
			continue // another znode of the same request
		}
		seen[k.id] = true
		r, err := describe(ctx, c, zpath.Child(path, k.name))
		if errors.Is(err, client.ErrNoNode) {
			continue // it has ended meanwhile
		}
		if err != nil {
			return nil, err
		}
		if r.Ahead, r.Shared = all, k.shared; k.shared {
			r.Ahead = writers
		} else {
			writers++
		}
		all++
		out = append(out, r)
	}
	return out, nil
}

func describe(ctx context.Context, c *client.Client, node string) (Request, error) {
	data, stat, err := c.Get(ctx, node)
	return Request{Node: node, Session: stat.EphemeralOwner, Token: stat.Czxid, Data: data, Since: stat.Created()}, err
}
