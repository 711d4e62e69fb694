// Package plan has the steps of an operation as data: their kind, target, risk and action. Their text is for the user,
// and is never parsed.
package plan

import (
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Inputs has what operations, rules and executions work with.
type Inputs struct {
	Opts   *spec.Options
	Events *spec.Sender
	Hosts  *gather.Fleet
	Locks  *admit.Locker
	Gate   *admit.Admission
	State  *facts.Ensemble
	Prober *live.Prober
}

// Fail is short for [gather.store.Fail].
func (in Inputs) Fail(err error) bool { return in.Hosts.Fail(err) }

// ZooCfg returns the zoo.cfg of a server in a stage of the plan, before the server changes it.
func (in Inputs) ZooCfg(v inventory.Server, stage int) []byte {
	text, err := in.State.ZooCfgAt(v, stage)
	in.Fail(err)
	return text
}

// A Plan is an install.Plan with what the rules and the execution need. That type and its parts describe the other fields.
type Plan struct {
	Here       []Change
	Stages     []Stage // each after the first begins when all servers serve
	Notes      []string
	Outage     string
	LockedOut  []live.LockedOut
	ForClients []string    // the notes on who can connect and log in, which also hold if the plan is a part of a series
	Checked    bool        // it has passed the rules; only package check sets this
	GivenUp    []string    // the notes on servers whose data are set aside
	Records    bool        // its changes only bring the records up to date
	Preview    bool        // it shows what follows a recovery of the data, and is never carried out
	Job        spec.Intent // the operation that the plan is for

	On      Inputs        // the machines, the gate and the state with which it is applied
	Recheck action.Action // fails if the locked hosts need more than the plan has
	Await   action.Action // waits for what the next plan of a series needs; nil for nothing
	Outside bool          // it has one host, which is no machine: the inventory's file, for example
}

// A Stage has changes, which are made on all machines at once, and then turns.
type Stage struct {
	Hosts []HostPlan // one for each chosen machine, and then one for each server to stop on a sick host
	Turns []Turn

	// Guard may refuse the stage right before it begins, and Ready after its changes. Close cleans up at its end. All may be nil.
	Guard, Ready, Close action.Action
}

// A Series has the plans of an operation that changes the members. Each has its own On and Job, because some work with the former
// inventory. Together they make one revision of the inventory in On.
type Series struct {
	On      Inputs
	Plans   []Plan
	Checked bool
}

// Outside returns a plan with one change that is not made on a host.
func (in Inputs) Outside(where string, c Change) Plan {
	return Plan{On: in, Outside: true, Stages: []Stage{{Hosts: []HostPlan{{Host: where, Servers: []string{}, Changes: []Change{c}}}}}}
}

// First returns the first stage, or an empty one.
func (p Plan) First() *Stage {
	if len(p.Stages) == 0 {
		return &Stage{}
	}
	return &p.Stages[0]
}

// Hosts returns those of the first stage.
func (p Plan) Hosts() []HostPlan { return p.First().Hosts }

// A HostPlan lists the changes on one machine, in their order, and the servers to start after them.
type HostPlan struct {
	Host    string
	Servers []string
	Changes []Change
	Starts  []Start

	// Files are those beside which an interrupted run may have left temporary files. They include all
	// files of the locked servers. Of files that ensembles share, only those that change are included.
	Files []string

	Notes []spec.Event // for the user, while the plan is made
	Older gather.Lacks // of the program to which a rollback leads
	Stops []string     // the running servers that its changes stop

	Resumes bool // the plan continues the work of an interrupted run there
}

// A Change is one action on a machine. It is idempotent.
type Change struct {
	Server, What, Diff string
	Step               spec.Step
	Risk               spec.Risk

	Found  string // what is wrong on the host; may be ""
	Edited bool   // zkctl has written the file, and it only has another content now

	Kind    Kind
	Target  string // the path or the name that Kind applies to
	Apply   action.Action
	Late    bool          // it is made in the turn of its server: see [Update]
	Last    bool          // a late change that is made after all turns instead, so that its failure keeps no server from its turn
	Alone   bool          // a late change that needs no restart: see [execute.Roller.renewInTurn]
	Prepare action.Action // the part of a late change that is made before the first turn; may be nil
}

// A Kind tells other steps and the rules what a change does to its target. They never read its text.
type Kind int

// The kinds that matter to others. All other changes have 0.
const (
	WritesFile Kind = iota + 1
	GivesMeta       // it sets only the mode or the owner
	CreatesDir
	CreatesUser
	CreatesGroup
	InstallsProgram
	ReplacesProgram
	CopiesProgram // a deleted one, from the process that still runs it
	EditsCrontab
	RestartsTimer // which also lets systemd read the units again
	ReloadsUnits
	TriesJobs   // it is made last
	RunsCommand // this and the next are late changes that the actions of a turn make
	Reboots
)

// Entry returns the fields that describe the change in changes.log. The names of the kinds never change.
func (c Change) Entry() gather.HistoryEntry {
	names := map[Kind]string{
		WritesFile: gather.WroteFile, GivesMeta: "set-mode-or-owner", CreatesDir: "create-directory", CreatesUser: "create-user", CreatesGroup: "create-group",
		InstallsProgram: gather.InstalledProgram, ReplacesProgram: gather.ReplacedProgram, CopiesProgram: "restore-program",
	}
	e := gather.HistoryEntry{Change: c.What, Kind: names[c.Kind]}
	if e.Kind != "" {
		e.Target = c.Target
	}
	return e
}

// Is sets the kind and the target of a change, and returns it.
func (c *Change) Is(kind Kind, target string) *Change {
	c.Kind, c.Target = kind, target
	return c
}

// FileChange returns the change that gives a file another content.
func FileChange(server string, step spec.Step, file string, before, after []byte, do action.Action) Change {
	diff, added, removed := UnifiedDiff(file, string(before), string(after))
	return Change{Server: server, Step: step, What: fmt.Sprintf("write %s (+%d -%d lines)", file, added, removed), Diff: diff, Kind: WritesFile, Target: file, Apply: do}
}

// A Start is a server to start or to restart.
type Start struct {
	Server, Why, Moves string
	Restart, Empty     bool

	Do       Launch
	NewLevel bool // it is a step of the switch of TLS between the servers
	Unlisted bool // only a reconfig adds it to the member list
}

// What describes the start in the same form as [Change].What.
func (s Start) What() string {
	moves := ""
	if s.Moves != "" {
		moves = ", moving its " + s.Moves
	}
	switch {
	case s.Restart:
		return fmt.Sprintf("restart server %s (%s)%s", s.Server, s.Why, moves)
	case s.Empty && s.Do.Server.IsApache():
		return fmt.Sprintf("start server %s (it is empty, and copies the data from the ensemble)", s.Server)
	case s.Empty && s.Unlisted:
		return fmt.Sprintf("start server %s (it is empty: it copies the data from the ensemble, and is no member until zkctl reconfig adds it)", s.Server)
	case s.Empty:
		return fmt.Sprintf("start server %s (it is empty: it copies the data from the ensemble before it votes)", s.Server)
	default:
		return "start server " + s.Server + moves
	}
}

// Stops reports whether the plan stops a server that runs.
func (p Plan) Stops() bool {
	return slices.ContainsFunc(p.Job.Asks, func(k safety.Kind) bool {
		return slices.Contains([]safety.Kind{safety.Stop, safety.Restart, safety.Move, safety.Uninstall, safety.Delete}, k)
	}) || len(p.Stages) > 1 || p.RestartsAny()
}

// RestartsAny reports whether the first stage of the plan restarts a running server.
func (p Plan) RestartsAny() bool {
	return slices.ContainsFunc(p.Starts(), func(st Start) bool { return st.Restart })
}

// Starts returns the starts and the restarts of the first stage.
func (p Plan) Starts() []Start { return p.First().Starts() }

// Has reports whether a step has a change on any host, in any stage.
func (p Plan) Has(step spec.Step) bool {
	return slices.ContainsFunc(p.Parts(), func(h HostPlan) bool {
		return slices.ContainsFunc(h.Changes, func(c Change) bool { return c.Step == step })
	})
}

// Empty reports whether there is nothing to do.
func (p Plan) Empty() bool { return p.Len() == 0 }

// Len returns the number of changes and starts.
func (p Plan) Len() int {
	n := len(p.Here)
	for _, h := range p.Parts() {
		n += len(h.Changes) + len(h.Starts)
	}
	return n
}

// Parts returns the parts of the machines that have something to do, stage by stage.
func (p Plan) Parts() []HostPlan {
	return lists.Filter(lists.Flat(p.Stages, func(s Stage) []HostPlan { return s.Hosts }), func(h HostPlan) bool { return len(h.Changes)+len(h.Starts) > 0 })
}

// Restarts reports whether the plan restarts a server.
func (p Plan) Restarts(server string) bool {
	return slices.ContainsFunc(p.Starts(), func(st Start) bool { return st.Restart && st.Server == server })
}

// Concerns reports whether the plan changes a server or the whole machine.
func (p HostPlan) Concerns(server string) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Server == server || c.Server == "" }) ||
		slices.ContainsFunc(p.Starts, func(st Start) bool { return st.Server == server })
}

// ChangedMeanwhile returns the error for a plan that is no longer complete.
func ChangedMeanwhile(host, what string) error {
	return &problem.Problem{Op: "apply", On: host, Err: fmt.Errorf("the host changed after the plan was made, and now needs %q too", what),
		Do: "run the command again to see the new plan"}
}
