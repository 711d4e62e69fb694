package trees

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

var (
	forceOption   = command.Option{Name: "force", Usage: "overwrite znodes that exist"}
	parentsOption = command.Option{Name: "p", Usage: "create missing parents of the destination"}
)

func copyCommand() command.Command {
	return command.Command{
		Name: "cp", Args: "SOURCE DESTINATION", Usage: "copy znodes, also to another ensemble",
		Help: "DESTINATION is the path of the copy itself, not of its parent. The copy has the data and the ACLs. Ephemeral" +
			" znodes are left out. Containers and znodes with a TTL become persistent, since servers do not tell clients " +
			"what they are.\n\n" + countersHelp + "\n\n" + placesHelp,
		Example: "cp -r zk9:2181:/app /app",
		JSON:    []any{transferred{}},
		Options: []command.Option{{Name: "r", Usage: "copy everything below SOURCE, too"}, forceOption, parentsOption, countersOption},
		MinArgs: 2, MaxArgs: 2,
		Patient: true,
		Run:     runCopy,
	}
}

// A transfer copies or moves a tree.
type transfer struct {
	s        *command.Session
	src, dst place
	depth    int // 0 copies a single znode, and -1 everything below it
	force    bool
	parents  bool
	counters counterMode
	raises   bool // the leader of dst raises numbers
	exists   bool // there is something at dst
	// touch writes the data of existing znodes even if it is the same, so that they get a new version.
	touch bool
	// copied, if it is set, is called for each znode of the source.
	copied func(*entry)

	out        totals
	ephemerals []string
}

func newTransfer(s *command.Session, a command.Args) (*transfer, error) {
	t := &transfer{s: s, depth: -1, force: a.Has("force"), parents: a.Has("p")}
	var err error
	if t.counters, err = parseCounterMode(s, a); err != nil {
		return nil, err
	}
	if t.src, err = parsePlace(a.At(0)); err != nil {
		return nil, err
	}
	if t.dst, err = parsePlace(a.At(1)); err != nil {
		return nil, err
	}
	if err := limit.CheckPath(t.dst.path); err != nil {
		return nil, command.Usagef("%w", err)
	}
	return t, nil
}

func runCopy(ctx context.Context, s *command.Session, a command.Args) error {
	t, err := newTransfer(s, a)
	if err != nil {
		return err
	}
	if !a.Has("r") {
		t.depth = 0
	}
	if t.src.path == t.dst.path && t.src.servers == t.dst.servers || t.depth != 0 && (t.src.contains(t.dst) || t.dst.contains(t.src)) {
		return command.Usagef("cannot copy %s to %s: one is inside the other", t.src.typed, t.dst.typed)
	}
	closeAll, err := open(ctx, s, &t.src, &t.dst)
	defer closeAll()
	if err != nil {
		return err
	}
	if err := t.prepare(ctx); err != nil {
		return err
	}
	if err := t.copy(ctx); err != nil {
		if t.out.Created+t.out.Changed > 0 {
			err = fmt.Errorf("%w\n%s, and the copy is not complete; --force continues it", err, t.state())
		}
		return err
	}
	if t.depth == 0 {
		if stat, err := t.src.c.Stat(ctx, t.src.path); err == nil && stat.NumChildren > 0 {
			fmt.Fprintf(s.Err, "%s not copied; -r copies them\n", humanize.Count(int(stat.NumChildren), "child znode"))
		}
	}
	return t.report("copied")
}

// state tells what was written at the destination.
func (t *transfer) state() string {
	return fmt.Sprintf("%s at %s written", humanize.Count(t.out.Created+t.out.Changed, "znode"), t.dst.typed)
}

// prepare examines both ends before anything is written.
func (t *transfer) prepare(patient context.Context) error {
	ctx, cancel := soon(patient)
	defer cancel()
	if t.depth != 0 {
		if err := apart(ctx, t.src, t.dst); err != nil {
			return err
		}
	}
	stat, err := t.src.c.Stat(ctx, t.src.path)
	if err != nil {
		return err
	}
	if ephemeral(stat) {
		return fmt.Errorf("%s is ephemeral: it belongs to session %s and ends with it", t.src.typed, sessionText(stat.EphemeralOwner))
	}
	var missing string
	switch t.exists, missing, err = find(ctx, t.dst); {
	case err != nil:
		return err
	case missing != "" && !t.parents:
		return fmt.Errorf("%s: %w: its parent %s is missing; -p creates it", t.dst.typed, client.ErrNoNode, missing)
	case t.exists && !t.force && !emptyRoot(ctx, t.dst):
		return fmt.Errorf("%s: %w; --force overwrites it, and keeps the znodes below it that the source lacks", t.dst.typed, client.ErrNodeExists)
	}
	if err := t.checkSource(patient); err != nil || missing == "" {
		return err
	}
	ctx, cancel = soon(patient)
	defer cancel()
	return createParents(ctx, t.dst.c, missing)
}

// find reports whether a destination exists, and otherwise its parent if that is missing, too.
func find(ctx context.Context, dst place) (exists bool, missing string, err error) {
	if _, err := dst.c.Stat(ctx, dst.path); !errors.Is(err, client.ErrNoNode) {
		return err == nil, "", err
	}
	parent := path.Dir(dst.path)
	if _, err = dst.c.Stat(ctx, parent); errors.Is(err, client.ErrNoNode) {
		return false, parent, nil
	}
	return false, "", err
}

// createParents creates a znode with all that are missing above it.
func createParents(ctx context.Context, c *client.Client, p string) error {
	_, err := c.Create(ctx, p, nil)
	if errors.Is(err, client.ErrNoNode) && p != "/" {
		if err := createParents(ctx, c, path.Dir(p)); err != nil {
			return err
		}
		_, err = c.Create(ctx, p, nil)
	}
	if errors.Is(err, client.ErrNodeExists) {
		return nil
	}
	return err
}

// emptyRoot reports whether a destination is the root of an ensemble that has no znodes of users.
func emptyRoot(ctx context.Context, dst place) bool {
	if dst.path != "/" {
		return false
	}
	kids, stat, err := dst.c.Children(ctx, "/")
	return err == nil && stat.DataLength == 0 && (len(kids) == 0 || len(kids) == 1 && kids[0] == "zookeeper")
}

// copy writes the tree to the destination, and keeps what is there in addition.
func (t *transfer) copy(ctx context.Context) error {
	seen := newProgress(t.s.Err, "copied")
	silent := newProgress(io.Discard, "")
	from := fromServer(ctx, t.src.c, t.src.path, t.depth, silent)
	old := fromList(nil)
	if t.exists {
		old = fromServer(ctx, t.dst.c, t.dst.path, t.depth, silent)
	}
	w := &writer{c: t.dst.c, seen: seen, raises: t.raises}
	err := join(from, old, func(from, old *entry) error {
		if from == nil {
			return nil
		}
		if t.copied != nil {
			t.copied(from)
		}
		c := t.changeOf(old, from)
		w.keepCounter(c.path, from.counter)
		c.data = c.data || t.touch && old != nil
		if c.none() {
			return nil
		}
		return w.add(ctx, c)
	})
	err = w.finish(ctx, err)
	t.out, t.ephemerals = w.done, from.ephemerals
	from.warnIfChanged(t.s.Err)
	return err
}

// changeOf returns the change that copies a znode of the source. old is the one at the destination, or nil.
func (t *transfer) changeOf(old, from *entry) change {
	if t.counters == resetCounters {
		from.counter = 0
	}
	return changeOf(zpath.Below(t.dst.path, from.path), old, from)
}

// transferred is what cp and mv have done, for programs.
type transferred struct {
	totals
	Ephemerals int `json:"skippedEphemerals"`
}

// report prints what was done.
func (t *transfer) report(done string) error {
	if t.s.JSON {
		return jsontext.Encoder(t.s.Out).Encode(transferred{t.out, len(t.ephemerals)})
	}
	out := newPrinter(t.s)
	fmt.Fprintf(out, "%s %s", done, humanize.Count(t.out.Created+t.out.Changed, "znode"))
	if t.out.Changed > 0 {
		fmt.Fprintf(out, ", %d of them overwritten", t.out.Changed)
	}
	fmt.Fprintln(out, leftOut(len(t.ephemerals)))
	return out.Flush()
}
