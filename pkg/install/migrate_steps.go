package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/handover"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/migration"
	"github.com/zkctl/zkctl/pkg/install/internal/oldinstall"
	"github.com/zkctl/zkctl/pkg/install/internal/retire"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// serverStep is the part of a step for one server.
type serverStep = func(*planner, context.Context, inventory.Server) error

// forwardSteps returns the steps from Apache ZooKeeper to zkctl's server. None before "start" disturbs the old server.
func (mg *migrator) forwardSteps() []step {
	machine := func(do func(*planner, context.Context) error) func(*planner, context.Context) error {
		return func(p *planner, ctx context.Context) error {
			if !mg.handsOver(p.m) {
				return nil
			}
			return do(p, ctx)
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
		{"old server", mg.before(mg.retire(retire.Guard))},
		{"service", mg.before((*planner).service)},
		{"systemd", machine((*planner).daemonReload)},
		{"check", mg.before((*planner).checkStandby)},
		{"check", mg.before(mg.checkApache)},
		{"start", eachServer(mg.turn)},
		{"inventory", eachServer(mg.editInventory)},
		{"old server", mg.after(mg.retire(retire.Plan))},
		{"purge schedule", mg.after((*planner).purge)},
		{backupStep, mg.after((*planner).backup)},
		{"systemd", mg.after((*planner).reloadSchedules)},
		{"profile", mg.after(once((*planner).profile))},
		{migrationStep, mg.after(func(p *planner, _ context.Context, v inventory.Server) error {
			p.writeMigration(v, mg.servers[v.Name].record.In(migration.Migrated), "note the end of its turn")
			return nil
		})},
	}
}

// backSteps returns the steps from zkctl's server to Apache ZooKeeper.
func (mg *migrator) backSteps() []step {
	return []step{
		{configurationStep, mg.before(mg.returnFiles)},
		{"old server", mg.before(mg.retire(retire.Undo))},
		{"profile", mg.before(once((*planner).removeProfile))},
		{"check", mg.before(mg.checkApache)},
		{"start", eachServer(mg.turn)},
		{"inventory", eachServer(mg.editInventory)},
		{"purge schedule", mg.after((*planner).purge)},
		{backupStep, mg.after((*planner).backup)},
		{"service", mg.after((*planner).removeOwnService)},
		{"old server", mg.after(mg.retire(retire.Unguard))},
		{migrationStep, mg.after((*planner).removeMigration)},
	}
}

// before returns a step for the servers that have yet to get their data. Its changes are made before any server stops.
func (mg *migrator) before(do serverStep) func(*planner, context.Context) error {
	return eachServer(func(p *planner, ctx context.Context, v inventory.Server) error {
		if !mg.servers[v.Name].action.HandsOver() {
			return nil
		}
		return do(p, ctx, v)
	})
}

// after returns a step whose changes are made at the end of a server's turn.
func (mg *migrator) after(do serverStep) func(*planner, context.Context) error {
	return eachServer(func(p *planner, ctx context.Context, v inventory.Server) error {
		if mg.servers[v.Name].action == migration.Nothing {
			return nil
		}
		first := len(p.out.Changes)
		err := do(p, ctx, v)
		for i := first; i < len(p.out.Changes); i++ {
			p.out.Changes[i].Server, p.out.Changes[i].late = v.Name, true
		}
		return err
	})
}

// once makes a step of a machine into one that only the first of its servers has.
func once(do func(*planner, context.Context) error) serverStep {
	return func(p *planner, ctx context.Context, _ inventory.Server) error {
		if slices.ContainsFunc(p.out.Changes, func(c Change) bool { return c.Step == p.step }) {
			return nil
		}
		return do(p, ctx)
	}
}

// compare compares the old server with the one that the inventory describes.
func (mg *migrator) compare(p *planner, ctx context.Context, v inventory.Server) error {
	one := mg.servers[v.Name]
	old := one.record.Old
	if p.state.stages() > 1 {
		return &problem.Problem{Op: "migrate", On: v.Name, Err: errors.New("the inventory also changes TLS or the logins, which takes several restarts"),
			Do: "migrate with the old settings, and then switch these on with zkctl tls enable or zkctl install"}
	}
	named := v
	named.Config = one.record.WithOldPaths(v.Config)
	text, err := p.state.zooCfg(named)
	if err != nil {
		return err
	}
	one.settings = takeover.Settings(old.Config(), old.JVM, old.Version, text)
	dir := takeover.Dir{Path: old.DataDir, Snapshots: true, MyID: strconv.Itoa(old.ID)}
	host := takeover.Host{Configs: []takeover.Config{old.Config()}, Dirs: map[string]takeover.Dir{dir.Path: dir}}
	if host.Names, host.Own, err = (&oldData{hosts: p.hosts}).resolveOld(ctx, p.m, host); err != nil {
		return err
	}
	errs := []error{handover.Copy{Host: p.m.on(), Server: v}.Check(ctx), p.m.apache(v).CheckCommand(ctx)} // a failed turn starts it again
	for _, d := range takeover.Members(host, takeover.Wanted{Server: v, Servers: p.hosts.servers, ZooCfg: text}, old.Config()) {
		if d.Refuse {
			errs = append(errs, &problem.Problem{Op: "migrate", On: v.Name, Err: errors.New(d.What), Do: d.Do})
		}
	}
	return errors.Join(errs...)
}

// begin plans the record, which comes before every change that the way back must undo.
func (mg *migrator) begin(p *planner, _ context.Context, v inventory.Server) error {
	p.writeMigration(v, mg.servers[v.Name].record, "describe the old server")
	return nil
}

// copyFiles plans the copies of the files that the settings name. The plan does not show their content.
func (mg *migrator) copyFiles(p *planner, ctx context.Context, v inventory.Server) error {
	return p.writeCopies(ctx, v, mg.servers[v.Name].copies...)
}

func (p *planner) writeCopies(ctx context.Context, v inventory.Server, copies ...retire.File) error {
	for _, f := range copies {
		if dir := path.Dir(f.Path); dir != v.Paths.ConfDir && !p.creates(dir) {
			if err := p.directory(ctx, v, dir, p.confMeta(v)); err != nil {
				return err
			}
		}
		changes, err := p.file(ctx, v.Name, f.Path, f.Data, f.Meta)
		if err != nil {
			return err
		}
		if changes {
			c := &p.out.Changes[len(p.out.Changes)-1]
			c.What, c.Diff = "write "+f.Path+" (a copy of the old server's file)", ""
		}
	}
	return nil
}

// migrantCertificate plans a certificate if zkctl installs them. Otherwise the server keeps the stores of the old one.
func (p *planner) migrantCertificate(ctx context.Context, v inventory.Server) error {
	if !v.TLS.ByZkctl() {
		return nil
	}
	return p.certificate(ctx, v)
}

// creates reports whether the plan creates a directory.
func (p *planner) creates(dir string) bool {
	return slices.ContainsFunc(p.out.Changes, func(c Change) bool { return strings.HasPrefix(c.What, "create directory "+dir+" (") })
}

// standby plans zoo.cfg under the name that it has until the server's turn.
func (p *planner) standby(ctx context.Context, v inventory.Server) error {
	text, err := p.state.zooCfg(v)
	if err == nil {
		_, err = p.file(ctx, v.Name, migration.Standby(v), text, p.configMeta(v))
	}
	return err
}

// checkStandby plans to let zkctl on the host check the files that its server will start with.
func (p *planner) checkStandby(_ context.Context, v inventory.Server) error {
	text, err := p.state.zooCfg(v)
	p.add(v.Name, "check that zkctl's server can start with these files", func(ctx context.Context) error {
		c := candidate{v: v, config: text, program: v.Paths.Binary, newUnit: true}
		if err := p.m.readOwnReadiness(ctx, &c); err != nil || c.report.Fault == "" {
			return err
		}
		return &problem.Problem{On: v.Name, Err: errors.New(c.report.Fault), Do: "correct the inventory, or the file that it names; no server was stopped"}
	})
	return err
}

// checkApache plans a check that the old server can be started, and that no other unit stops with it. The changes before it may
// be needed for that.
func (mg *migrator) checkApache(p *planner, _ context.Context, v inventory.Server) error {
	p.add(v.Name, "check that zkctl can start and stop Apache ZooKeeper", engines{m: p.m, v: v, record: mg.servers[v.Name].record}.apache().Check)
	return nil
}

// retireFunc is a function of package retire that returns what is left to do.
type retireFunc func(context.Context, driver.Host, oldinstall.Installation, inventory.Server) ([]retire.Change, error)

// retire returns the step for a function of package retire.
func (mg *migrator) retire(find retireFunc) serverStep {
	return func(p *planner, ctx context.Context, v inventory.Server) error {
		return p.retire(ctx, v, mg.servers[v.Name].record, find)
	}
}

// retire plans changes around the old server. Changes before them may edit the same files, so the first one reads the host
// again, and makes all that are needed then.
func (p *planner) retire(ctx context.Context, v inventory.Server, r migration.Record, find retireFunc) error {
	if !r.HasOld() {
		return nil
	}
	planned, err := find(ctx, p.m.on(), r.Old, v)
	all := func(ctx context.Context) error {
		changes, err := find(ctx, p.m.on(), r.Old, v)
		for _, c := range changes {
			if err == nil {
				err = c.Apply(ctx)
			}
		}
		return err
	}
	for i, c := range planned {
		if i < len(planned)-1 && slices.ContainsFunc(p.out.Changes, func(o Change) bool { return o.Server == v.Name && o.What == c.What }) {
			continue // an earlier step of this run makes it
		}
		p.add(v.Name, c.What, all)
		all = func(context.Context) error { return nil }
	}
	return err
}

// returnFiles plans the files of Apache ZooKeeper for today's members and settings, or refuses the way back.
func (mg *migrator) returnFiles(p *planner, ctx context.Context, v inventory.Server) error {
	r := mg.servers[v.Name].record
	text, err := hostfile.Read(ctx, p.m.host, v.ConfigFile())
	if err != nil {
		return err
	}
	files, err := handover.Config(ctx, handover.Return{Host: p.m.on(), Old: r.Old, Server: v, Servers: p.hosts.servers, ZooCfg: text, Paths: r.Paths})
	if err != nil {
		return err
	}
	if err := errors.Join(handover.Copy{Host: p.m.on(), Server: v, Back: true}.Check(ctx), p.m.apache(v).CheckCommand(ctx)); err != nil {
		return err
	}
	p.writeMigration(v, r.In(migration.Returning), "note the start of the way back")
	for _, f := range files {
		if _, err := p.file(ctx, v.Name, f.Path, f.Data, f.Meta); err != nil {
			return err
		}
	}
	return nil
}

// removeOwnService plans the removal of what starts zkctl's server.
func (p *planner) removeOwnService(ctx context.Context, v inventory.Server) error {
	v.Engine = inventory.EngineZkctl
	p.reload = false
	if err := p.removeService(ctx, v); err != nil {
		return err
	}
	if info, err := p.stat(ctx, recordFile(v)); err != nil {
		return err
	} else if info != nil {
		p.add(v.Name, "remove "+recordFile(v), func(ctx context.Context) error { return hostfile.Remove(ctx, p.m.host, recordFile(v)) })
	}
	return p.daemonReload(ctx)
}

// turn plans the start of the new server, or the restart that replaces the old one.
func (mg *migrator) turn(p *planner, _ context.Context, v inventory.Server) error {
	one := mg.servers[v.Name]
	if one.action >= migration.Start {
		start := Start{Server: v.Name, Restart: one.action == migration.Replace, Empty: p.state.found[v.Name].Data == safety.None}
		if start.Restart {
			start.Why = fmt.Sprintf("%s takes the place of %s, with a copy of the data", migration.Name(mg.to), migration.Name(one.state.Engine))
		}
		start.do = controller{m: p.m, v: v, systemd: p.m.systemd(v), turn: &turn{}}
		start.do.v.Engine = inventory.EngineZkctl
		if !mg.Back && one.action.HandsOver() { // otherwise the host has the record for its files
			rec, err := p.recordAt(v, 0)
			if err != nil {
				return err
			}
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
	return nil
}

// editInventory plans the change of a server's engine in the inventory's file.
func (mg *migrator) editInventory(p *planner, _ context.Context, v inventory.Server) error {
	if !mg.outdated[v.Name] || mg.Record == nil {
		return nil
	}
	p.add(v.Name, "write engine: "+string(mg.to)+" into the inventory", func(context.Context) error {
		mg.mu.Lock()
		defer mg.mu.Unlock()
		return mg.Record(v.Name, mg.to)
	})
	p.out.Changes[len(p.out.Changes)-1].late = mg.servers[v.Name].action != migration.Nothing
	return nil
}
