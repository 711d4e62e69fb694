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

// lockForRun takes the locks if the session has to hold them from its first plan on.
func (s *Session) lockForRun(ctx context.Context) error {
	if !s.opts.Lock || s.held != nil {
		return nil
	}
	return s.lockAll(ctx)
}

// checkLocked fails if another run holds a lock, so that the user learns it before the checks. It changes nothing.
func (s *Session) checkLocked(ctx context.Context) error {
	if !s.opts.Lock || s.held != nil {
		return nil
	}
	return lock.CheckFree(ctx, s.lockRun(), s.lockHosts())
}

// lockAll takes the locks of all servers on connected machines, or none, and confirms them until unlockAll is called.
func (s *Session) lockAll(ctx context.Context) (err error) {
	s.held, err = lock.Take(ctx, s.lockRun(), s.lockHosts(), len(s.servers))
	return err
}

// unlockAll releases the locks, even if the run was cancelled.
func (s *Session) unlockAll(ctx context.Context) {
	if held := s.held; held != nil {
		s.held = nil
		held.Release(ctx)
	}
}

// lockRun describes this run to package lock.
func (s *Session) lockRun() lock.Run {
	notes := func(phase Phase) func(host, what string) {
		return func(host, what string) { s.events.report(Event{Phase: phase, Host: host, Kind: Note, What: what}) }
	}
	o := s.opts.Owner
	return lock.Run{User: o.User, Host: o.Host, PID: o.PID, Command: s.opts.Command, Version: s.opts.Version, Break: s.opts.BreakLock,
		Parallel: s.opts.Parallel, Logger: s.opts.Logger, Now: func() time.Time { return s.events.now() },
		Taking: notes(PhasePlan), Releasing: notes(PhaseApply)}
}

// lockHosts describes the connected machines to package lock.
func (s *Session) lockHosts() []*lock.Host {
	var all []*lock.Host
	for _, m := range s.connected() {
		all = append(all, &lock.Host{Name: m.name, Conn: m.host, UID: m.facts.UID, Servers: s.serversOn(m),
			OnlyRead: slices.Contains(s.others, m), Dirs: m.lockDirs, RemoveEmptied: m.removeFolders})
	}
	return all
}

// checkReach refuses to stop servers of a running ensemble if fewer than half of its servers are locked. Another run
// could stop one of the others at the same time. stops says whether the plan does so.
func (s *Session) checkReach(stops bool) error {
	held := s.held.Held()
	if len(held) > len(s.servers)/2 || s.opts.BreakLock || !stops {
		return nil
	}
	var away []string
	for _, v := range s.servers {
		if !slices.Contains(held, v.Name) {
			away = append(away, v.Name)
		}
	}
	return &problem.Problem{Op: "lock the ensemble", Err: fmt.Errorf("%s could not be locked, so another zkctl could stop a server there at the same time", strings.Join(away, ", ")),
		Do: "make most of the hosts reachable, or add --break-lock if you are sure that nobody else works on them"}
}

// shareLocks lets a session work under the locks of another one, which has the same machines.
func (s *Session) shareLocks(other *Session) {
	s.held = other.held
	for _, m := range s.connected() {
		for _, o := range other.connected() {
			if o.servers[0].Machine() == m.servers[0].Machine() {
				m.lockDirs = o.lockDirs
			}
		}
	}
}
