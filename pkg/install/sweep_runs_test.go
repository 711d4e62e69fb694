package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

const (
	liveTimeout = 10 * time.Second
	livePoll    = time.Second / 2
)

// emptyProgram is the header of an executable for amd64.
var emptyProgram = "\x7fELF\x02\x01\x01" + string(make([]byte, 9)) + "\x02\x00\x3e\x00\x01" + string(make([]byte, 43))

// live returns hosts with nothing of zkctl. Those of the setup apache run their servers.
func (s *simulation) live(setup string) *liveWorld {
	w := &liveWorld{simWorld: s.build(strings.Fields(setup + " new")), mu: new(sync.Mutex), run: &liveRun{}}
	for _, b := range s.programs { // a migration opens the program again to lend it to a host
		b.Path += ".elf"
		must(s.t, os.WriteFile(b.Path, []byte(emptyProgram), 0o600))
	}
	for _, m := range w.machines {
		h := &liveHost{simHost: m}
		if w.hosts = append(w.hosts, h); w.setup.engine(h.id) != "" {
			h.voters = []int{1, 2, 3}
			h.installApache()
			h.writeData(simApacheData, simApacheData, liveData{exists: true, history: simHistory})
			w.start(h)
		}
	}
	w.pause()
	return w
}

// pause lets the time between two commands pass.
func (w *liveWorld) pause() {
	for range 3 { // a host boots, its server starts, and it copies the data
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour))) // equal states then have equal dates
		synctest.Wait()
		w.settle()
	}
	w.clock = time.Now()
}

// byHand does something that is no command, such as "zk2:lost".
func (w *liveWorld) byHand(work string) {
	name, what, _ := strings.Cut(work, ":")
	h := w.hosts[simNumber(name)-1]
	if w.powerOff(h); what == "wiped" {
		h.suffer(what)
	}
	h.lost = what == "lost"
	w.pause()
}

// repair boots the hosts that have lost power.
func (w *liveWorld) repair() {
	for _, h := range w.hosts {
		if h.away && !h.lost {
			w.boot(h)
		}
	}
	w.pause()
}

// An outcome tells how far a run has come.
type outcome struct {
	err               error
	planned, accepted bool // its plan had changes; it was not refused
	edited            bool // it has changed the inventory, so it cannot be repeated
}

// perform runs a command as package main does. With dry, it only plans.
func (w *liveWorld) perform(line string, f fault, dry bool) (out outcome) {
	ctx, cancel := context.WithCancel(route.WithNetwork(gather.OneByOne(context.Background()), w.dial))
	defer synctest.Wait()
	defer cancel()
	w.run, w.runs = &liveRun{fault: f, cancel: cancel, last: time.Now()}, w.runs+1
	w.told = append(w.told, "$ "+line)
	c := simCommand(strings.Fields(line))
	w.run.removes = c.value("remove")
	o := w.options(c)
	o.Connect, o.Reporter, o.Parallel, o.Timeout = w.connect, w, 1, liveTimeout // one host at a time gives each step the same number in each run
	o.Lock, o.Command, o.Owner.PID = !dry && c[0] != "backup", "zkctl "+simEdit.ReplaceAllString(line, ""), gonePID+w.runs
	s, err := Open(ctx, o)
	if out.err = err; err == nil {
		out = w.inSession(ctx, s, o, c, dry)
		out.err = errors.Join(out.err, s.Close())
	}
	if w.run.note(); out.err != nil {
		w.told = append(w.told, out.err.Error(), "try: "+strings.Join(problem.Remedies(out.err), "\ntry: "))
	}
	return out
}

func (w *liveWorld) inSession(ctx context.Context, s *Session, o Options, c simCommand, dry bool) (out outcome) {
	s.prober.Poll = livePoll
	if c[0] == "backup" {
		_, _, err := s.SnapshotBytes(ctx)
		return outcome{err: err, accepted: true}
	}
	if c[0] == "install" && w.run.fault.kind == "" && !dry {
		findings, err := s.Preflight(ctx)
		if err := cmp.Or(err, FailedChecks(findings)); err != nil {
			return outcome{err: err}
		}
	}
	a, change := w.plan(ctx, s, o, c)
	apply := func(ctx context.Context) (Result, error) { return s.Apply(ctx, a.Plan) }
	if a.apply != nil {
		apply = a.apply
	}
	if change != nil {
		defer func() { out.err = errors.Join(out.err, change.Close()) }()
		a.Plan, apply = change.Plan, change.Apply
		a.Notes = change.Notes
	}
	if out = (outcome{err: a.err, planned: !a.Empty(), accepted: a.err == nil}); a.err != nil || dry {
		w.told = append(w.told, lines(a.Plan)...)
		return out
	}
	if w.announce(a.Plan); change != nil {
		s = change.After()
		s.prober.Poll = livePoll
	}
	if c.has("--finish") {
		w.setup = w.setup.migrated(c)
	}
	if out.planned || change != nil || c[0] == "reconfig" {
		out.err = w.apply(ctx, a.Plan, apply)
	}
	if out.err != nil || w.run.dead {
		return outcome{err: cmp.Or(out.err, context.Canceled), accepted: true}
	}
	out.edited = w.edit(c)
	if c[0] != "stop" && c[0] != "uninstall" {
		_, out.err = s.Verify(ctx)
	}
	return out
}

// apply carries out a plan. Its result must tell of each change whether it was made.
func (w *liveWorld) apply(ctx context.Context, p Plan, do func(context.Context) (Result, error)) error {
	result, err := do(ctx)
	told := lists.Flat(result.Hosts, func(h HostResult) []string { return slices.Concat(h.Done, h.NotDone) })
	for _, line := range lines(p) {
		if err != nil && len(told) > 0 && !slices.Contains(told, line) {
			w.fail("the result lacks the change %q", line)
		}
	}
	return err
}

var announcesPause = regexp.MustCompile(`clients wait .*restart|can vote (during|until)`)

// announce notes the harm that a plan may do.
func (w *liveWorld) announce(p Plan) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, p.Notes...)
	w.run.stopsAll = p.Outage != ""
	w.mayPause = w.mayPause || w.run.stopsAll || slices.ContainsFunc(p.Notes, announcesPause.MatchString)
	for _, h := range p.Hosts {
		w.mayLose = w.mayLose || slices.ContainsFunc(h.Changes, func(c Change) bool { return c.Risk == RiskLoss })
	}
}

// edit makes the change of the inventory that follows a command, and reports whether there is one.
func (w *liveWorld) edit(c simCommand) bool {
	var words []string
	switch name := c.value(c[0]); {
	case c[0] == "remove":
		words = []string{"+without-" + name}
	case c[0] == "rename":
		words = []string{"+renamed-" + name}
	case c.has("--address"):
		words = []string{"+replaced-" + name}
	case c[0] == "recover":
		words = lists.Map(lists.Filter(w.members(), func(h *simHost) bool { return h.lost }), func(h *simHost) string { return "+without-" + h.name })
	}
	w.setup = w.setup.edited(words...)
	return len(words) > 0
}

func (w *liveWorld) plan(ctx context.Context, s *Session, o Options, c simCommand) (a simAnswer, change *HostChange) {
	if c[0] != "migrate" || c.has("--finish") {
		return w.simWorld.plan(ctx, s, o, c)
	}
	m, err := s.PlanMigration(ctx, MigrationOptions{Back: c.has("--back"), Record: func(server string, _ inventory.Engine) error {
		if !w.run.dead {
			w.setup = w.setup.migrated(append(slices.Clone(c), "--only", server))
		}
		return nil
	}})
	return simAnswer{Plan: m.Plan, err: err}, nil
}

// admitsDoubt matches the messages that may follow the loss of a connection. Any other one claims to know more.
var admitsDoubt = regexp.MustCompile(`is unknown|could not be|cannot be|the next run|trying again|^warning: (work on|update the record)`)

// Report checks the events of a run.
func (w *liveWorld) Report(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.run.dead:
	case e.Kind == Begin && e.Phase != PhaseCopy:
		w.run.struckSinceCheck = false
	case e.Kind == Note && strings.Contains(e.What, transport.ErrConnectionLost.Error()) && !admitsDoubt.MatchString(e.What):
		w.fail("zkctl says of a host that it cannot reach: %s", e.What)
	case e.Kind == Note && !strings.Contains(e.What, "reservations") && !strings.Contains(e.What, "the lock"):
		w.told = append(w.told, fmt.Sprint(e.Host, ": ", e.What))
	}
}

// givesUp matches the advice that no interruption may call for: work by hand, and whatever overrules a refusal or drops data.
var givesUp = regexp.MustCompile(`;|--revert|--delete-data|--start-empty|^recover|^restore`)

// complete repeats a command until it succeeds, and follows the advice of its errors in between.
func (w *liveWorld) complete(line string) {
	for range 3 {
		out := w.perform(line, fault{}, false)
		if w.pause(); out.err == nil {
			return
		}
		if out.edited {
			line = "install"
		}
		if !slices.ContainsFunc(w.advised(line, out.err), func(step string) bool {
			defer w.pause()
			return step != line && !givesUp.MatchString(step) && w.perform(step, fault{}, false).accepted
		}) {
			break
		}
	}
	w.fail("neither the command nor its advice completes the operation")
}
