package trees

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/client"
)

const (
	// maxTransaction is the size of a transaction, in bytes. Servers refuse requests of 1 MiB unless jute.maxbuffer is larger.
	maxTransaction = 700 << 10
	maxOps         = 1000
	// largeData is a size of data that servers with the default jute.maxbuffer may refuse.
	largeData = 1000 << 10
	maxTries  = 3
	// patience is how long a group of requests may take, including an election.
	patience = time.Minute
)

var errPatience = fmt.Errorf("no answer for %v", patience)

// soon returns a context for a group of requests.
func soon(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, patience, errPatience)
}

// A change is what to do with one znode.
type change struct {
	path string // on the server
	from *entry // as it is; nil if it does not exist
	to   *entry // as it will be; nil to delete it
	// data and acl tell what differs if it exists before and after.
	data, acl bool
	steps     int64 // if it is not 0, the change only raises the counter by so much
	// firstSteps raise the counter of a new znode in the transaction that creates it.
	firstSteps int64
	counter    int64 // that steps lead to, if the leader can raise it at once
	// version is the one to raise the znode to, or 0. If the leader cannot do that, it takes versionSteps writes.
	version, versionSteps int32
	closed                bool // only the restore may create its children, until its counter is right
	// chosen is the ACL of a new znode whose source has none.
	chosen []client.ACL
}

// changeOf compares a znode with the wanted one. Either may be nil.
func changeOf(path string, from, to *entry) change {
	c := change{path: path, from: from, to: to}
	if from != nil && to != nil && !from.implied && !to.implied {
		c.data = !bytes.Equal(from.data, to.data)
		c.acl = to.acl != nil && !sameACL(from.acl, to.acl)
	}
	return c
}

func (c change) none() bool { return c.from != nil && c.to != nil && !c.data && !c.acl }

// size estimates how many bytes the change needs in a transaction.
func (c change) size() int {
	n := 64 + len(c.path) + int(c.firstSteps)*stepSize(c.path)
	if c.version > 0 {
		n += int(max(c.versionSteps, 1)) * (48 + len(c.path))
	}
	if c.to != nil {
		n += len(c.to.data)
		n += aclSize(c.to.acl) + aclSize(c.chosen)
	}
	return n
}

func aclSize(list []client.ACL) (n int) {
	for _, a := range list {
		n += 12 + len(a.ID.Scheme) + len(a.ID.ID)
	}
	return n
}

// sizeBelow is size for a client with a chroot.
func (c change) sizeBelow(chroot string) int {
	c.path = chroot + c.path
	return c.size()
}

// restricted reports whether a new znode gets children for which its ACL may not have a permission.
func (c change) restricted() bool {
	if c.from != nil || c.to == nil || c.to.acl == nil {
		return false
	}
	lacks := func(perms string) bool { return !hasIdentity(c.to.acl, "world:anyone:"+perms) }
	parent, counts := len(c.to.kids) > 0, c.to.counter > 0
	return c.closed || parent && lacks("c") || counts && lacks("cd") || parent && counts && lacks("a") || c.versionSteps > 0 && lacks("w")
}

// totals are the changes that a writer has made.
type totals struct {
	Created int `json:"created"`
	Changed int `json:"changed"`
	Deleted int `json:"deleted"`
}

// A writer makes changes, many in one transaction.
//
// A znode whose ACL does not let everyone create children gets that ACL only after its children exist. Until then the client's
// own identity has the permission in addition; a client without one has to give it to everyone, unless it has a key.
type writer struct {
	c    *client.Client
	done totals
	seen *progress

	batch []change
	size  int
	world bool     // the client has no identity
	later []change // ACLs to set at the end; transactions cannot do that

	counters []shortfall      // to raise at the end
	raises   bool             // the leader raises numbers
	included map[string]int64 // see include
	key      *restoreKey      // nil unless this is a restore
}

func (w *writer) add(ctx context.Context, c change) error {
	n := c.sizeBelow(w.c.Chroot())
	if w.raises && c.from == nil && c.to.counter > 0 && c.to.acl != nil {
		w.include(c.path, c.to.counter)
		n += stepSize(w.c.Chroot() + c.path)
	}
	if parent := path.Dir(c.path); w.included[parent] > 0 && (len(w.batch) == 0 || path.Dir(w.batch[len(w.batch)-1].path) != parent) {
		n += stepSize(w.c.Chroot() + parent)
	}
	// A container gets its counter with its first child, so both need room.
	crowded := c.to != nil && c.to.awaitsChild() && (w.size > maxTransaction/2 || len(w.batch) > maxOps/2)
	if w.size+n > maxTransaction || len(w.batch) == maxOps || crowded {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.batch = append(w.batch, c)
	w.size += n
	return nil
}

// addAll makes the changes.
func (w *writer) addAll(ctx context.Context, changes []change) error {
	for _, c := range changes {
		if err := w.add(ctx, c); err != nil {
			return err
		}
	}
	return w.flush(ctx)
}

// ops returns the operations of a transaction.
func (w *writer) ops(batch []change) []client.Op {
	ops := make([]client.Op, 0, len(batch))
	raised := make(map[string]bool)
	for _, c := range batch {
		switch {
		case c.counter > 0:
			ops = raiseOps(ops, c.path, c.counter)
		case c.steps > 0:
			ops = stepOps(ops, c.path, c.steps)
		case c.to == nil:
			ops = append(ops, client.DeleteOp(c.path, c.from.stat.Version))
		case c.from == nil:
			ops = w.createOps(ops, c, raised)
		case c.data:
			ops = append(ops, client.SetOp(c.path, c.to.data, c.from.stat.Version))
		}
	}
	return ops
}

// firstACL is the ACL with which a znode is created.
func (w *writer) firstACL(c change) []client.ACL {
	if !c.restricted() {
		return c.to.acl
	}
	if c.closed {
		return w.key.closed(c.to.acl)
	}
	own := client.ACL{Perms: client.PermCreate | client.PermAdmin, ID: client.ID{Scheme: "auth"}}
	if c.to.counter > 0 {
		own.Perms |= client.PermDelete
	}
	if c.versionSteps > 0 {
		own.Perms |= client.PermWrite
	}
	if w.world {
		own.ID = client.ID{Scheme: "world", ID: "anyone"}
	}
	return append(slices.Clone(c.to.acl), own)
}

// flush makes the changes that wait. When the connection is lost, it finds out whether they were made.
func (w *writer) flush(ctx context.Context) error {
	batch := w.batch
	w.batch, w.size = nil, 0
	ctx, cancel := soon(ctx)
	defer cancel()
	for try := 1; ; try++ {
		ops := w.ops(batch)
		if len(ops) == 0 {
			break
		}
		_, err := w.c.Multi(ctx, ops...)
		if err == nil {
			break
		}
		if errors.Is(err, client.ErrInvalidACL) && !w.world && !w.key.inUse() && slices.ContainsFunc(batch, change.restricted) {
			if w.world = w.key == nil; !w.world {
				if err := w.key.use(ctx); err != nil {
					return err
				}
			}
			continue
		}
		if !errors.Is(err, client.ErrMaybeWritten) || ctx.Err() != nil {
			return err
		}
		made, unknown := w.made(ctx, batch)
		if made {
			break
		}
		if unknown != nil || try == maxTries {
			return explainSize(err, batch)
		}
	}
	w.count(batch)
	return nil
}

// made reports whether a transaction was made to which no answer came. One of its changes tells.
func (w *writer) made(ctx context.Context, batch []change) (bool, error) {
	c := batch[slices.IndexFunc(batch, func(c change) bool { return c.from == nil || c.to == nil || c.data })]
	if err := w.c.Sync(ctx, c.path); err != nil {
		return false, err
	}
	stat, err := w.c.Stat(ctx, c.path)
	missing := errors.Is(err, client.ErrNoNode)
	switch {
	case err != nil && !missing:
		return false, err
	case c.to == nil:
		return missing, nil
	case c.from == nil:
		return !missing, nil
	}
	return !missing && stat.Version != c.from.stat.Version, nil
}

// explainSize adds the likely reason if servers close the connection because of large data.
func explainSize(err error, batch []change) error {
	for _, c := range batch {
		if c.to != nil && len(c.to.data) > largeData {
			return fmt.Errorf("%w; the data of %s has %s, and servers refuse more than 1 MiB unless jute.maxbuffer is larger", err, c.path, humanize.Size(int64(len(c.to.data))))
		}
	}
	return err
}

func (w *writer) count(batch []change) {
	w.seen.add(len(batch))
	for _, c := range batch {
		switch {
		case c.steps > 0:
		case c.to == nil:
			w.done.Deleted++
		case c.from == nil:
			w.done.Created++
		default:
			w.done.Changed++
		}
		if c.restricted() || c.from != nil && c.to != nil && c.acl {
			w.later = append(w.later, c)
		}
	}
}

// finish makes the changes that wait, and sets the counters and ACLs. It sets the ACLs also after an error and when ctx has
// ended: the znodes must not stay open to others.
func (w *writer) finish(ctx context.Context, err error) error {
	if err == nil {
		err = w.flush(ctx)
	}
	if err == nil {
		err = w.raiseCounters(ctx)
	}
	ctx, cancel := soon(context.WithoutCancel(ctx))
	defer cancel()
	for group := range slices.Chunk(w.later, maxRequests) {
		failed := parallel(len(group), func(i int) error {
			_, err := w.c.SetACL(ctx, group[i].path, group[i].to.acl, client.AnyVersion)
			return err
		})
		if failed != nil {
			return errors.Join(err, failed)
		}
	}
	w.later = nil
	return err
}
