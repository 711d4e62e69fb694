package install

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/restore"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A Backup is a file that zkctl server restore reads.
type Backup struct {
	File   string
	Bytes  int64  // size of its data without compression
	SHA256 string // of the file; hex, lower case
	Epoch  int64  // of its last transaction
}

// The steps of a restore. Each one begins when the previous one is done on all machines.
const (
	stepCopy    = "copy"
	stepStop    = "stop"
	stepRestore = "restore"
	stepStart   = "start"
)

// PlanRestore returns the changes that replace the data of the chosen servers by a backup. It changes nothing.
//
// The replaced data stays on the hosts. The servers get a new number for their history. Servers with different numbers
// do not follow each other, so after an interruption, or if a host was not reached, the former and the restored data are
// never mixed. All sessions expire, and zxids continue above all earlier ones.
func (s *Session) PlanRestore(ctx context.Context, b Backup) (Plan, error) {
	info, err := os.Stat(b.File)
	if err != nil {
		return Plan{}, err
	}
	return s.plan(ctx, restoreJob(s.hosts, b, info.Size()))
}

// restoreJob returns the operation that replaces the data by a backup, whose file has this size.
func restoreJob(fl *fleet, b Backup, size int64) job {
	history, epoch := rand.Uint64()>>1+1, &sharedEpoch{hosts: fl, known: b.Epoch}
	return job{asks: []safety.Kind{safety.Restore}, steps: []step{
		{stepCopy, eachServer(func(p *planner, v inventory.Server) { p.copyBackup(p.m.installed(v), b, size) })},
		{stepStop, eachServer((*planner).stop)},
		{stepRestore, eachServer(func(p *planner, v inventory.Server) {
			st := p.target(v).Replace(history, epoch.get)
			p.add(v.Name, st.What, doCall(st.Apply)).Risk = RiskLoss
		})},
		{stepStart, eachServer(func(p *planner, v inventory.Server) { // it is only shown, and planned again when the data are there
			p.add(v.Name, Start{Server: v.Name}.What(), doHere(func() error { return errors.New("a restore is carried out by Session.Restore") }))
		})},
	}}
}

func (p *planner) target(v inventory.Server) restore.Target {
	return restoreTarget(p.m, p.m.executable(p.opts), p.m.installed(v))
}

// copyBackup plans the copy of the backup to the server's data directory.
func (p *planner) copyBackup(v inventory.Server, b Backup, size int64) {
	if p.m.read(v.ConfigFile()) == nil {
		p.refuse("restore", v, "it is not installed: "+v.ConfigFile()+" does not exist", "zkctl install with this inventory, then restore the backup")
	}
	p.m.needSpace(v, size+b.Bytes)
	p.out.files = append(p.out.files, p.target(v).BackupFile())
	st := p.target(v).Copy(restore.Backup{File: b.File, Size: size, SHA256: b.SHA256}, func(sent int64) {
		p.events.report(Event{Phase: PhaseCopy, Host: v.Name, Kind: Progress, What: "copy the backup", Sent: sent, Size: size})
	})
	p.add(v.Name, st.What, doCall(st.Apply))
}

// recoveryJob returns the operation that makes the data of the source those of the ensemble. after is for the new members.
func recoveryJob(fl *fleet, source string, after inputs, how mode) job {
	epoch := &sharedEpoch{hosts: fl}
	on := func(isSource bool, do serverStep) func(*planner) {
		return eachServer(func(p *planner, v inventory.Server) {
			if isSource == (v.Name == source) {
				do(p, v)
			}
		})
	}
	return job{mode: how, asks: []safety.Kind{safety.Stop}, steps: []step{
		{stepCopy, on(true, func(p *planner, v inventory.Server) {
			p.add(v.Name, "check that "+v.Name+" has this version of zkctl, or copy it", doBringProgram(p.target(v)))
		})},
		{stepStop, eachServer((*planner).stop)},
		{stepNewHistory, on(true, func(p *planner, v inventory.Server) {
			p.add(v.Name, "start a new history with the data of "+v.Name, doNewHistory(p.target(v), epoch)).Risk = RiskLoss
		})},
		{stepSetAside, on(false, (*planner).giveUpData)},
		{stepMembers, eachServer(func(p *planner, v inventory.Server) { p.newMembers(v, after) })},
	}}
}

// giveUpData plans that a server other than the source gives up whatever it has in version-2.
func (p *planner) giveUpData(v inventory.Server) {
	v = p.m.installed(v)
	if p.state.found[v.Name].conf.file != "" && slices.ContainsFunc(datadir.Of(v), func(dir string) bool { return len(p.m.list(path.Join(dir, "version-2"))) > 0 }) {
		p.id(v) // rejoin needs it
		p.setAside(v)
	}
}

// newMembers plans the zoo.cfg with the new members. It replaces a list that the server kept itself, with reconfigEnabled.
// The ids of the lost servers are recorded first: they stay reserved, and a later run finds them there.
func (p *planner) newMembers(was inventory.Server, after inputs) {
	conf, rec := p.state.found[was.Name].conf, p.state.records[was.Name]
	if conf.file == "" {
		return
	}
	v := after.hosts.servers[after.hosts.index(was.Name)]
	v.Paths = p.m.installed(was).Paths // the installation moves the data if the inventory says so
	if rec.Former = serverid.Former(rec.Former, conf.members, after.hosts.servers); rec.Former != nil {
		p.add(v.Name, "reserve the ids of the lost servers in "+recordFile(v), doRecord(v, rec))
	}
	if text, err := after.state.zooCfgAt(v, 0); !p.fail(err) {
		p.file(v.Name, v.ConfigFile(), text, p.configMeta(v))
	}
}

// Restore carries out a plan of [Session.PlanRestore]. It first copies the backup to all hosts, then stops all servers,
// then replaces their data, and then starts them. If a step fails on a host, the next one does not begin. After an error
// or an interruption, a new plan does everything again.
func (s *Session) Restore(ctx context.Context, plan Plan) (Result, error) {
	return s.carryOut(ctx, plan, func(ex *execution, results []HostResult) error {
		for _, name := range []string{stepCopy, stepStop, stepRestore} {
			err := ex.runStep(ctx, plan, name, results)
			if err != nil && name == stepCopy {
				err = fmt.Errorf("the servers still run with their data: %w", err)
			}
			if err != nil {
				return err
			}
		}
		starts, err := s.PlanAction(ctx, StartServers) // the rules check the data that the servers have now
		if err != nil {
			return err
		}
		return ex.run(ctx, starts, results)
	})
}

// Held describes the data that a restore replaces.
type Held struct {
	Zxid   uint64 // at least; 0 if there is none
	Znodes int64  // 0 if no server answers
	New    bool   // no client has written anything yet
}

// newNodes is the number of znodes that a server reports when no client has created any. It counts the root twice.
const newNodes = 5

// Held returns what is known of the ensemble's data after a plan was made.
func (s *Session) Held(ctx context.Context) Held {
	h := Held{New: true}
	for _, f := range s.state.found {
		h.Zxid = max(h.Zxid, uint64(f.Zxid))
		h.New = h.New && f.Data != safety.Held
	}
	_, statuses := s.prober.statuses(ctx)
	for _, st := range statuses {
		if st.State == fourletter.Serving {
			h.Zxid, h.Znodes = max(h.Zxid, uint64(st.Zxid)), max(h.Znodes, st.NodeCount-1)
		}
	}
	h.New = h.New || h.Znodes > 0 && h.Znodes < newNodes
	return h
}
