package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/handover"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/retire"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// serverStep is the part of a step for one server.
type serverStep = func(*planner, inventory.Server)

// forwardSteps returns the steps from Apache ZooKeeper to zkctl's server. None before "start" disturbs the old server.
func (mg *migrator) forwardSteps() []step {
	machine := func(do func(*planner)) func(*planner) {
		return func(p *planner) {
			if mg.handsOver(p.m) {
				do(p)
			}
		}
	}
	return []step{
		{"settings", mg.before(mg.compare)},
		{"binary", machine((*planner).binary)},
		{"SELinux label", machine((*planner).label)},
		{"account", mg.before((*planner).account)},
		{"directories", mg.before((*planner).directories)},
		{migrationStep, mg.before(mg.begin)},
		{"files", mg.before(mg.copyFiles)},
		{certificateStep, mg.before((*planner).migrantCertificate)},
		{authStep, mg.before((*planner).logins)},
		{configurationStep, mg.before((*planner).standby)},
		{"id", mg.before((*planner).id)},
		{"old server", mg.before(mg.retire("guard", retire.Guard))},
		{"service", mg.before((*planner).service)},
		{"systemd", machine((*planner).daemonReload)},
		{"check", mg.before((*planner).checkStandby)},
		{"check", mg.before(mg.checkApache)},
		{"start", eachServer(mg.turn)},
		{"inventory", eachServer(mg.editInventory)},
		{"old server", mg.after(mg.retire("retire", retire.Plan))},
		{"purge schedule", mg.after((*planner).purge)},
		{backupStep, mg.after((*planner).backup)},
		{"systemd", mg.after((*planner).reloadSchedules)},
		{"profile", mg.after(once((*planner).profile))},
		{migrationStep, mg.after(func(p *planner, v inventory.Server) {
			p.writeMigration(v, mg.servers[v.Name].record.In(migration.Migrated), "note the end of its turn")
		})},
	}
}

// backSteps returns the steps from zkctl's server to Apache ZooKeeper.
func (mg *migrator) backSteps() []step {
	return []step{
		{configurationStep, mg.before(mg.returnFiles)},
		{"old server", mg.before(mg.retire("undo", retire.Undo))},
		{"profile", mg.before(once((*planner).removeProfile))},
		{"check", mg.before(mg.checkApache)},
		{"start", eachServer(mg.turn)},
		{"inventory", eachServer(mg.editInventory)},
		{"purge schedule", mg.after((*planner).purge)},
		{backupStep, mg.after((*planner).backup)},
		{"service", mg.after((*planner).removeOwnService)},
		{"old server", mg.after(mg.retire("unguard", retire.Unguard))},
		{migrationStep, mg.after((*planner).removeMigration)},
	}
}

// before returns a step for the servers that have yet to get their data. Its changes are made before any server stops.
func (mg *migrator) before(do serverStep) func(*planner) {
	return eachServer(func(p *planner, v inventory.Server) {
		if mg.servers[v.Name].action.HandsOver() {
			do(p, v)
		}
	})
}

// after returns a step whose changes are made at the end of a server's turn.
func (mg *migrator) after(do serverStep) func(*planner) {
	return eachServer(func(p *planner, v inventory.Server) {
		first := len(p.out.Changes)
		if mg.servers[v.Name].action != migration.Nothing {
			do(p, v)
		}
		for i := first; i < len(p.out.Changes); i++ {
			p.out.Changes[i].Server, p.out.Changes[i].late = v.Name, true
		}
	})
}

// once makes a step of a machine into one that only the first of its servers has.
func once(do func(*planner)) serverStep {
	return func(p *planner, _ inventory.Server) {
		if !slices.ContainsFunc(p.out.Changes, func(c Change) bool { return c.Step == p.step }) {
			do(p)
		}
	}
}

// compare compares the old server with the one that the inventory describes.
func (mg *migrator) compare(p *planner, v inventory.Server) {
	one := mg.servers[v.Name]
	old := one.record.Old
	if p.state.stages() > 1 {
		p.fail(&problem.Problem{Op: "migrate", On: v.Name, Err: errors.New("the inventory also changes TLS or the logins, which takes several restarts"),
			Do: "migrate with the old settings, and then switch these on with zkctl tls enable or zkctl install"})
		return
	}
	named := v
	named.Config = one.record.WithOldPaths(v.Config)
	text := p.zooCfg(named, 0)
	one.settings = takeover.Settings(old.Config(), old.JVM, old.Version, text)
	dir := takeover.Dir{Path: old.DataDir, Snapshots: true, MyID: strconv.Itoa(old.ID)}
	host := takeover.Host{Configs: []takeover.Config{old.Config()}, Dirs: map[string]takeover.Dir{dir.Path: dir}}
	host.Names, host.Own = p.m.resolveOld(p.hosts.servers, host)
	errs := []error{p.checkHandover(v, false)} // a failed turn starts it again
	for _, d := range takeover.Members(host, takeover.Wanted{Server: v, Servers: p.hosts.servers, ZooCfg: text}, old.Config()) {
		if d.Refuse {
			errs = append(errs, &problem.Problem{Op: "migrate", On: v.Name, Err: errors.New(d.What), Do: d.Do})
		}
	}
	p.fail(errors.Join(errs...))
}

// begin plans the record, which comes before every change that the way back must undo.
func (mg *migrator) begin(p *planner, v inventory.Server) {
	p.writeMigration(v, mg.servers[v.Name].record, "describe the old server")
}

// copyFiles plans the copies of the files that the settings name. The plan does not show their content.
func (mg *migrator) copyFiles(p *planner, v inventory.Server) {
	p.writeCopies(v, mg.servers[v.Name].copies...)
}

func (p *planner) writeCopies(v inventory.Server, copies ...retire.File) {
	for _, f := range copies {
		if dir := path.Dir(f.Path); dir != v.Paths.ConfDir && p.find(createsDir, dir) == nil {
			p.directory(v, dir, p.confMeta(v))
		}
		if p.file(v.Name, f.Path, f.Data, f.Meta) {
			p.last().What, p.last().Diff = "write "+f.Path+" (a copy of the old server's file)", ""
		}
	}
}

// migrantCertificate plans a certificate if zkctl installs them. Otherwise the server keeps the stores of the old one.
func (p *planner) migrantCertificate(v inventory.Server) {
	if !v.TLS.ByZkctl() {
		return
	}
	p.certificate(v)
}

// standby plans zoo.cfg under the name that it has until the server's turn.
func (p *planner) standby(v inventory.Server) {
	p.file(v.Name, migration.Standby(v), p.zooCfg(v, 0), p.configMeta(v))
}

// checkHandover returns why the data cannot be copied, and why Apache's server cannot be started.
func (p *planner) checkHandover(v inventory.Server, back bool) error {
	return errors.Join(
		p.m.try(func() { p.m.verify("copy "+v.Name, handover.Copy{Host: p.m.on(), Server: v, Back: back}.Check) }),
		p.m.try(func() { p.m.verify("command "+v.Name, p.m.apache(v).CheckCommand) }))
}

// checkStandby plans to let zkctl on the host check the files that its server will start with.
func (p *planner) checkStandby(v inventory.Server) {
	c := candidate{v: v, config: p.zooCfg(v, 0), program: v.Paths.Binary, newUnit: true}
	p.add(v.Name, "check that zkctl's server can start with these files", doAfresh(func(m *machine) applier {
		if m.readOwnReadiness(&c); c.report.Fault != "" {
			m.fail(&problem.Problem{On: v.Name, Err: errors.New(c.report.Fault), Do: "correct the inventory, or the file that it names; no server was stopped"})
		}
		return doAll()
	}))
}

// checkApache plans a check that the old server can be started, and that no other unit stops with it. The changes before it may
// be needed for that.
func (mg *migrator) checkApache(p *planner, v inventory.Server) {
	p.add(v.Name, "check that zkctl can start and stop Apache ZooKeeper", doCall(engines{m: p.m, v: v, record: mg.servers[v.Name].record}.apache().Check))
}

// retireFunc is a function of package retire that returns what is left to do.
type retireFunc func(context.Context, driver.Host, oldinstall.Installation, inventory.Server) ([]retire.Change, error)

// retire returns the step for a function of package retire.
func (mg *migrator) retire(name string, find retireFunc) serverStep {
	return func(p *planner, v inventory.Server) { p.retire(v, mg.servers[v.Name].record, name, find) }
}

// retire plans changes around the old server. Changes before them may edit the same files, so the first one reads the host
// again, and makes all that are needed then.
func (p *planner) retire(v inventory.Server, r migration.Record, name string, find retireFunc) {
	if !r.HasOld() {
		return
	}
	do := doAfresh(func(m *machine) applier {
		var all []applier
		for _, c := range m.retirement(name, find, r.Old, v) {
			all = append(all, doCall(c.Apply))
		}
		return doAll(all...)
	})
	planned := p.m.retirement(name, find, r.Old, v)
	for i, c := range planned {
		if i < len(planned)-1 && slices.ContainsFunc(p.out.Changes, func(o Change) bool { return o.Server == v.Name && o.What == c.What }) {
			continue // an earlier step of this run makes it
		}
		p.add(v.Name, c.What, do)
		do = doAll()
	}
}

// returnFiles plans the files of Apache ZooKeeper for today's members and settings, or refuses the way back.
func (mg *migrator) returnFiles(p *planner, v inventory.Server) {
	r, text := mg.servers[v.Name].record, p.m.read(v.ConfigFile())
	files := askAbout(p.m, "return "+v.Name+digest(text), handover.Config, handover.Return{Host: p.m.on(), Old: r.Old, Server: v, Servers: p.hosts.servers, ZooCfg: text, Paths: r.Paths})
	p.fail(p.checkHandover(v, true))
	p.writeMigration(v, r.In(migration.Returning), "note the start of the way back")
	for _, f := range files {
		p.file(v.Name, f.Path, f.Data, f.Meta)
	}
}

// removeOwnService plans the removal of what starts zkctl's server.
func (p *planner) removeOwnService(v inventory.Server) {
	v.Engine, p.reload = inventory.EngineZkctl, false
	if p.removeService(v); p.m.anyExists(recordFile(v)) {
		p.add(v.Name, "remove "+recordFile(v), doRemove(recordFile(v)))
	}
	p.daemonReload()
}

// turn plans the start of the new server, or the restart that replaces the old one.
func (mg *migrator) turn(p *planner, v inventory.Server) {
	one := mg.servers[v.Name]
	if one.action >= migration.Start {
		start := Start{Server: v.Name, Restart: one.action == migration.Replace, Empty: p.state.found[v.Name].Data == safety.None}
		if start.Restart {
			start.Why = fmt.Sprintf("%s takes the place of %s, with a copy of the data", migration.Name(mg.to), migration.Name(one.state.Engine))
		}
		start.do = controller{m: p.m, v: v, systemd: p.m.systemd(v), turn: &turn{}}
		start.do.v.Engine = inventory.EngineZkctl
		if !mg.Back && one.action.HandsOver() { // otherwise the host has the record for its files
			rec := p.recordAt(v, 0)
			start.do.rec = rec
		}
		p.out.Starts = append(p.out.Starts, start)
	}
	if one.action != migration.Nothing { // the roll makes this change, because a failure puts the old server back
		what := "check that it serves, with the same tree as any other server"
		if one.action != migration.Confirm {
			what = "after its start, " + what
		}
		p.out.Changes = append(p.out.Changes, Change{Server: v.Name, Step: p.step, What: what, late: true})
	}
}

// editInventory plans the change of a server's engine in the inventory's file.
func (mg *migrator) editInventory(p *planner, v inventory.Server) {
	if mg.outdated[v.Name] && mg.Record != nil {
		p.add(v.Name, "write engine: "+string(mg.to)+" into the inventory", doHere(func() error {
			mg.mu.Lock()
			defer mg.mu.Unlock()
			return mg.Record(v.Name, mg.to)
		})).late = mg.servers[v.Name].action != migration.Nothing
	}
}
