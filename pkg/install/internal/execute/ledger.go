package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/admit"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/gate"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// An impact is what an operation means for the records.
type impact int

// The impacts.
const (
	keeps   impact = iota // nothing
	Applies               // the inventory becomes the next revision
	adopts                // servers without a record get one; so does the inventory, if there is no revision yet
	removes               // the chosen servers are uninstalled
)

// A phase is the moment of a run at which the records are written.
type phase int

const (
	beginning phase = iota
	failed
	withdrawn // it failed and left no change behind
	finished
)

// ImpactOf returns what an operation means for the records.
func (ex *Execution) ImpactOf(j spec.Intent) impact {
	switch {
	case j.Has(spec.ConfigurationStep) && j.Has(spec.StepStart):
		return Applies
	case j.Has(spec.ProgramStep) && ex.Opts.Binary != nil:
		return adopts
	case j.Leaves() && j.Asks[0] != safety.Stop:
		return removes
	}
	return keeps
}

// Recording calls do between the two updates of the records. results are those of the machines, which do fills in; nil if
// it does not.
func (ex *Execution) Recording(ctx context.Context, e impact, results []HostResult, do func() error) error {
	if e == keeps || ex.Gate.Revising { // a plan of a series is only a part of its revision
		return do()
	}
	ex.Gate.Revising = true
	defer func() { ex.Gate.Revising = false }()
	if e != removes {
		if written, err := (recorder{Execution: ex, impact: e, at: beginning}).writeRecords(ctx, results); err != nil && written == 0 {
			return err
		}
	}
	if err := do(); err != nil {
		at := failed
		if results != nil && !slices.ContainsFunc(results, HostResult.leftChanges) {
			at = withdrawn
		}
		if ctx.Err() == nil {
			_, _ = (recorder{Execution: ex, impact: e, at: at}).writeRecords(ctx, nil) // the next run writes them if this fails too
		}
		return err
	}
	_, err := (recorder{Execution: ex, impact: e, at: finished}).writeRecords(ctx, results)
	return err
}

// RecordPin adds a revision that only changes the pinned version. An upgrade does not apply the rest of its inventory.
func (ex *Execution) RecordPin(ctx context.Context, version string) error {
	_, err := (recorder{Execution: ex, impact: adopts, at: finished, pin: version}).writeRecords(ctx, nil)
	return err
}

// recorder updates the records for one phase of an operation.
type recorder struct {
	*Execution
	impact impact
	at     phase
	pin    string // the next revision is the last one with this version
}

// recordUpdate has what must be written on a machine.
type recordUpdate struct {
	records []record.Ensemble
	idFiles map[string]transport.FileMeta
}

func (u recordUpdate) empty() bool { return len(u.records)+len(u.idFiles) == 0 }

// writeRecords updates the records on all connected machines, and returns on how many it did so. An error on a machine
// that the run does not change is only reported.
func (r recorder) writeRecords(ctx context.Context, results []HostResult) (written int, err error) {
	forget := r.Hosts.Prefetch(ctx)
	updates, _, err := r.recordUpdates(ctx)
	forget()
	var mu sync.Mutex
	err = errors.Join(err, r.Hosts.Each(ctx, r.Hosts.Reached(), func(ctx context.Context, m *gather.Machine) error {
		if updates[m].empty() {
			return nil
		}
		err := r.Locks.Held.Check(ctx, m.Name)
		if err == nil {
			err = r.writeRecord(ctx, m, updates[m])
		}
		if err != nil && !slices.Contains(r.Hosts.Machines, m) {
			r.Events.Note(spec.PhaseApply, m.Name, "warning: "+err.Error())
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if written += spec.Count(err == nil); err != nil && results != nil {
			Fail(&results[slices.Index(r.Hosts.Machines, m)], err)
		}
		return err
	}))
	return written, err
}

func (r recorder) writeRecord(ctx context.Context, m *gather.Machine, u recordUpdate) error {
	if r.at != beginning || len(r.Gate.Identity.Revisions) > 0 { // the end of a first installation writes the same files
		if err := sweep(ctx, m, append(slices.Collect(maps.Keys(u.idFiles)), record.File(m.RecordDir(), r.Gate.ID))); err != nil {
			return err
		}
	}
	for _, e := range u.records {
		if err := record.Write(ctx, m.Host, m.RecordDir(), e); err != nil {
			return &problem.Problem{Op: "update the record in " + m.RecordDir(), Err: err}
		}
	}
	for file, meta := range u.idFiles {
		if err := m.Host.WriteFile(ctx, file, []byte(r.Gate.ID+"\n"), meta); err != nil {
			return err
		}
	}
	return nil
}

// recordUpdates compares the records of the connected machines with what they should be. It also returns the revisions.
// Machines that cannot be read are left out.
func (r recorder) recordUpdates(ctx context.Context) (updates map[*gather.Machine]recordUpdate, revisions []record.Revision, err error) {
	var retired []string
	each := func(begin func(), think func(*gather.Machine)) error {
		return r.Hosts.Decide(ctx, begin, func() {
			gather.TryEach(r.Hosts, r.Hosts.Reached(), func(m *gather.Machine) {
				if err := m.Try(func() { think(m) }); slices.Contains(r.Hosts.Machines, m) { // the run only reads the others
					m.Fail(err)
				}
			})
		})
	}
	_ = each(func() { retired, revisions = nil, nil }, func(m *gather.Machine) { // the same errors are returned below
		own := r.ownRecord(m.Ensembles())
		retired, revisions = append(retired, own.RetiredPasswords...), record.Newest(revisions, own.Revisions)
	})
	if revisions, err = r.nextRevisions(revisions); err != nil {
		return nil, nil, err
	}
	err = each(func() { updates = make(map[*gather.Machine]recordUpdate) }, func(m *gather.Machine) {
		if u := r.recordUpdate(m, m.Ensembles(), revisions, r.State.Auth.RetiredAfter(retired)); m.Sure() {
			updates[m] = u
		}
	})
	return updates, revisions, err
}

// ownRecord returns the record of the session's ensemble, or an empty one.
func (r recorder) ownRecord(records []record.Ensemble) record.Ensemble {
	if at := slices.IndexFunc(records, func(e record.Ensemble) bool { return e.ID == r.Gate.ID }); at >= 0 {
		return records[at]
	}
	return record.Ensemble{ID: r.Gate.ID, Name: r.Hosts.Servers[0].Ensemble}
}

// nextRevisions returns the revisions with the session's inventory, if the operation records it.
func (r recorder) nextRevisions(revisions []record.Revision) ([]record.Revision, error) {
	if r.pin != "" && len(revisions) > 0 {
		next, err := revisions[len(revisions)-1].Pinned(r.pin)
		if err != nil {
			return nil, err
		}
		next.Author, next.Command, next.Time = r.Gate.Author(), r.Opts.Command, r.Events.Now().UTC().Truncate(time.Second)
		return record.Add(revisions, next)
	}
	if r.impact != Applies && (r.impact != adopts || len(revisions) > 0 || !r.State.DescribesHosts()) {
		return revisions, nil
	}
	if before := r.Gate.Identity.Revisions; r.at == withdrawn && len(before) > 0 {
		return before, nil
	}
	next, err := r.Gate.RevisionOf(r.Opts.Inventory)
	if err = cmp.Or(r.Opts.Inventory.Need(), err); err != nil {
		return nil, err
	}
	next.Time, next.Done = r.Events.Now().UTC().Truncate(time.Second), r.at == finished || r.impact == adopts
	next.EarlierUnknown = len(revisions) == 0 && r.Gate.HasServed()
	return record.Add(revisions, next)
}

// recordUpdate returns what must be written on one machine.
func (r recorder) recordUpdate(m *gather.Machine, have []record.Ensemble, revisions []record.Revision, retired []string) (u recordUpdate) {
	u.idFiles = make(map[string]transport.FileMeta)
	before := r.ownRecord(have)
	after := before
	after.Servers, after.Revisions, after.RetiredPasswords = slices.Clone(before.Servers), revisions, retired
	for _, v := range r.Hosts.ServersOn(m) {
		var old *record.Server
		if i := slices.IndexFunc(after.Servers, func(o record.Server) bool {
			return o.Name == v.Name || usesFilesOf(v, o) || o.Name == m.Renamed[v.Name].Name
		}); i >= 0 {
			old = new(after.Servers[i])
			after.Servers = slices.Delete(after.Servers, i, i+1)
		}
		entry := r.entryOf(m, v, old)
		if entry == nil {
			continue
		}
		after.Servers = append(after.Servers, *entry)
		r.addIDFile(m, v, *entry, u.idFiles)
	}
	slices.SortFunc(after.Servers, func(a, b record.Server) int { return cmp.Compare(a.Name, b.Name) })
	if len(before.Servers)+len(after.Servers) > 0 && !reflect.DeepEqual(before, after) {
		u.records = append(u.records, after)
	}
	u.records = append(u.records, r.displaced(m, have)...)
	if len(u.records) > 0 && m.RecordDir() != record.SystemDir { // an account without a home directory keeps no records
		if m.RecordDir() == "" || m.PlaceOf(m.RecordDir()).ReadOnly {
			u.records = nil
		}
	}
	return u
}

// displaced returns the records of other ensembles that lose a server to this one, without that server.
func (r recorder) displaced(m *gather.Machine, have []record.Ensemble) (changed []record.Ensemble) {
	for _, other := range have { // the gate has found that these servers are gone, or were never complete
		n := len(other.Servers)
		other.Servers = slices.DeleteFunc(slices.Clone(other.Servers), func(o record.Server) bool {
			return slices.ContainsFunc(m.Servers, func(v inventory.Server) bool {
				anew := r.Opts.StartEmpty && other.Name == v.Ensemble && o.Name == v.Name && spec.UsesPortOf(v, o) && !r.isNeighbour(m, o)
				return r.Hosts.Chosen(v) && (usesFilesOf(v, o) || anew)
			})
		})
		if other.ID != r.Gate.ID && len(other.Servers) < n {
			changed = append(changed, other)
		}
	}
	return changed
}

// isNeighbour reports whether a recorded server is installed, and belongs to another ensemble.
func (r recorder) isNeighbour(m *gather.Machine, o record.Server) bool {
	return slices.ContainsFunc(r.Gate.Neighbours(m), func(in gate.Installation) bool { return in.ConfDir == o.ConfDir })
}

// usesFilesOf reports whether a server has the zoo.cfg or the data directory of a recorded one.
func usesFilesOf(v inventory.Server, o record.Server) bool {
	return o.Installed && o.ConfDir == v.Paths.ConfDir || slices.ContainsFunc(o.DataDirs, func(d record.Dir) bool { return d.Path == v.Paths.DataDir })
}

// addIDFile adds the file for the ensemble's id in a server's data directory to files, unless it has the id already.
func (r recorder) addIDFile(m *gather.Machine, v inventory.Server, entry record.Server, files map[string]transport.FileMeta) {
	if !entry.Installed || len(entry.DataDirs) == 0 {
		return
	}
	file := path.Join(entry.DataDirs[0].Path, spec.IDName)
	marked := m.AnyExists(datadir.MarkFile(path.Dir(file)))
	text := m.Read(file)
	if marked && strings.TrimSpace(string(text)) != r.Gate.ID {
		files[file] = m.MetaFor(v, 0o644)
	}
}

// entryOf returns what the record should say about a server, or nil. old is what it says now. Only an uninstall removes
// a server from the record: missing files may be on a disk that is not mounted.
func (r recorder) entryOf(m *gather.Machine, v inventory.Server, old *record.Server) *record.Server {
	if old != nil && (!r.Hosts.Chosen(v) || (r.at == beginning || r.at == withdrawn) && old.Installed) {
		return old
	}
	conf, current := m.InstalledAs(v)
	in := admit.InstallationOf(m, current.ConfigFile())
	switch {
	case conf.File != "" && in.Ensemble == v.Ensemble:
		if r.at == failed { // the server may have been put back, or its turn has not come
			rec := m.Record(current)
			current.Paths.Binary, current.Paths.LogDir = cmp.Or(rec.Program, current.Paths.Binary), cmp.Or(rec.LogDir(), current.Paths.LogDir)
		}
		return r.observe(m, current, old)
	case r.impact == Applies && r.at == beginning && r.Hosts.Chosen(v) && !v.IsApache():
		return r.observe(m, v, old)
	case old == nil || r.impact != removes && (!v.IsApache() || r.at != finished): // the way back from a migration removes it too
		return old
	}
	return r.leftOf(m, v, old)
}

// leftOf returns the entry of a removed server, or nil if its host has none of its data.
func (r recorder) leftOf(m *gather.Machine, v inventory.Server, old *record.Server) *record.Server {
	left := record.Server{Name: old.Name, ID: old.ID, Address: old.Address, LogDir: old.LogDir}
	left.DataDirs = lists.Filter(old.DataDirs, func(d record.Dir) bool {
		return m.AnyExists(datadir.MarkFile(d.Path)) || slices.Contains(r.Gate.Identity.Unmounted(v.Name), d)
	})
	if len(left.DataDirs) == 0 {
		return nil
	}
	return &left
}

// observe returns the entry of an installed server.
func (r recorder) observe(m *gather.Machine, v inventory.Server, old *record.Server) *record.Server {
	entry := &record.Server{Name: v.Name, ID: v.ID, Installed: true, Address: v.Address, Ports: spec.PortNumbers(v), ConfDir: v.Paths.ConfDir,
		Binary: v.Paths.Binary, LogDir: v.Paths.LogDir, Profile: *v.Service.Profile, Qualified: r.Gate.Identity.Qualified[v.Name]}
	rec := m.Record(v)
	service := m.ConfigOfService(v.Service.Name)
	if entry.Started = rec.Started != nil; service == v.ConfigFile() {
		entry.Service = v.Service.Name
	}
	for _, dir := range datadir.Of(v) {
		d := record.Dir{Path: dir}
		marked := m.AnyExists(datadir.MarkFile(dir))
		if marked {
			d.Mount = m.PlaceOf(dir).Mount
		} else if old != nil {
			d.Mount = lists.First(old.DataDirs, func(o record.Dir) bool { return o.Path == dir }).Mount
		}
		entry.DataDirs = append(entry.DataDirs, d)
	}
	return entry
}

// PlanRecords adds a change for each machine whose record is behind, to a plan that has no other. Any other plan updates
// the records as a part of its run.
func (ex *Execution) PlanRecords(ctx context.Context, pl *plan.Plan) error {
	if !pl.Empty() {
		return nil
	}
	if err := ex.planRevision(ctx, pl); err != nil || !pl.Empty() {
		return err
	}
	return ex.planEnd(ctx, pl)
}

// planEnd adds a change to an empty plan that repeats a run which was interrupted after its last change. The logs on the hosts then
// have a run with an end, and zkctl doctor no longer asks for one.
func (ex *Execution) planEnd(ctx context.Context, pl *plan.Plan) error {
	if !ex.Opts.Lock || len(pl.Hosts()) == 0 || !pl.Job.Has(spec.ProgramStep) && !pl.Job.Has(spec.ConfigurationStep) {
		return nil
	}
	var run gather.HistoryEntry
	err := ex.Hosts.Decide(ctx, func() { run = ex.Gate.UnfinishedRun() })
	if err == nil && run.Run != "" && gather.Operation(run.Command) == gather.Operation(ex.Opts.Command) {
		pl.Records = true
		pl.Hosts()[0].Changes = append(pl.Hosts()[0].Changes, plan.Change{Step: "record", What: "note that the interrupted run is complete",
			Apply: func(context.Context, *gather.Machine) error { return nil }})
	}
	return err
}

func (ex *Execution) planRevision(ctx context.Context, pl *plan.Plan) error {
	e := ex.ImpactOf(pl.Job)
	if e == keeps {
		return nil
	}
	if e == Applies && (len(ex.Hosts.Only) > 0 || !ex.State.DescribesHosts()) { // the rest is for other servers, or for reconfig
		e = adopts
	}
	r := recorder{Execution: ex, impact: e, at: finished}
	updates, revisions, err := r.recordUpdates(ctx)
	for i, m := range ex.Hosts.Machines {
		if updates[m].empty() {
			continue
		}
		what := "update the record of the ensemble in " + m.RecordDir()
		if e != removes && len(revisions) > 0 {
			what += fmt.Sprintf(" (revision %d of the inventory)", revisions[len(revisions)-1].Number)
		}
		pl.Records = true
		pl.Hosts()[i].Changes = append(pl.Hosts()[i].Changes, plan.Change{Step: "record", What: what, Apply: func(ctx context.Context, m *gather.Machine) error {
			return r.writeRecord(ctx, m, updates[m])
		}})
	}
	return err
}
