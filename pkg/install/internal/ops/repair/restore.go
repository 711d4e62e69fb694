package repair

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// Backup has the fields of [install.Backup], which describes them.
type Backup struct {
	File    string
	Bytes   int64
	SHA256  string
	Epoch   int64
	Content *bytes.Reader
}

// RestoreJob returns the operation that replaces the data by a backup, whose file has this size.
func RestoreJob(in plan.Inputs, b Backup, size int64) ops.Job {
	number, history := rand.Uint64()>>1+1, &action.NewHistory{Hosts: in.Hosts, Binary: in.Opts.Binary, Above: b.Epoch}
	return ops.Job{Asks: []safety.Kind{safety.Restore}, Steps: []ops.Step{
		{Name: spec.StepCopy, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) { copyBackup(p, p.Machine.Installed(v), history, b, size) })},
		{Name: spec.StepStop, Plan: ops.EachServer(setup.Stop)},
		{Name: spec.StepRestore, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) {
			v = p.Machine.Installed(v)
			what := fmt.Sprintf("restore the backup on %s; the present data move to %s", v.Name, path.Join(v.Paths.DataDir, "replaced-<time>"))
			p.Add(v.Name, what, history.FromBackup(v, number)).Risk = spec.RiskLoss
		})},
		{Name: spec.StepStart, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) { // it is only shown, and planned again when the data are there
			p.Add(v.Name, plan.Start{Server: v.Name}.What(), action.Here(func() error { return errors.New("a restore is carried out by Session.Restore") }))
		})},
	}}
}

// RecoveryJob returns the operation that makes the data of the source those of the ensemble. after is for the new members.
func RecoveryJob(fl *gather.Fleet, source string, after plan.Inputs, edited *inventory.Inventory) ops.Job {
	history := &action.NewHistory{Hosts: fl, Binary: after.Opts.Binary}
	on := func(isSource bool, do ops.ServerStep) func(*ops.Planner) {
		return ops.EachServer(func(p *ops.Planner, v inventory.Server) {
			if isSource == (v.Name == source) {
				do(p, v)
			}
		})
	}
	return ops.Job{Edited: edited, Asks: []safety.Kind{safety.Stop}, Steps: []ops.Step{
		{Name: spec.StepCopy, Plan: on(true, func(p *ops.Planner, v inventory.Server) {
			p.Add(v.Name, "check that "+v.Name+" has this version of zkctl, or copy it", history.Prepare(p.Machine.Installed(v)))
		})},
		{Name: spec.StepStop, Plan: ops.EachServer(setup.Stop)},
		{Name: spec.StepNewHistory, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) { noteGivenUp(p, v, source) })},
		{Name: spec.StepNewHistory, Plan: on(true, func(p *ops.Planner, v inventory.Server) {
			p.Add(v.Name, "start a new history with the data of "+v.Name, history.FromOwnData(p.Machine.Installed(v))).Risk = spec.RiskLoss
		})},
		{Name: spec.StepSetAside, Plan: on(false, giveUpData)},
		{Name: spec.StepMembers, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) { newMembers(p, v, after) })},
	}}
}

// noteGivenUp plans the file with which a server tells the lost ones that they are given up. It needs the number of the history
// that is about to be replaced. It is written after the stop, because a later vote of the source shows that this is a copy.
func noteGivenUp(p *ops.Planner, v inventory.Server, source string) {
	lost, history := lists.Filter(p.Hosts.Servers, p.Hosts.IsAway), p.State.Found[source].Origin.History
	if v = p.Machine.Installed(v); len(lost) > 0 && history != 0 && p.State.Found[v.Name].Conf.File != "" {
		id := lists.First(p.Hosts.Servers, func(o inventory.Server) bool { return o.Name == source }).ID
		p.Add(v.Name, "list the servers that are given up in "+spec.RecoveryFile(v), action.NoteGivenUp(v, lost, p.Gate.ID, history, id))
	}
}

// copyBackup plans the copy of the backup to the server's data directory.
func copyBackup(p *ops.Planner, v inventory.Server, history *action.NewHistory, b Backup, size int64) {
	if p.Machine.Read(v.ConfigFile()) == nil {
		p.Refuse("restore", v, "it is not installed: "+v.ConfigFile()+" does not exist", "zkctl install with this inventory, then restore the backup")
	}
	if p.State.Found[v.Name].Data == safety.None { // its directories may have been emptied
		setup.Directories(p, v)
		setup.ID(p, v)
	}
	disk := p.Machine.PlaceOf(v.Paths.DataDir).Mount
	sharing := lists.Count(p.Machine.Servers, func(o inventory.Server) bool {
		return p.Machine.PlaceOf(p.Machine.Installed(o).Paths.DataDir).Mount == disk
	})
	p.Machine.NeedSpace(v, int64(sharing)*(size+b.Bytes))
	p.Out.Files = append(p.Out.Files, action.BackupCopy(v))
	p.Add(v.Name, "copy the backup to "+v.Name,
		action.All(history.Prepare(v), action.CopyBackup(v, b.File, b.Content, b.SHA256, size), history.TryBackup(v)))
}

// giveUpData plans that a server other than the source gives up whatever it has in version-2.
func giveUpData(p *ops.Planner, v inventory.Server) {
	v = p.Machine.Installed(v)
	if p.State.Found[v.Name].Conf.File != "" && slices.ContainsFunc(datadir.Of(v), func(dir string) bool { return len(p.Machine.List(path.Join(dir, "version-2"))) > 0 }) {
		setup.ID(p, v) // rejoin needs it
		setup.SetAside(p, v)
	}
}

// newMembers plans the zoo.cfg with the new members. It replaces a list that the server kept itself, with reconfigEnabled.
// The ids of the lost servers are recorded first: they stay reserved, and a later run finds them there.
func newMembers(p *ops.Planner, was inventory.Server, after plan.Inputs) {
	conf, rec := p.State.Found[was.Name].Conf, p.State.Records[was.Name]
	if conf.File == "" {
		return
	}
	v := after.Hosts.Servers[after.Hosts.Index(was.Name)]
	v.Paths = p.Machine.Installed(was).Paths // the installation moves the data if the inventory says so
	if rec.Former = serverid.Former(rec.Former, conf.Members, after.Hosts.Servers); rec.Former != nil {
		p.Add(v.Name, "reserve the ids of the lost servers in "+spec.RecordFile(v), action.Record(v, rec))
	}
	if text, err := after.State.ZooCfgAt(v, 0); !p.Fail(err) {
		p.File(v.Name, v.ConfigFile(), text, p.ConfigMeta(v))
	}
}
