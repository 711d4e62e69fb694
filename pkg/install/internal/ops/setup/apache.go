package setup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/disable"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// concernsApache reports whether a step of an installation or a removal is also for the hosts of Apache's servers.
func concernsApache(st ops.Step) bool {
	return slices.Contains([]spec.Step{spec.BinaryStep, spec.LabelStep, spec.PurgeStep, spec.BackupStep, spec.SystemdStep, spec.TrialStep}, st.Name)
}

// listsExactly reports whether a zoo.cfg has these servers as its members, with their roles.
func listsExactly(conf gather.Config, servers []inventory.Server) bool {
	claims, voters := serverid.Claims("", conf.File, conf.Members, nil), conf.Voters(0)
	return len(conf.Members) == len(servers) && !slices.ContainsFunc(servers, func(v inventory.Server) bool {
		return slices.Contains(voters, v.ID) != (v.Role == inventory.Participant) ||
			!slices.ContainsFunc(claims, func(c serverid.Claim) bool { return c.ID == v.ID && c.IsFor(v) })
	})
}

// CheckBesideApache refuses an installation that would need a change of Apache's servers.
func CheckBesideApache(in plan.Inputs) {
	all := in.Hosts.Servers
	auth := all[0].Auth
	auth.Login = inventory.AuthLogin{} // it concerns only zkctl's own sessions
	switch {
	case !slices.ContainsFunc(all, inventory.Server.IsApache):
		return
	case in.Opts.TakeOver:
		in.Fail(gather.RefuseApache("--take-over", all))
	case all[0].TLS.ByZkctl():
		in.Fail(gather.RefuseApache("TLS with certificates that zkctl installs", all))
	case auth.IsSet():
		in.Fail(gather.RefuseApache("a change of the logins (auth)", all))
	}
	for _, v := range in.Hosts.ChosenOfZkctl() {
		if conf, _ := in.Hosts.ConnectedTo(v).InstalledAs(v); !listsExactly(conf, all) {
			in.Fail(gather.RefuseApache(fmt.Sprintf("a change of the members (the zoo.cfg of %s has others, or is missing)", v.Name), all))
		}
	}
}

// BesideApache returns an installation or a removal that leaves Apache's servers as they are.
func BesideApache(fl *gather.Fleet, j ops.Job) ops.Job {
	if !slices.ContainsFunc(fl.Servers, inventory.Server.IsApache) {
		return j
	}
	j.Engines = spec.BothEngines
	if len(fl.ChosenOfZkctl()) == 0 {
		j.Steps, j.Asks = slices.DeleteFunc(j.Steps, func(st ops.Step) bool { return !concernsApache(st) }), nil
		return j
	}
	for i, st := range j.Steps {
		if concernsApache(st) {
			continue
		}
		j.Steps[i].Plan = func(p *ops.Planner) {
			if p.SkipsApache = true; len(spec.OfZkctl(p.Machine.Servers)) > 0 {
				st.Plan(p)
			}
			p.SkipsApache = false
		}
	}
	return j
}

// CheckRemovalBesideApache refuses a removal that would take more than zkctl's program and purge from an ensemble with
// Apache's servers.
func CheckRemovalBesideApache(fl *gather.Fleet, deleteData bool) error {
	switch own := fl.ChosenOfZkctl(); {
	case !slices.ContainsFunc(fl.Servers, inventory.Server.IsApache):
	case len(own) > 0:
		return &problem.Problem{Op: "uninstall", On: own[0].Name, Err: errors.New("the ensemble is migrated only in part"),
			Do: "zkctl migrate --back gives the host its former server again; zkctl migrate replaces the others"}
	case deleteData:
		return &problem.Problem{Op: "uninstall", Err: errors.New("zkctl does not delete the data of Apache ZooKeeper"),
			Do: "leave out --delete-data to remove zkctl and its purge from the hosts"}
	}
	return nil
}

// migrationRecord plans the record of a server that was added after a migration, or whose zoo.cfg moves.
func migrationRecord(p *ops.Planner, v inventory.Server) {
	found := p.State.Migrations
	r, at := found.Records.Of(v.Name, found.Plain), found.At[v.Name]
	switch {
	case p.Fail(found.Err) || r.Phase == "" || at == v.Paths.ConfDir || v.IsApache():
		return
	case r.HasOld():
		p.Fail(&problem.Problem{Op: "move the zoo.cfg of", On: v.Name, Err: fmt.Errorf("the way back to Apache ZooKeeper needs it in %s", at), Do: "run zkctl migrate --finish first"})
		return
	}
	if at == "" && r.Logins != "" {
		inheritLogins(p, v, r)
	}
	WriteMigration(p, v, r, "keep the secret settings of Apache ZooKeeper")
}

// inheritLogins plans the JAAS file of an added server, as a migrated one has it now.
func inheritLogins(p *ops.Planner, v inventory.Server, r migrate.Record) {
	if !slices.ContainsFunc(v.Config, func(s inventory.Setting) bool { return s.Value == r.Paths[r.Logins] }) {
		return // the inventory no longer names the file
	}
	found := p.State.Migrations
	from, _ := found.Records.Source(found.Plain)
	file := found.Records[from.Name].Paths[r.Logins]
	data := p.Hosts.ConnectedTo(from).Read(file)
	if data == nil {
		p.Fail(&problem.Problem{Op: "copy the JAAS file to", On: v.Name, Err: fmt.Errorf("%s on %s is gone", file, from.Name), Do: "put it back from another server"})
		return
	}
	WriteCopies(p, v, disable.File{Path: r.Paths[r.Logins], Data: data, Meta: disable.Meta(p.Machine.On(), v)})
}

// WriteMigration plans the record of a server. The plan does not show its content.
func WriteMigration(p *ops.Planner, v inventory.Server, r migrate.Record, why string) {
	p.Out.Files = append(p.Out.Files, migrate.File(v))
	p.Add(v.Name, why+" in "+migrate.File(v), action.WriteMigration(v, r))
}

// RemoveMigration plans the removal of a server's record, and of the files that belong to it.
func RemoveMigration(p *ops.Planner, v inventory.Server) {
	r := p.State.Migrations.Records[v.Name]
	if r.Phase == "" {
		return
	}
	do := action.Remove(migrate.Standby(v))
	for _, copied := range r.Paths { // with their directories
		if below, ok := strings.CutPrefix(copied, v.Paths.ConfDir+"/"); ok {
			top, _, _ := strings.Cut(below, "/")
			do = action.All(do, action.RemoveAll(v.Paths.ConfDir+"/"+top))
		}
	}
	p.Add(v.Name, "remove "+migrate.File(v)+" and the copies that it lists", action.All(do, action.Remove(migrate.File(v))))
}

// WriteCopies plans copies of the old server's files. The plan does not show their content.
func WriteCopies(p *ops.Planner, v inventory.Server, copies ...disable.File) {
	for _, f := range copies {
		if dir := path.Dir(f.Path); dir != v.Paths.ConfDir && p.Find(plan.CreatesDir, dir) == nil {
			p.Directory(v, dir, p.ConfMeta(v))
		}
		if p.File(v.Name, f.Path, f.Data, f.Meta) {
			p.Last().What, p.Last().Diff = "write "+f.Path+" (a copy of the old server's file)", ""
		}
	}
}
