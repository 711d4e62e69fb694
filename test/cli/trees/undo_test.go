package trees

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/raise"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// suggested returns the path and the zxids of the first command in an output.
func (u *undoer) suggested(out string, err error) (path, zxids string) {
	u.t.Helper()
	m := regexp.MustCompile(`(?m)^  zkctl znode restore (\S+) --undo (\S+)$`).FindStringSubmatch(out)
	if err != nil || m == nil {
		u.t.Fatalf("no command is suggested: %v\n%s", err, out)
	}
	return m[1], m[2]
}

// follow runs the first command in an output.
func (u *undoer) follow(out string, err error) {
	u.t.Helper()
	path, zxids := u.suggested(out, err)
	said, err := u.typed("restore", path, "undo="+zxids)
	u.t.Logf("restore %s --undo %s\n%s", path, zxids, said)
	u.check(err)
}

func set(path, data string) client.Op { return client.SetOp(path, []byte(data), client.AnyVersion) }

func remove(path string) client.Op { return client.DeleteOp(path, client.AnyVersion) }

func restoreVersions(u *undoer) {
	u.write(create("/v", ""), create("/v/seqid", ""), create("/v/frozen", ""), create("/v/large", ""))
	for range 3 {
		u.write(set("/v/seqid", ""), set("/v/frozen", "f"), set("/v/large", strings.Repeat("x", 900<<10)))
	}
	u.setACL("/v/frozen", anyone(client.PermRead))
	was, at := u.mistake("/v")
	u.write(create("/v", ""), create("/v/seqid", "")) // as Kafka does at its start
	u.restored("raise the version of 1 znode: /v/seqid", "/v", at)
	u.isBack(was)
}

// undoAttempts deletes a tree with two sessions, while its application writes and cleans up.
func undoAttempts(u *undoer) {
	first, second := newUndoer(u.t, u.e, client.Config{}), newUndoer(u.t, u.e, client.Config{})
	u.write(create("/o", ""), create("/o/a", "1"), create("/o/c", "1"), create("/o/done", ""), create("/o/p", "config"))
	first.write(remove("/o/a"))
	u.write(set("/o/c", "170"), remove("/o/done"), create("/o/d", "new"))
	first.write(remove("/o/c"), remove("/o/p"))
	if err := first.c.Delete(u.ctx, "/o", client.AnyVersion); !errors.Is(err, client.ErrNotEmpty) {
		u.t.Fatal(err)
	}
	u.write(create("/o/p", ""), create("/o/p/x", "x"))
	second.mistake("/o")
	u.follow(u.typed("log", "/o", "R"))
	for path, want := range map[string]string{"/o/a": "1", "/o/c": "170", "/o/d": "new", "/o/p": "config", "/o/p/x": "x"} {
		u.has(path, want)
	}
	if kids := u.now("/o").Children("/o"); len(kids) != 4 {
		u.t.Errorf("/o has %q", kids)
	}
}

// restorePasted uses the zxid and the time in the row of a delete.
func restorePasted(u *undoer) {
	u.write(append([]client.Op{create("/row", "")}, slices.Repeat([]client.Op{create("/row/n-", "", client.Sequential)}, 500)...)...)
	was, _ := u.mistake("/row")
	log, err := u.typed("log", "/row", "R")
	_, want := u.suggested(log, err)
	row := regexp.MustCompile(`(?m)^(.*?)  +(0x\w+) .* delete `).FindStringSubmatch(log)
	for _, option := range []string{"at=" + row[1], "at=" + row[2], "undo=" + row[2], "undo=" + want[strings.LastIndex(want, "-")+1:]} {
		out, _ := u.typed("restore", "/row", option, "dry-run") // the whole delete may be within that millisecond
		if _, got := u.suggested(out, nil); got != want || !strings.Contains(out, "warning: ") {
			u.t.Errorf("--%s suggests %s, want %s", option, got, want)
		}
	}
	if _, err := u.typed("restore", "/row", "undo="+want+"ffffff"); err == nil || !strings.Contains(err.Error(), "after the last transaction") {
		u.t.Errorf("with a mistyped end: %v", err)
	}
	if out, err := u.typed("restore", "/row", "undo="+want, "dry-run"); err != nil || strings.Contains(out, "only a part") {
		u.t.Errorf("the whole delete: %v\n%s", err, out)
	}
	u.follow(u.restore("/row", row[2]))
	u.isBack(was)
}

func undoEdits(u *undoer) {
	u.write(create("/e", "good"), create("/e/kid", "1"))
	u.write(set("/e/kid", "2"))
	u.write(set("/e", "bad"))
	u.follow(u.typed("log", "/e", "R"))
	u.has("/e", "good")
	u.has("/e/kid", "2")

	u.setACL("/e", anyone(client.PermAll&^client.PermCreate))
	mistake := u.write(set("/e", "later"))
	u.follow(u.typed("log", "/e", "R"))
	u.has("/e", "later")
	u.write(create("/e/permitted", ""), set("/e", "latest"))
	if _, err := u.typed("restore", "/e", "undo="+mistake); err == nil || !strings.Contains(err.Error(), "--force") {
		u.t.Errorf("after a later set: %v", err)
	}
	u.has("/e", "latest")
	_, err := u.typed("restore", "/e", "undo="+mistake, "force")
	u.check(err)
	u.has("/e", "good")
}

// undoTransactions takes back everything that a multi has destroyed.
func undoTransactions(u *undoer) {
	u.write(create("/multi", ""), create("/multi/a", "a"), create("/multi/b", "b"), create("/multi/c", "c"))
	u.write(set("/multi/a", "bad"), set("/multi/b", "bad"))
	u.follow(u.typed("log", "/multi", "R"))
	u.write(create("/multi/owner", "", client.Ephemeral))
	mistake := u.write(set("/multi/a", "worse"), set("/multi/b", "worse"), set("/multi/owner", "x"), remove("/multi/b"), remove("/multi/c"))
	u.write(remove("/multi/owner"))
	_, err := u.typed("restore", "/multi", "undo="+mistake)
	u.check(err)
	for _, name := range []string{"a", "b", "c"} {
		u.has("/multi/"+name, name)
	}
}

func restoreLockedOut(u *undoer) {
	nobody := client.ACL{Perms: client.PermAll, ID: client.ID{Scheme: "digest", ID: "app:password"}}
	for node, acl := range map[string]client.ACL{"/hidden": nobody, "/frozen": anyone(client.PermRead)} {
		at := u.write(create(node, "", onlyOwner()))
		u.setACL(node, acl)
		_, zxid := u.suggested(u.typed("log", node))
		for _, options := range [][]string{{"at=" + at, "force"}, {"undo=" + zxid}} {
			if _, err := u.typed("restore", node, options...); !errors.Is(err, client.ErrNoAuth) || !strings.Contains(err.Error(), "super user") {
				u.t.Errorf("%s %q: %v", node, options, err)
			}
		}
	}
}

// spying returns a configuration whose connections call a function before they send anything.
func spying(see func([]byte)) client.Config {
	return client.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		return writeSpy{nc, see}, err
	}}
}

// restoreStepByStep lets an application ask for numbers before each request of a restore, which is interrupted once.
func restoreStepByStep(u *undoer) {
	used := map[string]string{"/s/blocks": "0000006000", "/s/log": "0000002100"}
	u.write(create("/s", ""), create("/s/blocks", ""), create("/s/log", ""))
	for range 3 {
		u.write(slices.Repeat([]client.Op{create("/s/blocks/x", ""), remove("/s/blocks/x")}, 2000)...)
		u.write(slices.Repeat([]client.Op{create("/s/log/n-", "", client.Sequential)}, 700)...)
	}
	_, at := u.mistake("/s")
	ask := func() (failed error) {
		for parent, next := range used {
			name, err := u.c.Create(u.ctx, parent+"/app-", nil, client.Sequential)
			if failed = errors.Join(failed, err); err == nil && name < parent+"/app-"+next {
				u.t.Errorf("the number of %s was given out before", name)
			}
		}
		return failed
	}
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	cfg := spying(func(request []byte) {
		if len(request) > 20_000 || bytes.Contains(request, []byte("anyone")) {
			_ = ask() // the parents may be missing or closed
		}
		if bytes.Contains(request, []byte("n-0000001500")) {
			cancel()
		}
	})
	first := newUndoer(u.t, u.e, cfg)
	first.ctx = ctx
	if _, err := first.restore("/s", at); !errors.Is(err, context.Canceled) {
		u.t.Fatal(err)
	}
	u.check(first.c.Close())
	newUndoer(u.t, u.e, cfg).restored("created: ", "/s", at)
	u.check(ask())
	old := 0
	for z := range u.now("/s").All() {
		if old += strings.Count(z.Path, "/n-"); !slices.Equal(z.ACL, client.WorldACL()) {
			u.t.Fatalf("%s has %v", z.Path, z.ACL)
		}
	}
	if old != 2100 {
		u.t.Errorf("%d of 2100 znodes are back", old)
	}
}

// raiseByHand checks the leader's rules for raising numbers.
func raiseByHand(u *undoer) {
	counter := func(n int64) []client.Op {
		return []client.Op{create(raise.Counter("/r", n), ""), remove("/r/" + raise.Step)}
	}
	version := func(n int32) []client.Op { return []client.Op{client.SetOp(raise.Version("/r"), nil, n)} }
	refused := func(want error, ops []client.Op) {
		u.t.Helper()
		if _, err := u.c.Multi(u.ctx, ops...); !errors.Is(err, want) {
			u.t.Errorf("got %v, want %v", err, want)
		}
	}
	u.write(create("/r", ""))
	u.write(slices.Concat(counter(50), version(70))...)
	u.write(slices.Concat(counter(5), version(7), []client.Op{create("/r/n-", "", client.Sequential), create("/r/named", "")})...)
	refused(client.ErrBadArguments, counter(90)[:1])
	refused(client.ErrNoNode, counter(1<<31))
	refused(client.ErrNoNode, slices.Concat(counter(90), version(90), []client.Op{remove("/r/missing")}))
	u.setACL("/r", anyone(client.PermAll&^client.PermAdmin))
	refused(client.ErrNoAuth, counter(90))
	refused(client.ErrNoAuth, version(90))
	if z, _ := u.now("/r").Get("/r"); z.Counter != 51 || z.Stat.Version != 71 {
		u.t.Errorf("the counter is %d, and the version %d", z.Counter, z.Stat.Version)
	}
}

func TestRestoreUnderApache(t *testing.T) {
	e := start(t, ensemble.Java(t))
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for name, test := range map[string]func(*undoer){
		"versions": restoreVersions, "attempts": undoAttempts, "counters": restoreCounters, "each step": restoreStepByStep,
		"interrupted": restoreInterrupted, "model": func(u *undoer) { undoBesideWriters(u, 1) },
	} {
		t.Run(name, func(t *testing.T) { test(newUndoer(t, e, loginOf("ann"))) })
	}
}

// TestApacheFollowsRestore restores through a follower of Apache ZooKeeper, which then reads the leader's files alone.
func TestApacheFollowsRestore(t *testing.T) {
	for _, line := range []string{ensemble.Line34, ensemble.Line39} {
		t.Run(line, func(t *testing.T) {
			java, config := ensemble.JavaOf(t, line), map[string]string{"tickTime": "2000", "fastFailover": "false"}
			e := ensemble.Start(t, ensemble.Options{Servers: 3, Idle: true, Patience: 10 * time.Second, Config: config,
				Launch: func(sid int) ensemble.Launcher { return map[int]ensemble.Launcher{1: java}[sid] }})
			for _, sid := range []int{2, 3} { // they elect a leader before the third one starts
				testutil.Must(t, os.WriteFile(e.Dir(sid)+"/zkdata/initialize", nil, 0o600))
				e.Restart(sid)
			}
			leader := e.WaitLeader()
			e.Restart(1)
			e.WaitAll()
			at := func(sid int) *undoer {
				u := newUndoer(t, e, client.Config{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, network, e.Addr(sid))
				}})
				u.sid = leader
				return u
			}
			u, follower := at(leader), at(1)
			u.write(create("/t", ""), create(raise.Counter("/t", 5_000_000), ""), remove("/t/"+raise.Step), client.SetOp(raise.Version("/t"), []byte("x"), 70_000))
			u.write(slices.Repeat([]client.Op{create("/t/n-", "", client.Sequential)}, 1100)...)
			was, _ := u.mistake("/t")
			follower.follow(u.typed("log", "/t", "R"))
			u.isBack(was)
			want := u.now("/t")
			follower.sees(want)
			u.check(errors.Join(u.c.Close(), follower.c.Close()))
			e.Stop(leader)

			alone := ensemble.Start(t, ensemble.Options{Idle: true, Config: config, Launch: func(int) ensemble.Launcher { return java }})
			for _, dir := range []string{"/zkdata/version-2", "/zkdatalog/version-2"} {
				u.check(os.CopyFS(alone.Dir(1)+dir, os.DirFS(e.Dir(leader)+dir)))
			}
			alone.Restart(1)
			alone.WaitAll()
			newUndoer(t, alone, client.Config{}).sees(want)
			if log := e.Log(1) + alone.Log(1); strings.Contains(log, "Digests are not matching") || strings.Contains(log, "digest mismatch") {
				t.Errorf("Apache ZooKeeper has another digest:\n%s", log)
			}
		})
	}
}

// sees checks that the client reads exactly the znodes of a tree.
func (u *undoer) sees(want *past.Tree) {
	u.t.Helper()
	u.check(u.c.Sync(u.ctx, "/"))
	for z := range want.All() {
		if data, stat, err := u.c.Get(u.ctx, z.Path); err != nil || !bytes.Equal(data, z.Data) || stat.Stat != z.Stat {
			u.t.Fatalf("%s has %q and %+v, want %q and %+v; %v", z.Path, data, stat, z.Data, z.Stat, err)
		}
	}
}
