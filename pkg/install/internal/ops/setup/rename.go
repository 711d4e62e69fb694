package setup

import (
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/service"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
)

// formerName plans the removal of the service that has the former name of a server. It is done when the server restarts.
func formerName(p *ops.Planner, v inventory.Server) {
	was, ok := p.Machine.Renamed[v.Name]
	if !ok {
		return
	}
	now := p.Machine.Installed(v).Paths
	was.Paths.ConfDir, was.Paths.DataDir, was.Paths.DataLogDir = now.ConfDir, now.DataDir, now.DataLogDir
	r := renameOf(p, v)
	from := len(p.Out.Changes)
	if was.Service.Name != v.Service.Name {
		reload := p.Reload
		if p.State.Records[v.Name].Server != v.Name { // it was not started under its new name yet
			Stop(p, was)
		}
		service.RemoveNamed(p, was)
		p.Reload = reload
	}
	for _, c := range p.Out.Changes[from:] {
		if c.Kind == plan.EditsCrontab && was.ConfigFile() == v.ConfigFile() {
			continue // the line for the new name has replaced the former one
		}
		c.Server, c.Late = v.Name, true
		r.Leave = append(r.Leave, c)
	}
	p.Out.Changes = append(p.Out.Changes[:from], r.Leave...)
	if len(r.Leave) > 0 && p.Machine.Facts.Systemd {
		r.Leave = append(r.Leave, plan.Change{Step: p.Step, Apply: action.Run("systemctl", "daemon-reload")})
	}
}

// removeFormerName plans the removal of a service that has the former name of a server, if the inventory was changed and
// not installed since.
func removeFormerName(p *ops.Planner, v inventory.Server) {
	if was, ok := p.Machine.Renamed[v.Name]; ok && was.Service.Name != v.Service.Name {
		service.RemoveNamed(p, was)
	}
}

// renameOf returns the rename of a server, or nil if it keeps its name.
func renameOf(p *ops.Planner, v inventory.Server) *plan.Rename {
	if _, ok := p.Machine.Renamed[v.Name]; ok && p.Renames[v.Name] == nil {
		p.Renames[v.Name] = &plan.Rename{}
	}
	return p.Renames[v.Name]
}

// pendingRename returns the rename of a server, or nil if there is nothing to do for it.
func pendingRename(p *ops.Planner, v inventory.Server) *plan.Rename {
	if r := p.Renames[v.Name]; len(r.Changes()) > 0 {
		return r
	}
	return nil
}

// markLater postpones the changes of the mark in a data directory, which begin at from, until the service with the former
// name is removed.
func markLater(p *ops.Planner, v inventory.Server, dir string, from int) {
	r := renameOf(p, v)
	if r == nil || !slices.Contains(datadir.Of(p.Machine.Renamed[v.Name]), dir) {
		return
	}
	for i := range p.Out.Changes[from:] {
		c := &p.Out.Changes[from+i]
		c.Late = true
		r.Marks = append(r.Marks, *c)
	}
}
