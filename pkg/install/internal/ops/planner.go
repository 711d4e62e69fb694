// Package ops has what the operations in the packages below it share: a job is a list of steps, which add changes to a planner. None
// of them reaches a host.
package ops

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/turn"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Step is a named part of the work on a machine. It adds the necessary changes to the planner.
type Step struct {
	Name spec.Step
	Plan func(*Planner)
}

// Job is an operation: its steps, and the steps that package safety must check in addition to starts and restarts.
type Job struct {
	Steps   []Step
	Asks    []safety.Kind
	Engines spec.Engines
	Edited  *inventory.Inventory // see spec.Intent
	Certs   certs.Wish
	// Complete adds what belongs to no single machine, after all steps and before the rules. It may be nil.
	Complete func(plan.Inputs, *plan.Plan)
	spec.Mode
}

// Intent describes the job.
func (j Job) Intent() spec.Intent {
	return spec.Intent{Mode: j.Mode, Asks: j.Asks, Engines: j.Engines, Edited: j.Edited, Steps: lists.Map(j.Steps, func(st Step) spec.Step { return st.Name })}
}

// Planner collects the changes of one machine.
type Planner struct {
	plan.Inputs

	SkipsApache bool // EachServer leaves out Apache's servers

	Machine *gather.Machine
	Mode    spec.Mode
	Certs   *certs.Certifier // has read the authority if the job has the step for certificates
	Step    spec.Step
	Out     plan.HostPlan
	later   []plan.HostPlan           // the parts of the machine in the further stages
	Reload  bool                      // unit files change, so systemd needs a daemon-reload
	Units   map[string]string         // server -> unit file as it should be
	Moves   map[string]*datamove.Move // server -> move of its data
	Renames map[string]*plan.Rename   // server -> what its new name needs
	Jobs    map[string][]driver.Job   // server -> what its host starts by itself

	Rewritten map[string]bool                // server -> its zoo.cfg changes
	Programs  map[string]*action.Replacement // path -> the program that is installed there
}

// Plan plans a job on all machines. Those that fail have no changes, and make the pass fail. Each start gets a turn of its own,
// unless the job completes the plan with others.
func Plan(in plan.Inputs, j Job) plan.Plan {
	out := plan.Plan{Job: j.Intent()}
	certs := certs.NewCertifier(in)
	if certs.Wish = j.Certs; out.Job.Has(spec.CertificateStep) {
		in.Fail(certs.Prepare())
	}
	if !in.Hosts.Sure() {
		return out
	}
	// The first stage also exists without a machine, as when all chosen hosts are sick.
	out.Stages = []plan.Stage{{Hosts: lists.Map(in.Hosts.Machines, emptyPart)}}
	var errs []error
	for i, m := range in.Hosts.Machines {
		p := &Planner{Inputs: in, Machine: m, Mode: j.Mode, Certs: certs, Out: emptyPart(m), Units: make(map[string]string),
			Moves: make(map[string]*datamove.Move), Renames: make(map[string]*plan.Rename), Jobs: make(map[string][]driver.Job),
			Rewritten: make(map[string]bool), Programs: make(map[string]*action.Replacement)}
		for _, st := range j.Steps {
			p.Step = st.Name
			if err := m.Try(func() { st.Plan(p) }); err != nil {
				errs, p.Out, p.later = append(errs, err), emptyPart(m), nil
				p.Out.Notes = []spec.Event{{Phase: spec.PhasePlan, Host: m.Name, Kind: spec.Failed, What: "plan", Error: err.Error()}}
				break
			}
		}
		for n, part := range append([]plan.HostPlan{p.Out}, p.later...) {
			if n == len(out.Stages) {
				out.Stages = append(out.Stages, plan.Stage{Hosts: lists.Map(in.Hosts.Machines, emptyPart)})
			}
			out.Stages[n].Hosts[i], out.Stages[n].Turns = part, append(out.Stages[n].Turns, lists.Map(part.Starts, turn.Of)...)
		}
	}
	if !in.Fail(errors.Join(errs...)) && out.Job.Has(spec.CertificateStep) {
		out.Here, out.Notes = certs.ChangesHere(in.Opts.Edit), certs.Notes
	}
	if j.Complete != nil {
		j.Complete(in, &out)
	}
	return out
}

func emptyPart(m *gather.Machine) plan.HostPlan {
	return plan.HostPlan{Host: m.Name, Servers: spec.Names(m.Servers), Changes: []plan.Change{}}
}

// ServerStep is the part of a step for one server.
type ServerStep = func(*Planner, inventory.Server)

// EachServer returns a step that does the same for every server of the machine.
func EachServer(do ServerStep) func(*Planner) {
	return func(p *Planner) {
		gather.TryEach(p.Hosts, p.Machine.Servers, func(v inventory.Server) {
			if !p.SkipsApache || !v.IsApache() {
				do(p, v)
			}
		})
	}
}

// Add adds a change to the plan. The result is valid until the next one is added.
func (p *Planner) Add(server, what string, do action.Action) *plan.Change {
	p.Out.Changes = append(p.Out.Changes, plan.Change{Server: server, Step: p.Step, What: what, Apply: do})
	return p.Last()
}

// Last returns the change that was added last.
func (p *Planner) Last() *plan.Change { return &p.Out.Changes[len(p.Out.Changes)-1] }

// Find returns a change that is planned already, or nil.
func (p *Planner) Find(kind plan.Kind, target string) *plan.Change {
	if at := slices.IndexFunc(p.Out.Changes, func(c plan.Change) bool { return c.Kind == kind && c.Target == target }); at >= 0 {
		return &p.Out.Changes[at]
	}
	return nil
}

// AddStart adds a start to the plan. The result is valid until the next one is added.
func (p *Planner) AddStart(st plan.Start) *plan.Start {
	p.Out.Starts = append(p.Out.Starts, st)
	return &p.Out.Starts[len(p.Out.Starts)-1]
}

// Note tells the user something about a host.
func (p *Planner) Note(host, what string) {
	p.Out.Notes = append(p.Out.Notes, spec.Event{Phase: spec.PhasePlan, Host: host, Kind: spec.Note, What: what})
}

// Refuse makes the plan fail.
func (p *Planner) Refuse(op string, v inventory.Server, why, do string) {
	p.Fail(&problem.Problem{Op: op, On: v.Name, Err: errors.New(why), Do: do})
}

// BringsProgram reports whether a change puts a program where there is none.
func (p *Planner) BringsProgram(dst string) bool {
	return p.Find(plan.InstallsProgram, dst) != nil || p.Find(plan.CopiesProgram, dst) != nil
}

// File plans a file with this content, mode and owner. An empty owner or group stands for the login user's. It reports
// whether the content changes.
func (p *Planner) File(server, path string, data []byte, meta transport.FileMeta) (changes bool) {
	var before []byte
	info := p.Machine.Stat(path)
	if changes = info == nil || !info.Mode.IsRegular(); !changes {
		before = p.Machine.Read(path)
		changes = !bytes.Equal(before, data)
	}
	if changes || server != "" {
		p.Out.Files = append(p.Out.Files, path)
	}
	if changes {
		p.Out.Changes = append(p.Out.Changes, plan.FileChange(server, p.Step, path, before, data, action.Write(path, data, meta)))
		p.Last().Edited = hostfile.WrittenByZkctl(before)
		p.Last().Found = foundAt(path, info, p.Last().Edited)
	} else {
		p.Meta(server, path, meta)
	}
	return changes
}

// foundAt describes what a host has in the place of a file that is written.
func foundAt(path string, info *transport.FileInfo, ours bool) string {
	switch {
	case info == nil:
		return path + " is missing"
	case info.Target == "/dev/null":
		return path + " is masked: it is a link to /dev/null"
	case ours:
		return path + " differs from the file that zkctl writes for this inventory"
	}
	return path + " was replaced by a file that is not zkctl's"
}

// Meta plans the mode and owner of a file or directory, if it exists.
func (p *Planner) Meta(server, path string, meta transport.FileMeta) {
	info := p.Machine.Stat(path)
	if info == nil {
		return
	}
	var wrong []string
	if info.Mode.Perm() != meta.Mode.Perm() {
		wrong = append(wrong, fmt.Sprintf("mode %04o instead of %04o", meta.Mode.Perm(), info.Mode.Perm()))
	}
	if meta.Owner != "" && info.Owner != meta.Owner || meta.Group != "" && info.Group != meta.Group {
		wrong = append(wrong, fmt.Sprintf("owner %s:%s instead of %s:%s", meta.Owner, meta.Group, info.Owner, info.Group))
	}
	if len(wrong) > 0 {
		p.Add(server, fmt.Sprintf("give %s %s", path, strings.Join(wrong, " and ")), action.SetMeta(path, meta)).Is(plan.GivesMeta, path).Found =
			path + " needs " + strings.Join(wrong, " and ")
	}
}

// RemoveManaged plans the removal of a file if zkctl wrote it, and reports whether it does. The changes in after are a part of it.
func (p *Planner) RemoveManaged(server, path string, after ...action.Action) bool {
	p.Out.Files = append(p.Out.Files, path)
	ours := hostfile.WrittenByZkctl(p.Machine.Read(path))
	if ours {
		p.Add(server, "remove "+path, action.All(action.Remove(path), action.All(after...)))
	}
	return ours
}

// Stage returns the part of this machine in a later stage.
func (p *Planner) Stage(n int) *plan.HostPlan {
	for len(p.later) < n {
		p.later = append(p.later, emptyPart(p.Machine))
	}
	return &p.later[n-1]
}

// Render plans a file from a template, and reports whether its content changes.
func (p *Planner) Render(server, file string, template func() ([]byte, error)) bool {
	text, err := template()
	return !p.Fail(err) && p.File(server, file, text, transport.FileMeta{Mode: 0o644})
}

// Directory plans a directory with this mode and owner.
func (p *Planner) Directory(v inventory.Server, dir string, meta transport.FileMeta) {
	if info := p.Machine.Stat(dir); info == nil || p.Machine.LockDirs.Has(dir) {
		p.Add(v.Name, fmt.Sprintf("create directory %s (mode %04o%s)", dir, meta.Mode, ownedBy(meta)), action.MakeDir(dir, meta)).Is(plan.CreatesDir, dir).Found = dir + " is missing"
	} else if info.Target == "" { // a symbolic link was made by the administrator; do not change its target
		p.Meta(v.Name, dir, meta)
	}
}

func ownedBy(meta transport.FileMeta) string {
	if meta.Owner == "" {
		return ""
	}
	return ", " + meta.Owner + ":" + meta.Group
}

// ConfMeta returns mode and owner of the directory of zoo.cfg.
func (p *Planner) ConfMeta(v inventory.Server) transport.FileMeta {
	user, group := p.Machine.ConfOwner(v)
	return transport.FileMeta{Mode: 0o755, Owner: user, Group: group}
}

// ConfigMeta returns mode and owner of zoo.cfg. Other users cannot read it if it contains a secret, or says where one is.
func (p *Planner) ConfigMeta(v inventory.Server) transport.FileMeta {
	user, group := p.Machine.ConfOwner(v)
	if slices.ContainsFunc(v.Config, func(c inventory.Setting) bool {
		return secret.In(c.Key, c.Value) || strings.HasSuffix(c.Key, ".passwordPath")
	}) {
		_, group = p.Machine.Owner(v)
		return transport.FileMeta{Mode: 0o640, Owner: user, Group: group}
	}
	return transport.FileMeta{Mode: 0o644, Owner: user, Group: group}
}
