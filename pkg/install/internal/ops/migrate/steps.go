package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/disable"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Job returns the operation that gives the chosen servers the engine To.
func (mg *Migrator) Job() ops.Job {
	j := ops.Job{Steps: mg.forwardSteps(), Complete: mg.complete, Engines: spec.AnyEngine}
	if mg.Back {
		j.Steps = mg.backSteps()
	}
	return j
}

// complete gives a plan its turns, and the backup if a running server is replaced.
func (mg *Migrator) complete(in plan.Inputs, p *plan.Plan) {
	var turns []plan.Turn
	for i, h := range p.Hosts() {
		for _, v := range in.Hosts.Machines[i].Servers {
			one := mg.Servers[v.Name]
			turns = append(turns, mg.Turns(v, one.Action, one.Record, h.Changes)...)
		}
	}
	mg.Fill(in, p.First(), turns)
	if mg.Backup != nil && p.RestartsAny() && len(in.State.Serving) > 0 { // an interrupted run may have left too few servers for a backup
		p.Here = append(p.Here, plan.Change{Step: "backup", What: "back up the data to " + mg.BackupTo + ", and verify the backup", Apply: mg.Backup})
	}
}

// forwardSteps returns the steps from Apache ZooKeeper to zkctl's server. None before "start" disturbs the old server.
func (mg *Migrator) forwardSteps() []ops.Step {
	machine := func(do func(*ops.Planner)) func(*ops.Planner) {
		return func(p *ops.Planner) {
			if mg.HandsOver(p.Machine) {
				do(p)
			}
		}
	}
	return []ops.Step{
		{Name: "settings", Plan: mg.before(mg.compare)},
		{Name: spec.BinaryStep, Plan: machine(setup.Binary)},
		{Name: spec.LabelStep, Plan: machine(setup.Label)},
		{Name: spec.AccountStep, Plan: mg.before(setup.Account)},
		{Name: spec.DirectoriesStep, Plan: mg.before(setup.Directories)},
		{Name: spec.MigrationStep, Plan: mg.before(func(p *ops.Planner, v inventory.Server) { // before every change that the way back must undo
			setup.WriteMigration(p, v, mg.Servers[v.Name].Record, "describe the old server")
		})},
		{Name: "files", Plan: mg.before(func(p *ops.Planner, v inventory.Server) { setup.WriteCopies(p, v, mg.Servers[v.Name].Copies...) })},
		{Name: spec.CertificateStep, Plan: mg.before(migrantCertificate)},
		{Name: spec.AuthStep, Plan: mg.before(secure.Logins)},
		{Name: spec.ConfigurationStep, Plan: mg.before(standby)},
		{Name: spec.IDStep, Plan: mg.before(setup.ID)},
		{Name: spec.OldServerStep, Plan: mg.before(mg.retire(disable.Guarded))},
		{Name: spec.OldServerStep, Plan: ops.EachServer(mg.retireAgain)},
		{Name: spec.ServiceStep, Plan: mg.before(service.Service)},
		{Name: spec.SystemdStep, Plan: machine(service.DaemonReload)},
		{Name: "check", Plan: mg.before(checkStandby)},
		{Name: "check", Plan: mg.before(mg.checkApache)},
		{Name: spec.StepStart, Plan: ops.EachServer(mg.turn)},
		{Name: "inventory", Plan: ops.EachServer(mg.editInventory)},
		{Name: spec.OldServerStep, Plan: mg.after(mg.retire(disable.Retired))},
		{Name: spec.PurgeStep, Plan: mg.after(service.Purge)},
		{Name: spec.BackupStep, Plan: mg.after(service.Backup)},
		{Name: spec.SystemdStep, Plan: mg.after(service.ReloadSchedules)},
		{Name: spec.TrialStep, Plan: mg.after(service.Trial)},
		{Name: "profile", Plan: mg.after(once(setup.Profile))},
		{Name: spec.MigrationStep, Plan: mg.after(func(p *ops.Planner, v inventory.Server) {
			setup.WriteMigration(p, v, mg.Servers[v.Name].Record.In(migrate.Migrated), "note the end of its turn")
		})},
		{Name: spec.PurgeStep, Plan: mg.withoutTurn(service.Purge)},
		{Name: spec.BackupStep, Plan: mg.withoutTurn(service.Backup)},
		{Name: spec.SystemdStep, Plan: mg.withoutTurn(service.ReloadSchedules)},
		{Name: spec.TrialStep, Plan: mg.withoutTurn(service.Trial)},
	}
}

// backSteps returns the steps from zkctl's server to Apache ZooKeeper.
func (mg *Migrator) backSteps() []ops.Step {
	return []ops.Step{
		{Name: spec.ConfigurationStep, Plan: mg.before(mg.returnFiles)},
		{Name: spec.OldServerStep, Plan: mg.before(mg.retire(disable.Guarded))},
		{Name: "profile", Plan: mg.before(once(setup.RemoveProfile))},
		{Name: "check", Plan: mg.before(mg.checkApache)},
		{Name: spec.StepStart, Plan: ops.EachServer(mg.turn)},
		{Name: "inventory", Plan: ops.EachServer(mg.editInventory)},
		{Name: spec.PurgeStep, Plan: mg.after(service.Purge)},
		{Name: spec.BackupStep, Plan: mg.after(service.Backup)},
		{Name: spec.ServiceStep, Plan: mg.after(removeOwnService)},
		{Name: spec.OldServerStep, Plan: mg.after(mg.retire(disable.Untouched))},
		{Name: spec.MigrationStep, Plan: mg.after(setup.RemoveMigration)},
		{Name: spec.TrialStep, Plan: mg.after(service.Trial)},
		{Name: spec.PurgeStep, Plan: mg.withoutTurn(service.Purge)},
		{Name: spec.BackupStep, Plan: mg.withoutTurn(service.Backup)},
		{Name: spec.SystemdStep, Plan: mg.withoutTurn(service.ReloadSchedules)},
		{Name: spec.TrialStep, Plan: mg.withoutTurn(service.Trial)},
	}
}

// before returns a step for the servers that have yet to get their data. Its changes are made before any server stops.
func (mg *Migrator) before(do ops.ServerStep) func(*ops.Planner) {
	return ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if v.Engine = mg.To; mg.Servers[v.Name].Action.HandsOver() {
			do(p, v)
		}
	})
}

// after returns a step whose changes are made at the end of a server's turn.
func (mg *Migrator) after(do ops.ServerStep) func(*ops.Planner) {
	return ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		first := len(p.Out.Changes)
		if v.Engine = mg.To; mg.Servers[v.Name].Action != migrate.Nothing {
			do(p, v)
		}
		for i := first; i < len(p.Out.Changes); i++ {
			p.Out.Changes[i].Server, p.Out.Changes[i].Late = v.Name, true
		}
	})
}

// withoutTurn returns a step for the chosen servers that have their new engine already. An interrupted run can leave the program on their
// hosts without a record, or a schedule without its trial. Its changes are made last, because a fault there, such as a full disk,
// must not keep the other servers from their turns.
func (mg *Migrator) withoutTurn(do ops.ServerStep) func(*ops.Planner) {
	return ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		one, first := mg.Servers[v.Name], len(p.Out.Changes)
		if v.Engine = mg.To; one.Action == migrate.Nothing && one.State.Engine == mg.To && p.Hosts.Chosen(v) && mg.needsSchedules(p.Machine, v) {
			do(p, v)
		}
		for i := first; i < len(p.Out.Changes); i++ {
			p.Out.Changes[i].Late, p.Out.Changes[i].Last = true, true
		}
	})
}

// needsSchedules reports whether the jobs of zkctl's server await their trial. On the way back, it reports whether a host has the
// program, and an installation of Apache ZooKeeper that can be read. A broken one must not keep the other servers from going back.
func (mg *Migrator) needsSchedules(m *gather.Machine, v inventory.Server) bool {
	if !mg.Back {
		return m.AnyExists(spec.UntriedFile(v))
	}
	return m.AnyExists(v.Paths.Binary) && m.Try(func() {
		_, err := gather.ForApachePurge(m.StoppedApache(v), v)
		m.Fail(err)
	}) == nil
}

// once makes a step of a machine into one that only the first of its servers has.
func once(do func(*ops.Planner)) ops.ServerStep {
	return func(p *ops.Planner, _ inventory.Server) {
		if !slices.ContainsFunc(p.Out.Changes, func(c plan.Change) bool { return c.Step == p.Step }) {
			do(p)
		}
	}
}

// compare compares the old server with the one that the inventory describes.
func (mg *Migrator) compare(p *ops.Planner, v inventory.Server) {
	one := mg.Servers[v.Name]
	old := one.Record.Old
	if p.State.Stages() > 1 {
		p.Fail(&problem.Problem{Op: "migrate", On: v.Name, Err: errors.New("the inventory also changes TLS or the logins, which takes several restarts"),
			Do: "migrate with the old settings, and then switch these on with zkctl tls enable or zkctl install"})
		return
	}
	named := v
	named.Config = one.Record.WithOldPaths(v.Config)
	text := p.ZooCfg(named, 0)
	one.Settings = compare.Settings(old.Config(), old.JVM, old.Version, text)
	dir := compare.Dir{Path: old.DataDir, Snapshots: true, MyID: strconv.Itoa(old.ID)}
	host := compare.Host{Configs: []compare.Config{old.Config()}, Dirs: map[string]compare.Dir{dir.Path: dir}}
	host.Names, host.Own = p.Machine.ResolveOld(p.Hosts.Servers, host)
	errs := []error{mg.checkHandover(p, v)} // a failed turn starts it again
	for _, d := range compare.Members(host, compare.Wanted{Server: v, Servers: p.Hosts.Servers, ZooCfg: text}, old.Config()) {
		if d.Refuse {
			errs = append(errs, &problem.Problem{Op: "migrate", On: v.Name, Err: errors.New(d.What), Do: d.Do})
		}
	}
	p.Fail(errors.Join(errs...))
}

// migrantCertificate plans a certificate if zkctl installs them. Otherwise the server keeps the stores of the old one.
func migrantCertificate(p *ops.Planner, v inventory.Server) {
	if v.TLS.ByZkctl() {
		secure.Certificate(p, v)
	}
}

// standby plans zoo.cfg under the name that it has until the server's turn.
func standby(p *ops.Planner, v inventory.Server) {
	p.File(v.Name, migrate.Standby(v), p.ZooCfg(v, 0), p.ConfigMeta(v))
}

// checkHandover returns why the data cannot be copied, and why Apache's server cannot be started.
func (mg *Migrator) checkHandover(p *ops.Planner, v inventory.Server) error {
	return errors.Join(
		p.Machine.Try(func() {
			p.Machine.Verify(fmt.Sprint("copy to ", mg.To, " ", v.Name), migrate.Copy{Host: p.Machine.On(), Server: v, Back: mg.Back, Ahead: mg.ahead}.Check)
		}),
		p.Machine.Try(func() { p.Machine.Verify("command "+v.Name, p.Machine.Apache(v).CheckCommand) }))
}

// checkStandby plans to let zkctl on the host check the files that its server will start with.
func checkStandby(p *ops.Planner, v inventory.Server) {
	p.Add(v.Name, "check that zkctl's server can start with these files", setup.CheckFiles(p, v, "correct the inventory, or the file that it names; no server was stopped"))
}

// checkApache plans a check that the old server can be started, and that no other unit stops with it. The changes before it may
// be needed for that.
func (mg *Migrator) checkApache(p *ops.Planner, v inventory.Server) {
	p.Add(v.Name, "check that zkctl can start and stop Apache ZooKeeper", action.Call(action.Engines{Machine: p.Machine, Server: v, Record: mg.Servers[v.Name].Record}.Apache().Check))
}

// retire returns the step that brings the old server into a state.
func (mg *Migrator) retire(to disable.State) ops.ServerStep {
	return func(p *ops.Planner, v inventory.Server) {
		old, before := mg.Servers[v.Name].Record.Old, len(p.Out.Changes)
		guarded := slices.ContainsFunc(p.Out.Changes, func(c plan.Change) bool { return c.Server == v.Name && c.Step == spec.OldServerStep })
		if setup.Retire(p, v, old, to); guarded && len(p.Out.Changes) == before { // the host does not have those changes yet
			p.Add(v.Name, "remove the conditions that chose between the two servers", setup.Retirement(v, old, to))
		}
	}
}

// retireAgain repairs the edits on a migrated host. A configuration management system may have undone them, and earlier releases
// did not block the old server.
func (mg *Migrator) retireAgain(p *ops.Planner, v inventory.Server) {
	if one := mg.Servers[v.Name]; one.Action == migrate.Nothing && one.Record.Phase == migrate.Migrated {
		setup.Retire(p, v, one.Record.Old, disable.Retired)
	}
}

// returnFiles plans the files of Apache ZooKeeper for today's members and settings, or refuses the way back.
func (mg *Migrator) returnFiles(p *ops.Planner, v inventory.Server) {
	r := mg.Servers[v.Name].Record
	text := p.Machine.Read(v.ConfigFile())
	if mg.ahead {
		text = p.ZooCfg(p.Hosts.Servers[p.Hosts.Index(v.Name)], 0)
	}
	files := gather.AskAbout(p.Machine, "return "+v.Name+spec.Digest(text), migrate.Config,
		migrate.Return{Host: p.Machine.On(), Old: r.Old, Server: v, Servers: p.Hosts.Servers, ZooCfg: text, Paths: r.Paths, Sums: r.Sums})
	p.Fail(mg.checkHandover(p, v))
	setup.WriteMigration(p, v, r.In(migrate.Returning), "note the start of the way back")
	for _, f := range files {
		p.File(v.Name, f.Path, f.Data, f.Meta)
	}
}

// removeOwnService plans the removal of what starts zkctl's server.
func removeOwnService(p *ops.Planner, v inventory.Server) {
	v.Engine, p.Reload = inventory.EngineZkctl, false
	if service.RemoveService(p, v); p.Machine.AnyExists(spec.RecordFile(v)) {
		p.Add(v.Name, "remove "+spec.RecordFile(v), action.Remove(spec.RecordFile(v)))
	}
	service.DaemonReload(p)
}

// turn plans the start of the new server, or the restart that replaces the old one.
func (mg *Migrator) turn(p *ops.Planner, v inventory.Server) {
	one := mg.Servers[v.Name]
	if one.Action >= migrate.Start {
		start := plan.Start{Server: v.Name, Restart: one.Action == migrate.Replace, Empty: p.State.Found[v.Name].Data == safety.None}
		if start.Restart {
			start.Why = fmt.Sprintf("%s takes the place of %s, with a copy of the data", migrate.Name(mg.To), migrate.Name(one.State.Engine))
		}
		start.Do = plan.Launch{Machine: p.Machine, Server: v, Systemd: p.Machine.Systemd(v), Update: &plan.Update{}}
		start.Do.Server.Engine = inventory.EngineZkctl
		if !mg.Back && one.Action.HandsOver() { // otherwise the host has the record for its files
			start.Do.Rec = setup.RecordAt(p, v, 0)
		}
		p.Out.Starts = append(p.Out.Starts, start)
	}
	if one.Action != migrate.Nothing { // the roll makes this change, because a failure puts the old server back
		what := "check that it serves, with the same tree as any other server"
		if mg.ChecksClients {
			what += ", and refuses no client"
		}
		if one.Action != migrate.Confirm {
			what = "after its start, " + what
		}
		p.Out.Changes = append(p.Out.Changes, plan.Change{Server: v.Name, Step: p.Step, What: what, Late: true})
	}
}

// editInventory plans the change of a server's engine in the inventory's file.
func (mg *Migrator) editInventory(p *ops.Planner, v inventory.Server) {
	if mg.outdated[v.Name] && mg.Record != nil {
		p.Add(v.Name, "write engine: "+string(mg.To)+" into the inventory", action.Here(func() error {
			mg.mu.Lock()
			defer mg.mu.Unlock()
			return mg.Record(v.Name, mg.To)
		})).Late = mg.Servers[v.Name].Action != migrate.Nothing
	}
}

// FinishMigration plans to forget the way back. The record says so first, so that an interrupted run cannot be followed by a
// return.
func FinishMigration(p *ops.Planner, v inventory.Server) {
	r := p.State.Migrations.Records[v.Name]
	if !r.HasOld() {
		return
	}
	setup.WriteMigration(p, v, r.In(migrate.Finished), "close the way back")
	setup.Retire(p, v, r.Old, disable.Retired)
	setup.WriteMigration(p, v, r.WithoutWayBack(), "forget the old server")
}
