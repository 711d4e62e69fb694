package trees

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/client"
)

func anyone(perms int32) client.ACL {
	return client.ACL{Perms: perms, ID: client.ID{Scheme: "world", ID: "anyone"}}
}

func (u *undoer) setACL(path string, list ...client.ACL) {
	u.t.Helper()
	_, err := u.c.SetACL(u.ctx, path, list, client.AnyVersion)
	u.check(err)
}

// limit sets a hard quota on the number of znodes in a tree at the top level.
func (u *undoer) limit(path string, count int) {
	u.t.Helper()
	at, text := "/zookeeper/quota"+path, fmt.Sprintf("count=-1,bytes=-1=;countHardLimit=%d", count)
	if _, err := u.c.Set(u.ctx, at+"/zookeeper_limits", []byte(text), client.AnyVersion); errors.Is(err, client.ErrNoNode) {
		u.write(create(at, ""), create(at+"/zookeeper_stats", "count=0,bytes=0"), create(at+"/zookeeper_limits", text))
	} else {
		u.check(err)
	}
}

// isProtected checks that no ACL of a tree has an entry for everybody.
func (u *undoer) isProtected(path string) {
	u.t.Helper()
	for z := range u.now(path).All() {
		if strings.Contains(fmt.Sprint(z.ACL), "anyone") {
			u.t.Errorf("%s has %v", z.Path, z.ACL)
		}
	}
}

// overQuota runs a restore that a quota must stop.
func (u *undoer) overQuota(want, path, at string) {
	u.t.Helper()
	if _, err := u.restore(path, at); !errors.Is(err, client.ErrQuotaExceeded) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "everybody may") {
		u.t.Fatalf("want %q in: %v", want, err)
	}
}

func restoreFullQuota(u *undoer) {
	anonymous := newUndoer(u.t, u.e, client.Config{})
	step := []client.Op{create("/full/s/j", ""), client.DeleteOp("/full/s/j", 0)}
	u.write(append([]client.Op{create("/full", "x", onlyOwner()), create("/full/s", "x", onlyOwner())}, step...)...)
	u.limit("/full", 2)
	was, at := u.mistake("/full")
	anonymous.restored("created: 2,", "/full", at)
	u.isBack(was)

	// A newer znode takes the room.
	u.write(client.DeleteOp("/full/s", 0))
	u.write(create("/full/new", ""))
	u.restored("created: 1, overwritten: 0, deleted: 1", "/full", at, "prune")

	// A znode that exists needs room for the step that raises its counter.
	u.limit("/full", 3)
	u.write(slices.Repeat(step, 5500)...)
	u.limit("/full", 2)
	_, at = u.mistake("/full")
	anonymous.restored("created: 2,", "/full", at, "counters=reset")
	u.overQuota("a counter needs room", "/full", at)
	u.isProtected("/full")
	u.limit("/full", 3)
	u.restored("counters raised: 2", "/full", at)
}

// restoreAfterLastingError meets a quota that is too small, also after a run that was interrupted.
func restoreAfterLastingError(u *undoer) {
	u.write(create("/small", "", onlyOwner()))
	u.write(slices.Repeat([]client.Op{create("/small/n-", "", client.Sequential, onlyOwner())}, 2100)...)
	u.limit("/small", 500)
	was, at := u.mistake("/small")
	newUndoer(u.t, u.e, client.Config{}).overQuota("raise the quota", "/small", at)
	u.isProtected("/small")

	u.mistake("/small")
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	tripped := new(atomic.Bool)
	first := newUndoer(u.t, u.e, client.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return tripwire{c, "n-0000001500", tripped, cancel}, err
	}})
	first.ctx = ctx
	if _, err := first.restore("/small", at); !errors.Is(err, context.Canceled) {
		u.t.Fatalf("after an interruption: %v", err)
	}
	u.isProtected("/small")
	u.overQuota("raise the quota", "/small", at)
	u.isProtected("/small")
	u.limit("/small", 3000)
	u.restored("created: 1101,", "/small", at)
	u.isBack(was)
}

// restoreLocked undoes changes of ACLs that forbid the writes of the restore.
func restoreLocked(u *undoer) {
	const read, admin = client.PermRead, client.PermAdmin
	anonymous := newUndoer(u.t, u.e, client.Config{})
	for i, acl := range []struct{ then, now int32 }{{client.PermAll, read | admin}, {client.PermAll, admin}, {read | admin, admin}, {read | admin, client.PermAll}} {
		root := fmt.Sprint("/locked", i)
		u.write(create(root, "old"), create(root+"/a", "old"), create(root+"/n-", "", client.Sequential))
		u.setACL(root, anyone(acl.then))
		at := u.now(root).Zxid.String()
		u.setACL(root, anyone(client.PermAll))
		u.write(client.DeleteOp(root+"/a", 0), client.SetOp(root, []byte("new"), 0), create(root+"/new", ""))
		u.setACL(root, anyone(acl.now))
		anonymous.restored("created: 1, overwritten: 1,", root, at, "force", "prune")
		if acl.now&read == 0 { // the first run could not list the children
			if acl.then&client.PermDelete == 0 {
				u.setACL(root, anyone(client.PermAll))
			}
			anonymous.restored("deleted: 1", root, at, "force", "prune")
		}
		u.has(root, "old")
		u.has(root+"/a", "old")
		now := u.now(root)
		if z, _ := now.Get(root); len(z.ACL) != 1 || z.ACL[0].Perms != acl.then || len(now.Children(root)) != 2 {
			u.t.Errorf("%s has %v and %q", root, z.ACL, now.Children(root))
		}
	}
}

func restoreBesideUnreadable(u *undoer) {
	hidden := client.WithACL(anyone(client.PermCreate))
	at := u.write(create("/pr", ""), create("/pr/a", "1"), create("/pr/old", "", hidden))
	u.write(client.DeleteOp("/pr/a", 0), create("/pr/sec", "", hidden), create("/pr/new", ""), create("/pr/up", ""), create("/pr/up/sec", "", hidden))
	u.restored("keep /pr/sec (no permission to compare)\nkeep /pr/up/sec (no permission to compare)\nkeep 2 znodes (created since", "/pr", at, "dry-run")
	u.restored("created: 1, overwritten: 0, deleted: 1, unchanged: 1, kept: 4", "/pr", at, "prune", "force")

	// A znode that may not be deleted does not stop the rest.
	u.write(client.DeleteOp("/pr/a", 0), create("/pr/ro", "", client.WithACL(anyone(client.PermRead|client.PermCreate))), create("/pr/ro/in", ""))
	if _, err := u.restore("/pr", at, "prune"); !errors.Is(err, client.ErrNoAuth) {
		u.t.Errorf("--prune: %v", err)
	}
	u.has("/pr/a", "1")
}
