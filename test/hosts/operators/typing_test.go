package operators

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
)

// A command is a line that an operator types for an ensemble.
type command struct {
	c     *cluster
	sheet *sheet
	line  string
}

// A result is how a command has ended.
type result struct {
	fixture.Result
	text    string // standard error, then standard output
	changed bool   // it has reported a change on a host
	outcome outcome

	inventory string // the text of its inventory afterwards
}

// asksForRevert reports whether a command has refused an inventory that it takes for an earlier one.
func (r result) asksForRevert() bool {
	return r.outcome == refused && strings.Contains(r.text, "--revert")
}

var (
	reportsChange = regexp.MustCompile(`(?m)^(apply|start)  +\S+: `)
	reportsPanic  = regexp.MustCompile(`(?m)^(panic|fatal error): `)
)

// start starts a line of the shell with the operator's present zkctl. The fixture checks the promises of an operation.
func (w *world) start(line string) *fixture.Cmd {
	w.fixture.Program = filepath.Join(w.tools.releases[w.release], "zkctl")
	w.fixture.Env = []string{"GOMAXPROCS=1", "GOGC=400", "PATH=" + w.tools.releases[w.release] + ":" + w.dir + "/bin:/usr/bin:/bin"}
	return w.fixture.Command(w.t, line).Start(w.t)
}

func (w *world) run(line string) result { return w.wait(line, w.start(line)) }

// wait waits for a command, and says how it has ended.
func (w *world) wait(line string, typed *fixture.Cmd) result {
	r := result{Result: typed.Wait(w.t)}
	if r.text = r.Stderr + r.Stdout; r.Code < 0 || reportsPanic.MatchString(r.text) {
		w.fail("%s has crashed, or did not end within %v", line, fixture.Patience)
	}
	r.changed = reportsChange.MatchString(r.text)
	switch {
	case r.Code == 0 || r.Code == 3: // 3: done, but not all is well
		r.outcome = done
	case r.changed:
		r.outcome = failed
	default:
		r.outcome = refused
	}
	return r
}

// save writes an inventory to its file, and returns the path.
func (w *world) save(c *cluster, s *sheet) string {
	path := c.label + "/" + cmp.Or(s.file, "hosts.yaml")
	w.write(path, s.text)
	return path
}

// zkctl types a command with an inventory, and confirms it.
func (w *world) zkctl(c *cluster, s *sheet, words ...string) result {
	return w.enter(command{c, s, w.confirmed("zkctl " + strings.Join(words, " ") + " -i " + w.save(c, s))})
}

// verb returns the name of the zkctl command in a line, such as "tls enable". It returns "" for other programs.
func verb(line string) string {
	words := strings.Fields(line)
	switch {
	case len(words) < 2 || words[0] != "zkctl":
		return ""
	case len(words) > 2 && slices.Contains([]string{"tls", "inventory"}, words[1]) || len(words) > 2 && words[2] == "move":
		return words[1] + " " + words[2]
	}
	return words[1]
}

// confirmed adds the flags with which a command does not ask, and does not wait long for servers that cannot serve.
func (w *world) confirmed(line string) string {
	name := strings.TrimSuffix(verb(line), " move")
	// Up to 0.5.0, the flags of leader move are in the help of leader.
	if name != "" && (w.tools.knows(w.t, name, "--yes") || w.tools.knows(w.t, verb(line), "--yes")) && !strings.Contains(line, "--yes") {
		line += " --yes"
	}
	if name != "" && w.tools.knows(w.t, name, "how long servers may take") && !strings.Contains(line, "--timeout") {
		line += " --timeout 12s"
	}
	if name != "" && w.tools.knows(w.t, name, "--verbose") { // a run that is killed has then reported all its changes
		line += " --verbose"
	}
	return line
}

// enter runs a command, notes what it has done, and runs all checks.
func (w *world) enter(cmd command) result {
	c, other := cmd.c, w.other(cmd.c)
	file := w.save(c, cmd.sheet)
	for _, h := range w.hostsOf(cmd.sheet) {
		h.owner.CompareAndSwap(nil, c)
	}
	theirs, owed, was, wasUnfinished := w.belongingsOf(other), c.ledger.now(), c.current(), c.unfinished != nil
	engines := w.enginesOf(c)

	c.setBusy(true)
	typed := w.start(cmd.line)
	if w.sick {
		w.fixture.CountFault() // the server fails when it next needs its disk, and the testbed does not see that moment
	}
	select {
	case <-typed.Ended():
	case <-time.After(fixture.Patience):
		_ = typed.Process.Kill() // it may have ended just now
	}
	atEnd := w.probe(c) // the checks of the fixture take a while
	r := w.wait(cmd.line, typed)
	c.setBusy(false)
	w.tell("$ %s    # %s, exit status %d, %.1f s", cmd.line, r.outcome, r.Code, r.Took.Seconds())
	if r.Code == 2 && verb(cmd.line) != "" {
		w.fail("zkctl does not understand this command line")
	}

	w.checkUntouched(other, theirs, other.view.serving)
	w.checkEngines(cmd, r, engines)
	text := testutil.ReadFile(w.t, filepath.Join(w.dir, file))
	r.inventory = string(text)
	w.note(cmd, r, owed)
	w.excuseBy(cmd)
	w.check(c)
	w.checkSecrets(cmd, r)
	if strings.Contains(r.text, ": HEALTHY") {
		w.checkClaim(c, w.parse(r.inventory), atEnd)
	}
	if cmd.sheet.kind != "" {
		w.checkHealthy(c, cmd.sheet)
	}
	if verb(cmd.line) == "install" && cmd.sheet.kind == "outdated" && r.changed && !cmd.sheet.like(was) && !wasUnfinished &&
		!strings.Contains(cmd.line, "--revert") && !c.removed {
		w.complain("an outdated inventory has undone a change of members or TLS without --revert")
	}
	return r
}

func (c *cluster) setBusy(busy bool) {
	for _, wr := range c.writers {
		wr.busy.Store(busy)
	}
}

// note records what a command has done to its ensemble. owed are the writes that were acknowledged before it.
func (w *world) note(cmd command, r result, owed writes) {
	c, name, text := cmd.c, verb(cmd.line), r.inventory
	if name == "backup" {
		w.noteBackup(c, r, owed)
		return
	}
	if r.outcome == refused {
		return
	}
	switch name {
	case "install", "replace", "remove", "tls enable", "recover":
		w.noteApplied(cmd, r)
	case "migrate":
		w.noteMigrated(cmd, r)
	case "restore":
		kept := w.backupIn(cmd.line).has
		if r.outcome == failed {
			kept = kept.common(owed)
		}
		w.giveUp(cmd, r, `the present data move`, kept)
	case "uninstall":
		c.removed = c.removed || !strings.Contains(cmd.line, "--only")
		if strings.Contains(cmd.line, "--delete-data") && r.changed {
			r.outcome = failed // servers that are left may still acknowledge writes
			w.giveUp(cmd, r, `delete the data`, nil)
		}
		return
	default:
		return
	}
	if r.outcome == failed {
		c.unfinished = &command{c, w.parse(text).as(cmd.sheet.kind, cmd.sheet.file), cmd.line}
	} else if c.unfinished != nil && (name == verb(c.unfinished.line) || name == "install" && !slices.Contains([]string{"restore", "migrate"}, verb(c.unfinished.line))) {
		c.unfinished = nil
	}
}

// noteApplied records what a command that applies an inventory has done.
func (w *world) noteApplied(cmd command, r result) {
	c, name, text := cmd.c, verb(cmd.line), r.inventory
	// With --only, the other hosts keep what they have. A command that has nothing to do applies nothing.
	if (r.changed || text != cmd.sheet.text) && (cmd.sheet.kind == "" || !strings.Contains(cmd.line, "--only")) {
		w.applied(c, text)
	}
	for _, h := range w.members(c) {
		c.writers[h.index].givenUp.Store(false)
	}
	if name == "install" && r.outcome == done && c.removed {
		c.removed = false
		c.ledger.open()
	}
	if name == "recover" && r.changed {
		w.giveUp(cmd, r, `\b(lost|lose|loses)\b`, w.survived(c))
	}
}

// giveUp reduces the writes that an ensemble must have to kept, if the output of a command has a warning. Servers outside
// the inventory keep the former data, and no longer count.
func (w *world) giveUp(cmd command, r result, warning string, kept writes) {
	if !regexp.MustCompile(warning).MatchString(r.text) {
		return
	}
	c := cmd.c
	for _, h := range w.hosts {
		c.writers[h.index].givenUp.Store(h.used && !slices.Contains(w.members(c), h))
	}
	w.reach.checked("writes that a confirmed command gave up", len(c.ledger.now().without(kept)))
	c.ledger.reset(kept, r.outcome == failed)
	c.lastServed = view{}
}

// survived returns the writes that a member is known to have after zkctl recover.
func (w *world) survived(c *cluster) writes {
	if slices.ContainsFunc(c.lastServed.serving, func(h *host) bool { return h.On() && slices.Contains(w.members(c), h) }) {
		return c.lastServed.had
	}
	return nil
}
