package install

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/handover"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/retire"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// MigrationOptions configure [Session.PlanMigration].
type MigrationOptions struct {
	Back   bool     // go from zkctl's server to Apache ZooKeeper
	Accept []string // keys of settings in which clients may see a difference, and of risks that the checks name

	// Backup is called before the first change if a running server is replaced. It may be nil. BackupTo tells the user where it
	// writes.
	Backup   func(context.Context) error
	BackupTo string

	// Record notes the new engine of a server in the inventory's file, when the server has passed its checks.
	Record func(server string, engine inventory.Engine) error
}

// A Migration is a plan for [Session.Apply], with its reasons.
type Migration struct {
	Settings  []OldSetting `json:"settings"`
	Checks    []Finding    `json:"checks"`
	Plan      Plan         `json:"plan"`
	Leftovers []Leftover   `json:"leftovers,omitempty"` // only after the migration is finished
}

// An OldSetting is a setting of Apache ZooKeeper's servers, and what becomes of it.
type OldSetting struct {
	Key           string   `json:"key"`
	Value         string   `json:"value"`  // without secrets
	Source        string   `json:"source"` // where it is set
	Servers       []string `json:"servers"`
	Fate          string   `json:"fate"` // kept, meaningless, unsupported or changed
	ClientsNotice bool     `json:"clientsNotice"`
	Accepted      bool     `json:"accepted"`
	Note          string   `json:"note,omitempty"`
}

// A Leftover is what a host no longer needs of Apache ZooKeeper.
type Leftover struct {
	Server  string   `json:"server"`
	Package string   `json:"package,omitempty"`
	Paths   []string `json:"paths"`
	Keep    []string `json:"keep,omitempty"` // data of zkctl's server below a directory of the old one
}

// A migrator has what the plan of a migration knows beyond a session.
type migrator struct {
	MigrationOptions
	migrants
	outdated map[string]bool // servers whose engine in the user's file is not the new one
	mu       sync.Mutex      // for Record
}

// migrants are the servers of a migration.
type migrants struct {
	to      inventory.Engine
	servers map[string]*migrant // those on connected hosts
}

// A migrant is one server in a migration.
type migrant struct {
	state  migration.State
	action migration.Action
	record migration.Record // as it will be written
	copies []retire.File
	notes  []string
	doubts []oldinstall.Doubt

	settings []takeover.Setting // set by the plan
}

// PlanMigration plans to replace the chosen servers with those of the other engine, one at a time. It goes on from what the hosts
// have. [Options].Inventory must have the new engine for them, and [Options].Unedited what the user's file has.
//
// With an error, the result has the settings and the checks as far as they are known.
func (s *Session) PlanMigration(ctx context.Context, o MigrationOptions) (Migration, error) {
	mg := &migrator{MigrationOptions: o, migrants: migrants{to: inventory.EngineZkctl}}
	steps := mg.forwardSteps()
	if o.Back {
		mg.to, steps = inventory.EngineApache, mg.backSteps()
	}
	out := Migration{Settings: []OldSetting{}, Checks: []Finding{}}
	s.opts.Edit = nil // Record makes it, server by server
	if err := s.readMigrants(ctx, mg); err != nil {
		return out, err
	}
	if o.Back {
		if err := migration.CheckOpen(mg.states(s.hosts.servers)); err != nil {
			return out, err
		}
	}
	if err := s.decideMigration(ctx, mg); err != nil {
		return out, err
	}
	plan, err := s.plan(ctx, job{steps: steps, mode: mode{migrates: true}})
	plan.migration = &mg.migrants
	settings := mg.settings(s.hosts.servers)
	for _, st := range settings {
		out.Settings = append(out.Settings, OldSetting{Key: st.Key, Value: st.Value, Source: st.Source, Servers: st.Servers, Fate: string(st.Fate),
			ClientsNotice: st.ClientsNotice, Accepted: st.Accepted, Note: st.Note})
	}
	if err == nil {
		err = migration.CheckServing(mg.actions(), len(s.state.serving) > 0, mg.to)
	}
	if err == nil && !o.Back {
		out.Checks, err = s.checkMigrants(ctx, mg)
	}
	doubts, others := mg.doubts(s.hosts.servers)
	out.Checks = append(out.Checks, doubts...)
	if err = errors.Join(err, FailedChecks(out.Checks), migration.CheckAccepted(settings, others...)); err != nil {
		return out, err
	}
	if o.Backup != nil && plan.restartsAny() && len(s.state.serving) > 0 { // an interrupted run may have left too few servers for a backup
		plan.Here = append(plan.Here, Change{Step: "backup", What: "back up the data to " + o.BackupTo + ", and verify the backup", apply: doCall(o.Backup)})
	}
	plan.Notes = slices.Concat(plan.Notes, mg.effects(s.hosts.servers), mg.notes(s.hosts.servers))
	out.Plan = plan
	return out, nil
}

// readMigrants takes the locks, and reads the state of each server.
func (s *Session) readMigrants(ctx context.Context, mg *migrator) error {
	if err := s.locks.lockForRun(ctx); err != nil {
		return err
	}
	defer s.events.quietly(PhasePlan, "", "find out which server each host has")()
	defer s.hosts.prefetch(ctx)()
	if err := s.gate.admit(ctx, intent{}); err != nil {
		return err
	}
	return s.hosts.decide(ctx, s.state.readMigrations, func() { mg.read(s.inputs()) }) // again, because another run may have had the locks
}

// read finds the state of each server.
func (mg *migrator) read(in inputs) {
	written, err := cmp.Or(in.opts.Unedited, in.opts.Inventory).Resolve(nil)
	if in.fail(cmp.Or(err, in.state.migrations.err)) || !in.hosts.sure() {
		return
	}
	mg.servers, mg.outdated = make(map[string]*migrant), make(map[string]bool)
	for _, v := range written {
		mg.outdated[v.Name] = v.Engine != mg.to
	}
	in.hosts.eachReached(func(m *machine, v inventory.Server) {
		one := &migrant{record: in.state.migrations.records[v.Name]}
		m.during("read the state of", v.Name, func() { one.state = ask(m, "engines "+v.Name, engines{m: m, v: v, record: one.record}.state) })
		mg.servers[v.Name] = one
	})
}

// decide finds the action of each chosen server, and reads the old servers that are to be replaced.
func (mg *migrator) decide(in inputs) {
	in.hosts.eachReached(func(m *machine, v inventory.Server) {
		if one := mg.servers[v.Name]; in.hosts.chosen(v) {
			todo, err := migration.Decide(one.state, mg.to)
			if one.action = todo; !m.fail(err) && !mg.Back && todo.HandsOver() {
				one.inspect(m, v, in.state.migrations.records[v.Name])
			}
		}
	})
}

// states returns the states of the servers on connected hosts.
func (mg *migrator) states(servers []inventory.Server) (out []migration.State) {
	for _, v := range servers {
		if one := mg.servers[v.Name]; one != nil {
			out = append(out, one.state)
		}
	}
	return out
}

func (mg *migrator) actions() (out []migration.Action) {
	for _, one := range mg.servers {
		out = append(out, one.action)
	}
	return out
}

// decideMigration decides on the servers, and gives them the settings of their new records.
func (s *Session) decideMigration(ctx context.Context, mg *migrator) error {
	defer s.events.quietly(PhasePlan, "", "read the old installations")()
	err := s.hosts.decide(ctx, func() { mg.decide(s.inputs()) })
	records := maps.Clone(s.state.migrations.records)
	for name, one := range mg.servers {
		records[name] = one.record
	}
	s.state.applyMigrations(records)
	return err
}

// inspect makes the record of a server that is to become zkctl's, from the one on its host.
func (one *migrant) inspect(m *machine, v inventory.Server, has migration.Record) {
	r := has.In(migration.Prepared)
	if one.state.Runs {
		m.during("read the old server of", v.Name, func() { r.Old = r.Refresh(m.runningApache(v)) })
	}
	if !m.sure() {
		return
	}
	var err error
	if one.notes, err = migration.Check(v, r.Old); m.fail(err) {
		return
	}
	mounts := ask(m, "mounts "+v.Name, handover.Copy{Host: m.on(), Server: v}.Mounts)
	if one.copies, r.Paths = m.oldFiles(v, r.Old); m.sure() && !has.HasOld() { // otherwise the run that wrote the record has settled them
		one.doubts = migration.Doubts(v, r.Old, mounts)
	}
	r.Apache, r.Secrets = v.Apache, migration.Secrets(r.Old)
	if r.Logins = r.Old.PortableLogins(); r.Paths[r.Logins] == "" {
		r.Logins = ""
	}
	one.record = r
}

// oldFiles returns the result of [retire.Files].
func (m *machine) oldFiles(v inventory.Server, old oldinstall.Installation) ([]retire.File, map[string]string) {
	type result struct {
		copies []retire.File
		paths  map[string]string
	}
	r := ask(m, "old files "+v.Name, func(ctx context.Context) (r result, err error) {
		r.copies, r.paths, err = retire.Files(ctx, m.on(), old, v)
		return r, err
	})
	return r.copies, r.paths
}

// retirement returns what is left to do around the old server. name identifies find.
func (m *machine) retirement(name string, find retireFunc, old oldinstall.Installation, v inventory.Server) []retire.Change {
	return ask(m, name+" "+v.Name, func(ctx context.Context) ([]retire.Change, error) { return find(ctx, m.on(), old, v) })
}

// settings returns the settings of the old servers that are replaced.
func (mg *migrator) settings(servers []inventory.Server) (all []migration.Setting) {
	for _, v := range servers {
		if one := mg.servers[v.Name]; one != nil {
			all = migration.Merge(all, v.Name, one.settings, mg.Accept)
		}
	}
	return all
}

// doubts returns a check for each doubt, which fails unless it is accepted, and the accepted keys that are not those of doubts.
func (mg *migrator) doubts(servers []inventory.Server) (checks []Finding, others []string) {
	others = slices.Clone(mg.Accept)
	for _, v := range servers {
		for _, d := range cmp.Or(mg.servers[v.Name], &migrant{}).doubts {
			f := Finding{Host: v.Name, Check: "old installation", Outcome: Fail, Detail: d.What, Remedy: d.Do + "; or go on with --accept " + quote.Word(d.Key)}
			if slices.Contains(mg.Accept, d.Key) {
				f.Outcome, f.Detail, f.Remedy = Warn, d.What+" (accepted)", d.Do
			}
			checks, others = append(checks, f), slices.DeleteFunc(others, func(key string) bool { return key == d.Key })
		}
	}
	return checks, others
}

// effects returns what the run does around the old servers. Each line begins with the servers for which it holds.
func (mg *migrator) effects(servers []inventory.Server) (lines []string) {
	names := make(map[string][]string)
	for _, v := range servers {
		one := mg.servers[v.Name]
		if one == nil || !one.action.HandsOver() {
			continue
		}
		own := migration.Surroundings(one.record.Old)
		if mg.Back {
			own = migration.ReturnWarnings(v)
		}
		for _, line := range own {
			if names[line] = append(names[line], v.Name); len(names[line]) == 1 {
				lines = append(lines, line)
			}
		}
	}
	for i, line := range lines {
		lines[i] = strings.Join(names[line], ", ") + ": " + line
	}
	return lines
}

// notes returns what the operator should know about the old servers.
func (mg *migrator) notes(servers []inventory.Server) (notes []string) {
	jmx := false
	for _, v := range servers {
		if one := mg.servers[v.Name]; one != nil && one.settings != nil {
			notes = append(notes, one.notes...)
			jmx = jmx || takeover.UsesJMX(one.record.Old.Config(), one.record.Old.JVM)
		}
	}
	if jmx {
		notes = append(notes, "the old servers offer JMX, and zkctl's do not; "+takeover.JMXTable+" has the metric for each attribute")
	}
	return notes
}

// checkMigrants makes those checks of an installation that hold while the old server has the ports and the files.
func (s *Session) checkMigrants(ctx context.Context, mg *migrator) (found []Finding, err error) {
	defer s.events.quietly(PhasePreflight, "", "check the hosts")()
	defer s.hosts.prefetch(ctx)()
	err = s.hosts.decide(ctx, func() {
		found = []Finding{}
		for _, m := range s.hosts.machines {
			if mg.handsOver(m) {
				found = append(found, inspectMachine(s.inputs(), m, "platform", "rights", "service manager", "schedule", "configuration", "open files", "directories", "disk", "address")...)
			}
		}
	})
	if err != nil {
		return []Finding{}, err
	}
	return found, nil
}

// handsOver reports whether a server of the machine has yet to get its data.
func (mg *migrator) handsOver(m *machine) bool {
	return slices.ContainsFunc(m.servers, func(v inventory.Server) bool { return mg.servers[v.Name].action.HandsOver() })
}

// PlanMigrationEnd plans the end of a migration, after which there is no way back. The servers restart without the limits of the old
// version. [Options].Edit removes the old servers from the inventory.
func (s *Session) PlanMigrationEnd(ctx context.Context) (Migration, error) {
	out := Migration{Settings: []OldSetting{}, Checks: []Finding{}}
	mg := &migrator{migrants: migrants{to: inventory.EngineZkctl}}
	if len(s.hosts.only)+len(s.hosts.away) > 0 {
		return out, &problem.Problem{Op: "finish the migration", Err: errors.New("that needs all hosts"), Do: "run the command without --only, when all hosts can be reached"}
	}
	if err := s.readMigrants(ctx, mg); err != nil {
		return out, err
	}
	if err := migration.CheckFinish(mg.states(s.hosts.servers)); err != nil {
		return out, err
	}
	records := maps.Clone(s.state.migrations.records)
	for _, v := range s.hosts.servers {
		r := records[v.Name]
		if !r.Apache.IsSet() {
			continue
		}
		v.Apache = r.Apache // the inventory no longer has it
		paths, err := handover.Leftovers(ctx, s.hosts.connectedTo(v).on(), v)
		if err != nil {
			return out, err
		}
		records[v.Name], out.Leftovers = r.In(migration.Finished), append(out.Leftovers, Leftover{Server: v.Name, Package: r.Old.Package, Paths: paths, Keep: migration.Enclosed(v)})
	}
	if len(records) == 0 && s.opts.Edit == nil {
		return out, &problem.Problem{Op: "finish the migration", Err: errors.New("this ensemble was not migrated"), Do: "zkctl adopt and zkctl migrate begin a migration"}
	}
	s.state.applyMigrations(records)
	var err error
	out.Plan, err = s.plan(ctx, job{steps: append([]step{{migrationStep, eachServer((*planner).finishMigration)}}, installSteps()...), asks: []safety.Kind{safety.Members}})
	if !out.Plan.Empty() {
		out.Plan.Notes = append(out.Plan.Notes, "after this, zkctl migrate --back is no longer possible")
	}
	return out, err
}

// finishMigration plans to forget the way back. The record says so first, so that an interrupted run cannot be followed by a
// return.
func (p *planner) finishMigration(v inventory.Server) {
	r := p.state.migrations.records[v.Name]
	if !r.HasOld() {
		return
	}
	p.writeMigration(v, r.In(migration.Finished), "close the way back")
	p.retire(v, r, "finish", retire.Finish)
	r.Old = oldinstall.Installation{Package: r.Old.Package}
	p.writeMigration(v, r.In(migration.Finished), "forget the old server")
}
