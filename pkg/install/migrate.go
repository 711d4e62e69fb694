package install

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	apachemigrate "github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/check"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/turn"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// ErrClientRefused means that a migration has stopped, because a new server refused a login or a certificate.
var ErrClientRefused = apachemigrate.ErrClientRefused

// A Migration is a plan for [Session.Apply], with its reasons.
type Migration struct {
	Settings  []OldSetting `json:"settings"`
	Checks    []Finding    `json:"checks"`
	Plan      Plan         `json:"plan"`
	Leftovers []Leftover   `json:"leftovers,omitempty"` // only after the migration is finished
}

// CanGoBack reports whether the checks have found nothing that would refuse the way back.
func (m Migration) CanGoBack() bool {
	return !slices.ContainsFunc(m.Checks, func(f Finding) bool { return f.Check == apachemigrate.WayBackCheck })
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

// PlanMigration plans to replace the chosen servers with those of the other engine, one at a time. It goes on from what the hosts
// have. [Options].Inventory must have the new engine for them, and [Options].Unedited what the user's file has.
//
// With an error, the result has the settings and the checks as far as they are known.
func (s *Session) PlanMigration(ctx context.Context, o MigrationOptions) (Migration, error) {
	mg := &migrate.Migrator{Back: o.Back, Accept: o.Accept, BackupTo: o.BackupTo, Record: o.Record, Migration: turn.Migration{To: inventory.EngineZkctl}}
	mg.ChecksClients = !o.Back && !slices.Contains(o.Accept, apachemigrate.RefusedKey)
	if o.Backup != nil {
		mg.Backup = action.Call(o.Backup)
	}
	if o.Back {
		mg.To = inventory.EngineApache
	}
	out := Migration{Settings: []OldSetting{}, Checks: []Finding{}}
	s.opts.Edit = nil // Record makes it, server by server
	if err := s.readMigrants(ctx, mg); err != nil {
		return out, err
	}
	if o.Back {
		if err := apachemigrate.CheckOpen(mg.States()); err != nil {
			return out, err
		}
	}
	if err := s.decideMigration(ctx, mg); err != nil {
		return out, err
	}
	if s.opts.Binary == nil && !o.Back && slices.ContainsFunc(mg.Actions(), apachemigrate.Action.HandsOver) {
		return out, spec.ErrNoBinary
	}
	p, err := s.plan(ctx, mg.Job())
	settings := mg.Settings()
	for _, st := range settings {
		out.Settings = append(out.Settings, OldSetting{Key: st.Key, Value: st.Value, Source: st.Source, Servers: st.Servers, Fate: string(st.Fate),
			ClientsNotice: st.ClientsNotice, Accepted: st.Accepted, Note: st.Note})
	}
	if err == nil {
		err = apachemigrate.CheckServing(mg.Actions(), len(s.state.Serving) > 0, mg.To)
	}
	if err == nil && !o.Back {
		out.Checks, err = s.checkMigrants(ctx, mg)
	}
	doubts, others := mg.Doubts()
	if err == nil && !o.Back {
		doubts = append(doubts, migrate.WayBack(s.forecast(ctx, mg.Return()))...)
	}
	out.Checks = append(out.Checks, findingsOf(doubts)...)
	if err = errors.Join(cmp.Or(err, context.Cause(ctx)), FailedChecks(out.Checks), apachemigrate.CheckAccepted(settings, others...)); err != nil {
		return out, err
	}
	p.Notes = slices.Concat(p.Notes, mg.Effects(s.hosts.Servers), mg.Notes())
	out.Plan = p
	return out, nil
}

// forecast returns why the steps or the rules would refuse a job.
func (s *Session) forecast(ctx context.Context, j ops.Job) error {
	defer s.reading(ctx, PhasePlan, "plan the way back")()
	return s.hosts.Decide(ctx, func() {
		if p := ops.Plan(s.inputs(), j); s.hosts.Sure() {
			check.Plan(s.inputs(), p)
		}
	})
}

// readMigrants takes the locks, and reads the state of each server.
func (s *Session) readMigrants(ctx context.Context, mg *migrate.Migrator) error {
	if err := s.locks.LockForRun(ctx); err != nil {
		return err
	}
	defer s.reading(ctx, PhasePlan, "find out which server each host has")()
	if err := s.gate.Admit(ctx, spec.Intent{}); err != nil {
		return err
	}
	return s.hosts.Decide(ctx, s.state.ReadMigrations, func() { mg.Read(s.inputs()) }) // again, because another run may have had the locks
}

// decideMigration decides on the servers, and gives them the settings of their new records.
func (s *Session) decideMigration(ctx context.Context, mg *migrate.Migrator) error {
	defer s.events.Quietly(PhasePlan, "", "read the old installations")()
	err := s.hosts.Decide(ctx, func() { mg.Decide(s.inputs()) })
	records := maps.Clone(s.state.Migrations.Records)
	for name, one := range mg.Servers {
		records[name] = one.Record
	}
	s.state.ApplyMigrations(records)
	return err
}

// checkMigrants makes those checks of an installation that hold while the old server has the ports and the files.
func (s *Session) checkMigrants(ctx context.Context, mg *migrate.Migrator) (found []Finding, err error) {
	defer s.reading(ctx, PhasePreflight, "check the hosts")()
	err = s.hosts.Decide(ctx, func() {
		found = []Finding{}
		for _, m := range s.hosts.Machines {
			if mg.HandsOver(m) {
				found = append(found, findingsOf(preflight.Migrant(s.inputs(), m))...)
			}
		}
	})
	if err != nil {
		return []Finding{}, err
	}
	return found, nil
}

// PlanMigrationEnd plans the end of a migration, after which there is no way back. The servers restart without the limits of the old
// version. [Options].Edit removes the old servers from the inventory.
func (s *Session) PlanMigrationEnd(ctx context.Context) (Migration, error) {
	out := Migration{Settings: []OldSetting{}, Checks: []Finding{}}
	mg := &migrate.Migrator{Migration: turn.Migration{To: inventory.EngineZkctl}}
	if s.opts.Binary == nil {
		return out, spec.ErrNoBinary
	}
	if len(s.hosts.Only)+len(s.hosts.Away) > 0 {
		return out, &problem.Problem{Op: "finish the migration", Err: errors.New("that needs all hosts"), Do: "run the command without --only, when all hosts can be reached; zkctl remove takes out one that is gone for good"}
	}
	if err := s.readMigrants(ctx, mg); err != nil {
		return out, err
	}
	if err := apachemigrate.CheckFinish(mg.States()); err != nil {
		return out, err
	}
	records := maps.Clone(s.state.Migrations.Records)
	for _, v := range s.hosts.Servers {
		r := records[v.Name]
		if !r.Apache.IsSet() {
			continue
		}
		v.Apache = r.Apache // the inventory no longer has it
		paths, err := apachemigrate.Leftovers(ctx, s.hosts.ConnectedTo(v).On(), v)
		if err != nil {
			return out, err
		}
		records[v.Name], out.Leftovers = r.In(apachemigrate.Finished), append(out.Leftovers, Leftover{Server: v.Name, Package: r.Old.Package, Paths: paths, Keep: apachemigrate.Enclosed(v)})
	}
	if len(records) == 0 && s.opts.Edit == nil {
		return out, &problem.Problem{Op: "finish the migration", Err: errors.New("this ensemble was not migrated"), Do: "zkctl adopt and zkctl migrate begin a migration"}
	}
	s.state.ApplyMigrations(records)
	var err error
	j := setup.Installation(spec.Mode{NewDefaults: true})
	j.Steps = slices.Insert(j.Steps, 0, ops.Step{Name: spec.MigrationStep, Plan: ops.EachServer(migrate.FinishMigration)})
	out.Plan, err = s.plan(ctx, j)
	if !out.Plan.Empty() {
		out.Plan.Notes = append(out.Plan.Notes, "after this, zkctl migrate --back is no longer possible")
	}
	return out, err
}
