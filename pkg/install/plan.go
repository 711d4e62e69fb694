package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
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

	guard func(context.Context) error // may refuse the first stage right before it begins; nil for none

	job  job // the operation that the plan is for
	made time.Time

	programs bool // only programs are replaced: see rollPrograms
}

// A PlanStage has changes that are only safe after those before them are in force on all machines.
type PlanStage struct {
	Hosts []HostPlan `json:"hosts"` // as in [Plan]

	guard func(context.Context) error // as in [Plan]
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

	stops []string // the running servers that its changes stop

	then []HostPlan // the parts of this machine in Plan.Then
}

// A Change is one action on a machine. It is idempotent.
type Change struct {
	Server string `json:"server,omitempty"` // empty if the change concerns the whole machine
	Step   string `json:"step"`
	What   string `json:"what"`           // such as "write /etc/zkctl/zoo.cfg (+2 -1 lines)"
	Diff   string `json:"diff,omitempty"` // of a file, in the format of diff -u; values that may be secret are hidden

	apply   func(context.Context) error
	late    bool                        // it is made in the turn of its server: see [turn]
	alone   bool                        // a late change that needs no restart: see [roller.renewInTurn]
	prepare func(context.Context) error // the part of a late change that is made before the first turn; may be nil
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

// step is a named part of the work on a machine. It only reads, and adds the necessary changes to the planner.
type step struct {
	name string
	plan func(*planner, context.Context) error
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
	migration    *migrator            // nil unless the operation changes the engines, so that the inventory may have outdated ones
}

// planner collects the changes of one machine.
type planner struct {
	opts   *Options
	events *eventSender
	hosts  *fleet
	gate   *admission
	state  *ensembleState
	prober *prober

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
	replaced  []string                // paths at which another program is installed
	memories  map[string]*inMemory    // server -> what it said: see planner.inMemory
}

// Plan returns the changes that an installation would make. It changes nothing. If some machines cannot be read, it
// returns the plans of the others with the error.
//
// If the plan could lose acknowledged data, the error is an [UnsafeError].
func (s *Session) Plan(ctx context.Context) (Plan, error) {
	if err := s.checkBesideApache(ctx); err != nil {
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
	if a == StopServers {
		return s.plan(ctx, job{mode: mode{withApache: true}, steps: []step{{"stop", eachServer((*planner).stopChosen)}}, asks: []safety.Kind{safety.Stop}})
	}
	return s.plan(ctx, job{mode: mode{withApache: true, mayInterrupt: a == RestartAtOnce, atOnce: a == RestartAtOnce}, steps: []step{{"start", eachServer(func(p *planner, ctx context.Context, v inventory.Server) error {
		return p.startInstalled(ctx, v, a != StartServers)
	})}}})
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
	plan, err := s.plan(ctx, s.hosts.besideApache(job{steps: uninstallSteps(deleteData), asks: []safety.Kind{kind}}))
	if err != nil || !deleteData {
		return plan, err
	}
	return plan, s.gate.checkDeletable(plan)
}

// PlanRescue plans the rescue of the chosen servers whose files are gone. Each writes its data to disk from its memory and
// stops. Then they start again, with other stopped servers that have data. newDisk allows another file system than the one that
// had the data. A server that has also lost its program, its zoo.cfg or the directory of its log gets these back first.
func (s *Session) PlanRescue(ctx context.Context, newDisk bool) (Plan, error) {
	steps := []step{{"binary", eachInMemory((*planner).lostProgram)}, {"directories", eachInMemory((*planner).lostDirectories)}}
	lost, err := s.hosts.lostConfig(ctx)
	if err != nil {
		return Plan{}, err
	}
	if lost && s.hosts.managedTLS() { // no other rescue may depend on the authority
		steps = append(steps, step{certificateStep, eachInMemory((*planner).lostCertificate)})
	}
	if lost && s.hosts.servers[0].Auth.IsSet() { // nor on the secrets
		steps = append(steps, step{authStep, eachInMemory((*planner).lostLogins)})
	}
	return s.plan(ctx, job{steps: append(steps, step{"rescue", eachServer(func(p *planner, ctx context.Context, v inventory.Server) error {
		return p.rescue(ctx, v, newDisk)
	})})})
}

// installation returns the job of [Session.Plan].
func installation(how mode) job {
	return job{steps: installSteps(), asks: []safety.Kind{safety.Members}, mode: how}
}

func (s *Session) plan(ctx context.Context, j job) (Plan, error) {
	if err := s.locks.lockForRun(ctx); err != nil {
		return Plan{}, err
	}
	defer s.events.quietly(PhasePlan, "", "read the hosts and make the plan")()
	defer s.hosts.prefetch(ctx)()
	if err := cmp.Or(s.gate.admit(ctx, j), s.hosts.admitEngines(ctx, j)); err != nil {
		return Plan{}, err
	}
	results := make([]HostPlan, len(s.hosts.machines))
	index := make(map[*machine]int)
	for i, m := range s.hosts.machines {
		index[m] = i
	}
	if s.opts.Binary != nil { // not for a removal
		if err := cmp.Or(s.state.readMembership(ctx), s.hosts.readTraits(ctx)); err != nil {
			return Plan{}, err
		}
	}
	if err := s.state.readHosts(ctx); err != nil {
		return Plan{}, err
	}
	if slices.Contains(j.asks, safety.Members) {
		if err := s.checkIDs(); err != nil {
			return Plan{}, err
		}
	}
	facts := s.facts(ctx)
	var givenUp []string
	if j.setsAside {
		givenUp = s.state.withoutGivenUp(facts)
	}
	s.state.newEnsemble(facts)
	if err := cmp.Or(s.state.planStages(ctx, j), s.checkPasswords(ctx)); err != nil {
		return Plan{}, err
	}
	certs := s.certifier()
	certifies := slices.ContainsFunc(j.steps, func(st step) bool { return st.name == certificateStep })
	if certifies {
		if err := certs.prepare(ctx, j.mode); err != nil {
			return Plan{}, err
		}
	}
	err := s.hosts.each(ctx, s.hosts.machines, func(ctx context.Context, m *machine) error {
		plan, err := s.planMachine(ctx, m, j, certs)
		if err != nil {
			s.events.reportFailure(PhasePlan, m.name, "plan", err)
		}
		results[index[m]] = plan
		return err
	})
	plan := Plan{Hosts: results, Then: later(results), job: j, made: s.events.now()}
	if err == nil && certifies {
		plan.Here, err = certs.changesHere(s.opts.Edit, j.renewAll)
	}
	if err == nil {
		plan.Notes = append(hostchange.Risks(facts, plan.restarts, slices.ContainsFunc(s.hosts.servers, reconfigures)), s.gate.sharingNotes(plan)...)
		plan.Notes = slices.Concat(givenUp, plan.Notes, certs.notes, s.state.auth.notes())
		plan.Outage = s.state.outageOf(facts, plan)
		err = cmp.Or(s.gate.checkMounts(plan), s.state.checkSafety(facts, plan, s.opts.StartEmpty), s.state.checkQuorum(facts, plan))
	}
	if err == nil {
		err = s.ledger.planRecords(ctx, &plan)
	}
	if err == nil && plan.restartsAny() && j.migration == nil { // a migration checks the files that it prepares
		err = s.forming.checkForming(ctx, plan, false)
	}
	if err == nil {
		s.guardClients(ctx, &plan)
		s.guardZnodes(ctx, &plan)
	}
	return plan, err
}

func (s *Session) planMachine(ctx context.Context, m *machine, j job, certs *certifier) (HostPlan, error) {
	p := &planner{opts: &s.opts, events: s.events, hosts: s.hosts, gate: s.gate, state: s.state, prober: s.prober,
		m: m, mode: j.mode, certs: certs, units: make(map[string]string), moves: make(map[string]*datamove.Move), rewritten: make(map[string]bool)}
	p.programs = make(map[string]*replacement)
	p.out = HostPlan{Host: m.name, Changes: []Change{}}
	for _, v := range m.servers {
		p.out.Servers = append(p.out.Servers, v.Name)
	}
	for _, st := range j.steps {
		p.step = st.name
		if err := st.plan(p, ctx); err != nil {
			return p.out, err
		}
	}
	return p.out, nil
}

// add adds a change to the plan.
func (p *planner) add(server, what string, apply func(context.Context) error) {
	p.out.Changes = append(p.out.Changes, Change{Server: server, Step: p.step, What: what, apply: apply})
}

// eachServer returns a step that does the same for every server of the machine.
func eachServer(do func(*planner, context.Context, inventory.Server) error) func(*planner, context.Context) error {
	return func(p *planner, ctx context.Context) error {
		var errs []error
		for _, v := range p.m.servers {
			if !p.skipsApache || !v.IsApache() {
				errs = append(errs, do(p, ctx, v))
			}
		}
		return errors.Join(errs...)
	}
}

// file plans a file with this content, mode and owner. An empty owner or group stands for the login user's. It reports
// whether the content changes.
func (p *planner) file(ctx context.Context, server, path string, data []byte, meta transport.FileMeta) (changes bool, err error) {
	defer func() {
		if changes || server != "" {
			p.out.files = append(p.out.files, path)
		}
	}()
	info, err := p.stat(ctx, path)
	if err != nil {
		return false, err
	}
	var before []byte
	if info != nil && info.Mode.IsRegular() {
		if before, err = p.m.host.ReadFile(ctx, path); err != nil {
			return false, err
		}
	}
	write := func(ctx context.Context) error { return p.m.host.WriteFile(ctx, path, data, meta) }
	if info == nil || !info.Mode.IsRegular() || !bytes.Equal(before, data) {
		diff, added, removed := unifiedDiff(path, string(before), string(data))
		p.add(server, fmt.Sprintf("write %s (+%d -%d lines)", path, added, removed), write)
		p.out.Changes[len(p.out.Changes)-1].Diff = diff
		return true, nil
	}
	p.meta(server, path, *info, meta)
	return false, nil
}

// meta plans the mode and owner of an existing file or directory.
func (p *planner) meta(server, path string, info transport.FileInfo, meta transport.FileMeta) {
	var wrong []string
	if info.Mode.Perm() != meta.Mode.Perm() {
		wrong = append(wrong, fmt.Sprintf("mode %04o instead of %04o", meta.Mode.Perm(), info.Mode.Perm()))
	}
	if meta.Owner != "" && info.Owner != meta.Owner || meta.Group != "" && info.Group != meta.Group {
		wrong = append(wrong, fmt.Sprintf("owner %s:%s instead of %s:%s", meta.Owner, meta.Group, info.Owner, info.Group))
	}
	if len(wrong) > 0 {
		p.add(server, fmt.Sprintf("give %s %s", path, strings.Join(wrong, " and ")), func(ctx context.Context) error {
			return p.m.host.SetMeta(ctx, path, meta)
		})
	}
}

// stat returns information about a file, or nil if it does not exist.
func (p *planner) stat(ctx context.Context, path string) (*transport.FileInfo, error) {
	return hostfile.Stat(ctx, p.m.host, path)
}

// removeManaged plans the removal of a file if zkctl wrote it, and reports whether it does. It calls after when the
// file is removed.
func (p *planner) removeManaged(ctx context.Context, server, path string, after func(context.Context) error) (bool, error) {
	p.out.files = append(p.out.files, path)
	text, err := hostfile.Read(ctx, p.m.host, path)
	if err != nil || text == nil || !hostfile.WrittenByZkctl(text) {
		return false, err
	}
	p.add(server, "remove "+path, func(ctx context.Context) error {
		if err := hostfile.Remove(ctx, p.m.host, path); err != nil {
			return err
		}
		if after != nil {
			return after(ctx)
		}
		return nil
	})
	return true, nil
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
	if err := cmp.Or(s.gate.admit(ctx, job{mode: mode{edited: edited}}), s.hosts.admitEngines(ctx, job{})); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.state.readMembership(ctx), s.state.readHosts(ctx)); err != nil {
		return nil, err
	}
	return s.facts(ctx), nil
}

// facts returns what package safety needs to know of each server. A server on a host without a connection is only asked
// over the network.
func (s *Session) facts(ctx context.Context) []safety.Server {
	_, statuses := s.prober.statuses(ctx)
	out := make([]safety.Server, len(s.hosts.servers))
	s.state.serving = make(map[string]bool)
	for i, v := range s.hosts.servers {
		f := safety.Server{Name: v.Name, ID: v.ID, Role: v.Role}
		if h, ok := s.state.found[v.Name]; ok {
			f.Reached, f.Data, f.Founding, f.Runs, f.Zxid = true, h.Data, h.mayFound, h.runs, h.Zxid
			f.Started = (s.state.records[v.Name].Started != nil || s.gate.identity.Started(v.Name)) && !s.opts.StartEmpty
			f.Members, f.Alone, f.History = h.conf.voters(v.ID), h.standaloneData || h.standalone, h.history
			f.Restored, f.VotesEmpty = h.restored, h.apache
			if h.standalone {
				f.Members = []int{v.ID}
			}
		}
		if st := statuses[i]; st.State == fourletter.Serving {
			s.state.serving[v.Name] = true
			f.Serves, f.Mode, f.Zxid = true, st.Role, max(f.Zxid, int64(st.Zxid))
		}
		s.prober.addInMemory(ctx, &f, v, statuses[i])
		out[i] = f
	}
	return out
}

// checkIDs fails if a chosen server has another id than the other servers list for its address.
func (s *Session) checkIDs() error {
	return serverid.Check(s.opts.Inventory, s.hosts.servers, s.state.claims, s.hosts.chosen)
}
