// Package trees tests the commands of pkg/shell/trees with real servers.
package trees

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/pkg/shell/trees"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// start starts one server. Its ticks are long, so that sessions survive on a busy machine. It does not wait for the disk,
// because a pause of a second can divide a run of deletes in the log.
func start(t *testing.T, launch ensemble.Launcher) *ensemble.Ensemble {
	t.Helper()
	return ensemble.Start(t, ensemble.Options{
		Config: map[string]string{"tickTime": "2000", "forceSync": "no"},
		Launch: func(int) ensemble.Launcher { return launch },
	})
}

// A user types commands.
type user struct {
	t   *testing.T
	ctx context.Context
	c   *client.Client
	cfg client.Config
}

func newUser(t *testing.T, e *ensemble.Ensemble, cfg client.Config) *user {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*ensemble.Patience) // for a whole test
	t.Cleanup(cancel)
	cfg.Servers, cfg.Timeout = e.Addrs(), 30*time.Second
	c := zkclient.Open(t, cfg)
	return &user{t: t, ctx: ctx, c: c, cfg: cfg}
}

// run runs a command and returns what it printed. Options with a value are written as -name=value.
func (u *user) run(words ...string) (string, error) {
	var out bytes.Buffer
	err := u.runTo(&out, words...)
	return out.String(), err
}

func (u *user) runTo(out io.Writer, words ...string) error {
	u.t.Helper()
	list := trees.Commands()
	i := slices.IndexFunc(list, func(c command.Command) bool { return c.Name == words[0] })
	if i < 0 {
		u.t.Fatalf("no command %s", words[0])
	}
	a := command.Args{Options: make(map[string]string)}
	for _, w := range words[1:] {
		option, isOption := strings.CutPrefix(w, "-")
		if !isOption || option == "" {
			a.Rest = append(a.Rest, w)
			continue
		}
		name, value, _ := strings.Cut(strings.TrimPrefix(option, "-"), "=")
		if !slices.ContainsFunc(list[i].Options, func(o command.Option) bool { return o.Name == name }) {
			u.t.Fatalf("%s has no option %s", words[0], name)
		}
		a.Options[name] = value
	}
	return list[i].Run(u.ctx, &command.Session{
		Client: u.c, In: strings.NewReader(""), Out: out, Err: io.Discard,
		Open: func(ctx context.Context, servers string) (*client.Client, error) {
			cfg := u.cfg
			cfg.Servers = strings.Split(servers, ",")
			return client.Open(ctx, cfg)
		},
	}, a)
}

func (u *user) must(words ...string) string {
	u.t.Helper()
	out, err := u.run(words...)
	if err != nil {
		u.t.Fatalf("%q: %v\n%s", words, err, out)
	}
	return out
}

// oddNames are names that files cannot have everywhere.
var oddNames = []string{
	"a", "A", "a%b", "%value", "%znodes.json", "%+", "...", ".git", "~", "-rf", "host:2181", "é", "É", "中文", "con", `\`, `"<&>'`, " ", "a b.",
	"AUX", "aux", "*", "%41", strings.Repeat("long%", 100), strings.Repeat("long%", 99) + "LONG%",
}

// plant creates a random tree. Some znodes have an ACL that does not permit to create children.
func (u *user) plant(root string, znodes int, seed uint64) {
	u.t.Helper()
	r := rand.New(rand.NewPCG(seed, 1))
	data := func() []byte {
		switch r.IntN(6) {
		case 0:
			return nil
		case 1:
			return []byte{}
		case 2:
			b := make([]byte, r.IntN(3000))
			for i := range b {
				b[i] = byte(r.Uint32())
			}
			return b
		case 3:
			return bytes.Repeat([]byte("line \u2028 <b>\\\r\n\t"), r.IntN(400))
		}
		return fmt.Append(nil, "value=", r.Uint32(), "\n")
	}
	ops := []client.Op{client.CreateOp(root, data())}
	paths := []string{root}
	var restrict []string
	for len(paths) < znodes {
		parent := paths[r.IntN(len(paths))]
		path := parent + "/" + oddNames[r.IntN(len(oddNames))]
		if len(path) > 2000 || slices.Contains(paths, path) {
			continue
		}
		ops = append(ops, client.CreateOp(path, data()))
		paths = append(paths, path)
		if r.IntN(8) == 0 {
			restrict = append(restrict, path)
		}
	}
	_, err := u.c.Multi(u.ctx, ops...)
	testutil.Must(u.t, err)
	for _, path := range restrict {
		acl := client.ACL{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}}
		_, err := u.c.SetACL(u.ctx, path, []client.ACL{acl, {Perms: client.PermAll, ID: client.ID{Scheme: "ip", ID: "10.1.2.3"}}}, client.AnyVersion)
		testutil.Must(u.t, err)
	}
}

// TestRoundTrip exports a tree, imports it elsewhere, and compares the contents.
func TestRoundTrip(t *testing.T) {
	for _, c := range []struct {
		name   string
		launch func(testing.TB) ensemble.Launcher
		files  []string
	}{
		{"zkctl", ensemble.Zkctl, []string{"t.json", "t.json.gz", "t.tgz", "t.tar"}},
		{"Java", ensemble.Java, []string{"t.tar"}}, // it needs long for its first requests
	} {
		t.Run(c.name, func(t *testing.T) {
			launch := c.launch(t)
			e := start(t, launch)
			u := newUser(t, e, client.Config{})
			u.plant("/tree", 200, 7)
			_, err := u.c.Create(u.ctx, "/tree/mine", nil, client.Ephemeral)
			testutil.Must(t, err)
			dir := t.TempDir()
			for i, name := range c.files {
				file := filepath.Join(dir, name)
				u.must("export", "/tree", file)
				if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
					t.Fatalf("%v, %v", info.Mode(), err)
				}
				u.compare("/tree", file, fmt.Sprintf("/copy%d", i))
			}
			// The same through files on the disk.
			extracted := filepath.Join(dir, "extracted")
			testutil.Must(t, os.Mkdir(extracted, 0o700))
			testutil.Run(t, exec.Command("tar", "-C", extracted, "-xf", filepath.Join(dir, "t.tar")))
			u.compare("/tree", extracted, "/copied")
		})
	}
}

func (u *user) compare(tree, file, to string) {
	u.t.Helper()
	u.must("import", file, to)
	if out := u.must("diff", tree, to); out != "" {
		u.t.Errorf("%s: %s", file, out)
	}
	if out := u.must("diff", "/"+file, to); out != "" {
		u.t.Errorf("%s: %s", file, out)
	}
	if out := u.must("import", "-prune", "-force", file, to); !strings.HasPrefix(out, "created: 0, overwritten: 0, deleted: 0") {
		u.t.Errorf("%s again: %s", file, out)
	}
}

// TestImport changes an existing tree.
func TestImport(t *testing.T) {
	e := start(t, nil)
	u := newUser(t, e, client.Config{})
	file := filepath.Join(t.TempDir(), "f.json")
	write := func(text string) {
		t.Helper()
		testutil.Must(t, os.WriteFile(file, []byte(`{"zkctlExport": 1, "znodes": [`+"\n"+text+"\n]}"), 0o600))
	}
	write(`{"path": "/a", "data": "1"}, {"path": "/b/c", "data": "2"}`)
	if _, err := u.run("import", file, "/x/y"); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("without the parent: %v", err)
	}
	u.must("import", "-p", file, "/x/y")
	write(`{"path": "/a", "data": "changed"}, {"path": "/d", "data": "3"}, {"path": "/e//"}`)
	if _, err := u.run("import", "-force", file, "/x/y"); err == nil || !strings.Contains(err.Error(), "f.json:2: ") {
		t.Errorf("a bad file: %v", err)
	}
	write(`{"path": "/a", "data": "changed"}, {"path": "/d", "data": "3"}`)
	if _, err := u.run("import", file, "/x/y"); err == nil || !strings.Contains(err.Error(), "/x/y/a") {
		t.Errorf("without --force: %v", err)
	}
	want := "overwrite /x/y/a (7B)\ncreate /x/y/d (1B)\ndelete /x/y/b/c\ndelete /x/y/b\nwould be created: 1, overwritten: 1, deleted: 2, unchanged: 1\n"
	if out := u.must("import", "-dry-run", "-prune", file, "/x/y"); out != want {
		t.Errorf("dry run:\n%s\nwant\n%s", out, want)
	}
	if out := u.must("find", "/x/y"); out != "/x/y\n/x/y/a\n/x/y/b\n/x/y/b/c\n" {
		t.Errorf("after imports that change nothing:\n%s", out)
	}
	u.must("import", "-prune", "-force", file, "/x/y")
	if out := u.must("find", "-content=changed", "/x"); out != "/x/y/a\n" {
		t.Errorf("found %q", out)
	}
	if out := u.must("tree", "-s", "/x"); out != "/x (1, 0B)\n└── y (2, 0B)\n    ├── a (7B)\n    └── d (1B)\n\n4 znodes, 8B\n" {
		t.Errorf("the tree:\n%s", out)
	}
	if out := u.must("du", "-d=2", "/x"); !strings.HasSuffix(out, "      7B        1  /x/y/a\n      1B        1  /x/y/d\n") {
		t.Errorf("du:\n%s", out)
	}
	out, err := u.run("diff", "/x/y", "/"+file)
	if err != nil || out != "" {
		t.Errorf("diff: %v\n%s", err, out)
	}
	_, err = u.c.Set(u.ctx, "/x/y/a", []byte("again"), client.AnyVersion)
	testutil.Must(t, err)
	out, err = u.run("diff", "/"+file, "/x/y")
	if !errors.Is(err, command.Status(1)) || !strings.Contains(out, "changed /a\n@@ -1,1 +1,1 @@\n-changed\n") {
		t.Errorf("diff: %v\n%s", err, out)
	}
}

// TestBetweenEnsembles copies and moves with ACLs that only the user's own identity may change.
func TestBetweenEnsembles(t *testing.T) {
	a, b := start(t, nil), start(t, nil)
	u := newUser(t, a, client.Config{Auth: []client.Auth{{Scheme: "digest", Data: []byte("ann:secret")}}})
	stranger := newUser(t, a, client.Config{})
	u.plant("/app", 100, 3)
	for _, path := range []string{"/secret", "/secret/a", "/secret/a/b"} {
		_, err := u.c.Create(u.ctx, path, []byte(path), client.WithACL(client.CreatorACL()...))
		testutil.Must(t, err)
	}
	// Nobody may create children of /secret/a any more.
	own := client.CreatorACL()
	own[0].Perms &^= client.PermCreate
	_, err := u.c.SetACL(u.ctx, "/secret/a", own, client.AnyVersion)
	testutil.Must(t, err)
	other := b.Addrs()[0] + ":"
	for _, path := range []string{"/app", "/secret"} {
		u.must("cp", "-r", path, other+path)
		if out := u.must("diff", path, other+path); out != "" {
			t.Errorf("the copy of %s differs:\n%s", path, out)
		}
	}
	if _, err := u.run("cp", "-r", "/secret", other+"/secret"); !errors.Is(err, client.ErrNodeExists) {
		t.Errorf("cp onto an existing znode: %v", err)
	}
	if _, err := stranger.run("cp", "-r", "/secret", "/stolen"); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("cp without permission: %v", err)
	}
	if _, err := stranger.run("mv", "/secret", "/stolen"); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("mv without permission: %v", err)
	}
	if out := u.must("mv", "/secret", "/moved"); out != "moved 3 znodes\n" {
		t.Errorf("mv: %s", out)
	}
	if out := u.must("diff", "/moved", other+"/secret"); out != "" {
		t.Errorf("the moved tree differs:\n%s", out)
	}
	// The same znodes under another name of the server: nothing may be lost.
	if _, err := u.run("mv", "-force", "/moved", a.Addrs()[0]+":/moved"); err == nil {
		t.Error("mv onto itself works")
	}
	if out := u.must("diff", "/moved", other+"/secret"); out != "" {
		t.Errorf("after mv onto itself:\n%s", out)
	}
	for _, args := range [][]string{
		{"mv", "-force", "/moved", a.Addrs()[0] + ":/moved/inner"},
		{"cp", "-r", a.Addrs()[0] + ":/", "/moved/inner"},
	} {
		if _, err := u.run(args...); err == nil || !strings.Contains(err.Error(), "in the same ensemble") {
			t.Errorf("%q: %v", args, err)
		}
	}

	_, err = u.c.Create(u.ctx, "/moved/live", nil, client.Ephemeral)
	testutil.Must(t, err)
	if out := u.must("mv", "/moved", "/again"); out != "moved 3 znodes, and left out 1 ephemeral znode\n" {
		t.Errorf("mv with an ephemeral znode: %s", out)
	}
	if out := u.must("find", "/moved"); out != "/moved\n/moved/live\n" {
		t.Errorf("left behind:\n%s", out)
	}
}

// A cutter interrupts the user when the client sends a transaction.
type cutter struct {
	net.Conn
	left *atomic.Int32 // transactions before the interruption
	stop context.CancelFunc
}

func (c cutter) Write(b []byte) (int, error) {
	const multi = 14
	if len(b) >= 12 && binary.BigEndian.Uint32(b[8:]) == multi && c.left.Add(-1) < 0 {
		c.stop()
		return 0, errors.New("cut")
	}
	return c.Conn.Write(b)
}

// TestInterruptedMove interrupts a move between ensembles while it copies and while it deletes. The message tells what is where,
// and the same command with --force finishes the move.
func TestInterruptedMove(t *testing.T) {
	a, b := start(t, nil), start(t, nil)
	for _, c := range []struct {
		name     string
		at       string // the server to which a transaction is not sent
		want     string
		src, dst int
	}{
		{"copy", b.Addrs()[0], "1000 znodes at DST written; nothing was deleted at /big", 1201, 1000},
		{"delete", a.Addrs()[0], "1201 znodes at DST written; the copy is complete; 1000 of 1201 znodes were deleted at /big", 201, 1201},
	} {
		t.Run(c.name, func(t *testing.T) {
			dst := b.Addrs()[0] + ":/" + c.name
			plain := newUser(t, a, client.Config{})
			plant(plain, "/big", 1200)
			plain.must("cp", "-r", "/big", "/kept-"+c.name)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var left atomic.Int32
			left.Store(1)
			u := newUser(t, a, client.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				nc, err := new(net.Dialer).DialContext(ctx, network, address)
				if err == nil && address == c.at {
					nc = cutter{nc, &left, cancel}
				}
				return nc, err
			}})
			u.ctx = ctx
			_, err := u.run("mv", "/big", dst)
			want := strings.ReplaceAll(c.want, "DST", dst)
			if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v\nwant %s", err, want)
			}
			for place, n := range map[string]int{"/big": c.src, dst: c.dst} {
				if got := size(t, plain, place); got != n {
					t.Errorf("%d znodes at %s, want %d", got, place, n)
				}
			}
			plain.must("mv", "-force", "/big", dst)
			if _, err := plain.c.Stat(plain.ctx, "/big"); !errors.Is(err, client.ErrNoNode) {
				t.Errorf("/big after the move: %v", err)
			}
			if out := plain.must("diff", "/kept-"+c.name, dst); out != "" {
				t.Errorf("the moved tree differs:\n%s", out)
			}
		})
	}
}

// plant creates a znode with n children.
func plant(u *user, root string, n int) {
	u.t.Helper()
	ops := []client.Op{client.CreateOp(root, []byte("root"))}
	for i := range n {
		ops = append(ops, client.CreateOp(fmt.Sprintf("%s/%05d", root, i), fmt.Append(nil, i)))
	}
	_, err := u.c.Multi(u.ctx, ops...)
	testutil.Must(u.t, err)
}

// size returns the number of znodes in a tree of this or another ensemble.
func size(t *testing.T, u *user, place string) int {
	t.Helper()
	if servers, path, ok := strings.Cut(place, ":/"); ok {
		c, err := client.Open(u.ctx, client.Config{Servers: []string{servers}})
		testutil.Must(t, err)
		defer c.Close()
		u, place = &user{t: t, ctx: u.ctx, c: c}, "/"+path
	}
	return strings.Count(u.must("find", place), "\n")
}

// TestEdit edits with scripts instead of a person.
func TestEdit(t *testing.T) {
	e := start(t, nil)
	u := newUser(t, e, client.Config{})
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("VISUAL", "")
	if _, err := u.c.Create(u.ctx, "/conf.d", []byte("port=1")); err != nil {
		t.Fatal(err)
	}
	edit := func(editor, want string) error {
		t.Helper()
		t.Setenv("EDITOR", editor)
		_, err := u.run("edit", "/conf.d")
		if got, _, failed := u.c.Get(u.ctx, "/conf.d"); failed != nil || string(got) != want {
			t.Errorf("after the editor %s: %q, %v; want %q", editor, got, failed, want)
		}
		return err
	}
	// Editors add a newline at the end.
	if err := edit(`sh -c 'test "$(stat -c %a "$0")" = 600 && echo port=2 > "$0"'`, "port=2"); err != nil {
		t.Error(err)
	}
	if err := edit("true", "port=2"); err != nil {
		t.Error(err)
	}
	if err := edit("false", "port=2"); err == nil {
		t.Error("no error for an editor that failed")
	}
	testutil.WantEntries(t, dir, 0)
	// Somebody else changes the znode while the editor runs.
	ready, finish := filepath.Join(dir, "ready"), filepath.Join(dir, "finish")
	go func() {
		for u.ctx.Err() == nil {
			if _, err := os.Stat(ready); err == nil {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		_, _ = u.c.Set(u.ctx, "/conf.d", []byte("port=3"), client.AnyVersion)
		_ = os.WriteFile(finish, nil, 0o600)
	}()
	err := edit(fmt.Sprintf("sh -c 'echo mine > \"$0\"; touch %s; while ! test -e %s; do sleep 0.05; done'", ready, finish), "port=3")
	if !errors.Is(err, client.ErrBadVersion) {
		t.Fatalf("a conflict: %v", err)
	}
	_, file, _ := strings.Cut(err.Error(), "your text is in ")
	if text, err := os.ReadFile(file); err != nil || string(text) != "mine\n" || filepath.Base(file) != "conf.d" {
		t.Errorf("%s has %q, %v", file, text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}

// A watching is a running watch command.
type watching struct {
	t     *testing.T
	lines *bufio.Scanner
	stop  func() // Ctrl-C
}

// watch starts the command, and returns when it reports changes. Until then, probe makes some.
func (u *user) watch(probe func(i int) error, words ...string) *watching {
	u.t.Helper()
	watcher := *u
	ctx, cancel := context.WithCancel(u.ctx)
	watcher.ctx = ctx
	r, w := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := watcher.runTo(w, append([]string{"watch"}, words...)...)
		_ = w.CloseWithError(err)
		ended <- err
	}()
	out := &watching{t: u.t, lines: bufio.NewScanner(r), stop: func() {
		cancel()
		if err := <-ended; err != nil {
			u.t.Errorf("after Ctrl-C: %v", err)
		}
	}}
	seen, probed := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for i := 0; err == nil; i++ {
			err = probe(i)
			select {
			case <-seen:
				probed <- err
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
		_ = r.CloseWithError(err)
		<-seen
		probed <- err
	}()
	first := out.lines.Scan()
	close(seen)
	if err := <-probed; err != nil || !first {
		u.t.Fatalf("no change was reported: %v, %v", err, out.lines.Err())
	}
	return out
}

// next skips the changes of the probe until it finds a line.
func (w *watching) next(want string) {
	w.t.Helper()
	for w.lines.Scan() {
		got := w.lines.Text()[len(humanize.Time(time.Now()))+1:]
		if !strings.Contains(got, "probe") {
			if got != want {
				w.t.Errorf("got %q, want %q", got, want)
			}
			return
		}
	}
	w.t.Fatalf("the output ended before %q: %v", want, w.lines.Err())
}

// TestWatch prints changes, also after the server was gone.
func TestWatch(t *testing.T) {
	e := start(t, nil)
	u := newUser(t, e, client.Config{})
	_, err := u.c.Create(u.ctx, "/app", nil)
	testutil.Must(t, err)
	w := u.watch(func(i int) error {
		_, err := u.c.Create(u.ctx, fmt.Sprintf("/app/probe%d", i), nil)
		return err
	}, "-R", "-v", "/app")
	defer w.stop()
	_, err = u.c.Create(u.ctx, "/app/x", []byte("one\ntwo"))
	testutil.Must(t, err)
	w.next(`created /app/x: one\ntwo`)
	e.Kill(1)
	e.RestartAll()
	w.next("reconnected /app: changes since the connection was lost may be missing")
	testutil.Must(t, u.c.Delete(u.ctx, "/app/x", client.AnyVersion))
	w.next("deleted /app/x")
}

// TestOldServer uses Apache ZooKeeper 3.4, whose watches report only one change.
func TestOldServer(t *testing.T) {
	launch := ensemble.JavaOf(t, ensemble.Line34)
	e := start(t, launch)
	u := newUser(t, e, client.Config{})
	if _, err := u.run("watch", "-R", "/"); err == nil || !strings.Contains(err.Error(), "-R needs servers of version 3.6") {
		t.Errorf("watch -R: %v", err)
	}
	u.must("tree", "/") // the server closes the connection after an unknown request, which fails a write but not a read
	plant(u, "/app", 3)
	u.must("mv", "/app", "/moved")
	other := newUser(t, e, client.Config{}) // the first request of watch costs the connection, too
	w := other.watch(func(i int) error {
		_, err := u.c.Set(u.ctx, "/moved", fmt.Append(nil, "probe", i), client.AnyVersion)
		return err
	}, "-v", "/moved")
	defer w.stop()
	u.must("cp", "/moved/00000", "/moved/copy")
	w.next("children changed /moved")
	u.must("mv", "/moved", "/again")
	w.next("children changed /moved")
	w.next("deleted /moved")
	u.must("cp", "/again/copy", "/moved")
	w.next("created /moved: 0")
}
