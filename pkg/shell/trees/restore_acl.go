package trees

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/zkctl/zkctl/pkg/client"
)

var (
	errOpen   = errors.New("until the restore is finished, everybody may create children of some restored znodes and change their ACLs")
	errShut   = errors.New("until the restore is finished, applications cannot create children of some znodes, whose counters are still too low")
	errClosed = errors.New("the restored znodes have their former ACLs, so the next run needs a login that these permit to create children")
)

// needs returns the permissions that the plan needs on each znode.
func (p *restorePlan) needs() map[string]int32 {
	perms := make(map[string]int32)
	for _, c := range slices.Concat(p.write, p.remove) {
		switch {
		case c.to == nil:
			perms[path.Dir(c.path)] |= client.PermDelete
		case c.from == nil:
			perms[path.Dir(c.path)] |= client.PermCreate
		case c.data:
			perms[c.path] |= client.PermWrite
		}
	}
	for _, c := range p.counters {
		perms[c.path] |= client.PermCreate | client.PermDelete
	}
	return perms
}

// findLocked notes the znodes whose ACL is to be overwritten, and may forbid the other writes until then. For that time, the
// entries that may change the ACL get the permissions. They could take them anyway.
func (p *restorePlan) findLocked() {
	needs := p.needs()
	for _, c := range p.write {
		if !c.acl {
			continue
		}
		list := slices.Clone(c.from.acl)
		for i, a := range list {
			if a.Perms&client.PermAdmin != 0 {
				list[i].Perms |= needs[c.path]
			}
		}
		if !slices.Equal(list, c.from.acl) {
			p.locked = append(p.locked, lock{change: c, unlocked: list})
		}
	}
}

// A lock is a change of a znode that needs another ACL first.
type lock struct {
	change
	unlocked []client.ACL
	open     bool // the znode has that ACL
}

// unlock gives the locked znodes their ACLs for the time of the restore.
func (p *restorePlan) unlock(ctx context.Context, c *client.Client) error {
	return inGroups(ctx, p.locked, func(ctx context.Context, l *lock) error {
		stat, err := c.SetACL(ctx, l.path, l.unlocked, l.from.stat.Aversion)
		if err == nil {
			l.open, l.from.stat.Aversion = true, stat.Aversion
		} else if errors.Is(err, client.ErrNoAuth) {
			return nil // the client may still be permitted to write
		}
		return err
	})
}

// rehearse returns an error if the client may not raise the counter of a znode that the plan does not unlock.
func (p *restorePlan) rehearse(ctx context.Context, c *client.Client) error {
	locked := make(map[string]bool)
	for _, l := range p.locked {
		locked[l.path] = true
	}
	return rehearseSteps(ctx, c, slices.DeleteFunc(slices.Clone(p.counters), func(s shortfall) bool { return locked[s.path] }))
}

// leftOpen reports whether a run of release 0.3 has left a znode with a temporary entry for everybody.
func (c change) leftOpen() bool {
	return c.from != nil && isUnfinished(c.from, c.to) &&
		slices.ContainsFunc(c.from.acl, func(a client.ACL) bool { return a.ID.Scheme == "world" && !slices.Contains(c.to.acl, a) })
}

// warnIfOpen adds to an error that an earlier run has left znodes open.
func (p *restorePlan) warnIfOpen(err error) error {
	if slices.ContainsFunc(p.unfinished, change.leftOpen) {
		return errors.Join(err, errOpen)
	}
	return err
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// unanswered reports whether an error means that the servers cannot be reached.
func unanswered(err error) bool {
	return isAny(err, errPatience, context.DeadlineExceeded, client.ErrNotConnected, client.ErrSessionExpired, client.ErrClosed)
}

// lasting reports whether another run may end with the same error. That holds for all errors but an interruption, an outage
// and the writes of others. It holds for a lost connection, which is how servers refuse a large request.
func lasting(ctx context.Context, err error) bool {
	return ctx.Err() == nil && !unanswered(err) &&
		!isAny(err, client.ErrNodeExists, client.ErrNoNode, client.ErrBadVersion, client.ErrNotEmpty, client.ErrNoChildrenEphemeral)
}

// closeAfter sets the ACLs after an error, also when ctx has ended. Znodes that still need a write keep their temporary
// ACLs, because the final ones could lock out the next run. After a lasting error, none stays open to everybody.
func (p *restorePlan) closeAfter(ctx context.Context, w *writer, cause error) error {
	rest := restorePlan{importPlan: importPlan{write: p.write[w.done.Created+w.done.Changed:], remove: p.remove[w.done.Deleted:], counters: p.counters}}
	needs, final := rest.needs(), lasting(ctx, cause)
	waiting := slices.Concat(w.later, p.unfinished)
	unlocked := make(map[string]bool)
	for _, l := range p.locked {
		unlocked[l.path] = l.open
	}
	for _, c := range rest.write {
		if unlocked[c.path] {
			waiting = append(waiting, c)
		}
	}
	var closing []change
	var note error
	for _, c := range waiting {
		switch {
		case needs[c.path] == 0, final && unlocked[c.path]:
			closing = append(closing, c)
		case final && c.leftOpen():
			closing, note = append(closing, c), errClosed
		case c.leftOpen():
			note = errOpen
		case note == nil && (c.closed || c.from != nil && isClosed(c.from.acl)):
			note = errShut
		}
	}
	err := setACLs(context.WithoutCancel(ctx), w.c, closing)
	if err != nil && slices.ContainsFunc(closing, change.leftOpen) {
		note = errOpen
	}
	return errors.Join(err, note)
}

// setACLs gives znodes their ACLs, unless somebody else has set one since the plan, or has deleted the znode.
func setACLs(ctx context.Context, c *client.Client, changes []change) error {
	var failed error
	for group := range slices.Chunk(changes, maxRequests) {
		limited, cancel := soon(ctx)
		err := parallel(len(group), func(i int) error {
			var version int32
			if from := group[i].from; from != nil {
				version = from.stat.Aversion
			}
			_, err := c.SetACL(limited, group[i].path, group[i].to.acl, version)
			if errors.Is(err, client.ErrNoNode) {
				return nil
			}
			return err
		})
		if cancel(); ctx.Err() != nil && err != nil || unanswered(err) {
			return err
		} else if failed == nil {
			failed = err // the other znodes must get their ACLs
		}
	}
	return failed
}
