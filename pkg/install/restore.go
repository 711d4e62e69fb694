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
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/restore"
	"github.com/zkctl/zkctl/pkg/install/problem"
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

// restoring is one restore of a backup.
type restoring struct {
	Backup
	history uint64 // the number of the new history: see below
	epoch   *sharedEpoch
}

// PlanRestore returns the changes that replace the data of the chosen servers by a backup. It changes nothing.
//
// The replaced data stays on the hosts. The servers get a new number for their history. Servers with different numbers
// do not follow each other, so after an interruption, or if a host was not reached, the former and the restored data are
// never mixed. All sessions expire, and zxids continue above all earlier ones.
func (s *Session) PlanRestore(ctx context.Context, b Backup) (Plan, error) {
	r := restoring{Backup: b, history: rand.Uint64()>>1 + 1, epoch: &sharedEpoch{hosts: s.hosts, known: b.Epoch}}
	return s.plan(ctx, job{steps: []step{
		{stepCopy, eachServer(r.copy)},
		{stepStop, eachServer((*planner).stop)},
		{stepRestore, eachServer(r.replace)},
		{stepStart, eachServer(r.start)},
	}, asks: []safety.Kind{safety.Restore}})
}

// copy plans the copy of the backup to the server's data directory.
func (r restoring) copy(p *planner, ctx context.Context, v inventory.Server) error {
	v = p.m.installed(v)
	info, err := os.Stat(r.File)
	if err != nil {
		return err
	}
	if text, err := hostfile.Read(ctx, p.m.host, v.ConfigFile()); err != nil {
		return err
	} else if text == nil {
		return &problem.Problem{Op: "restore", On: v.Name, Err: errors.New("it is not installed: " + v.ConfigFile() + " does not exist"),
			Do: "zkctl install with this inventory, then restore the backup"}
	}
	if err := p.m.needSpace(ctx, v.Name, v.Paths.DataDir, info.Size()+r.Bytes); err != nil {
		return err
	}
	t := p.restoreTarget(v)
	p.out.files = append(p.out.files, t.BackupFile())
	step := t.Copy(restore.Backup{File: r.File, Size: info.Size(), SHA256: r.SHA256}, func(sent int64) {
		p.events.report(Event{Phase: PhaseCopy, Host: v.Name, Kind: Progress, What: "copy the backup", Sent: sent, Size: info.Size()})
	})
	p.add(v.Name, step.What, step.Apply)
	return nil
}

// restoreTarget returns a server whose data a restore or a recovery replaces. v has the paths that it uses.
func (p *planner) restoreTarget(v inventory.Server) restore.Target {
	return restore.Target{Zkctl: p.m.zkctl(v), Bring: func(ctx context.Context, dir string) (string, error) {
		program := path.Join(dir, "zkctl")
		if sum, err := p.m.host.SHA256(ctx, program); err == nil && sum == p.opts.binaryFor(p.m).SHA256 {
			return program, nil
		}
		return p.m.bringProgram(ctx, p.opts.binaryFor(p.m), p.events, v, dir)
	}}
}

// replace plans the replacement of the data.
func (r restoring) replace(p *planner, _ context.Context, v inventory.Server) error {
	step := p.restoreTarget(p.m.installed(v)).Replace(r.history, r.epoch.get)
	p.add(v.Name, step.What, step.Apply)
	return nil
}

// start adds the start of the server to the plan that is shown. Restore plans it again when the data is there.
func (r restoring) start(p *planner, _ context.Context, v inventory.Server) error {
	p.add(v.Name, Start{Server: v.Name}.What(), func(context.Context) error { return errors.New("a restore is carried out by Session.Restore") })
	return nil
}

// only returns the plan with the changes of one step.
func (p Plan) only(name string) Plan {
	p.Hosts = slices.Clone(p.Hosts)
	for i, h := range p.Hosts {
		p.Hosts[i].Changes = slices.DeleteFunc(slices.Clone(h.Changes), func(c Change) bool { return c.Step != name })
	}
	return p
}

// Restore carries out a plan of [Session.PlanRestore]. It first copies the backup to all hosts, then stops all servers,
// then replaces their data, and then starts them. If a step fails on a host, the next one does not begin. After an error
// or an interruption, a new plan does everything again.
func (s *Session) Restore(ctx context.Context, plan Plan) (Result, error) {
	return s.carryOut(ctx, plan, func(ex *execution, results []HostResult) error {
		out := Result{Hosts: results}
		for _, name := range []string{stepCopy, stepStop, stepRestore} {
			ex.change(ctx, plan.only(name), results)
			err := out.err()
			if err != nil && name == stepCopy {
				err = fmt.Errorf("the servers still run with their data: %w", err)
			}
			if err != nil {
				return err
			}
		}
		return s.startRestored(ctx, ex, out)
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

// startRestored starts the servers. Package safety checks the data that they have now.
func (s *Session) startRestored(ctx context.Context, ex *execution, out Result) error {
	plan, err := s.PlanAction(ctx, StartServers)
	if err != nil {
		return err
	}
	ex.change(ctx, plan, out.Hosts)
	ex.roll(ctx, plan, out.Hosts)
	return out.err()
}
