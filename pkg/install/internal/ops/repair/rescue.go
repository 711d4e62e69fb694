// Package repair plans the operations that bring data back: the rescue from memory, the restore and the recovery.
package repair

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// RescueJob returns the operation that rescues servers whose files are gone. lost is the result of [gather.Fleet.LostConfig].
func RescueJob(fl *gather.Fleet, lost, newDisk bool) ops.Job {
	steps := []ops.Step{{Name: spec.BinaryStep, Plan: eachInMemory(lostProgram)}, {Name: spec.DirectoriesStep, Plan: eachInMemory(lostDirectories)}}
	if lost && fl.ManagedTLS() { // no other rescue may depend on the authority
		steps = append(steps, ops.Step{Name: spec.CertificateStep, Plan: eachWithoutConfig(secure.Certificate)})
	}
	if lost { // nor on the secrets
		steps = append(steps, ops.Step{Name: spec.AuthStep, Plan: eachWithoutConfig(secure.Logins)})
	}
	return ops.Job{Steps: append(steps, ops.Step{Name: spec.RescueStep, Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) { rescue(p, v, newDisk) })})}
}

func rescue(p *ops.Planner, v inventory.Server, newDisk bool) {
	state, found := p.Prober.InMemory(v), p.State.Found[v.Name]
	switch {
	case state == nil && found.Data == safety.Held && found.Conf.File != "": // an interrupted rescue may have stopped it
		setup.StartInstalled(p, v, false)
		return
	case state == nil:
		return
	}
	was := p.Machine.Installed(v)
	dirs := strings.Join(datadir.Of(was), " and ")
	argv := []string{was.Paths.Binary, "server", "stop", "--rescue", "--config", was.ConfigFile()}
	switch {
	case state.OtherDisk && !newDisk:
		p.Refuse("rescue", v, "the file system that had its data is no longer mounted at "+dirs,
			"mount the disk as before, and the server continues; if the disk is lost, add --new-disk")
		return
	case state.OtherDisk:
		dirs += " (on another file system than before)"
	}
	if newDisk {
		argv = append(argv, "--new-disk")
	}
	start := setup.StartWith(p, v, configForRescue(p, v), true)
	start.Restart, start.Why, start.Empty, start.Do.Stray = false, "", false, false
	if found.Conf.File == "" && len(p.State.Levels) > 0 { // as in the zoo.cfg that is written
		start.Do.Rec.TLS = p.State.Levels[0][v.Name]
	}
	p.Add(v.Name, fmt.Sprintf("write the data up to 0x%x from the memory of server %s to %s, and stop it", state.Zxid, v.Name, dirs),
		action.Rescue(was, argv, start.Do.Rec.Started)).Risk = spec.RiskDisruption
}

// eachInMemory is ops.EachServer for the servers whose files are gone.
func eachInMemory(do ops.ServerStep) func(*ops.Planner) {
	return ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if p.Prober.InMemory(v) != nil {
			do(p, v)
		}
	})
}

// lostProgram plans to bring back a deleted program. The server then starts with the version that it ran.
func lostProgram(p *ops.Planner, v inventory.Server) {
	if dst := v.Paths.Binary; !p.Machine.AnyExists(dst) && !p.BringsProgram(dst) {
		p.Out.Files = append(p.Out.Files, dst)
		p.Add("", "write "+dst+" again, from a server that runs it", action.CopyProgram(v, p.Machine.RunningProgram(v))).Is(plan.CopiesProgram, dst)
	}
}

// lostDirectories plans the directories for zoo.cfg and the log, if they are missing.
func lostDirectories(p *ops.Planner, v inventory.Server) {
	if p.State.Found[v.Name].Conf.File == "" {
		p.Directory(v, v.Paths.ConfDir, p.ConfMeta(v))
	}
	if dir := v.Paths.LogDir; !p.Machine.AnyExists(dir) && !slices.Contains(datadir.Of(v), dir) {
		p.Directory(v, dir, p.Machine.MetaFor(v, 0o750))
	}
}

// eachWithoutConfig is eachInMemory for the servers that have also lost their zoo.cfg, and the files beside it.
func eachWithoutConfig(do ops.ServerStep) func(*ops.Planner) {
	return eachInMemory(func(p *ops.Planner, v inventory.Server) {
		if p.State.Found[v.Name].Conf.File == "" {
			do(p, v)
		}
	})
}

// configForRescue returns the zoo.cfg of a server, and plans to write it if the host has none.
func configForRescue(p *ops.Planner, v inventory.Server) []byte {
	do := "run the command with the inventory that zkctl inventory pull " + p.Gate.Identity.Source() + " prints"
	switch file := p.State.Found[v.Name].Conf.File; {
	case file == v.ConfigFile():
		return p.Machine.Read(file)
	case file != "":
		p.Refuse("rescue", v, "its zoo.cfg is "+file+", and not "+v.ConfigFile(), do)
	case !p.Gate.IsApplied(): // other members or directories need the checks of an installation
		p.Refuse("rescue", v, v.ConfigFile()+" must be written again, but the inventory has changes that were not applied", do)
	}
	p.File(v.Name, v.ConfigFile(), p.ZooCfg(v, 0), p.ConfigMeta(v))
	return p.ZooCfg(v, 0)
}
