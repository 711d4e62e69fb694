package trees

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func restoreCommand() command.Command {
	return command.Command{
		Name: "restore", Args: "PATH", Usage: "bring back deleted znodes from an earlier time",
		Help: "It reads the earlier state from the snapshots and logs on the hosts, or from a backup, and creates the missing " +
			"znodes at and below PATH with their data, ACLs and versions. The servers go on serving.\n\n" +
			"znode log prints the command with --undo. That brings back only what one delete removed, each znode with its last value, or takes back a set or setAcl.\n\n" +
			"Znodes that were written or created since then stay as they are. Ephemeral znodes, versions of ACLs, zxids and times are " +
			"not restored. After an interruption, run the command again.\n\n" + countersHelp,
		Example: "restore /app --at 10m",
		JSON:    []any{restored{}, restoreStep{}},
		Options: append(command.PastOptions(),
			command.Option{Name: "undo", Value: "ZXIDS", Usage: "take back these changes, as znode log names them", Past: true},
			command.Option{Name: "dry-run", Usage: "only show the changes"},
			command.Option{Name: "force", Usage: "overwrite znodes that were written since then"},
			command.Option{Name: "prune", Usage: "delete znodes that were created since then"},
			command.Option{Name: "yes", Usage: "do not ask"},
			countersOption,
		),
		MinArgs: 1, MaxArgs: 1,
		Patient: true,
		Run:     runRestore,
	}
}

// maxPlans is how often a restore plans again because applications create or delete the same znodes.
const maxPlans = 10

// A restore brings a subtree of the past back.
type restore struct {
	s            *command.Session
	root         string
	force, prune bool
	counters     counterMode
	was          *former
	undo         spans // nil if a whole state is restored
	key          *restoreKey
	warned       []string

	made     map[string]bool // the znodes that this run has created
	done     totals
	finished int // ACLs of an interrupted run
	raised   int // counters
}

// restoreStep is a line of the plan, for programs. Its change may also be finish, for the ACL of a znode that an interrupted
// run has created, version or keep.
type restoreStep struct {
	importStep
	Reason string `json:"reason,omitempty"` // for keep: written, unreadable or ephemeral
}

// restored is what a restore has done, for programs.
type restored struct {
	Zxid string `json:"zxid"` // of the restored state
	imported
	Kept       []restoreStep `json:"kept"`
	Newer      int           `json:"newer"`      // znodes that were created since, and stay
	Ephemerals int           `json:"ephemerals"` // that existed then
}

// parse checks the arguments.
func (r *restore) parse(a command.Args) (err error) {
	if r.root, err = znodeArg(a.At(0)); err != nil {
		return err
	}
	if r.counters, err = parseCounterMode(r.s, a); err != nil {
		return err
	}
	switch {
	case r.isSystem(r.root):
		return command.Usagef("%s belongs to the servers; znode get --at shows a former quota, and setquota sets it", r.root)
	case a.Has("undo") && (a.InPast() || r.prune):
		return command.Usagef("--undo takes back single changes, so it excludes --at, --backup and --prune")
	case a.Has("undo"):
		r.undo, err = parseSpans(a.Options["undo"])
	case !a.InPast():
		return command.Usagef("restore needs --at with a time or a zxid, --undo or --backup; zkctl znode log -R shows when znodes were deleted")
	}
	return err
}

func runRestore(ctx context.Context, s *command.Session, a command.Args) (err error) {
	r := &restore{s: s, force: a.Has("force"), prune: a.Has("prune"), made: make(map[string]bool), key: &restoreKey{s: s}}
	if err := r.parse(a); err != nil {
		return err
	}
	if r.was, err = r.readPast(ctx, a); err != nil {
		return err
	}
	p, err := r.plan(ctx)
	if err != nil {
		return err
	}
	switch err := checkSteps(p.counters, r.counters); {
	case err != nil:
		return p.warnIfOpen(err)
	case a.Has("dry-run"):
		return cmp.Or(r.printSteps(p), r.checkUndone(p))
	case p.empty():
		r.describe(s.Err, p)
		if err := r.checkUndone(p); err != nil {
			return err
		}
		fmt.Fprintln(s.Err, "nothing to restore; if znodes are still missing, they were deleted before this point")
		return r.printResult(p)
	}
	if err := p.rehearse(ctx, s.Client); err != nil {
		return p.warnIfOpen(err)
	}
	r.describe(s.Err, p)
	if !a.Has("yes") && s.Confirm != nil {
		if err := s.Confirm(ctx, "Restore "+newPrinter(s).text(r.root)+"?"); err != nil {
			return err
		}
	}
	if err := p.verify(ctx, s.Client); err != nil {
		return fmt.Errorf("nothing was changed: %w; run the command again", err)
	}
	if p, err = r.apply(ctx, p); err != nil {
		point := pick(r.undo == nil, fmt.Sprintf(" with --at %#x", r.was.zxid), "")
		return fmt.Errorf("%w\n%s; %sthe same command%s continues", err, r.summary(p, r.done), remedy(ctx, err), point)
	}
	return cmp.Or(r.printResult(p), r.checkUndone(p))
}

// asSuperUser is the remedy for an ACL that locks the client out.
const asSuperUser = "log in as the super user (auth.superUser of the inventory), or as another user with the permission"

// checkUndone returns an error if the plan leaves a change that the user wants taken back.
func (r *restore) checkUndone(p *restorePlan) error {
	switch kept := slices.IndexFunc(p.kept, func(s restoreStep) bool { return r.was.edits[s.Path] != nil }); {
	case len(p.barred) > 0 && (r.force || len(r.was.edits) > 0 || p.empty()):
		return fmt.Errorf("cannot restore %s: the present ACL locks this client out: %w; %s", someOf(p.barred), client.ErrNoAuth, asSuperUser)
	case kept >= 0:
		return fmt.Errorf("%s was changed again since then; --force overwrites that too", p.kept[kept].Path)
	}
	return nil
}

// apply makes the changes, and returns the last plan. If a plan only adds, it makes a new one when an application is in its
// way: many create their missing parents by themselves.
func (r *restore) apply(ctx context.Context, p *restorePlan) (*restorePlan, error) {
	for n := 1; ; n++ {
		err := r.write(ctx, p)
		inTheWay := errors.Is(err, client.ErrNodeExists) || errors.Is(err, client.ErrNoNode)
		if !inTheWay || n == maxPlans || p.overwrites+len(p.remove) > 0 {
			return p, err
		}
		r.force, r.prune = false, false // nobody has agreed to more
		next, failed := r.plan(ctx)
		if failed != nil {
			return p, errors.Join(err, failed)
		}
		p = next
	}
}

// write carries out one plan.
func (r *restore) write(ctx context.Context, p *restorePlan) error {
	w := &writer{c: r.s.Client, seen: newProgress(r.s.Err, "restored"), counters: p.counters, raises: p.raises, key: r.key}
	var notPruned error
	err := p.unlock(ctx, w.c)
	if err == nil {
		// Deletions come first, because they make room in a quota. One that is not permitted does not stop the rest.
		if err = w.addAll(ctx, p.remove); errors.Is(err, client.ErrNoAuth) {
			notPruned, err = err, nil
		}
	}
	if err == nil {
		err = p.protect(ctx, w)
	}
	if err == nil {
		err = w.addAll(ctx, p.write)
	}
	if err == nil {
		err = w.raiseCounters(ctx)
	}
	if err == nil {
		err = r.raiseVersions(ctx, p)
	}
	for _, c := range p.write[:w.done.Created+w.done.Changed] {
		r.made[c.path] = c.from == nil
	}
	r.done = totals{r.done.Created + w.done.Created, r.done.Changed + w.done.Changed, r.done.Deleted + w.done.Deleted}
	if err != nil {
		return errors.Join(err, p.closeAfter(ctx, w, err))
	}
	r.raised = len(p.counters)
	for _, c := range p.unfinished {
		if !r.made[c.path] {
			r.finished++
		}
	}
	last := slices.Concat(w.later, p.unfinished)
	if err = setACLs(ctx, w.c, last); err != nil && slices.ContainsFunc(last, change.leftOpen) {
		err = errors.Join(err, errOpen)
	}
	return errors.Join(notPruned, err)
}

// remedy says what must happen before another run can get past an error, or returns "".
func remedy(ctx context.Context, err error) string {
	failed := &client.Error{} // the innermost one, which has the path if the request was a multi
	for cause := err; errors.As(cause, &failed); {
		cause = failed.Err
	}
	switch {
	case errors.Is(err, client.ErrQuotaExceeded) && strings.Contains(failed.Path, "/.zkctl-"): // a step, or a path of package raise
		return "a counter needs room for one more znode: raise the quota with setquota; then "
	case errors.Is(err, client.ErrQuotaExceeded):
		return "raise the quota with setquota; then "
	case errors.Is(err, client.ErrNoAuth):
		return asSuperUser + "; then "
	case lasting(ctx, err):
		return "remove the cause; then "
	}
	return ""
}

// steps returns the lines of a plan.
func (p *restorePlan) steps() (steps []restoreStep) {
	for _, step := range p.importPlan.steps() {
		steps = append(steps, restoreStep{importStep: step})
	}
	for _, c := range p.versions {
		steps = append(steps, restoreStep{importStep: importStep{Path: c.path, Change: "version", Bytes: len(c.to.data)}})
	}
	for _, c := range p.unfinished {
		steps = append(steps, restoreStep{importStep: importStep{Path: c.path, Change: "finish", ACL: true}})
	}
	return append(steps, p.kept...)
}

// reason says why a znode is kept, or returns "".
func (s restoreStep) reason() string {
	return map[string]string{
		keptWritten:    "written since then; --force overwrites",
		keptUnreadable: "no permission to compare",
		keptEphemeral:  "ephemeral now; nothing below is restored",
	}[s.Reason]
}

// describe prints a plan in a few lines.
func (r *restore) describe(w io.Writer, p *restorePlan) {
	type kind struct{ change, reason string }
	var kinds []kind
	paths := make(map[kind][]string)
	for _, s := range p.steps() {
		k := kind{s.Change, s.reason()}
		if paths[k] == nil {
			kinds = append(kinds, k)
		}
		paths[k] = append(paths[k], s.Path)
	}
	verbs := map[string]string{"counter": "raise the counter of", "version": "raise the version of", "finish": "finish the ACL of"}
	for _, k := range kinds {
		why := ""
		if k.reason != "" {
			why = " (" + k.reason + ")"
		}
		fmt.Fprintf(w, "%s %s%s: %s\n", cmp.Or(verbs[k.change], k.change), humanize.Count(len(paths[k]), "znode"), why, someOf(paths[k]))
	}
	r.remarks(w, p)
}

// remarks prints what a restore does not do.
func (r *restore) remarks(w io.Writer, p *restorePlan) {
	if p.extra > 0 {
		fmt.Fprintf(w, "keep %s (created since then; %s)\n", humanize.Count(p.extra, "znode"), pick(r.prune, "ephemeral or unreadable znodes are below", "--prune deletes"))
	}
	if n := r.was.ephemerals; n > 0 {
		fmt.Fprintf(w, "skip %s; only their clients can create them, which may take a restart\n", humanize.Count(n, "ephemeral znode"))
	}
	if len(p.write) > 0 {
		fmt.Fprintf(w, "zxids and times cannot be restored%s\n", pick(r.was.ttls, ", and TTLs start again", ""))
	}
}

// printSteps shows the changes without making them.
func (r *restore) printSteps(p *restorePlan) error {
	out := newPrinter(r.s)
	if r.s.JSON {
		return printList(out, p.steps())
	}
	for _, step := range p.steps() {
		fmt.Fprintf(out, "%s %s%s\n", step.Change, out.text(step.Path), pick(step.Reason == "", step.note(), " ("+step.reason()+")"))
	}
	r.remarks(out, p)
	r.raised, r.finished = len(p.counters), len(p.unfinished)
	fmt.Fprintf(out, "would be %s\n", r.summary(p, totals{Created: len(p.write) - p.overwrites, Changed: p.overwrites, Deleted: len(p.remove)}))
	return out.Flush()
}

func (r *restore) summary(p *restorePlan, t totals) string {
	text := fmt.Sprintf("created: %d, overwritten: %d, deleted: %d, unchanged: %d", t.Created, t.Changed, t.Deleted, p.same)
	for _, more := range []struct {
		what string
		n    int
	}{{"counters raised", r.raised}, {"ACLs finished", r.finished}, {"kept", len(p.kept) + p.extra}} {
		if more.n > 0 {
			text += fmt.Sprintf(", %s: %d", more.what, more.n)
		}
	}
	return text
}

func (r *restore) printResult(p *restorePlan) error {
	if r.s.JSON {
		result := restored{fmt.Sprintf("%#x", r.was.zxid), imported{r.done, p.same}, append([]restoreStep{}, p.kept...), p.extra, r.was.ephemerals}
		return jsontext.Encoder(r.s.Out).Encode(result)
	}
	_, err := fmt.Fprintln(r.s.Out, r.summary(p, r.done))
	return err
}
