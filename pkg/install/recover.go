package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// The steps of a recovery besides stepCopy and stepStop. Each one begins when the previous one is done on all machines.
const (
	stepNewHistory = "new history"
	stepSetAside   = "set aside"
	stepMembers    = "members"
)

// A Recovery is the plan to serve again after the loss of a majority. Its HostChange has the changes and the notes.
type Recovery struct {
	*HostChange
	Source  string           // the server whose data the ensemble continues with
	Servers []RecoveryServer // all former members
	Resumed bool             // an interrupted run has restored the service; nothing more is lost

	s      *Session
	search *survivorSearch
	found  []recovery.Survivor
	data   Plan // the changes before those of the HostChange's stages
	epoch  sharedEpoch
	edited *inventory.Inventory // see mode
}

// A RecoveryServer is a member of the ensemble as a recovery found it.
type RecoveryServer struct {
	Name      string    `json:"name"`
	Fate      string    `json:"fate"`            // "source", "copies" (the data of the source) or "lost"
	Zxid      string    `json:"zxid,omitempty"`  // of its last transaction, in hexadecimal with 0x; absent without data
	Epoch     int64     `json:"epoch,omitempty"` // of its history
	LastWrite time.Time `json:"lastWrite,omitzero"`
	Damage    string    `json:"damage,omitempty"`
	Promoted  bool      `json:"promoted,omitempty"` // it was an observer, and becomes a voter

	OtherHistory bool `json:"otherHistory,omitempty"` // its data have another history than those of the source
}

// PlanRecover plans to serve again from the surviving server with the newest history, or from the one with the name from if
// that is not "". It fails if a quorum serves or can be started, or if only from could decide between histories.
// Use [Options].SkipUnreachable: the hosts that cannot be
// reached leave the ensemble. changed returns the inventory without the hosts in remove, and with those in promote as
// participants, or nil if both are empty. It may be called several times; the last call counts.
//
// The history of that server gets a new number, so the lost members are kept out if they return. The other servers set
// their data aside and copy it. After an interruption, a new plan continues.
//
// The returned Recovery must be closed, also if there is an error.
func (s *Session) PlanRecover(ctx context.Context, from string, changed func(remove, promote []string) (*inventory.Inventory, error)) (*Recovery, error) {
	r := &Recovery{HostChange: &HostChange{}, s: s, epoch: sharedEpoch{hosts: s.hosts}}
	r.search = &survivorSearch{events: s.events, hosts: s.hosts, state: s.state, prober: s.prober,
		look: func(ctx context.Context) ([]safety.Server, error) { return s.look(ctx, r.edited) }}
	_, away := s.hosts.reachable(s.hosts.servers)
	promoted, err := r.search.promoted(ctx)
	if err != nil {
		return r, err
	}
	// The gate lets a run repeat that was interrupted before it edited the inventory. An error shows below if it matters.
	r.edited, _ = changed(away, promoted)
	r.found, err = r.search.survivors(ctx, true)
	if err == nil && recovery.MinorityServes(r.found) && r.search.stopsServing(ctx) {
		r.found, err = r.search.survivors(ctx, true)
	}
	if err != nil {
		return r, err
	}
	c, err := recovery.Choose(r.found, from)
	if err != nil {
		return r, err
	}
	r.describe(c)
	inv, err := changed(away, c.Promote)
	if err != nil {
		return r, err
	}
	if r.after, err = r.sibling(ctx, s, cmp.Or(inv, s.opts.Inventory), nil); err != nil {
		return r, err
	}
	if c.Serves {
		plan, err := r.after.plan(ctx, installation(r.mode()))
		r.add(stage{s: r.after, plan: plan})
		return r, err
	}
	install, err := r.previewInstall(ctx)
	if err != nil {
		return r, err
	}
	r.data, err = s.plan(ctx, job{mode: mode{edited: r.edited}, steps: []step{
		{stepCopy, eachServer(r.prepare)},
		{stepStop, eachServer((*planner).stop)},
		{stepNewHistory, eachServer(r.newHistory)},
		{stepSetAside, eachServer(r.setAside)},
		{stepMembers, eachServer(r.members)},
	}, asks: []safety.Kind{safety.Stop}})
	r.Plan.Hosts = slices.DeleteFunc(slices.Clone(r.data.Hosts), func(h HostPlan) bool { return len(h.Changes) == 0 })
	r.add(stage{s: r.after, plan: install})
	return r, err
}

// mode returns the mode for the installation of the changed inventory. Any server may start empty, because the notes name
// those without data.
func (r *Recovery) mode() mode { return mode{repairs: true, newDisks: r.after.hosts.chosenNames()} }

// describe fills in what is shown besides the changes.
func (r *Recovery) describe(c recovery.Choice) {
	r.Source, r.Resumed, r.Notes = c.Source.Name, c.Serves, recovery.Notes(r.found, c)
	for _, f := range r.found {
		out := RecoveryServer{Name: f.Name, Fate: "copies", Epoch: f.Epoch, LastWrite: f.LastWrite, Damage: f.Damage, Promoted: slices.Contains(c.Promote, f.Name)}
		out.OtherHistory = f.DiffersFrom(c.Source)
		switch {
		case !f.Reached:
			out.Fate = "lost"
		case f.Name == r.Source:
			out.Fate = "source"
		}
		if f.Reached && f.Data != safety.None {
			out.Zxid = fmt.Sprintf("%#x", f.Zxid)
		}
		r.Servers = append(r.Servers, out)
	}
}

// previewInstall returns the installation of the changed inventory as it will be when the data are ready. It is only
// shown: package safety would refuse the starts with the present data.
func (r *Recovery) previewInstall(ctx context.Context) (Plan, error) {
	s := r.after
	steps := slices.DeleteFunc(installSteps(), func(st step) bool { return slices.Contains([]string{"new ensemble", "start", laterStep}, st.name) })
	plan, err := s.plan(ctx, job{steps: steps, mode: r.mode()})
	if err != nil {
		return plan, err
	}
	s.state.members = membership{} // the servers start with the list of the inventory
	for i := range plan.Hosts {
		h := &plan.Hosts[i]
		h.Changes = slices.DeleteFunc(h.Changes, func(c Change) bool { return c.Step == configurationStep && r.installed(c.Server) })
		for _, name := range h.Servers {
			h.Starts = append(h.Starts, Start{Server: name, Empty: name != r.Source})
			if !r.installed(name) {
				err = errors.Join(err, r.checkHost(ctx, r.s, name))
			}
		}
	}
	return plan, errors.Join(err, s.checkIDs())
}

func (r *Recovery) installed(name string) bool { return r.s.state.found[name].conf.file != "" }

// prepare plans the check that the source's host has a program for the next steps.
func (r *Recovery) prepare(p *planner, _ context.Context, v inventory.Server) error {
	if v.Name == r.Source {
		p.add(v.Name, "check that "+v.Name+" has this version of zkctl, or copy it", func(ctx context.Context) error {
			_, err := p.restoreTarget(p.m.installed(v)).Program(ctx)
			return err
		})
	}
	return nil
}

// unmark removes the marks of this run and of interrupted ones.
func (r *Recovery) unmark(ctx context.Context) error {
	return r.s.hosts.each(ctx, r.s.hosts.machines, func(ctx context.Context, m *machine) (err error) {
		for _, v := range m.servers {
			err = errors.Join(err, hostfile.Remove(ctx, m.host, recovery.SourceMark(m.installed(v))))
		}
		return err
	})
}

// newHistory plans the new number and epoch for the data of the source.
func (r *Recovery) newHistory(p *planner, _ context.Context, v inventory.Server) error {
	if v.Name != r.Source {
		return nil
	}
	v = p.m.installed(v)
	p.add(v.Name, "start a new history with the data of "+v.Name, func(ctx context.Context) error {
		next, err := r.epoch.get(ctx)
		if err != nil {
			return err
		}
		t, z := p.restoreTarget(v), p.m.zkctl(v)
		if z.Server.Paths.Binary, err = t.Program(ctx); err != nil {
			return err
		}
		if err := cmp.Or(r.unmark(ctx), p.m.host.WriteFile(ctx, recovery.SourceMark(v), nil, transport.FileMeta{Mode: 0o644})); err != nil {
			return err
		}
		if err := z.Command(ctx, "force-new-ensemble", "--expire-sessions", "--epoch", strconv.FormatInt(next, 10), "--yes"); err != nil {
			return &problem.Problem{Err: z.Failed("start a new history on", err), Do: "if its data are damaged, choose another server with --from"}
		}
		return t.Clean(ctx)
	})
	return nil
}

// setAside plans that a server other than the source gives up whatever it has in version-2.
func (r *Recovery) setAside(p *planner, ctx context.Context, v inventory.Server) error {
	v = p.m.installed(v)
	if !r.installed(v.Name) {
		return nil
	}
	files := 0
	for _, dir := range datadir.Of(v) {
		entries, err := p.m.host.ReadDir(ctx, path.Join(dir, "version-2"))
		if err != nil && !hostfile.IsNotExist(err) {
			return err
		}
		files += len(entries)
	}
	if files == 0 || v.Name == r.Source {
		return nil
	}
	if err := p.id(ctx, v); err != nil { // rejoin needs it
		return err
	}
	p.setAside(v)
	return nil
}

// members plans the zoo.cfg with the new members. It replaces a list that the server kept itself, with reconfigEnabled.
// The ids of the lost servers are recorded first: they stay reserved, and a later run finds them there.
func (r *Recovery) members(p *planner, ctx context.Context, was inventory.Server) error {
	if !r.installed(was.Name) {
		return nil
	}
	v := r.after.hosts.servers[slices.IndexFunc(r.after.hosts.servers, func(v inventory.Server) bool { return v.Name == was.Name })]
	v.Paths = p.m.installed(was).Paths // the installation moves the data if the inventory says so
	text, err := r.after.state.zooCfg(v)
	if err != nil {
		return err
	}
	rec := p.state.records[v.Name]
	if rec.Former = serverid.Former(rec.Former, p.state.found[v.Name].conf.members, r.after.hosts.servers); rec.Former != nil {
		p.add(v.Name, "reserve the ids of the lost servers in "+recordFile(v), func(ctx context.Context) error {
			return p.m.host.WriteFile(ctx, recordFile(v), rec.text(), transport.FileMeta{Mode: 0o644})
		})
	}
	_, err = p.file(ctx, v.Name, v.ConfigFile(), text, p.configMeta(v))
	return err
}

// Apply makes the changes. It stops at the first step that fails on a host.
func (r *Recovery) Apply(ctx context.Context) (Result, error) {
	if r.Resumed {
		return r.HostChange.Apply(ctx)
	}
	out, err := r.s.carryOut(ctx, r.data, func(ex *execution, results []HostResult) error {
		for _, name := range []string{stepCopy, stepStop, stepNewHistory, stepSetAside, stepMembers} {
			if name == stepStop {
				if err := r.checkStillLost(ctx); err != nil {
					return err
				}
			}
			ex.change(ctx, r.data.only(name), results)
			if err := (Result{Hosts: results}).err(); err != nil {
				return err
			}
		}
		return r.unmark(ctx)
	})
	if err == nil {
		r.stages[0].plan, err = r.after.plan(ctx, installation(r.mode())) // instead of the preview
	}
	if err != nil {
		for _, st := range r.stages {
			out.Hosts = append(out.Hosts, notDone(st.plan).Hosts...)
		}
		return out, err
	}
	rest, err := r.HostChange.Apply(ctx)
	out.Hosts = append(out.Hosts, rest.Hosts...)
	return out, err
}

// checkStillLost fails if there was a quorum after the plan was made. Its leader has begun a new epoch.
func (r *Recovery) checkStillLost(ctx context.Context) error {
	now, err := r.search.survivors(ctx, false)
	if err != nil {
		return err
	}
	if slices.EqualFunc(now, r.found, func(a, b recovery.Survivor) bool { return a.Epoch == b.Epoch && !a.InQuorum() }) {
		return nil
	}
	return recovery.Refuse("zkctl status", "a quorum has formed since the plan was made; no server was stopped")
}
