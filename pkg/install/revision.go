package install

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

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	hostrecord "github.com/zkctl/zkctl/pkg/install/internal/record"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// This file keeps the hosts' records up to date. A run writes them before its first change, so that an interrupted one
// is known too, and again at its end.

// An effect is what an operation means for the records.
type effect int

const (
	keeps   effect = iota // nothing
	applies               // the inventory becomes the next revision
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

// A ledger updates the hosts' records for the operations of a session.
type ledger struct {
	inputs
	locks *locker
	begun bool // the records were updated for a run that has not ended
}

func (ld *ledger) effectOf(j intent) effect {
	switch {
	case j.has(configurationStep) && j.has("start"):
		return applies
	case j.has("program") && ld.opts.Binary != nil:
		return adopts
	case j.leaves() && j.asks[0] != safety.Stop:
		return removes
	}
	return keeps
}

// recording calls do between the two updates of the records. results are those of the machines, which do fills in; nil if
// it does not.
func (ld *ledger) recording(ctx context.Context, e effect, results []HostResult, do func() error) error {
	if e == keeps || ld.begun { // a stage of a HostChange is only a part of its revision
		return do()
	}
	ld.begun = true
	defer func() { ld.begun = false }()
	if e != removes {
		if written, err := (recorder{ld, e, beginning}).writeRecords(ctx, results); err != nil && written == 0 {
			return err
		}
	}
	if err := do(); err != nil {
		at := failed
		if results != nil && !slices.ContainsFunc(results, HostResult.leftChanges) {
			at = withdrawn
		}
		if ctx.Err() == nil {
			_, _ = (recorder{ld, e, at}).writeRecords(ctx, nil) // the next run writes them if this fails too
		}
		return err
	}
	_, err := (recorder{ld, e, finished}).writeRecords(ctx, results)
	return err
}

// leftChanges reports whether the run has left the host different. A daemon-reload alone does not.
func (r HostResult) leftChanges() bool {
	return slices.ContainsFunc(r.Done, func(what string) bool { return what != reloadUnits })
}

// recorder updates the records for one phase of an operation.
type recorder struct {
	*ledger
	effect effect
	at     phase
}

// recordUpdate has what must be written on a machine.
type recordUpdate struct {
	records []hostrecord.Ensemble
	idFiles map[string]transport.FileMeta
}

func (u recordUpdate) empty() bool { return len(u.records)+len(u.idFiles) == 0 }

// writeRecords updates the records on all connected machines, and returns on how many it did so. An error on a machine
// that the run does not change is only reported.
func (r recorder) writeRecords(ctx context.Context, results []HostResult) (written int, err error) {
	forget := r.hosts.prefetch(ctx)
	updates, _, err := r.recordUpdates(ctx)
	forget()
	var mu sync.Mutex
	err = errors.Join(err, r.hosts.each(ctx, r.hosts.reached(), func(ctx context.Context, m *machine) error {
		if updates[m].empty() {
			return nil
		}
		err := cmp.Or(r.locks.held.Check(ctx, m.name), r.writeRecord(ctx, m, updates[m]))
		if err != nil && !slices.Contains(r.hosts.machines, m) {
			r.events.note(PhaseApply, m.name, "warning: "+err.Error())
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if written += b2i(err == nil); err != nil && results != nil {
			results[slices.Index(r.hosts.machines, m)].fail(err)
		}
		return err
	}))
	return written, err
}

func (r recorder) writeRecord(ctx context.Context, m *machine, u recordUpdate) error {
	if err := m.sweep(ctx, append(slices.Collect(maps.Keys(u.idFiles)), hostrecord.File(m.recordDir(), r.gate.id))); err != nil {
		return err
	}
	for _, e := range u.records {
		if err := hostrecord.Write(ctx, m.host, m.recordDir(), e); err != nil {
			return &problem.Problem{Op: "update the record in " + m.recordDir(), Err: err}
		}
	}
	for file, meta := range u.idFiles {
		if err := m.host.WriteFile(ctx, file, []byte(r.gate.id+"\n"), meta); err != nil {
			return err
		}
	}
	return nil
}

// recordUpdates compares the records of the connected machines with what they should be. It also returns the revisions.
// Machines that cannot be read are left out.
func (r recorder) recordUpdates(ctx context.Context) (updates map[*machine]recordUpdate, revisions []hostrecord.Revision, err error) {
	var retired []string
	each := func(begin func(), think func(*machine)) error {
		return r.hosts.decide(ctx, begin, func() {
			var errs []error
			for _, m := range r.hosts.reached() {
				if err := m.try(func() { think(m) }); slices.Contains(r.hosts.machines, m) { // the run only reads the others
					errs = append(errs, err)
				}
			}
			r.fail(errors.Join(errs...))
		})
	}
	_ = each(func() { retired, revisions = nil, nil }, func(m *machine) { // the same errors are returned below
		own := r.ownRecord(m.ensembles())
		retired, revisions = append(retired, own.RetiredPasswords...), hostrecord.Newest(revisions, own.Revisions)
	})
	if revisions, err = r.nextRevisions(revisions); err != nil {
		return nil, nil, err
	}
	err = each(func() { updates = make(map[*machine]recordUpdate) }, func(m *machine) {
		if u := r.recordUpdate(m, m.ensembles(), revisions, r.state.auth.retiredAfter(retired)); m.sure() {
			updates[m] = u
		}
	})
	return updates, revisions, err
}

// ownRecord returns the record of the session's ensemble, or an empty one.
func (r recorder) ownRecord(records []hostrecord.Ensemble) hostrecord.Ensemble {
	if at := slices.IndexFunc(records, func(e hostrecord.Ensemble) bool { return e.ID == r.gate.id }); at >= 0 {
		return records[at]
	}
	return hostrecord.Ensemble{ID: r.gate.id, Name: r.hosts.servers[0].Ensemble}
}

// nextRevisions returns the revisions with the session's inventory, if the operation records it.
func (r recorder) nextRevisions(revisions []hostrecord.Revision) ([]hostrecord.Revision, error) {
	if r.effect != applies && (r.effect != adopts || len(revisions) > 0 || !r.state.describesHosts()) {
		return revisions, nil
	}
	if before := r.gate.identity.Revisions; r.at == withdrawn && len(before) > 0 {
		return before, nil
	}
	next, err := r.gate.revisionOf(r.opts.Inventory)
	if err = cmp.Or(r.opts.Inventory.Need(), err); err != nil {
		return nil, err
	}
	next.Time, next.Done = r.events.now().UTC().Truncate(time.Second), r.at == finished || r.effect == adopts
	next.EarlierUnknown = len(revisions) == 0 && r.gate.hasServed()
	return hostrecord.Add(revisions, next)
}

// describesHosts reports whether the hosts have the members of the inventory, and its choice of managed TLS. An upgrade
// does not record another inventory, because it does not apply it.
func (es *ensembleState) describesHosts() bool {
	for _, h := range es.found {
		if h.conf.file == "" || h.usesManaged() != es.hosts.servers[0].TLS.ByZkctl() || max(len(h.conf.members), 1) != len(es.hosts.servers) {
			return false
		}
		for _, c := range serverid.Claims("", h.conf.file, h.conf.members, nil) {
			if !slices.ContainsFunc(es.hosts.servers, func(v inventory.Server) bool { return serverid.AddressOf(v) == c.Address }) {
				return false
			}
		}
	}
	return true
}

// recordUpdate returns what must be written on one machine.
func (r recorder) recordUpdate(m *machine, have []hostrecord.Ensemble, revisions []hostrecord.Revision, retired []string) (u recordUpdate) {
	u.idFiles = make(map[string]transport.FileMeta)
	before := r.ownRecord(have)
	after := before
	after.Servers, after.Revisions, after.RetiredPasswords = slices.Clone(before.Servers), revisions, retired
	for _, v := range r.hosts.serversOn(m) {
		var old *hostrecord.Server
		if i := slices.IndexFunc(after.Servers, func(o hostrecord.Server) bool {
			return o.Name == v.Name || usesFilesOf(v, o) || o.Name == m.renamed[v.Name].Name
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
	slices.SortFunc(after.Servers, func(a, b hostrecord.Server) int { return cmp.Compare(a.Name, b.Name) })
	if len(before.Servers)+len(after.Servers) > 0 && !reflect.DeepEqual(before, after) {
		u.records = append(u.records, after)
	}
	u.records = append(u.records, r.displaced(m, have)...)
	if len(u.records) > 0 && m.recordDir() != hostrecord.SystemDir { // an account without a home directory keeps no records
		if m.recordDir() == "" || m.placeOf(m.recordDir()).readOnly {
			u.records = nil
		}
	}
	return u
}

// displaced returns the records of other ensembles that lose a server to this one, without that server.
func (r recorder) displaced(m *machine, have []hostrecord.Ensemble) (changed []hostrecord.Ensemble) {
	for _, other := range have { // the gate has found that these servers are gone, or were never complete
		n := len(other.Servers)
		other.Servers = slices.DeleteFunc(slices.Clone(other.Servers), func(o hostrecord.Server) bool {
			return slices.ContainsFunc(m.servers, func(v inventory.Server) bool {
				anew := r.opts.StartEmpty && other.Name == v.Ensemble && o.Name == v.Name && usesPortOf(v, o) && !r.isNeighbour(m, o)
				return r.hosts.chosen(v) && (usesFilesOf(v, o) || anew)
			})
		})
		if other.ID != r.gate.id && len(other.Servers) < n {
			changed = append(changed, other)
		}
	}
	return changed
}

// isNeighbour reports whether a recorded server is installed, and belongs to another ensemble.
func (r recorder) isNeighbour(m *machine, o hostrecord.Server) bool {
	for _, in := range r.gate.neighbours(m) {
		if in.ConfDir == o.ConfDir {
			return true
		}
	}
	return false
}

// usesFilesOf reports whether a server has the zoo.cfg or the data directory of a recorded one.
func usesFilesOf(v inventory.Server, o hostrecord.Server) bool {
	return o.Installed && o.ConfDir == v.Paths.ConfDir || slices.ContainsFunc(o.DataDirs, func(d hostrecord.Dir) bool { return d.Path == v.Paths.DataDir })
}

// addIDFile adds the file for the ensemble's id in a server's data directory to files, unless it has the id already.
func (r recorder) addIDFile(m *machine, v inventory.Server, entry hostrecord.Server, files map[string]transport.FileMeta) {
	if !entry.Installed || len(entry.DataDirs) == 0 {
		return
	}
	file := path.Join(entry.DataDirs[0].Path, idName)
	marked := m.anyExists(datadir.MarkFile(path.Dir(file)))
	text := m.read(file)
	if marked && strings.TrimSpace(string(text)) != r.gate.id {
		files[file] = m.metaFor(v, 0o644)
	}
}

// entryOf returns what the record should say about a server, or nil. old is what it says now. Only an uninstall removes
// a server from the record: missing files may be on a disk that is not mounted.
func (r recorder) entryOf(m *machine, v inventory.Server, old *hostrecord.Server) *hostrecord.Server {
	if old != nil && (!r.hosts.chosen(v) || (r.at == beginning || r.at == withdrawn) && old.Installed) {
		return old
	}
	conf, current := m.installedAs(v)
	in := m.installationOf(current.ConfigFile())
	switch {
	case conf.file != "" && in.Ensemble == v.Ensemble:
		if r.at == failed { // the server may have been put back, or its turn has not come
			rec := m.record(current)
			current.Paths.Binary, current.Paths.LogDir = cmp.Or(rec.Program, current.Paths.Binary), cmp.Or(rec.logDir(), current.Paths.LogDir)
		}
		return r.observe(m, current, old)
	case r.effect == applies && r.at == beginning && r.hosts.chosen(v) && !v.IsApache():
		return r.observe(m, v, old)
	case old == nil || r.effect != removes && (!v.IsApache() || r.at != finished): // the way back from a migration removes it too
		return old
	}
	return r.leftOf(m, v, old)
}

// leftOf returns the entry of a removed server, or nil if its host has none of its data.
func (r recorder) leftOf(m *machine, v inventory.Server, old *hostrecord.Server) *hostrecord.Server {
	left := hostrecord.Server{Name: old.Name, ID: old.ID, Address: old.Address, LogDir: old.LogDir}
	for _, d := range old.DataDirs {
		marked := m.anyExists(datadir.MarkFile(d.Path))
		if marked || slices.Contains(r.gate.identity.Unmounted(v.Name), d) {
			left.DataDirs = append(left.DataDirs, d)
		}
	}
	if len(left.DataDirs) == 0 {
		return nil
	}
	return &left
}

// observe returns the entry of an installed server.
func (r recorder) observe(m *machine, v inventory.Server, old *hostrecord.Server) *hostrecord.Server {
	entry := &hostrecord.Server{Name: v.Name, ID: v.ID, Installed: true, Address: v.Address, Ports: portNumbers(v), ConfDir: v.Paths.ConfDir,
		Binary: v.Paths.Binary, LogDir: v.Paths.LogDir, Profile: *v.Service.Profile, Qualified: r.gate.identity.Qualified[v.Name]}
	rec := m.record(v)
	service := m.configOfService(v.Service.Name)
	if entry.Started = rec.Started != nil; service == v.ConfigFile() {
		entry.Service = v.Service.Name
	}
	for _, dir := range datadir.Of(v) {
		d := hostrecord.Dir{Path: dir}
		marked := m.anyExists(datadir.MarkFile(dir))
		if marked {
			d.Mount = m.placeOf(dir).mount
		} else if old != nil {
			if i := slices.IndexFunc(old.DataDirs, func(o hostrecord.Dir) bool { return o.Path == dir }); i >= 0 {
				d = old.DataDirs[i]
			}
		}
		entry.DataDirs = append(entry.DataDirs, d)
	}
	return entry
}

// planRecords adds a change for each machine whose record is behind, to a plan that has no other. Any other plan updates
// the records as a part of its run.
func (ld *ledger) planRecords(ctx context.Context, plan *Plan) error {
	e := ld.effectOf(plan.job)
	if e == keeps || !plan.Empty() {
		return nil
	}
	if e == applies && (len(ld.hosts.only) > 0 || !ld.state.describesHosts()) { // the rest is for other servers, or for reconfig
		e = adopts
	}
	r := recorder{ld, e, finished}
	updates, revisions, err := r.recordUpdates(ctx)
	for i, m := range ld.hosts.machines {
		if updates[m].empty() {
			continue
		}
		what := "update the record of the ensemble in " + m.recordDir()
		if e != removes && len(revisions) > 0 {
			what += fmt.Sprintf(" (revision %d of the inventory)", revisions[len(revisions)-1].Number)
		}
		plan.Hosts[i].Changes = append(plan.Hosts[i].Changes, Change{Step: "record", What: what, apply: func(ctx context.Context, m *machine) error {
			return r.writeRecord(ctx, m, updates[m])
		}})
	}
	return err
}
