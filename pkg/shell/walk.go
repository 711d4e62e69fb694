package shell

import (
	"context"
	"errors"
	"slices"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// lookahead is how many znodes of one parent are listed at the same time.
const lookahead = 64

// listed is the answer to a request for the children of a znode.
type listed struct {
	names []string
	stat  client.Stat
	err   error
}

func children(ctx context.Context, c *client.Client, path string) <-chan listed {
	answer := make(chan listed, 1)
	go func() {
		var l listed
		l.names, l.stat, l.err = c.Children(ctx, path)
		slices.Sort(l.names)
		answer <- l
	}()
	return answer
}

// walk calls visit for a znode and all znodes below it: first for all children of a znode, then for those below each of them.
// This is the order of ls -R in zkCli.sh. Znodes that are deleted in the meantime are no error.
func walk(ctx context.Context, c *client.Client, path string, visit func(path string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	top := <-children(ctx, c, path)
	if top.err != nil {
		return explain(top.err, path)
	}
	if err := visit(path); err != nil {
		return err
	}
	return walkBelow(ctx, c, path, top, visit)
}

func walkBelow(ctx context.Context, c *client.Client, path string, l listed, visit func(path string) error) error {
	for _, name := range l.names {
		if err := visit(zpath.Child(path, name)); err != nil {
			return err
		}
	}
	ahead := make([]<-chan listed, 0, min(lookahead, len(l.names)))
	next := 0
	for _, name := range l.names {
		for ; next < len(l.names) && len(ahead) < lookahead; next++ {
			ahead = append(ahead, children(ctx, c, zpath.Child(path, l.names[next])))
		}
		child := <-ahead[0]
		ahead = slices.Delete(ahead, 0, 1)
		switch {
		case errors.Is(child.err, client.ErrNoNode):
		case child.err != nil:
			return explain(child.err, zpath.Child(path, name))
		default:
			if err := walkBelow(ctx, c, zpath.Child(path, name), child, visit); err != nil {
				return err
			}
		}
	}
	return nil
}
