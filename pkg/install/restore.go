package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/snapshot"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A Backup is a file that zkctl server restore reads.
type Backup struct {
	File   string
	Bytes  int64  // size of its data without compression
	SHA256 string // of the file; hex, lower case
	Epoch  int64  // of its last transaction

	Content *bytes.Reader // is read instead of the file, unless it is nil
}

// A Snapshot is a snapshot of a running ensemble in a file on this machine.
type Snapshot struct {
	File   string
	Server string    // from which it was read
	Time   time.Time // all writes that were acknowledged before are in it
}

// Held describes the data that a restore replaces.
type Held struct {
	Zxid   uint64 // at least; 0 if there is none
	Znodes int64  // 0 if no server answers
	New    bool   // no client has written anything yet
}

// newNodes is the number of znodes that a server reports when no client has created any. It counts the root twice.
const newNodes = 5

// PlanRestore returns the changes that replace the data of the chosen servers by a backup. It changes nothing.
//
// The replaced data stays on the hosts. The servers get a new number for their history. Servers with different numbers
// do not follow each other, so after an interruption, or if a host was not reached, the former and the restored data are
// never mixed. All sessions expire, and zxids continue above all earlier ones.
func (s *Session) PlanRestore(ctx context.Context, b Backup) (Plan, error) {
	if s.opts.Binary == nil {
		return Plan{}, spec.ErrNoBinary
	}
	if b.Content != nil {
		return s.plan(ctx, repair.RestoreJob(s.inputs(), repair.Backup(b), b.Content.Size()))
	}
	info, err := os.Stat(b.File)
	if err != nil {
		return Plan{}, err
	}
	return s.plan(ctx, repair.RestoreJob(s.inputs(), repair.Backup(b), info.Size()))
}

// Restore carries out a plan of [Session.PlanRestore]. It first copies the backup to all hosts and loads it there, then
// stops all servers, then replaces their data, and then starts them. If a step fails on a host, the next one does not
// begin. After an error or an interruption, a new plan does everything again.
func (s *Session) Restore(ctx context.Context, plan Plan) (Result, error) {
	return resultOf(execute.CarryOut(ctx, s.bind(plan), func(ex *execute.Execution, results []execute.HostResult) error {
		for _, name := range []spec.Step{spec.StepCopy, spec.StepStop, spec.StepRestore} {
			err := ex.RunStep(ctx, plan.whole(), name, results)
			if err != nil && name == spec.StepCopy {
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
		return ex.Run(ctx, starts.whole(), results)
	}))
}

// Held returns what is known of the ensemble's data after a plan was made.
func (s *Session) Held(ctx context.Context) Held {
	h := Held{New: true}
	for _, f := range s.state.Found {
		h.Zxid = max(h.Zxid, uint64(f.Zxid))
		h.New = h.New && f.Data != safety.Held
	}
	for _, st := range s.prober.Statuses(ctx) {
		if st.State == fourletter.Serving {
			h.Zxid, h.Znodes = max(h.Zxid, uint64(st.Zxid)), max(h.Znodes, st.NodeCount-1)
		}
	}
	h.New = h.New || h.Znodes > 0 && h.Znodes < newNodes
	return h
}

// Snapshot writes the current state of the ensemble to a directory on this machine. It contains all transactions that
// were acknowledged before the call, and none that was not committed.
//
// It asks the servers for the last committed transaction Z. Then it creates a snapshot of exactly the state after Z on
// the host of one of the servers, from the files in its data directories, and copies it. It prefers followers, whose load
// matters least. If one server fails, it tries the next one. The servers may be those of Apache ZooKeeper.
//
// If no server serves, the snapshot comes from the memory of one whose files are gone. It then also has the transactions
// that this server had logged, whether they were committed or not.
func (s *Session) Snapshot(ctx context.Context, dir string) (Snapshot, error) {
	return s.snapshot(ctx, dir, nil)
}

// SnapshotBytes is like [Session.Snapshot], but it writes no file on this machine. The result has the name that it would have.
func (s *Session) SnapshotBytes(ctx context.Context) (Snapshot, []byte, error) {
	var data bytes.Buffer
	snap, err := s.snapshot(ctx, "", &data)
	return snap, data.Bytes(), err
}

func (s *Session) snapshot(ctx context.Context, dir string, memory *bytes.Buffer) (Snapshot, error) {
	if err := s.gate.AdmitLocked(ctx, spec.Intent{}); err != nil {
		return Snapshot{}, err
	}
	if s.gate.Identity.ID == "" { // it is not new, although zkctl may not have installed it
		s.gate.ID, s.gate.Revision = s.gate.DerivedID(), nil
	}
	b := snapshot.Snapshotter{Inputs: s.inputs(), Dir: dir, Memory: memory}
	servers, err := b.Sources(ctx)
	if len(servers) > 0 && s.opts.Binary == nil {
		return Snapshot{}, spec.ErrNoBinary
	}
	errs := []error{err}
	for _, v := range servers {
		snap, err := b.SnapshotFrom(ctx, v)
		if err == nil {
			return Snapshot(snap), nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
		s.events.ReportFailure(PhaseCopy, v.Name, "make a snapshot", err)
	}
	if snap, found, err := b.SnapshotFromMemory(ctx); found { // they may have noticed meanwhile that their files are gone
		return Snapshot(snap), err
	}
	return Snapshot{}, errors.Join(errs...)
}
