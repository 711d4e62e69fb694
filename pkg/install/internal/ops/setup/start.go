package setup

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// planStart plans the start of a server, or its restart if it runs with other files than the planned ones.
func planStart(p *ops.Planner, v inventory.Server) {
	st := p.Machine.Process(v)
	if p.State.Found[v.Name].GivenUp {
		st = driver.Process{}
	}
	c := launch(p, v, st, RecordAt(p, v, 0))
	c.Move, c.Rename, c.ForceNew = p.Moves[v.Name], pendingRename(p, v), needsForceNew(p, v)
	start := plan.Start{Server: v.Name, Empty: startsEmpty(p, v), Do: c, Unlisted: p.State.AwaitsReconfig(v)}
	if st.PID != 0 {
		recordMoves(p, v)
		stale := reasonsToRestart(p, c, st)
		if len(stale) == 0 {
			finishMove(p, c)
			recordClients(p, v)
			recordNames(p, v, p.Hosts.Servers)
			return
		}
		start.Restart, start.Why = true, "changed: "+strings.Join(stale, ", ")
		if p.State.Records[v.Name].Started == nil {
			start.Why = "it is unknown with which files it was started"
		}
	}
	if c.Move != nil && !c.Move.Copied {
		start.Moves = c.Move.Where()
	}
	start.Do.Demoted, start.Do.Program = demote(p, v), postponeProgram(p, v)
	postpone(p, v, st, c.Update)
	p.AddStart(start)
}

// launch returns the launch of a server that has this process now, with a turn that changes nothing yet.
func launch(p *ops.Planner, v inventory.Server, st driver.Process, rec gather.Record) plan.Launch {
	systemd := p.Machine.Systemd(v)
	return plan.Launch{Machine: p.Machine, Server: v, Systemd: systemd, Rec: rec, Stray: st.PID != 0 && systemd && !st.Managed,
		Update: &plan.Update{Managed: st.Managed || st.PID == 0 && systemd}}
}

// runsOther reports whether a server runs another program than the planned one, although zkctl started it with that. Then
// somebody replaced the program and restarted the server. If it is unknown what the server runs, the program on the host
// decides.
func runsOther(p *ops.Planner, v inventory.Server, pid int) bool {
	if sum := gather.AskAbout(p.Machine, "program of "+v.Name, p.Machine.Zkctl(v).ReplacedProgram, pid); sum != "" {
		return sum != plannedSum(p, v.Paths.Binary)
	}
	return p.Find(plan.ReplacesProgram, v.Paths.Binary) != nil
}

// RecordAt returns the record of a server that is started with the planned files of a stage: see [later].
func RecordAt(p *ops.Planner, v inventory.Server, stage int) gather.Record {
	cfg := p.ZooCfg(v, stage)
	now := map[string]string{"zoo.cfg": spec.Digest(spec.StartedWith(v, cfg)), "zkctl": plannedSum(p, v.Paths.Binary)}
	if unit, ok := p.Units[v.Name]; ok {
		now["unit"] = spec.Digest([]byte(unit))
	}
	rec := p.State.NewRecord(v, withRenewals(p, v, now))
	rec.TLS, rec.Auth = p.State.LevelAt(v, stage), spec.AuthMarkOf(cfg)
	return rec
}

// lastStart returns the program and the directory of the log with which a server was last started, as far as they still
// exist. The records of earlier releases lack them. They are empty if they are unknown.
func lastStart(p *ops.Planner, v inventory.Server, st driver.Process) inventory.Paths {
	rec := p.State.Records[v.Name]
	programs, logDirs := []string{rec.Program}, []string{rec.LogDir()}
	if len(st.Argv) > 0 {
		programs = append(programs, st.Argv[0])
	}
	if at := slices.Index(st.Argv, "--log-file"); at >= 0 && at+1 < len(st.Argv) {
		logDirs = slices.Insert(logDirs, 0, path.Dir(st.Argv[at+1]))
	}
	for _, in := range p.Machine.Own[v.Name] {
		programs = append(programs, in.Binary)
	}
	exists := func(file string) bool { return path.IsAbs(file) && p.Machine.AnyExists(file) }
	return inventory.Paths{Binary: lists.First(programs, exists), LogDir: lists.First(logDirs, exists)}
}

// reasonsToRestart returns how a running server differs from the planned one.
func reasonsToRestart(p *ops.Planner, c plan.Launch, st driver.Process) []string {
	v, was := c.Server, p.Machine.Installed(c.Server)
	stale := p.State.Records[v.Name].Stale(c.Rec.Started)
	add := func(why string, holds bool) {
		if holds {
			stale = append(stale, why)
		}
	}
	add("zoo.cfg", !slices.Contains(stale, "zoo.cfg") && p.Rewritten[v.Name] && gather.Ask(p.Machine, "edited "+v.Name, p.Machine.Zkctl(was).StartedEdited))
	add("it runs another zkctl, which was put on the host by hand", !slices.Contains(stale, "zkctl") && runsOther(p, v, st.PID))
	add("it runs with "+was.ConfigFile(), c.Rename == nil && was.ConfigFile() != v.ConfigFile())
	add("it logs to another directory", !c.Systemd && !st.Managed && slices.ContainsFunc(st.Argv, func(arg string) bool {
		return path.Base(arg) == path.Base(driver.LogFile(v)) && arg != driver.LogFile(v)
	}))
	add("systemd did not start it", c.Stray)
	add("its name was "+p.Machine.Renamed[v.Name].Name, c.Rename != nil)
	add("it runs as root", gather.AskAbout(p.Machine, "root "+v.Name, p.Machine.Zkctl(v).RunsAsRoot, st.PID))
	add("its data directory was deleted", st.Lost && p.State.Found[v.Name].Data == safety.None)
	add("it waits for data, but the ensemble is new", !st.Lost && founds(p, v))
	return stale
}

// needsForceNew reports whether a server needs the command force-new-ensemble before it can lead.
//
// A standalone server that gets others needs it if it was a member before, because it does not know whether other members have
// newer data. The last of two voters needs it unless it becomes standalone, because it waits for a majority of the former list.
// It has every acknowledged write.
func needsForceNew(p *ops.Planner, v inventory.Server) bool {
	h := p.State.Found[v.Name]
	switch {
	case h.Data != safety.Held || h.StandaloneData || v.Role == inventory.Observer:
		return false
	case len(p.Hosts.Servers) == 1:
		return spec.NeverStandalone(v) && !spec.Reconfigures(v) && h.Origin.Voters == 2
	}
	return h.Standalone
}

// startsEmpty reports whether a server without data joins an ensemble that has data.
func startsEmpty(p *ops.Planner, v inventory.Server) bool {
	return p.State.Found[v.Name].Data == safety.None && !p.State.MayFound(v)
}

// demote returns [plan.Launch].Demoted for a server whose start is planned, or nil if it keeps its role.
func demote(p *ops.Planner, v inventory.Server) []int {
	conf := p.State.Found[v.Name].Conf
	if v.Role != inventory.Observer || spec.Reconfigures(v) || len(conf.Members) == 0 || startsEmpty(p, v) || !slices.Contains(conf.Voters(v.ID), v.ID) {
		return nil
	}
	return conf.Voters(v.ID)
}

// recordClients plans to update the client ports in the record of a server that keeps running. Each start writes them too.
func recordClients(p *ops.Planner, v inventory.Server) {
	book, has := spec.ClientBook(p.Hosts.Servers), maps.Clone(p.State.Records[v.Name].Clients)
	if book != nil { // a server that has left the inventory is a member until a reconfig, and its entry does no harm later
		maps.DeleteFunc(has, func(id int64, _ clientaddr.Listener) bool { _, listed := book[id]; return !listed })
	}
	if maps.Equal(has, book) {
		return
	}
	p.Add(v.Name, "record the client ports of all servers in "+spec.RecordFile(v), action.Afresh(func(m *gather.Machine) action.Action {
		rec := m.Record(v)
		rec.Clients = book
		return action.Record(v, rec)
	}))
}

// recordMoves plans to tell a running server the members that get another address. It would refuse them there until its member
// list has changed, and the restarts for that need their votes.
func recordMoves(p *ops.Planner, v inventory.Server) {
	has, moves := p.State.Records[v.Name].Moves, make(clientaddr.Moves)
	for _, o := range p.Hosts.Servers {
		id, member := int64(o.ID), serverid.Member(o).String()
		if o.ID != v.ID && (has[id] == member || p.State.ListsElsewhere(v, o)) {
			moves[id] = member
		}
	}
	if maps.Equal(has, moves) {
		return
	}
	p.Add(v.Name, "record the new addresses of servers in "+spec.RecordFile(v), action.Afresh(func(m *gather.Machine) action.Action {
		rec := m.Record(v)
		rec.Moves = moves
		return action.Record(v, rec)
	}))
}

// TellName returns the job in which the other servers record the new name of one.
func TellName(name, to string) ops.Job {
	return ops.Job{Steps: []ops.Step{{Name: "names", Plan: ops.EachServer(func(p *ops.Planner, v inventory.Server) {
		if v.Name != name {
			servers := slices.Clone(p.Hosts.Servers)
			servers[p.Hosts.Index(name)].Name = to
			recordNames(p, v, servers)
		}
	})}}}
}

// recordNames plans to update the names in the record of a server that keeps running. Each start writes them too. A record
// without any is that of an earlier release, whose server does not read them.
func recordNames(p *ops.Planner, v inventory.Server, servers []inventory.Server) {
	names, has := spec.NamesByID(servers), p.State.Records[v.Name].Names
	if has == nil || !slices.ContainsFunc(servers, func(o inventory.Server) bool { return has[int64(o.ID)] != o.Name }) {
		return
	}
	p.Add(v.Name, "record the names of all servers in "+spec.RecordFile(v), action.Afresh(func(m *gather.Machine) action.Action {
		rec := m.Record(v)
		rec.Names = names
		return action.Record(v, rec)
	}))
}

// moveData plans the move of a server's data, if it needs one.
func moveData(p *ops.Planner, v inventory.Server) {
	if h := p.State.Found[v.Name]; h.Conf.DataDir != "" && h.Data != safety.None {
		p.Moves[v.Name] = p.Machine.DataMove(v, h)
	}
}

// finishMove plans the last part of an interrupted move for a server that needs no start.
func finishMove(p *ops.Planner, c plan.Launch) {
	if c.Move == nil || !c.Move.Copied || !p.State.Serving[c.Server.Name] {
		return
	}
	p.Add(c.Server.Name, "rename the directories of the former data of "+c.Server.Name, action.FinishMove(c.Server.Name, c.Move))
}

// postpone makes late changes of those that a server would read at its next start, and adds them to its turn.
func postpone(p *ops.Planner, v inventory.Server, st driver.Process, t *plan.Update) {
	if p.State.Found[v.Name].Conf.File == "" && st.PID == 0 { // it is new, and has nothing to go back to
		return
	}
	t.Before, t.Leaves = lastStart(p, v, st), p.Machine.InFormerConfDirs(v)
	for i := range p.Out.Changes {
		c := &p.Out.Changes[i]
		if c.Server != v.Name || c.Late || c.Kind != plan.GivesMeta && !slices.Contains([]spec.Step{spec.ConfigurationStep, spec.ServiceStep, spec.PurgeStep, spec.BackupStep}, c.Step) {
			continue
		}
		c.Late = true
		t.Changes = append(t.Changes, *c)
		t.Reload = t.Reload || (c.Step == spec.ServiceStep || c.Step == spec.PurgeStep || c.Step == spec.BackupStep) && p.Machine.Facts.Systemd
	}
	if p.Rewritten[v.Name] {
		t.Config = serverVersion(p, v, p.ZooCfg(v, 0))
	}
}

// postponeProgram makes a late change of the replacement of a server's program, and returns the replacement. It returns
// nil if the program stays, or if only new servers use it.
func postponeProgram(p *ops.Planner, v inventory.Server) *action.Replacement {
	r := p.Programs[v.Paths.Binary]
	inUse := slices.ContainsFunc(p.Machine.Servers, func(o inventory.Server) bool {
		return o.Paths.Binary == v.Paths.Binary && p.State.Found[o.Name].Conf.File != ""
	})
	if r == nil || !r.Installed || !inUse {
		return nil
	}
	c := p.Find(plan.ReplacesProgram, r.Dst)
	c.Late, c.Prepare, r.Late = true, action.Call(r.Bring), true
	return r
}

// later plans the stages in which a server switches TLS and logins: see [facts.Ensemble.PlanLevels] and
// [facts.Ensemble.planAuth]. Each stage changes zoo.cfg and restarts the server. A last one removes the files that it no longer uses.
func later(p *ops.Planner, v inventory.Server) {
	for stage := 1; stage < p.State.Stages(); stage++ {
		why := p.State.ReasonsAt(v, stage)
		if len(why) == 0 {
			continue
		}
		before, text := serverVersion(p, v, p.ZooCfg(v, stage-1)), serverVersion(p, v, p.ZooCfg(v, stage))
		change := plan.FileChange(v.Name, spec.ConfigurationStep, v.ConfigFile(), before, text, action.Write(v.ConfigFile(), text, p.ConfigMeta(v)))
		change.Late = true
		c := launch(p, v, driver.Process{}, RecordAt(p, v, stage))
		c.Update.Changes, c.Update.Config = []plan.Change{change}, text
		logins, _ := p.State.Auth.Version(v, stage)
		h := p.Stage(stage)
		h.Changes = slices.Concat(h.Changes, secure.LoginChanges(p, v, logins), []plan.Change{change})
		h.Starts = append(h.Starts, plan.Start{Server: v.Name, Restart: true, Why: strings.Join(why, "; "), Do: c, NewLevel: c.Rec.TLS != p.State.LevelAt(v, stage-1)})
	}
	removals := secure.FormerLogins(p, v)
	complete := p.State.Levels.Complete(p.Hosts.ManagedTLS())
	if p.State.Levels != nil && !p.Hosts.ManagedTLS() && complete && secure.UsesCertificate(p, v) {
		removals = append(removals, secure.Removal(v))
	}
	if len(removals) > 0 {
		h := p.Stage(p.State.Stages())
		h.Changes = append(h.Changes, removals...)
	}
	if !complete && v.Name == p.Hosts.Machines[0].Servers[0].Name {
		p.Note(v.Name, "the switch of TLS between the servers needs all hosts, and continues when zkctl install reaches them")
	}
}
