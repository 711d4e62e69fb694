package trees

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell"
	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// An undoer is a user who can read the files of the server.
type undoer struct {
	*user
	command.History // its other methods are not needed

	e       *ensemble.Ensemble
	sid     int          // whose files are read
	confirm func() error // answers the question
}

func newUndoer(t *testing.T, e *ensemble.Ensemble, cfg client.Config) *undoer {
	t.Helper()
	return &undoer{user: newUser(t, e, cfg), e: e, sid: 1}
}

func (u *undoer) Source() past.Source { return u }

func (u *undoer) Flags() []string { return nil }

func (u *undoer) Clients(context.Context) (func(past.Zxid) command.Origin, error) {
	return func(past.Zxid) command.Origin { return command.Origin{} }, nil
}

func (u *undoer) Hosts(ctx context.Context) ([]past.Host, error) {
	if err := u.c.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	return []past.Host{{Name: "zk1", Serving: true, Applied: past.Zxid(u.c.LastZxid()), Stream: func(ctx context.Context, request []byte, w io.Writer) error {
		return past.Send(ctx, w, request, u.e.Dir(u.sid)+"/zkdata", u.e.Dir(u.sid)+"/zkdatalog")
	}}}, nil
}

// restore runs the command with options such as "force", and returns all that it printed.
func (u *undoer) restore(path, at string, options ...string) (string, error) {
	return u.typed("restore", path, append(options, "at="+at)...)
}

// typed is restore for any command of zkctl znode.
func (u *undoer) typed(name, path string, options ...string) (string, error) {
	list := shell.Commands()
	a := command.Args{Options: map[string]string{}, Rest: []string{path}}
	for _, o := range options {
		name, value, _ := strings.Cut(o, "=")
		a.Options[name] = value
	}
	var out bytes.Buffer
	err := list[slices.IndexFunc(list, func(c command.Command) bool { return c.Name == name })].Run(u.ctx, &command.Session{
		Client: u.c, Out: &out, Err: &out, History: u, Confirm: func(context.Context, string) error {
			if u.confirm == nil {
				return nil
			}
			return u.confirm()
		},
	}, a)
	return out.String(), err
}

// restored is restore for a run that must succeed and print a text.
func (u *undoer) restored(want, path, at string, options ...string) {
	u.t.Helper()
	if out, err := u.restore(path, at, options...); err != nil || !strings.Contains(out, want) {
		u.t.Fatalf("restore %s %q: %v; want %q in:\n%s", path, options, err, want, out)
	}
}

// write makes one transaction, and returns its zxid.
func (u *undoer) write(ops ...client.Op) string {
	u.t.Helper()
	_, err := u.c.Multi(u.ctx, ops...)
	testutil.Must(u.t, err)
	return fmt.Sprintf("%#x", u.c.LastZxid())
}

// now returns the present state of a subtree, with what no request shows.
func (u *undoer) now(path string) *past.Tree {
	u.t.Helper()
	t, err := past.TreeAt(u.ctx, u, path, past.Point{})
	testutil.Must(u.t, err)
	return t
}

// mistake deletes a subtree, and returns it as it was.
func (u *undoer) mistake(path string) (was *past.Tree, at string) {
	u.t.Helper()
	was = u.now(path)
	var ops []client.Op
	for _, z := range slices.Backward(slices.Collect(was.All())) {
		ops = append(ops, client.DeleteOp(z.Path, client.AnyVersion))
	}
	for group := range slices.Chunk(ops, 200) {
		u.write(group...)
	}
	return was, was.Zxid.String()
}

// isBack checks that a subtree has all that a restore promises.
func (u *undoer) isBack(was *past.Tree) {
	u.t.Helper()
	lines := func(t *past.Tree) (list []string) {
		for z := range t.All() {
			if z.Kind != tree.Ephemeral {
				list = append(list, fmt.Sprintf("%s %x nil:%t %v kind:%d ttl:%v counter:%d version:%d", z.Path, z.Data, z.Data == nil, z.ACL, z.Kind, z.TTL, z.Counter, z.Stat.Version))
			}
		}
		return append(list, "the end")
	}
	got := lines(u.now(was.Path))
	for i, want := range lines(was) {
		if got[i] != want {
			u.t.Fatalf("got  %.300s\nwant %.300s", got[i], want)
		}
	}
}

func (u *undoer) has(path, want string) {
	u.t.Helper()
	if data, _, err := u.c.Get(u.ctx, path); err != nil || string(data) != want {
		u.t.Errorf("%s has %q, want %q; %v", path, data, want, err)
	}
}

func create(path, data string, options ...client.CreateOption) client.Op {
	return client.CreateOp(path, []byte(data), options...)
}

func loginOf(name string) client.Config {
	return client.Config{Auth: []client.Auth{{Scheme: "digest", Data: []byte(name + ":secret")}}}
}

// onlyOwner returns an ACL for the client that creates a znode.
func onlyOwner() client.CreateOption {
	return client.WithACL(client.ACL{Perms: client.PermAll, ID: client.ID{Scheme: "auth"}})
}

func TestRestore(t *testing.T) {
	need.Integration(t)
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"tickTime": "2000", "forceSync": "no", "extendedTypesEnabled": "true", "enforceQuota": "true"}})
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for name, test := range map[string]func(*undoer){
		"everything": restoreEverything, "later writes": restoreBesideLaterWrites, "counters": restoreCounters, "parents": restoreParents,
		"open question": restoreWhileOthersWrite, "interrupted": restoreInterrupted, "chroot": restoreInChroot, "mistakes": restoreMistakes,
		"full quota": restoreFullQuota, "lasting error": restoreAfterLastingError, "locked": restoreLocked, "unreadable": restoreBesideUnreadable,
		"versions": restoreVersions, "attempts": undoAttempts, "pasted": restorePasted, "edits": undoEdits,
		"transactions": undoTransactions, "locked out": restoreLockedOut,
		"each step": restoreStepByStep, "raising": raiseByHand,
	} {
		t.Run(name, func(t *testing.T) { test(newUndoer(t, e, loginOf("ann"))) })
	}
}

func restoreEverything(u *undoer) {
	u.write(create("/all", "top"), client.CreateOp("/all/nil", nil), create("/all/empty", ""), create("/all/secret", "s", onlyOwner()),
		create("/all/secret/a b", "x", onlyOwner()), create("/all/box", "", client.Container), create("/all/box/in", ""),
		create("/all/ttl", "", client.TTL(time.Hour)), create("/all/alive", "", client.Ephemeral), create("/all/q", ""),
		create("/all/q/n-", "", client.Sequential), create("/all/q/n-", "", client.Sequential), client.DeleteOp("/all/q/n-0000000000", 0),
		create("/all/é", "\x00\xff"), create("/all/q-", ""))
	was, at := u.mistake("/all")
	u.write(create("/elsewhere", "later"))
	u.restored("would be created: 12,", "/all", at, "dry-run")
	u.confirm = func() error { return io.EOF }
	if _, err := u.restore("/all", at); !errors.Is(err, io.EOF) {
		u.t.Errorf("without an answer: %v", err)
	}
	u.restored("skip 1 ephemeral znode", "/all", at, "yes")
	u.isBack(was)
	u.has("/elsewhere", "later")
	u.restored("created: 0, overwritten: 0, deleted: 0, unchanged: 12\n", "/all", at) // it does not ask

	// The root has /zookeeper, which is left alone.
	u.restored("created: 0, overwritten: 0, deleted: 0,", "/", u.now("/").Zxid.String(), "dry-run")
}

func restoreBesideLaterWrites(u *undoer) {
	u.write(create("/later", ""), create("/later/a", "old"), create("/later/b", "old"), create("/later/c", "old"), create("/later/c/d", ""))
	was, at := u.mistake("/later")
	u.write(create("/later", ""), create("/later/a", "new", onlyOwner()), create("/later/new", "new"), create("/later/c", "mine", client.Ephemeral))
	u.restored("keep 1 znode (written since then; --force overwrites): /later/a\n", "/later", at)
	for path, want := range map[string]string{"/later/a": "new", "/later/b": "old", "/later/c": "mine", "/later/new": "new"} {
		u.has(path, want)
	}
	u.restored("overwritten: 1, deleted: 0", "/later", at, "force")
	u.has("/later/new", "new")
	u.restored("overwritten: 0, deleted: 1", "/later", at, "prune")
	u.has("/later/c", "mine")
	got, _ := u.now("/later").Get("/later/a")
	if want, _ := was.Get("/later/a"); string(got.Data) != "old" || !slices.Equal(got.ACL, want.ACL) {
		u.t.Errorf("after --force: %+v", got)
	}
}

// restoreCounters gives out numbers between the restored state and the mistake.
func restoreCounters(u *undoer) {
	next := create("/q/n-", "", client.Sequential)
	at := u.write(create("/q", ""), next, next)
	u.write(next, next, next)
	u.mistake("/q")
	u.write(create("/q", ""))
	u.restored("created: 2,", "/q", at)
	if name, err := u.c.Create(u.ctx, "/q/n-", nil, client.Sequential); name != "/q/n-0000000005" {
		u.t.Errorf("the next child is %s, %v", name, err)
	}
}

func restoreParents(u *undoer) {
	u.write(create("/p", "top", onlyOwner()), create("/p/a", "a", onlyOwner()), create("/p/a/b", "b"), create("/p/other", ""))
	was, at := u.mistake("/p")
	u.restored("created: 3,", "/p/a/b", at)
	if kids := u.now("/p").Children("/p"); len(kids) != 1 {
		u.t.Errorf("/p has %q", kids)
	}
	u.restored("created: 1, overwritten: 0, deleted: 0, unchanged: 3\n", "/p", at)
	u.isBack(was)
}

// restoreWhileOthersWrite writes after the plan was made.
func restoreWhileOthersWrite(u *undoer) {
	u.write(create("/race", ""), create("/race/a", "old"), create("/race/b", "old"))
	_, at := u.mistake("/race")
	u.confirm = func() error { u.write(create("/race", ""), create("/race/a", "new")); return nil }
	u.restored("created: 1, overwritten: 0", "/race", at, "force")
	u.has("/race/a", "new")
	u.has("/race/b", "old")
	u.confirm = func() error { u.write(client.DeleteOp("/race/a", 0), create("/race/a", "newer")); return nil }
	if _, err := u.restore("/race", at, "force"); err == nil || !strings.Contains(err.Error(), "nothing was changed: /race/a has changed") {
		u.t.Errorf("a znode with the same version: %v", err)
	}
	u.has("/race/a", "newer")
}

// A tripwire calls a function when a connection is about to send a text.
type tripwire struct {
	net.Conn
	text    string
	tripped *atomic.Bool
	trip    func()
}

func (w tripwire) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(w.text)) && !w.tripped.Swap(true) {
		w.trip()
	}
	return w.Conn.Write(b)
}

// restoreInterrupted restores znodes whose ACLs lock out the one who does it, with a login and without.
func restoreInterrupted(u *undoer) {
	for name, cfg := range map[string]client.Config{"bob": loginOf("bob"), "anonymous": {}} {
		top := "/cut-" + name
		root := top + "/app"
		u.write(create(top, "", onlyOwner()), create(root, "", onlyOwner()), create(root+"/done", "", onlyOwner()), create(root+"/done/a", "", onlyOwner()),
			create(root+"/q", "", onlyOwner()))
		for range 3 {
			u.write(slices.Repeat([]client.Op{create(root+"/q/n-", "item", client.Sequential, onlyOwner())}, 700)...)
		}
		u.write(client.DeleteOp(root+"/q/n-0000002099", 0))
		was, at := u.mistake(top)

		first, tripped := cfg, new(atomic.Bool)
		ctx, cancel := context.WithCancel(u.ctx)
		first.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, address)
			return tripwire{c, "n-0000001500", tripped, cancel}, err
		}
		operator := newUndoer(u.t, u.e, first)
		operator.ctx = ctx
		_, err := operator.restore(root, at)
		if cancel(); err == nil || !strings.Contains(err.Error(), "--at "+at) || strings.Contains(err.Error(), "everybody may") {
			u.t.Fatalf("%s: %v", name, err)
		}
		u.isProtected(top)
		u.check(operator.c.Close())
		operator = newUndoer(u.t, u.e, cfg)
		operator.restored("ACLs finished", root, at)
		u.isBack(was)
		operator.restored("no permission to compare", root, at)
	}
}

func restoreInChroot(u *undoer) {
	u.write(create("/jail", ""), create("/jail/zookeeper", "z"), create("/jail/zookeeper/a", "a"))
	was, at := u.mistake("/jail/zookeeper")
	newUndoer(u.t, u.e, client.Config{Chroot: "/jail"}).restored("created: 2,", "/", at)
	u.isBack(was)
}

func restoreMistakes(u *undoer) {
	at := u.write(create("/session", "", client.Ephemeral))
	for path, want := range map[string]string{"/never": "shows when it existed", "/session": "was ephemeral", "/zookeeper/quota": "belongs to the servers", "app": "/"} {
		if _, err := u.restore(path, at); err == nil || !strings.Contains(err.Error(), want) {
			u.t.Errorf("%s: %v", path, err)
		}
	}
}
