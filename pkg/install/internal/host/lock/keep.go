package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// keepFresh confirms the locks until the run ends.
func (l *Set) keepFresh(ctx context.Context, machines []*Host) {
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	for _, m := range machines {
		l.wg.Go(func() {
			tick := time.NewTicker(refresh)
			defer tick.Stop()
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
					l.confirm(ctx, m)
				}
			}
		})
	}
}

// confirm checks that the machine's locks still belong to this run, and updates their time.
func (l *Set) confirm(ctx context.Context, m *Host) {
	m.confirming.Lock()
	defer m.confirming.Unlock()
	if len(m.taken) == 0 || m.suspended {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Grace)
	defer cancel()
	at := l.run.Now()
	err := m.lockRun(ctx, "renew the lock", KeepScript, append([]string{l.note.Run}, m.taken...))
	l.mu.Lock()
	defer l.mu.Unlock()
	var exit *transport.ExitError
	switch {
	case err == nil:
		l.seen[m] = at
		l.fence(m) // after a reboot, the connection is a new one
	case errors.As(err, &exit) && exit.Code == IsTaken:
		if l.lost == nil {
			l.lost = lostTo(m, string(exit.Stdout))
		}
	default:
		l.run.Logger.Debug("confirm the locks", "host", m.Name, "err", err)
	}
}

// Suspend stops confirming the locks of a machine that may reboot. Meanwhile, those on the other machines keep other runs out.
func (l *Set) Suspend(host string) { l.suspend(host, true) }

func (l *Set) suspend(host string, suspended bool) *Host {
	m := lists.First(l.hosts, func(m *Host) bool { return m.Name == host })
	m.confirming.Lock()
	defer m.confirming.Unlock()
	m.suspended = suspended
	return m
}

// Resume writes the locks of a machine again that a reboot has removed, and checks that they all belong to this run.
func (l *Set) Resume(ctx context.Context, host string) error {
	m := l.suspend(host, true)
	for _, v := range m.held {
		for _, at := range lists.Filter(m.places(v), func(at place) bool { return slices.Contains(m.taken, at.file()) }) {
			if _, _, err := m.lockCommand(ctx, v, at, l.takeCommand(at)); err != nil {
				return err
			}
		}
	}
	l.confirm(ctx, l.suspend(host, false))
	return l.Check(ctx, host)
}

func lostTo(m *Host, text string) error {
	who, do := "the lock is gone", "run it again to see what is left to do"
	if text != "" {
		n := parseLock(text)
		who, do = "it belongs to "+n.describe(""), "wait until that run ends, then run the command again to see what is left to do"
	}
	return &problem.Problem{Op: "continue on", On: m.Name, Err: fmt.Errorf("%w: %s; the connection was interrupted for more than a minute, or somebody removed the lock", ErrLost, who), Do: do}
}

// Check fails unless the run certainly still has its locks: that of the named host, and those of enough other servers. A nil
// Set passes.
func (l *Set) Check(ctx context.Context, host string) error {
	if l == nil {
		return nil
	}
	if err := l.sure(host); err == nil || errors.Is(err, ErrLost) {
		return err
	}
	l.Confirm(ctx)
	return l.sure(host)
}

// Confirm confirms the locks on all hosts now. [Set.Check] returns the result.
func (l *Set) Confirm(ctx context.Context) {
	parallel.Do(l.hosts, l.run.Parallel, func(_ int, m *Host) { l.confirm(ctx, m) })
}

func (l *Set) sure(host string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost != nil {
		return l.lost
	}
	now, held := l.run.Now(), 0
	var unsure []string
	for _, o := range l.hosts {
		if Passed(l.seen[o], now) < sureFor {
			held += len(o.held)
		} else if !o.Sick || len(o.held) > 0 {
			unsure = append(unsure, o.Name)
		}
	}
	if held >= l.need && !slices.Contains(unsure, host) {
		return nil
	}
	return &problem.Problem{Op: "continue on", On: host, Err: fmt.Errorf("the locks on %s cannot be confirmed, so another zkctl may have taken them", strings.Join(unsure, ", ")),
		Do: "run the command again when these hosts are reachable"}
}

// Passed returns the time between two moments. The monotonic clock stops while a laptop sleeps, and the date can be
// changed: the larger difference counts.
func Passed(since, now time.Time) time.Duration {
	return max(now.Sub(since), now.Round(0).Sub(since.Round(0)))
}
