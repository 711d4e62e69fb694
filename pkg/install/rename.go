package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostchange"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// rename has the changes that a server with a new name needs between its stop and its next start: the service with the
// former name goes, and its data is marked with the new name. The mark is written last, because the next run recognizes
// an interrupted change by it.
type rename struct {
	leave, marks []Change
	done         bool
}

func (r *rename) changes() []Change {
	if r == nil {
		return nil
	}
	return slices.Concat(r.leave, r.marks)
}

// apply makes the changes once. It does nothing for a server that keeps its name.
func (r *rename) apply(ctx context.Context, m *machine) error {
	if r == nil || r.done {
		return nil
	}
	for _, c := range r.changes() {
		if err := c.apply(ctx, m); err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(c.What, c.Step), err)
		}
	}
	r.done = true
	return nil
}

// findRenamed finds the servers that had another name when they were installed. Their former names are in the options, or
// in the marks of their data directories.
func (ad *admission) findRenamed() {
	was := *ad.opts.Inventory
	was.Hosts = slices.Clone(was.Hosts)
	var renamed []int
	for i, v := range ad.hosts.servers {
		name := ad.opts.Renamed[v.Name]
		if m := ad.hosts.connectedTo(v); m != nil && name == "" {
			id, former := 0, nameIn(m.read(datadir.MarkFile(v.Paths.DataDir)), v)
			if former != "" && ad.hosts.index(former) < 0 && m.try(func() { id = m.myID(v) }) == nil && id != 0 && cmp.Or(was.Hosts[i].ID, id) == id {
				name = former
			}
		}
		if name != "" {
			was.Hosts[i].Name, renamed = name, append(renamed, i)
		}
	}
	if len(renamed) == 0 || !ad.hosts.sure() {
		return
	}
	servers, err := ad.resolveServers(&was, nil)
	for _, i := range renamed {
		if m := ad.hosts.connectedTo(ad.hosts.servers[i]); !ad.hosts.fail(err) && m != nil {
			m.renamed[ad.hosts.servers[i].Name] = servers[i]
		}
	}
}

// nameIn returns the server in the mark of a data directory if the mark is one of the same ensemble.
func nameIn(mark []byte, v inventory.Server) string {
	for line := range strings.Lines(string(mark)) {
		name, ok := strings.CutPrefix(strings.TrimSpace(line), "server=")
		other := v
		if other.Name = name; ok && name != v.Name && string(datadir.Mark(other)) == string(mark) {
			return name
		}
	}
	return ""
}

// hasFormerMark reports whether a mark is that of the server under its former name.
func (m *machine) hasFormerMark(v inventory.Server, mark []byte) bool {
	was, ok := m.renamed[v.Name]
	return ok && string(datadir.Mark(was)) == string(mark)
}

// formerService returns the name of the service that currently runs the server. It differs from the inventory's until the
// unit with the former name is removed.
func (m *machine) formerService(v inventory.Server) string {
	was, ok := m.renamed[v.Name]
	if !ok || !m.facts.Systemd || was.Service.Name == v.Service.Name {
		return v.Service.Name
	}
	unit := m.read(driver.UnitFile(was.Service.Name + ".service"))
	if !hostfile.WrittenByZkctl(unit) {
		return v.Service.Name
	}
	return was.Service.Name
}

// formerName plans the removal of the service that has the former name of a server. It is done when the server restarts.
func (p *planner) formerName(v inventory.Server) {
	was, ok := p.m.renamed[v.Name]
	if !ok {
		return
	}
	now := p.m.installed(v).Paths
	was.Paths.ConfDir, was.Paths.DataDir, was.Paths.DataLogDir = now.ConfDir, now.DataDir, now.DataLogDir
	r := p.renameOf(v)
	from := len(p.out.Changes)
	if was.Service.Name != v.Service.Name {
		reload := p.reload
		if p.state.records[v.Name].Server != v.Name { // it was not started under its new name yet
			p.stop(was)
		}
		p.removeNamed(was)
		p.reload = reload
	}
	removal := slices.Clone(p.out.Changes[from:])
	p.out.Changes = p.out.Changes[:from]
	for _, c := range removal {
		if c.kind == editsCrontab && was.ConfigFile() == v.ConfigFile() {
			continue // the line for the new name has replaced the former one
		}
		c.Server, c.late = v.Name, true
		r.leave = append(r.leave, c)
	}
	p.out.Changes = append(p.out.Changes, r.leave...)
	if len(r.leave) > 0 && p.m.facts.Systemd {
		r.leave = append(r.leave, Change{Step: p.step, apply: doRun("systemctl", "daemon-reload")})
	}
}

// removeFormerName plans the removal of a service that has the former name of a server, if the inventory was changed and
// not installed since.
func (p *planner) removeFormerName(v inventory.Server) {
	if was, ok := p.m.renamed[v.Name]; ok && was.Service.Name != v.Service.Name {
		p.removeNamed(was)
	}
}

// removeNamed plans the removal of all that has the name of a server's service.
func (p *planner) removeNamed(v inventory.Server) {
	p.removePurge(v)
	p.removeBackupSchedule(v)
	p.removeService(v)
}

// renameOf returns the rename of a server, or nil if it keeps its name.
func (p *planner) renameOf(v inventory.Server) *rename {
	if _, ok := p.m.renamed[v.Name]; ok && p.renames[v.Name] == nil {
		p.renames[v.Name] = &rename{}
	}
	return p.renames[v.Name]
}

// pendingRename returns the rename of a server, or nil if there is nothing to do for it.
func (p *planner) pendingRename(v inventory.Server) *rename {
	if r := p.renames[v.Name]; len(r.changes()) > 0 {
		return r
	}
	return nil
}

// markLater postpones the changes of the mark in a data directory, which begin at from, until the service with the former
// name is removed.
func (p *planner) markLater(v inventory.Server, dir string, from int) {
	r := p.renameOf(v)
	if r == nil || !slices.Contains(datadir.Of(p.m.renamed[v.Name]), dir) {
		return
	}
	for i := range p.out.Changes[from:] {
		c := &p.out.Changes[from+i]
		c.late = true
		r.marks = append(r.marks, *c)
	}
}

// wasNamed reports whether the changes that were recorded on the host of a server include some under a former name, or
// its rename: with the name, the server may have got another directory for this record.
func (fl *fleet) wasNamed(ctx context.Context, name, former string) bool {
	at := fl.index(name)
	m := fl.machineOf(name)
	if at < 0 || m == nil {
		return false
	}
	record, err := hostfile.Read(ctx, m.host, HistoryFile(fl.servers[at]))
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(record)) {
		if strings.Contains(line, fmt.Sprintf(`"host":%q`, former)) || strings.Contains(line, " rename ") && strings.Contains(line, " "+former+" ") {
			return true
		}
	}
	return false
}

// PlanRename plans to give a host another name. The server keeps its machine, its id and its data. The session has the
// inventory with the former name, and after is the one with the new name. If the session has the new name already, as
// after an interruption, the plan has what is left to do.
//
// The returned HostChange must be closed, also if there is an error.
func (s *Session) PlanRename(ctx context.Context, name, to string, after *inventory.Inventory) (*HostChange, error) {
	c := &HostChange{renamed: map[string]string{to: name}}
	facts, err := s.look(ctx, after)
	if err != nil {
		return c, err
	}
	at := s.hosts.index(name)
	switch {
	case at < 0 && s.hosts.wasNamed(ctx, to, name):
		c.renamed = nil // it finds out itself what an interrupted run has left to do
		c.note("the inventory has %s, and not %s: the host has its new name already", to, name)
		return c, c.planSame(ctx, s, after, to, mode{})
	case at < 0:
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("the inventory has no such host")}
	case !facts[at].Reached:
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("the host cannot be reached"), Do: "run the command again when it is back"}
	case s.state.found[name].conf.file == "":
		return c, &problem.Problem{Op: "rename", On: name, Err: errors.New("it is not installed"), Do: "change its name in the inventory"}
	}
	if c.after, err = c.sibling(ctx, s, after, []string{to}); err != nil {
		return c, err
	}
	if err := c.checkHost(ctx, s, to); err != nil {
		return c, err
	}
	outlook := hostchange.Rename(facts, at)
	c.Notes = append(c.Notes, outlook.Notes...)
	plan, err := c.after.plan(ctx, installation(mode{mayInterrupt: outlook.NoSpare}))
	if err != nil {
		return c, err
	}
	c.add(stage{s: c.after, plan: plan})
	was := s.hosts.servers[at]
	if i := slices.IndexFunc(c.after.hosts.servers, func(v inventory.Server) bool { return v.Name == to }); c.after.hosts.servers[i].Paths.ConfDir == was.Paths.ConfDir {
		return c, nil
	}
	old, err := c.sibling(ctx, s, s.opts.Inventory, []string{name})
	if err != nil {
		return c, err
	}
	rest, err := old.plan(ctx, job{steps: []step{{"configuration", eachServer((*planner).removeConfiguration)}}})
	c.add(stage{s: old, plan: rest})
	c.note("the former logs of %s stay in %s", name, was.Paths.LogDir)
	return c, err
}
