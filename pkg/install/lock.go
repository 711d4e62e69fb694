package install

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/lock"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// lockGrace limits a cleanup that does not end with the run.
const lockGrace = lock.Grace

// ErrLocked means that another zkctl is working on the host.
var ErrLocked = lock.ErrLocked

// ErrLockLost means that another zkctl may have taken over the lock of this run.
var ErrLockLost = lock.ErrLost

// A locker holds the locks of a session.
type locker struct {
	opts   *Options
	events *eventSender
	hosts  *fleet
	held   *lock.Set // nil while the hosts are not locked
}

// lockForRun takes the locks if the session has to hold them from its first plan on.
func (lk *locker) lockForRun(ctx context.Context) error {
	if !lk.opts.Lock || lk.held != nil {
		return nil
	}
	return lk.lockAll(ctx)
}

// checkLocked fails if another run holds a lock, so that the user learns it before the checks. It changes nothing.
func (lk *locker) checkLocked(ctx context.Context) error {
	if !lk.opts.Lock || lk.held != nil {
		return nil
	}
	return lock.CheckFree(ctx, lk.lockRun(), lk.lockHosts())
}

// lockAll takes the locks of all servers on connected machines, or none, and confirms them until unlockAll is called.
func (lk *locker) lockAll(ctx context.Context) (err error) {
	lk.held, err = lock.Take(ctx, lk.lockRun(), lk.lockHosts(), len(lk.hosts.servers))
	return err
}

// unlockAll releases the locks, even if the run was cancelled.
func (lk *locker) unlockAll(ctx context.Context) {
	if held := lk.held; held != nil {
		lk.held = nil
		held.Release(ctx)
	}
}

// lockRun describes this run to package lock.
func (lk *locker) lockRun() lock.Run {
	notes := func(phase Phase) func(host, what string) {
		return func(host, what string) { lk.events.note(phase, host, what) }
	}
	o := lk.opts.Owner
	return lock.Run{User: o.User, Host: o.Host, PID: o.PID, Command: lk.opts.Command, Version: lk.opts.Version, Break: lk.opts.BreakLock,
		Parallel: lk.opts.Parallel, Logger: lk.opts.Logger, Now: func() time.Time { return lk.events.now() },
		Taking: notes(PhasePlan), Releasing: notes(PhaseApply)}
}

// lockHosts describes the connected machines to package lock.
func (lk *locker) lockHosts() []*lock.Host {
	var all []*lock.Host
	for _, m := range lk.hosts.connected() {
		all = append(all, &lock.Host{Name: m.name, Conn: m.host, UID: m.facts.UID, Servers: lk.hosts.serversOn(m),
			OnlyRead: slices.Contains(lk.hosts.others, m), Dirs: m.lockDirs, RemoveEmptied: m.removeFolders})
	}
	return all
}

// checkReach refuses to stop servers of a running ensemble if fewer than half of its servers are locked. Another run
// could stop one of the others at the same time. stops says whether the plan does so.
func (lk *locker) checkReach(stops bool) error {
	held := lk.held.Held()
	if len(held) > len(lk.hosts.servers)/2 || lk.opts.BreakLock || !stops {
		return nil
	}
	var away []string
	for _, v := range lk.hosts.servers {
		if !slices.Contains(held, v.Name) {
			away = append(away, v.Name)
		}
	}
	return &problem.Problem{Op: "lock the ensemble", Err: fmt.Errorf("%s could not be locked, so another zkctl could stop a server there at the same time", strings.Join(away, ", ")),
		Do: "make most of the hosts reachable, or add --break-lock if you are sure that nobody else works on them"}
}

// shareLocks lets a session work under the locks of another one, which has the same machines.
func (lk *locker) shareLocks(other *locker) {
	lk.held = other.held
	for _, m := range lk.hosts.connected() {
		for _, o := range other.hosts.connected() {
			if o.servers[0].Machine() == m.servers[0].Machine() {
				m.lockDirs = o.lockDirs
			}
		}
	}
}
