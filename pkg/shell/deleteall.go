package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/plaintext"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

const (
	// From so many znodes, or bytes in their paths, deleteall reports its progress at once.
	manyZnodes    = 10_000
	manyPathBytes = 16 << 20
	// progressEvery is the time between two lines of progress.
	progressEvery = 3 * time.Second
)

// maxBatchBytes limits the size of a transaction: the servers refuse requests of more than 1 MB.
const maxBatchBytes = 400_000

func deleteAll(ctx context.Context, s *command.Session, a command.Args, path string) error {
	batch := 1000
	if text, ok := a.Options["b"]; ok {
		var err error
		if batch, err = strconv.Atoi(text); err != nil || batch < 1 {
			return command.Usagef("-b %s: not a number of at least 1", text)
		}
	}
	progress := newDeletion(s.Err, path)
	doomed, ephemerals, err := below(ctx, s.Client, path, progress)
	if err != nil || len(doomed) == 0 {
		return err
	}
	if !a.Has("yes") && (path == "/" || ephemerals > 0) {
		question := fmt.Sprintf("Delete %s and everything below it (znodes: %d, of them ephemerals of live sessions: %d)?", plaintext.Of(path), len(doomed), ephemerals)
		if path == "/" {
			question = fmt.Sprintf("Delete everything in the ensemble (znodes: %d)?", len(doomed))
		}
		if err := s.Confirm(ctx, question); err != nil {
			return err
		}
	}
	progress.begin(doomed)
	for done := 0; done < len(doomed); {
		end := done
		for size := 0; end < len(doomed) && end-done < batch && size < maxBatchBytes; end++ {
			size += len(doomed[end]) + 20
		}
		if err := deleteBatch(ctx, s.Client, doomed[done:end]); err != nil {
			if done > 0 {
				return fmt.Errorf("%w; %d of %d znodes were deleted before", err, done, len(doomed))
			}
			return err
		}
		done = end
		progress.deleted(done, len(doomed))
	}
	return nil
}

// below lists a tree so that children come before their parents. Of /, it leaves out what belongs to the servers.
func below(ctx context.Context, c *client.Client, path string, progress *deletion) (paths []string, ephemerals int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type node struct {
		path   string
		answer <-chan listed
	}
	top := <-children(ctx, c, path)
	if top.err != nil {
		return nil, 0, explain(top.err, path)
	}
	answered := make(chan listed, 1)
	answered <- top
	// A queue of all znodes whose children are not known yet. The first ones of it are being asked for.
	queue := []node{{path, answered}}
	for asked := 1; len(queue) > 0; {
		for ; asked < min(lookahead, len(queue)); asked++ {
			queue[asked].answer = children(ctx, c, queue[asked].path)
		}
		n := queue[0]
		queue, asked = queue[1:], asked-1
		l := <-n.answer
		if errors.Is(l.err, client.ErrNoNode) {
			continue
		}
		if l.err != nil {
			return nil, 0, explain(l.err, n.path)
		}
		if l.stat.EphemeralOwner != 0 {
			ephemerals++
		}
		if n.path != "/" {
			paths = append(paths, n.path)
		}
		for _, name := range l.names {
			if child := zpath.Child(n.path, name); child != "/zookeeper" {
				queue = append(queue, node{path: child})
			}
		}
		progress.listed(len(paths), len(paths)+len(queue))
	}
	slices.Reverse(paths)
	return paths, ephemerals, nil
}

// deleteBatch deletes znodes in one transaction. If that fails, it deletes them one by one, to ignore those that somebody else
// has deleted, and to name the one that cannot be deleted.
func deleteBatch(ctx context.Context, c *client.Client, paths []string) error {
	ops := lists.Map(paths, func(path string) client.Op { return client.DeleteOp(path, client.AnyVersion) })
	_, err := c.Multi(ctx, ops...)
	if err == nil || errors.Is(err, client.ErrNotConnected) || ctx.Err() != nil {
		return err
	}
	for _, path := range paths {
		if err := c.Delete(ctx, path, client.AnyVersion); err != nil && !errors.Is(err, client.ErrNoNode) {
			return explain(err, path)
		}
	}
	return nil
}

// A deletion reports the progress of deleteall. It is silent if the tree is small and the servers are quick.
type deletion struct {
	w     io.Writer
	root  string
	next  time.Time
	shown bool
}

func newDeletion(w io.Writer, root string) *deletion {
	return &deletion{w: w, root: plaintext.Of(root), next: time.Now().Add(progressEvery)}
}

// due reports whether it is time for another line.
func (d *deletion) due() bool { return time.Now().After(d.next) }

func (d *deletion) say(format string, args ...any) {
	fmt.Fprintf(d.w, format+"\n", args...)
	d.next, d.shown = time.Now().Add(progressEvery), true
}

// listed reports how many of the known znodes were listed.
func (d *deletion) listed(done, known int) {
	if d.due() {
		d.say("listed so far: %d of %d znodes", done, known)
	}
}

// begin reports the start of the deletions.
func (d *deletion) begin(paths []string) {
	size := 0
	for _, p := range paths {
		size += len(p)
	}
	d.next = time.Now().Add(progressEvery) // a question may have taken long
	if d.shown || len(paths) >= manyZnodes || size >= manyPathBytes {
		d.say("deleting %d znodes at and below %s", len(paths), d.root)
	}
}

// deleted reports how many znodes are gone.
func (d *deletion) deleted(done, all int) {
	switch {
	case done == all && d.shown:
		d.say("deleted %d znodes", all)
	case done < all && d.due():
		d.say("deleted so far: %d of %d znodes", done, all)
	}
}
