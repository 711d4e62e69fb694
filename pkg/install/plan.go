package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Plan lists the changes that bring the hosts to the state in the inventory.
type Plan struct {
	Here  []Change    `json:"here,omitempty"`  // changes on this machine, which are made first
	Hosts []HostPlan  `json:"hosts"`           // in inventory order, including those without changes
	Then  []PlanStage `json:"then,omitempty"`  // further changes; each stage begins when all servers serve
	Notes []string    `json:"notes,omitempty"` // the risks, and what the changes mean for clients

	// Outage says that the plan stops so many servers that the ensemble does not serve. It is empty otherwise.
	Outage string `json:"outage,omitempty"`

	// LockedOut lists the connected clients that could not log in after the plan. Unless [Options].AllowLockout is set,
	// [Session.Apply] stops before the stage that would lock out a client.
	LockedOut []LockedOut `json:"lockedOut,omitempty"`

	guard applier // may refuse the first stage right before it begins; nil for none

	source    job
	checked   bool      // it has passed the rules
	migration *migrants // nil unless the engines change
	job       intent    // the operation that the plan is for
	made      time.Time
}

// A PlanStage has changes that are only safe after those before them are in force on all machines.
type PlanStage struct {
	Hosts []HostPlan `json:"hosts"` // as in [Plan]

	guard applier // as in [Plan]
}

// A HostPlan lists the changes on one machine, in their order, and the servers to start after them.
type HostPlan struct {
	Host    string   `json:"host"`
	Servers []string `json:"servers"`
	Changes []Change `json:"changes"`
	Starts  []Start  `json:"starts,omitempty"`

	// files are those beside which an interrupted run may have left temporary files. They include all
	// files of the locked servers. Of files that ensembles share, only those that change are included.
	files []string

	notes []Event  // for the user, while the plan is made
	stops []string // the running servers that its changes stop

	then []HostPlan // the parts of this machine in Plan.Then
}

// A Change is one action on a machine. It is idempotent.
type Change struct {
	Server string `json:"server,omitempty"` // empty if the change concerns the whole machine
	Step   string `json:"step"`
	What   string `json:"what"`           // such as "write /etc/zkctl/zoo.cfg (+2 -1 lines)"
	Diff   string `json:"diff,omitempty"` // of a file, in the format of diff -u; values that may be secret are hidden

	Risk Risk `json:"risk,omitempty"`

	kind    changeKind
	target  string // the path or the name that kind applies to
	apply   applier
	late    bool    // it is made in the turn of its server: see [turn]
	alone   bool    // a late change that needs no restart: see [roller.renewInTurn]
	prepare applier // the part of a late change that is made before the first turn; may be nil
}

// A Start is a server to start or to restart.
type Start struct {
	Server  string `json:"server"`
	Restart bool   `json:"restart"`         // the server runs now
	Why     string `json:"why,omitempty"`   // the reason for a restart
	Empty   bool   `json:"empty,omitempty"` // it has no data and must copy the ensemble's before it can vote
	Moves   string `json:"moves,omitempty"` // the data that moves, with its former and its new directory

	do       controller
	unlisted bool // only a reconfig adds it to the member list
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
	case s.Empty && s.do.v.IsApache():
		return fmt.Sprintf("start server %s (it is empty, and copies the data from the ensemble)", s.Server)
	case s.Empty && s.unlisted:
		return fmt.Sprintf("start server %s (it is empty: it copies the data from the ensemble, and is no member until zkctl reconfig adds it)", s.Server)
	case s.Empty:
		return fmt.Sprintf("start server %s (it is empty: it copies the data from the ensemble before it votes)", s.Server)
	default:
		return "start server " + s.Server + moves
	}
}

// Empty reports whether there is nothing to do.
func (p Plan) Empty() bool { return p.Len() == 0 }

// Len returns the number of changes and starts.
func (p Plan) Len() int {
	n := len(p.Here)
	for _, hosts := range p.stages() {
		for _, h := range hosts {
			n += len(h.Changes) + len(h.Starts)
		}
	}
	return n
}

// stages returns the changes on the machines, stage by stage.
func (p Plan) stages() [][]HostPlan {
	out := [][]HostPlan{p.Hosts}
	for _, st := range p.Then {
		out = append(out, st.Hosts)
	}
	return out
}

// step is a named part of the work on a machine. It adds the necessary changes to the planner.
type step struct {
	name string
	plan func(*planner)
}

// job is an operation: its steps, and the steps that package safety must check in addition to starts and restarts.
type job struct {
	steps []step
	asks  []safety.Kind
	mode
}

// mode has what an operation permits or wants beyond the options of its session. It stays with the plan, and does not affect
// other plans of the session.
type mode struct {
	withApache   bool                 // it also works with servers of Apache ZooKeeper; other jobs refuse them
	mayInterrupt bool                 // restarts may interrupt the service
	atOnce       bool                 // the caller stops all servers that restart before it starts one
	newDisks     []string             // servers that are to start empty, wherever their data was
	repairs      bool                 // the servers keep their passwords, so those of the inventory are not needed
	setsAside    bool                 // servers that return after a recovery give up their data
	rotates      bool                 // the operation is a renewal of certificates
	renewAll     bool                 // create new certificates for all servers
	authority    authority.Step       // the step of the replacement of the certificate authority, or 0
	edited       *inventory.Inventory // replaces Options.Edited; may be nil
	migrates     bool                 // the operation changes the engines, so that the inventory may have outdated ones
}

// planner collects the changes of one machine.
type planner struct {
	inputs

	skipsApache bool // eachServer leaves out Apache's servers

	m       *machine
	mode    mode
	certs   *certifier // has read the authority if the job has the step for certificates
	step    string
	out     HostPlan
	reload  bool                      // unit files change, so systemd needs a daemon-reload
	units   map[string]string         // server -> unit file as it should be
	moves   map[string]*datamove.Move // server -> move of its data
	renames map[string]*rename        // server -> what its new name needs

	rewritten map[string]bool         // server -> its zoo.cfg changes
	programs  map[string]*replacement // path -> the program that is installed there
}

// Plan returns the changes that an installation would make. It changes nothing. If some machines cannot be read, it
// returns the plans of the others with the error.
//
// If the plan could lose acknowledged data, the error is an [UnsafeError].
func (s *Session) Plan(ctx context.Context) (Plan, error) {
	if err := s.hosts.decide(ctx, func() { checkBesideApache(s.inputs()) }); err != nil {
		return Plan{}, err
	}
	plan, err := s.plan(ctx, s.hosts.besideApache(installation(mode{setsAside: s.opts.Revert})))
	if slices.ContainsFunc(s.hosts.servers, inventory.Server.IsApache) {
		plan.Notes = append(plan.Notes, "hosts with engine: apache get only zkctl and its purge; zkctl migrate replaces their servers, and applies the other settings")
	}
	return plan, err
}

// PlanAction returns what the action would do on each machine. It changes nothing. It fails if a chosen server is not
// installed.
func (s *Session) PlanAction(ctx context.Context, a Action) (Plan, error) {
	return s.plan(ctx, actionJob(a))
}

// actionJob returns the operation for an action.
func actionJob(a Action) job {
	if a == StopServers {
		return job{mode: mode{withApache: true}, steps: []step{{"stop", eachServer((*planner).stopChosen)}}, asks: []safety.Kind{safety.Stop}}
	}
	return job{mode: mode{withApache: true, mayInterrupt: a == RestartAtOnce, atOnce: a == RestartAtOnce},
		steps: []step{{"start", eachServer(func(p *planner, v inventory.Server) { p.startInstalled(v, a != StartServers) })}}}
}

// handOverJob returns the operation with which the leader hands its role to another server.
func handOverJob(leader string, next inventory.Server) job {
	return job{steps: []step{{"leader", eachServer(func(p *planner, v inventory.Server) {
		if v.Name == leader && v.Name != next.Name {
			p.add(v.Name, fmt.Sprintf("hand over the lead to %s (server %d)", next.Name, next.ID),
				doServerCommand(p.m.installed(v), "hand over the lead from", "hand-over", "--to", strconv.Itoa(next.ID)))
		}
	})}}}
}

// certificateJob returns the operation that only changes certificates.
func certificateJob(how mode) job {
	how.rotates = true
	return job{steps: []step{{certificateStep, eachServer((*planner).certificate)}}, mode: how}
}

// installationWithout returns an installation that lacks some steps. It is not checked for a change of the members.
func installationWithout(how mode, names ...string) job {
	return job{steps: slices.DeleteFunc(installSteps(), func(st step) bool { return slices.Contains(names, st.name) }), mode: how}
}

// PlanUninstall returns the changes that remove an installation. With deleteData they include the data and logs of the
// servers. Files that zkctl did not write are kept. PlanUninstall itself changes nothing.
func (s *Session) PlanUninstall(ctx context.Context, deleteData bool) (Plan, error) {
	if err := s.hosts.checkRemovalBesideApache(deleteData); err != nil {
		return Plan{}, err
	}
	kind := safety.Uninstall
	if deleteData {
		kind = safety.Delete
	}
	return s.plan(ctx, s.hosts.besideApache(job{steps: uninstallSteps(deleteData), asks: []safety.Kind{kind}}))
}

// PlanRescue plans the rescue of the chosen servers whose files are gone. Each writes its data to disk from its memory and
// stops. Then they start again, with other stopped servers that have data. newDisk allows another file system than the one that
// had the data. A server that has also lost its program, its zoo.cfg or the directory of its log gets these back first.
func (s *Session) PlanRescue(ctx context.Context, newDisk bool) (Plan, error) {
	lost := false
	if err := s.hosts.decide(ctx, func() { lost = s.hosts.lostConfig() }); err != nil {
		return Plan{}, err
	}
	return s.plan(ctx, rescueJob(s.hosts, lost, newDisk))
}

// installation returns the job of [Session.Plan].
func installation(how mode) job {
	return job{steps: installSteps(), asks: []safety.Kind{safety.Members}, mode: how}
}

// plan gathers the facts, plans a job, and checks the plan.
func (s *Session) plan(ctx context.Context, j job) (Plan, error) {
	if err := s.locks.lockForRun(ctx); err != nil {
		return Plan{}, err
	}
	defer s.events.quietly(PhasePlan, "", "read the hosts and make the plan")()
	defer s.hosts.prefetch(ctx)()
	if err := s.readFacts(ctx, j.intent(), s.opts.Binary != nil); err != nil {
		return Plan{}, err
	}
	var givenUp []string
	if j.setsAside {
		givenUp = s.state.withoutGivenUp(s.state.servers)
	}
	s.state.newEnsemble(s.state.servers)
	if err := s.hosts.decide(ctx, func() { s.state.planStages(j.intent(), s.gate.id) }); err != nil {
		return Plan{}, err
	}
	var draft, checked Plan
	err := s.hosts.decide(ctx, func() { draft = makePlan(s.inputs(), j) })
	if ctx.Err() != nil {
		return Plan{}, cmp.Or(err, context.Cause(ctx))
	}
	for _, h := range draft.Hosts {
		for _, e := range h.notes {
			s.events.report(e)
		}
	}
	if checked = draft; err == nil {
		err = s.hosts.decide(ctx, func() { checked = checkPlan(s.inputs(), draft) })
	}
	if checked.Notes = append(givenUp, checked.Notes...); err == nil {
		err = s.ledger.planRecords(ctx, &checked)
	}
	checked.source, checked.made = j, s.events.now()
	return checked, err
}

// readFacts passes the gate, and reads the state of all servers. With all, it adds what only a new zoo.cfg needs.
func (s *Session) readFacts(ctx context.Context, j intent, all bool) error {
	if err := cmp.Or(s.gate.admit(ctx, j), s.hosts.admitEngines(ctx, j)); err != nil {
		return err
	}
	readers := []func(){s.state.readHosts}
	if all {
		readers = append(readers, s.state.readMembership, s.hosts.readTraits)
	}
	err := s.hosts.decide(ctx, readers...)
	if err == nil {
		s.prober.survey(ctx, &s.gate.identity, s.opts.StartEmpty)
	}
	return err
}

func (s *Session) inputs() inputs {
	return inputs{opts: &s.opts, events: s.events, hosts: s.hosts, gate: s.gate, state: s.state, prober: s.prober}
}

// checkForming refuses an election after which the ensemble might not form again.
func (s *Session) checkForming(ctx context.Context, how mode) error {
	return s.hosts.decide(ctx, func() { checkForming(s.inputs(), Plan{job: intent{mode: how}}, false) })
}

// add adds a change to the plan. The result is valid until the next one is added.
func (p *planner) add(server, what string, do applier) *Change {
	p.out.Changes = append(p.out.Changes, Change{Server: server, Step: p.step, What: what, apply: do})
	return p.last()
}

// last returns the change that was added last.
func (p *planner) last() *Change { return &p.out.Changes[len(p.out.Changes)-1] }

// find returns a change that is planned already, or nil.
func (p *planner) find(kind changeKind, target string) *Change {
	if at := slices.IndexFunc(p.out.Changes, func(c Change) bool { return c.kind == kind && c.target == target }); at >= 0 {
		return &p.out.Changes[at]
	}
	return nil
}

// addStart adds a start to the plan. The result is valid until the next one is added.
func (p *planner) addStart(st Start) *Start {
	p.out.Starts = append(p.out.Starts, st)
	return &p.out.Starts[len(p.out.Starts)-1]
}

// note tells the user something about a host.
func (p *planner) note(host, what string) {
	p.out.notes = append(p.out.notes, Event{Phase: PhasePlan, Host: host, Kind: Note, What: what})
}

// refuse makes the plan fail.
func (p *planner) refuse(op string, v inventory.Server, why, do string) {
	p.fail(&problem.Problem{Op: op, On: v.Name, Err: errors.New(why), Do: do})
}

// eachServer returns a step that does the same for every server of the machine.
func eachServer(do serverStep) func(*planner) {
	return func(p *planner) {
		var errs []error
		for _, v := range p.m.servers {
			if !p.skipsApache || !v.IsApache() {
				errs = append(errs, p.m.try(func() { do(p, v) }))
			}
		}
		p.fail(errors.Join(errs...))
	}
}

// programPaths returns the paths of the programs of the machine's servers, each once.
func (m *machine) programPaths() (paths []string) {
	for _, v := range m.servers {
		if !slices.Contains(paths, v.Paths.Binary) {
			paths = append(paths, v.Paths.Binary)
		}
	}
	return paths
}

// file plans a file with this content, mode and owner. An empty owner or group stands for the login user's. It reports
// whether the content changes.
func (p *planner) file(server, path string, data []byte, meta transport.FileMeta) (changes bool) {
	var before []byte
	info := p.m.stat(path)
	if changes = info == nil || !info.Mode.IsRegular(); !changes {
		before = p.m.read(path)
		changes = !bytes.Equal(before, data)
	}
	if changes || server != "" {
		p.out.files = append(p.out.files, path)
	}
	if changes {
		p.out.Changes = append(p.out.Changes, fileChange(server, p.step, path, before, data, doWrite(path, data, meta)))
	} else {
		p.meta(server, path, meta)
	}
	return changes
}

// meta plans the mode and owner of a file or directory, if it exists.
func (p *planner) meta(server, path string, meta transport.FileMeta) {
	info := p.m.stat(path)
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
		p.add(server, fmt.Sprintf("give %s %s", path, strings.Join(wrong, " and ")), doSetMeta(path, meta)).is(givesMeta, path)
	}
}

// removeManaged plans the removal of a file if zkctl wrote it, and reports whether it does. The changes in after are a part of it.
func (p *planner) removeManaged(server, path string, after ...applier) bool {
	p.out.files = append(p.out.files, path)
	ours := hostfile.WrittenByZkctl(p.m.read(path))
	if ours {
		p.add(server, "remove "+path, doAll(doRemove(path), doAll(after...)))
	}
	return ours
}

// restarts reports whether the plan restarts a server.
func (p Plan) restarts(server string) bool {
	return slices.ContainsFunc(p.Hosts, func(h HostPlan) bool {
		return slices.ContainsFunc(h.Starts, func(st Start) bool { return st.Restart && st.Server == server })
	})
}

// look reads the state of all servers. edited is the inventory that the operation leads to, or nil.
func (s *Session) look(ctx context.Context, edited *inventory.Inventory) ([]safety.Server, error) {
	if err := s.locks.lockForRun(ctx); err != nil {
		return nil, err
	}
	defer s.hosts.prefetch(ctx)()
	err := s.readFacts(ctx, intent{mode: mode{edited: edited}}, true)
	return s.state.servers, err
}

// survey completes the state with what package safety needs to know of each server. A server on a host without a connection is only asked
// over the network.
func (pr *prober) survey(ctx context.Context, identity *gate.Identity, startEmpty bool) {
	servers, statuses := pr.statuses(ctx)
	es := pr.state
	es.servers, es.serving = nil, make(map[string]bool)
	for i, v := range servers {
		f := safety.Server{Name: v.Name, ID: v.ID, Role: v.Role}
		if h, ok := es.found[v.Name]; ok {
			f.Reached, f.Data, f.Founding, f.Runs, f.Zxid = true, h.Data, h.mayFound, h.runs, h.Zxid
			f.Started = (es.records[v.Name].Started != nil || identity.Started(v.Name)) && !startEmpty
			f.Members, f.Alone, f.History = h.conf.voters(v.ID), h.standaloneData || h.standalone, h.history
			f.Restored, f.VotesEmpty = h.restored, h.apache
			if h.standalone {
				f.Members = []int{v.ID}
			}
		}
		if st := statuses[i]; st.State == fourletter.Serving {
			es.serving[v.Name] = true
			f.Serves, f.Mode, f.Zxid = true, st.Role, max(f.Zxid, int64(st.Zxid))
		}
		if m := pr.inMemoryOf(ctx, v, statuses[i]); m != nil {
			f.InMemory, f.Zxid = true, m.zxid
		}
		es.servers = append(es.servers, f)
	}
}

// inputs has what operations, rules and executions work with.
type inputs struct {
	opts   *Options
	events *eventSender
	hosts  *fleet
	gate   *admission
	state  *ensembleState
	prober *prober
}

// fail is short for [store.fail].
func (in inputs) fail(err error) bool { return in.hosts.fail(err) }

// zooCfg returns the zoo.cfg of a server in a stage of the plan, before the server changes it.
func (in inputs) zooCfg(v inventory.Server, stage int) []byte {
	text, err := in.state.zooCfgAt(v, stage)
	in.fail(err)
	return text
}

// An intent is what the gate, the rules and the execution know of an operation.
type intent struct {
	mode
	steps []string      // their names
	asks  []safety.Kind // what package safety must check in addition to starts and restarts
}

// has reports whether the operation has a step.
func (j intent) has(step string) bool { return slices.Contains(j.steps, step) }

// intent describes the job.
func (j job) intent() intent {
	out := intent{mode: j.mode, asks: j.asks}
	for _, st := range j.steps {
		out.steps = append(out.steps, st.name)
	}
	return out
}

// A changeKind tells other steps and the rules what a change does to its target. They never read its text.
type changeKind int

// The kinds that matter to others. All other changes have 0.
const (
	writesFile changeKind = iota + 1
	givesMeta             // it sets only the mode or the owner
	createsDir
	createsUser
	createsGroup
	installsProgram
	replacesProgram
	editsCrontab
	restartsTimer // which also lets systemd read the units again
)

// is sets the kind and the target of a change, and returns it.
func (c *Change) is(kind changeKind, target string) *Change {
	c.kind, c.target = kind, target
	return c
}

// fileChange returns the change that gives a file another content.
func fileChange(server, step, file string, before, after []byte, do applier) Change {
	diff, added, removed := unifiedDiff(file, string(before), string(after))
	return Change{Server: server, Step: step, What: fmt.Sprintf("write %s (+%d -%d lines)", file, added, removed), Diff: diff, kind: writesFile, target: file, apply: do}
}

// makePlan plans a job on all machines. Those that fail have no changes, and make the pass fail.
func makePlan(in inputs, j job) Plan {
	out := Plan{job: j.intent()}
	certs := newCertifier(in)
	if out.job.has(certificateStep) {
		certs.prepare(j.mode)
	}
	if !in.hosts.sure() {
		return out
	}
	var errs []error
	for _, m := range in.hosts.machines {
		p := &planner{inputs: in, m: m, mode: j.mode, certs: certs, out: HostPlan{Host: m.name, Changes: []Change{}}, units: make(map[string]string),
			moves: make(map[string]*datamove.Move), renames: make(map[string]*rename), rewritten: make(map[string]bool), programs: make(map[string]*replacement)}
		for _, v := range m.servers {
			p.out.Servers = append(p.out.Servers, v.Name)
		}
		empty := p.out
		for _, st := range j.steps {
			p.step = st.name
			if err := m.try(func() { st.plan(p) }); err != nil {
				errs, p.out = append(errs, err), empty
				p.out.notes = []Event{{Phase: PhasePlan, Host: m.name, Kind: Failed, What: "plan", Error: err.Error()}}
				break
			}
		}
		out.Hosts = append(out.Hosts, p.out)
	}
	if out.Then = later(out.Hosts); !in.fail(errors.Join(errs...)) && out.job.has(certificateStep) {
		out.Here, out.Notes = certs.changesHere(in.opts.Edit, j.renewAll), certs.notes
	}
	return out
}
