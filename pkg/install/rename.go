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
func (r *rename) apply(ctx context.Context) error {
	if r == nil || r.done {
		return nil
	}
	for _, c := range r.changes() {
		if err := c.apply(ctx); err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(c.What, c.Step), err)
		}
	}
	r.done = true
	return nil
}

// findRenamed finds the servers that had another name when they were installed. Their former names are in the options, or
// in the marks of their data directories.
func (ad *admission) findRenamed(ctx context.Context, all []*machine) error {
	names := make([]string, len(ad.hosts.servers)) // former names
	for i, v := range ad.hosts.servers {
		names[i] = ad.opts.Renamed[v.Name]
	}
	err := ad.hosts.each(ctx, all, func(ctx context.Context, m *machine) error {
		for i, v := range ad.hosts.servers {
			if m.host == nil || v.Machine() != m.servers[0].Machine() || names[i] != "" {
				continue
			}
			mark, err := hostfile.Read(ctx, m.host, datadir.MarkFile(v.Paths.DataDir))
			if err != nil {
				return err
			}
			former := nameIn(mark, v)
			if former == "" || slices.ContainsFunc(ad.hosts.servers, func(o inventory.Server) bool { return o.Name == former }) {
				continue
			}
			id, err := readID(ctx, m.host, v)
			if err == nil && id != 0 && (ad.opts.Inventory.Hosts[i].ID == 0 || ad.opts.Inventory.Hosts[i].ID == id) {
				names[i] = former
			}
		}
		return nil
	})
	if err != nil || !slices.ContainsFunc(names, func(n string) bool { return n != "" }) {
		return err
	}
	was := *ad.opts.Inventory
	was.Hosts = slices.Clone(was.Hosts)
	for i := range was.Hosts {
		was.Hosts[i].Name = cmp.Or(names[i], was.Hosts[i].Name)
	}
	servers, err := ad.resolveServers(&was, nil)
	if err != nil {
		return err
	}
	for _, m := range all {
		m.renamed = make(map[string]inventory.Server)
		for i, v := range ad.hosts.servers {
			if names[i] != "" && v.Machine() == m.servers[0].Machine() {
				m.renamed[v.Name] = servers[i]
			}
		}
	}
	return nil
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
func (m *machine) formerService(ctx context.Context, v inventory.Server) (string, error) {
	was, ok := m.renamed[v.Name]
	if !ok || !m.facts.Systemd || was.Service.Name == v.Service.Name {
		return v.Service.Name, nil
	}
	unit, err := hostfile.Read(ctx, m.host, driver.UnitFile(was.Service.Name+".service"))
	if err != nil || !hostfile.WrittenByZkctl(unit) {
		return v.Service.Name, err
	}
	return was.Service.Name, nil
}

// formerName plans the removal of the service that has the former name of a server. It is done when the server restarts.
func (p *planner) formerName(ctx context.Context, v inventory.Server) error {
	was, ok := p.m.renamed[v.Name]
	if !ok {
		return nil
	}
	now := p.m.installed(v).Paths
	was.Paths.ConfDir, was.Paths.DataDir, was.Paths.DataLogDir = now.ConfDir, now.DataDir, now.DataLogDir
	r := p.renameOf(v)
	from := len(p.out.Changes)
	if was.Service.Name != v.Service.Name {
		reload := p.reload
		var err error
		if p.state.records[v.Name].Server != v.Name { // it was not started under its new name yet
			err = p.stop(ctx, was)
		}
		if err = errors.Join(err, p.removePurge(ctx, was), p.removeBackupSchedule(ctx, was), p.removeService(ctx, was)); err != nil {
			return err
		}
		p.reload = reload
	}
	removal := slices.Clone(p.out.Changes[from:])
	p.out.Changes = p.out.Changes[:from]
	for _, c := range removal {
		if strings.HasPrefix(c.What, "change the crontab") && was.ConfigFile() == v.ConfigFile() {
			continue // the line for the new name has replaced the former one
		}
		c.Server, c.late = v.Name, true
		r.leave = append(r.leave, c)
	}
	p.out.Changes = append(p.out.Changes, r.leave...)
	if len(r.leave) > 0 && p.m.facts.Systemd {
		r.leave = append(r.leave, Change{Step: p.step, apply: func(ctx context.Context) error { return p.m.run(ctx, "systemctl", "daemon-reload") }})
	}
	return nil
}

// removeFormerName plans the removal of a service that has the former name of a server, if the inventory was changed and
// not installed since.
func (p *planner) removeFormerName(ctx context.Context, v inventory.Server) error {
	was, ok := p.m.renamed[v.Name]
	if !ok || was.Service.Name == v.Service.Name {
		return nil
	}
	return errors.Join(p.removePurge(ctx, was), p.removeBackupSchedule(ctx, was), p.removeService(ctx, was))
}

// renameOf returns the rename of a server, or nil if it keeps its name.
func (p *planner) renameOf(v inventory.Server) *rename {
	if _, ok := p.m.renamed[v.Name]; ok && p.renames[v.Name] == nil {
		if p.renames == nil {
			p.renames = make(map[string]*rename)
		}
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
	at := slices.IndexFunc(fl.servers, func(v inventory.Server) bool { return v.Name == name })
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
	at := slices.IndexFunc(s.hosts.servers, func(v inventory.Server) bool { return v.Name == name })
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

// readFormerID reads the id of a server from the data directory that it had under its former name.
func (m *machine) readFormerID(ctx context.Context, v inventory.Server) (int, error) {
	was, ok := m.renamed[v.Name]
	if !ok || was.Paths.DataDir == v.Paths.DataDir {
		return 0, nil
	}
	return readID(ctx, m.host, was)
}
