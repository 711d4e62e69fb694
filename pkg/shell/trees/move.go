package trees

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func moveCommand() command.Command {
	return command.Command{
		Name: "mv", Args: "SOURCE DESTINATION", Usage: "move a tree of znodes, also to another ensemble",
		Help: "A tree of up to 700 KiB and 1,000 znodes moves within an ensemble in one transaction; each step for a counter counts as a znode. A larger one, or one that goes to " +
			"another ensemble, is copied and compared; then the source is deleted, unless it was changed meanwhile. " +
			"Ephemeral znodes cannot be moved: they stay, with their parents. See cp for the rest.\n\n" + placesHelp,
		Example: "mv /app /app-old",
		JSON:    []any{transferred{}},
		Options: []command.Option{forceOption, parentsOption, countersOption},
		MinArgs: 2, MaxArgs: 2,
		Patient: true,
		Run:     runMove,
	}
}

func runMove(ctx context.Context, s *command.Session, a command.Args) error {
	t, err := newTransfer(s, a)
	if err != nil {
		return err
	}
	if t.src.path == "/" {
		return command.Usagef("the root cannot be moved; cp -r copies it")
	}
	if t.src.contains(t.dst) || t.dst.contains(t.src) {
		return command.Usagef("cannot move %s to %s: one is inside the other", t.src.typed, t.dst.typed)
	}
	closeAll, err := open(ctx, s, &t.src, &t.dst)
	defer closeAll()
	if err != nil {
		return err
	}
	if err := t.prepare(ctx); err != nil {
		return err
	}
	if t.src.c == t.dst.c {
		if done, err := t.moveAtOnce(ctx); done || err != nil {
			if err != nil {
				return err
			}
			return t.reportMove()
		}
	}
	if err := t.moveByCopy(ctx); err != nil {
		return err
	}
	return t.reportMove()
}

func (t *transfer) reportMove() error {
	if len(t.ephemerals) > 0 && !t.s.JSON {
		fmt.Fprintf(t.s.Err, "ephemeral znodes and their parents stay at %s\n", t.src.typed)
	}
	return t.report("moved")
}

// errLarge ends the attempt to move a tree in one transaction.
var errLarge = errors.New("the tree is too large for one transaction")

// moveAtOnce moves a tree in one transaction. It returns false if that is not possible, and has changed nothing then.
func (t *transfer) moveAtOnce(ctx context.Context) (bool, error) {
	silent := newProgress(io.Discard, "")
	from := fromServer(ctx, t.src.c, t.src.path, -1, silent)
	old := fromList(nil)
	if t.exists {
		old = fromServer(ctx, t.dst.c, t.dst.path, -1, silent)
	}
	var (
		changes []change
		moved   []*entry
		total   int
	)
	err := join(from, old, func(from, old *entry) error {
		if from == nil {
			return nil
		}
		c := t.changeOf(old, from)
		moved = append(moved, from)
		total += c.size() + change{path: zpath.Below(t.src.path, from.path)}.size()
		if total > maxTransaction || len(moved) > maxOps || c.from != nil && c.acl {
			return errLarge
		}
		changes = append(changes, c)
		return nil
	})
	if errors.Is(err, errLarge) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var steps []change
	znodes := int64(len(moved))
	for _, s := range shortfalls(changes) {
		step := change{path: s.path, steps: s.steps}
		if t.raises {
			step.counter, s.steps = s.counter, 1
		}
		if znodes += s.steps; znodes > maxOps {
			return false, nil
		}
		steps, total = append(steps, step), total+int(s.steps)*stepSize(s.path)
	}
	if total > maxTransaction {
		return false, nil
	}
	// The children are created in the same transaction, so the ACLs are the final ones from the start.
	for _, c := range changes {
		c.to.kids, c.to.counter = nil, 0
	}
	changes = slices.DeleteFunc(changes, change.none)
	w := &writer{c: t.dst.c, seen: silent, batch: slices.Concat(changes, deletions(t.src.path, moved, from.ephemerals), steps)}
	err = w.flush(ctx)
	var op *client.Error
	if errors.Is(err, client.ErrNoAuth) && errors.As(errors.Unwrap(err), &op) && (op.Op == "create" || path.Base(op.Path) == stepName) {
		return false, nil // a copied ACL does not permit to create or delete children; copy deals with that
	}
	if errors.Is(err, client.ErrMaybeWritten) {
		return false, fmt.Errorf("%w\nthe tree is either still at %s or complete at %s", err, t.src.typed, t.dst.typed)
	}
	t.out, t.ephemerals = w.done, from.ephemerals
	return true, err
}

// deletions returns the changes that delete znodes of the tree at root, children first. The parents of ephemerals stay.
func deletions(root string, znodes []*entry, ephemerals []string) []change {
	stay := make(map[string]bool)
	for _, p := range ephemerals {
		for p = path.Dir(p); !stay[p]; p = path.Dir(p) {
			stay[p] = true
		}
	}
	var list []change
	for _, e := range slices.Backward(znodes) {
		if !stay[e.path] {
			list = append(list, change{path: zpath.Below(root, e.path), from: e})
		}
	}
	return list
}

// moveByCopy copies the tree, compares the copy with the source, and deletes the source. A znode is deleted only if it has the
// version that was copied. Existing znodes at the destination get a new version even if their data is right already, so nothing
// is deleted if both ends are the same znodes under two names.
func (t *transfer) moveByCopy(ctx context.Context) error {
	if err := t.rehearseDelete(ctx); err != nil {
		return err
	}
	var moved []*entry
	t.touch = true
	t.copied = func(e *entry) { moved = append(moved, &entry{path: e.path, stat: e.stat}) }
	if err := t.copy(ctx); err != nil {
		return t.interrupted(err, "nothing was deleted at "+t.src.typed)
	}
	if err := t.verify(ctx); err != nil {
		return t.interrupted(err, "nothing was deleted at "+t.src.typed)
	}
	w := &writer{c: t.src.c, seen: newProgress(t.s.Err, "deleted")}
	list := deletions(t.src.path, moved, t.ephemerals)
	var err error
	for _, c := range list {
		if err = w.add(ctx, c); err != nil {
			break
		}
	}
	if err = w.finish(ctx, err); err != nil {
		return t.interrupted(err, fmt.Sprintf("the copy is complete; %d of %s were deleted at %s", w.done.Deleted, humanize.Count(len(list), "znode"), t.src.typed))
	}
	t.out.Deleted = w.done.Deleted
	return nil
}

// rehearseDelete returns an error if the client may not delete the source, before anything is copied. It tries that in a
// transaction which cannot succeed, since its last operation needs a znode that the others delete. Large trees do not fit into
// one; there the error comes after the copy.
func (t *transfer) rehearseDelete(ctx context.Context) error {
	var (
		znodes     []*entry
		ephemerals []string
	)
	err := walk(ctx, t.src.c, t.src.path, -1, func(z *znode) error {
		p := zpath.Within(t.src.path, z.path)
		if ephemeral(z.stat) {
			ephemerals = append(ephemerals, p)
			return nil
		}
		if znodes = append(znodes, &entry{path: p, stat: z.stat}); len(znodes) > maxOps {
			return errLarge
		}
		return nil
	})
	list := deletions(t.src.path, znodes, ephemerals)
	if errors.Is(err, errLarge) || err == nil && len(list) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	ops := append((&writer{}).ops(list), client.CheckOp(list[0].path, client.AnyVersion))
	ctx, cancel := soon(ctx)
	defer cancel()
	if _, err = t.src.c.Multi(ctx, ops...); errors.Is(err, client.ErrNoAuth) {
		return fmt.Errorf("%s cannot be moved: %w", t.src.typed, err)
	}
	return nil // another error is the expected one, or appears again
}

// interrupted adds to an error what exists where, and how to go on.
func (t *transfer) interrupted(err error, source string) error {
	words := []string{"mv", "--force", t.src.typed, t.dst.typed}
	if t.counters != "" {
		words = append(words, "--counters", string(t.counters))
	}
	return fmt.Errorf("%w\n%s; %s\nto continue: %s", err, t.state(), source, shellquote.Words(words...))
}

// verify returns an error if the copy differs from the source.
func (t *transfer) verify(ctx context.Context) error {
	seen := newProgress(t.s.Err, "compared")
	from := fromServer(ctx, t.src.c, t.src.path, -1, seen)
	return join(from, fromServer(ctx, t.dst.c, t.dst.path, -1, newProgress(io.Discard, "")), func(from, to *entry) error {
		if from == nil {
			return nil
		}
		if to == nil || !changeOf(from.path, to, from).none() {
			return fmt.Errorf("%s was changed while it was copied", zpath.Below(t.src.path, from.path))
		}
		return nil
	})
}
