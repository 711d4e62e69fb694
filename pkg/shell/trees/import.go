package trees

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func importCommand() command.Command {
	return command.Command{
		Name: "import", Args: "FILE PATH", Usage: "create and change znodes as an exported file has them",
		Help: "FILE is a file of export, - for the standard input, or a directory into which a tar file was extracted. The " +
			"whole file is checked before anything is written. Znodes that have the wanted data and ACL already are not " +
			"written.\n\n" + countersHelp,
		Example: "import --dry-run app.json /app",
		JSON:    []any{imported{}, importStep{}},
		Options: []command.Option{
			{Name: "dry-run", Usage: "only show the changes"},
			{Name: "force", Usage: "overwrite znodes that are different"},
			{Name: "prune", Usage: "delete znodes below PATH that the file lacks"},
			{Name: "yes", Usage: "do not ask before znodes are deleted"},
			{Name: "p", Usage: "create missing parents of PATH"},
			countersOption, maxSizeOption,
		},
		MinArgs: 2, MaxArgs: 2,
		Patient: true,
		Run:     runImport,
	}
}

// An importPlan is what an import changes.
type importPlan struct {
	write      []change
	remove     []change
	counters   []shortfall
	raises     bool // the leader raises numbers
	overwrites int
	same       int
	extra      int // znodes that the file lacks, and that stay
}

func runImport(ctx context.Context, s *command.Session, a command.Args) error {
	root, err := znodeArg(a.At(1))
	if err != nil {
		return err
	}
	if err := limit.CheckPath(root); err != nil {
		return command.Usagef("%w", err)
	}
	counters, err := parseCounterMode(s, a)
	if err != nil {
		return err
	}
	list, err := readExport(s.In, a.At(0), a)
	if err != nil {
		return err
	}
	if counters == resetCounters {
		for _, e := range list {
			e.counter = 0
		}
	}
	dst := place{typed: root, path: root, c: s.Client}
	exists, missing, err := find(ctx, dst)
	if err != nil {
		return err
	}
	if missing != "" && !a.Has("p") {
		return fmt.Errorf("%s: %w: its parent %s is missing; -p creates it", root, client.ErrNoNode, missing)
	}
	plan, err := planImport(ctx, s, list, root, exists, a.Has("prune"))
	if err != nil {
		return err
	}
	if err := rehearseWrites(ctx, s.Client, plan.write); err != nil {
		return err
	}
	if slices.ContainsFunc(list, func(e *entry) bool { return e.counter > 0 }) {
		if plan.raises, err = findDirect(ctx, s.Client, plan.counters); err != nil {
			return err
		}
	}
	if err := checkSteps(plan.counters, counters); err != nil {
		return err
	}
	if a.Has("dry-run") {
		return plan.print(s)
	}
	if plan.overwrites > 0 && !a.Has("force") {
		return fmt.Errorf("%s would be overwritten: %s; --force does it, and --dry-run shows all changes",
			humanize.Count(plan.overwrites, "znode"), strings.Join(plan.examples(), ", "))
	}
	if err := rehearseSteps(ctx, s.Client, plan.counters); err != nil {
		return err
	}
	if n := len(plan.remove); n > 0 && !a.Has("yes") && s.Confirm != nil {
		if err := s.Confirm(ctx, fmt.Sprintf("Delete %s below %s that %s lacks?", humanize.Count(n, "znode"), root, a.At(0))); err != nil {
			return err
		}
	}
	if missing != "" {
		if err := createParents(ctx, s.Client, missing); err != nil {
			return err
		}
	}
	return plan.apply(ctx, s)
}

// chooseACLs finds the ACLs of the new znodes for which the file has none. That cannot wait until they are created, because
// their parents may have a former or a temporary ACL then.
func (p *importPlan) chooseACLs(ctx context.Context, c *client.Client) error {
	var znodes []client.NewZnode
	var changes []*change
	for i, ch := range p.write {
		if ch.from != nil && !ch.acl {
			continue
		}
		z := client.NewZnode{Path: ch.path, ACL: ch.to.acl, HasACL: ch.to.acl != nil, Needs: client.PermRead | client.PermWrite}
		if ch.to.counter > 0 {
			z.Needs |= client.PermDelete
		}
		znodes, changes = append(znodes, z), append(changes, &p.write[i])
	}
	ctx, cancel := soon(ctx)
	defer cancel()
	if err := c.ChooseACLs(ctx, znodes); err != nil {
		return err
	}
	for i, ch := range changes {
		if ch.to.acl == nil {
			ch.chosen = znodes[i].ACL
		}
	}
	return nil
}

func planImport(ctx context.Context, s *command.Session, list []*entry, root string, exists, prune bool) (*importPlan, error) {
	old := fromList(nil)
	if exists {
		old = fromServer(ctx, s.Client, root, -1, newProgress(s.Err, "compared"))
	}
	p := new(importPlan)
	var extra []*entry
	var counted []change // unchanged znodes with a counter
	err := join(fromList(list), old, func(to, from *entry) error {
		if to == nil {
			from.data = nil
			extra = append(extra, from)
			return nil
		}
		c := changeOf(zpath.Below(root, to.path), from, to)
		if from != nil {
			from.data = nil // only its version is needed
		}
		switch {
		case c.none():
			if p.same++; to.counter > 0 {
				counted = append(counted, c)
			}
			return nil
		case from != nil:
			p.overwrites++
		}
		p.write = append(p.write, c)
		return nil
	})
	p.counters = shortfalls(slices.Concat(p.write, counted))
	if prune {
		p.remove = deletions(root, extra, old.ephemerals)
	}
	p.extra = len(extra) - len(p.remove)
	return p, err
}

// examples returns some of the znodes that are to be overwritten.
func (p *importPlan) examples() (list []string) {
	for _, c := range p.write {
		if c.from == nil {
			continue
		}
		if len(list) == 3 {
			return append(list, "...")
		}
		list = append(list, c.path)
	}
	return list
}

// importStep is a change for programs.
type importStep struct {
	Path   string `json:"path"`
	Change string `json:"change"` // create, overwrite, delete or counter
	Data   bool   `json:"data,omitempty"`
	ACL    bool   `json:"acl,omitempty"`
	Bytes  int    `json:"bytes"`
	// Counter is the number that the next sequential child will get.
	Counter int64 `json:"counter,omitempty"`
}

func (p *importPlan) steps() []importStep {
	steps := lists.Map(slices.Concat(p.write, p.remove), stepOf)
	for _, c := range p.counters {
		steps = append(steps, importStep{Path: c.path, Change: "counter", Counter: c.counter})
	}
	return steps
}

func stepOf(c change) importStep {
	switch {
	case c.to == nil:
		return importStep{Path: c.path, Change: "delete"}
	case c.from == nil:
		return importStep{Path: c.path, Change: "create", Bytes: len(c.to.data)}
	}
	return importStep{Path: c.path, Change: "overwrite", Data: c.data, ACL: c.acl, Bytes: len(c.to.data)}
}

func (i importStep) note() string {
	switch {
	case i.Change == "delete":
		return ""
	case i.Change == "counter":
		return fmt.Sprintf(" (the next sequence number becomes %d)", i.Counter)
	case i.ACL && i.Data:
		return " (" + humanize.Size(int64(i.Bytes)) + ", and the ACL)"
	case i.ACL:
		return " (only the ACL)"
	}
	return " (" + humanize.Size(int64(i.Bytes)) + ")"
}

// print shows the changes without making them.
func (p *importPlan) print(s *command.Session) error {
	out := newPrinter(s)
	if s.JSON {
		return printList(out, p.steps())
	}
	for _, step := range p.steps() {
		fmt.Fprintf(out, "%s %s%s\n", step.Change, out.text(step.Path), step.note())
	}
	t := totals{Created: len(p.write) - p.overwrites, Changed: p.overwrites, Deleted: len(p.remove)}
	fmt.Fprintf(out, "would be %s\n", p.summary(t))
	return out.Flush()
}

func (p *importPlan) summary(t totals) string {
	text := fmt.Sprintf("created: %d, overwritten: %d, deleted: %d, unchanged: %d", t.Created, t.Changed, t.Deleted, p.same)
	if len(p.counters) > 0 {
		text += fmt.Sprintf(", counters raised: %d", len(p.counters))
	}
	if p.extra > 0 {
		text += fmt.Sprintf(", only on the servers: %d", p.extra)
	}
	return text
}

// imported is what an import has done, for programs.
type imported struct {
	totals
	Unchanged int `json:"unchanged"`
}

func (p *importPlan) apply(ctx context.Context, s *command.Session) error {
	if err := p.chooseACLs(ctx, s.Client); err != nil {
		return err
	}
	w := &writer{c: s.Client, seen: newProgress(s.Err, "written"), counters: p.counters, raises: p.raises}
	var err error
	for _, c := range slices.Concat(p.write, p.remove) {
		if err = w.add(ctx, c); err != nil {
			break
		}
	}
	if err = w.finish(ctx, err); err != nil {
		return fmt.Errorf("%w\n%s; the same command continues", err, p.summary(w.done))
	}
	if s.JSON {
		return jsontext.Encoder(s.Out).Encode(imported{w.done, p.same})
	}
	_, err = fmt.Fprintln(s.Out, p.summary(w.done))
	return err
}
