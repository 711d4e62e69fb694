package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A simCommand is a command line of zkctl. It may also have edits of the inventory: see [simSetup.edited].
type simCommand []string

func (c simCommand) has(word string) bool { return slices.Contains(c, word) }

// values returns the words that follow a flag, or the name of the command.
func (c simCommand) values(flag string) (out []string) {
	for i, word := range c[1:] {
		if c[i] == flag && strings.HasPrefix(word, "zk") {
			out = append(out, word)
		}
	}
	return out
}

func (c simCommand) value(flag string) string { return cmp.Or(c.values(flag)...) }

// A simAnswer is a plan or a refusal.
type simAnswer struct {
	Plan
	err      error
	findings []Finding
	recovery *Recovery
	apply    func(context.Context) (Result, error) // nil for Session.Apply
}

func (w simWorld) options(c simCommand) Options {
	u := w.setup.edited(c...)
	o := Options{Inventory: w.inventory(u), Connect: w.connect, Owner: Owner{User: "ann", Host: "here", PID: gonePID}, Timeout: time.Minute,
		Only: c.values("--only"), Revert: c.has("--revert"), StartEmpty: c.has("--start-empty"),
		AllowLockout: c.has("--allow-lockout"), AllowDowngrade: c.has("--allow-downgrade"),
		SkipUnreachable: !slices.Contains([]string{"preflight", "install", "upgrade", "rollback", "uninstall", "migrate", "tls"}, c[0])}
	if !slices.Contains([]string{"start", "stop", "restart", "leader", "uninstall", "tls", "reconfig", "status"}, c[0]) {
		o.Binary = w.programs[cmp.Or(u.text("upgraded", newer), older)]
	}
	switch name := c.value(c[0]); c[0] {
	case "migrate":
		o.Unedited, o.Inventory = o.Inventory, w.inventory(u.migrated(c))
	case "remove":
		o.Edited = without(o.Inventory, name)
	case "rename":
		o.Edited = renamed(o.Inventory, name, "new-"+name)
	case "replace":
		if o.Edited = w.inventory(u); c.has("--address") {
			at := slices.IndexFunc(o.Edited.Hosts, func(h inventory.Host) bool { return h.Name == name })
			o.Edited.Hosts[at].Address = fmt.Sprint("127.0.0.", simMachines)
		}
	}
	return o
}

// ask plans a command.
func (w simWorld) ask(line string) simAnswer {
	return w.inSession(line, func(context.Context, *Session, simAnswer) {})
}

func (w simWorld) mustApply(line string) {
	a := w.inSession(line, func(ctx context.Context, s *Session, a simAnswer) {
		apply := func(ctx context.Context) (Result, error) { return s.Apply(ctx, a.Plan) }
		if a.recovery != nil {
			apply = a.recovery.Apply
		}
		if _, err := apply(ctx); err != nil {
			w.t.Fatalf("%s: %s: %v", w.setup, line, err)
		}
	})
	if a.err != nil {
		w.t.Fatalf("%s: %s: %v", w.setup, line, a.err)
	}
}

func (w simWorld) inSession(line string, accepted func(context.Context, *Session, simAnswer)) simAnswer {
	ctx, cancel := context.WithCancel(route.WithNetwork(w.t.Context(), w.dial))
	defer cancel()
	if w.oneByOne {
		ctx = gather.OneByOne(ctx)
	}
	c := simCommand(strings.Fields(line))
	if name := c.value(c[0]); name != "" && w.setup.edited(c...).lacks(simNumber(name)) {
		return simAnswer{err: errors.New("the inventory has no host " + name)}
	}
	o := w.options(c)
	s, err := Open(ctx, o)
	if err != nil {
		return simAnswer{err: err}
	}
	a, change := w.plan(ctx, s, o, c)
	if a.err == nil {
		accepted(ctx, s, a)
	}
	if change != nil {
		a.Plan = change.Plan
		a.Notes, err = slices.Concat(change.Notes, a.Notes), change.Close()
	}
	if err := errors.Join(err, s.Close()); err != nil {
		w.t.Error(err)
	}
	return a
}

func (w simWorld) plan(ctx context.Context, s *Session, o Options, c simCommand) (a simAnswer, change *HostChange) {
	switch name := c.value(c[0]); c[0] {
	case "preflight":
		a.findings, a.err = s.Preflight(ctx)
	case "install":
		a.Plan, a.err = s.Plan(ctx)
	case "start":
		a.Plan, a.err = s.PlanAction(ctx, StartServers)
	case "stop":
		a.Plan, a.err = s.PlanAction(ctx, StopServers)
	case "restart":
		switch {
		case c.has("--rescue"):
			a.Plan, a.err = s.PlanRescue(ctx, false)
		case c.has("--reboot"):
			a.Plan, a.err = s.PlanMaintenance(ctx, Maintenance{Run: "patch", Reboot: true, RebootTimeout: time.Minute})
		case c.has("--at-once"):
			a.Plan, a.err = s.PlanAction(ctx, RestartAtOnce)
		default:
			a.Plan, a.err = s.PlanAction(ctx, RestartServers)
		}
	case "upgrade":
		a.Plan, a.err = s.PlanUpgrade(ctx)
	case "rollback":
		a.Plan, a.err = s.PlanRollback(ctx)
	case "uninstall":
		a.Plan, a.err = s.PlanUninstall(ctx, c.has("--delete-data"))
	case "restore":
		a.Plan, a.err = s.PlanRestore(ctx, Backup{File: filepath.Join(w.dir, "backup"), Bytes: 100, Epoch: 1})
		a.apply = func(ctx context.Context) (Result, error) { return s.Restore(ctx, a.Plan) }
	case "leader":
		move, err := s.PlanLeader(ctx, name)
		a.Plan, a.err = move.Plan, err
	case "remove":
		change, a.err = s.PlanRemove(ctx, name, o.Edited, Credentials{})
	case "rename":
		change, a.err = s.PlanRename(ctx, name, "new-"+name, o.Edited)
	case "replace":
		change, a.err = s.PlanReplace(ctx, name, o.Edited)
	case "recover":
		a.recovery, a.err = s.PlanRecover(ctx, c.value("--from"), func(remove, promote []string) (*inventory.Inventory, error) {
			return simSurvivors(o.Inventory, remove, promote), nil
		})
		change = a.recovery.HostChange
	default:
		a = w.planOther(ctx, s, c)
	}
	return a, change
}

func (w simWorld) planOther(ctx context.Context, s *Session, c simCommand) (a simAnswer) {
	switch {
	case c[0] == "status":
		s.Status(ctx)
	case c[0] == "reconfig":
		r, err := s.PlanReconfig(ctx, Credentials{})
		if a.err, a.Notes = err, r.Notes; !r.Empty() {
			a.Here = []Change{{Step: "members", What: r.what()}}
		}
		a.apply = func(ctx context.Context) (Result, error) { return Result{}, s.ApplyReconfig(ctx, r, Credentials{}) }
	case c[0] == "migrate" && c.has("--finish"):
		m, err := s.PlanMigrationEnd(ctx)
		a.Plan, a.err = m.Plan, err
	case c[0] == "migrate":
		m, err := s.PlanMigration(ctx, MigrationOptions{Back: c.has("--back")})
		a.Plan, a.err = m.Plan, err
	case c.has("--finish"):
		a.Plan, _, a.err = s.PlanAuthority(ctx, authority.Finish)
	case c.has("--switch"):
		a.Plan, _, a.err = s.PlanAuthority(ctx, authority.Switch)
	case c.has("--authority"):
		a.Plan, _, a.err = s.PlanAuthority(ctx, authority.Add)
	case c[0] == "tls":
		a.Plan, a.err = s.PlanCertificates(ctx, c.has("--due"))
	default:
		w.t.Fatalf("there is no command %q", c[0])
	}
	return a
}

func simSurvivors(inv *inventory.Inventory, remove, promote []string) *inventory.Inventory {
	if len(remove)+len(promote) == 0 {
		return nil
	}
	out := *inv
	out.Hosts = slices.DeleteFunc(slices.Clone(inv.Hosts), func(h inventory.Host) bool { return slices.Contains(remove, h.Name) })
	for i, h := range out.Hosts {
		if slices.Contains(promote, h.Name) {
			out.Hosts[i].Role = inventory.Participant
		}
	}
	return &out
}

// simVaries matches times, ids of ensembles, and the ports of clients.
var simVaries = regexp.MustCompile(`20\d\d-\d\d-\d\d[ T][\d:]+( ?[A-Z]+| [-+]\d+)?|\b[0-9a-f]{16,}\b|127\.0\.0\.1:\d+->`)

// describe returns an answer as a text that is the same in each run.
func (w simWorld) describe(a simAnswer) string {
	var b strings.Builder
	if a.err != nil {
		fmt.Fprintf(&b, "refused: %v\n", a.err)
		for _, do := range problem.Remedies(a.err) {
			fmt.Fprintf(&b, "next: %s\n", do)
		}
		a = simAnswer{}
	}
	for _, f := range a.findings {
		if f.Outcome != Pass || f.Host == "zk1" && f.Check != "clocks" {
			fmt.Fprintln(&b, strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s; %s", f.Outcome, f.Host, f.Check, f.Detail, f.Remedy), "; "))
		}
	}
	if a.recovery != nil {
		for _, v := range a.recovery.Servers {
			fmt.Fprintln(&b, strings.TrimSpace(v.Fate+": "+v.Name+" "+v.Zxid))
		}
	}
	simDescribeHosts(&b, append([]HostPlan{{Host: "here", Changes: a.Here}}, a.Hosts...))
	for _, st := range a.Then {
		fmt.Fprintln(&b, "then")
		simDescribeHosts(&b, st.Hosts)
	}
	for _, note := range a.Notes {
		note, _, _ = strings.Cut(note, ": connect to the ensemble as a client") // the model has no logins
		fmt.Fprintln(&b, "note:", note)
	}
	if a.Outage != "" {
		fmt.Fprintln(&b, "outage:", a.Outage)
	}
	text := simVaries.ReplaceAllString(strings.ReplaceAll(b.String(), w.dir, "DIR"), "*")
	return strings.NewReplacer(fmt.Sprint(simPort), "PORT", fmt.Sprint(simSecurePort), "PORT").Replace(text)
}

func simDescribeHosts(b *strings.Builder, hosts []HostPlan) {
	last := ""
	for _, h := range hosts {
		text := ""
		for _, c := range h.Changes {
			text += "  " + c.Step + ": " + strings.TrimSuffix(c.What+" ["+string(c.Risk)+"]", " []") + "\n"
		}
		for _, st := range h.Starts {
			text += "  " + st.What() + "\n"
		}
		switch general := strings.ReplaceAll(text, h.Host, ""); general {
		case "":
		case last:
			fmt.Fprintln(b, h.Host, "likewise")
		default:
			last = general
			fmt.Fprint(b, h.Host, "\n", text)
		}
	}
}
