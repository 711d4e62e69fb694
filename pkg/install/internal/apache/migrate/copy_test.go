package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// relays matches the addresses of the relays. Apache's servers elect slowly through them.
var relays = regexp.MustCompile(`(?m)^(server\.(\d)=127\.\d+\.\d+)\.\d+:`)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// A bed has real servers. Each is zkctl's if its zoo.cfg exists, and else Apache's.
type bed struct {
	*ensemble.Ensemble
	t      *testing.T
	copies map[int]Copy
	java   ensemble.Launcher
}

func startBed(t *testing.T, line, version string, servers int, settings map[string]string) *bed {
	if testing.Short() {
		t.Skip("a long test")
	}
	b := &bed{t: t, copies: map[int]Copy{}, java: ensemble.JavaOf(t, line)}
	ours := ensemble.Zkctl(t)
	b.Ensemble = ensemble.Start(t, ensemble.Options{Servers: servers, Idle: true, Config: settings, Launch: func(sid int) ensemble.Launcher {
		return func(config string) *exec.Cmd {
			if file := b.copies[sid].Server.ConfigFile(); exists(file) {
				return ours(file)
			}
			return b.java(config)
		}
	}})
	for sid := 1; sid <= servers; sid++ {
		dir := b.Dir(sid)
		must(t, os.Mkdir(dir+"/conf", 0o755))
		text := testutil.ReadFile(t, dir+"/zoo.cfg")
		put(t, dir+"/zoo.cfg", relays.ReplaceAllString(string(text), "$1.$2:"))
		host := localHost(t)
		b.copies[sid] = Copy{Host: host, Server: inventory.Server{Name: fmt.Sprint("zk", sid), ID: sid,
			Paths:  inventory.Paths{Binary: ensemble.Binary(t), ConfDir: dir + "/conf", DataDir: dir + "/newdata", DataLogDir: dir + "/newdatalog"},
			Apache: inventory.Apache{Version: version, DataDir: dir + "/zkdata", DataLogDir: dir + "/zkdatalog", User: host.Facts.User}}}
	}
	b.RestartAll()
	return b
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (b *bed) open(ctx context.Context, servers ...string) (*client.Client, error) {
	return client.Open(ctx, client.Config{Servers: servers})
}

func (b *bed) trees() (trees []Tree) {
	for sid := 1; sid <= b.Len(); sid++ {
		trees = append(trees, Tree{b.copies[sid].Server, b.copies[sid].Host, func(ctx context.Context) (*client.Client, error) { return b.open(ctx, b.Addr(sid)) }})
	}
	return trees
}

func (b *bed) compare() error {
	summary, err := CompareTrees(b.t.Context(), always(b.trees()))
	b.t.Log(summary)
	return err
}

func always(trees []Tree) func(context.Context, error) ([]Tree, error) {
	return func(context.Context, error) ([]Tree, error) { return trees, nil }
}

// turn replaces a server, which is killed. between runs after Prepare.
func (b *bed) turn(sid int, back bool, between func()) {
	b.t.Helper()
	c, ctx := b.copies[sid], b.t.Context()
	c.Back = back
	must(b.t, errors.Join(c.Check(ctx), c.Prepare(ctx)))
	between()
	b.Kill(sid)
	must(b.t, c.Complete(ctx))
	text, err := os.ReadFile(b.Dir(sid) + "/zoo.cfg")
	must(b.t, errors.Join(err, os.RemoveAll(c.Server.ConfigFile())))
	if !back {
		put(b.t, c.Server.ConfigFile(), strings.ReplaceAll(string(text), "/zkdata", "/newdata")+"\nsnapshot.compression.method=gz\n")
	}
	must(b.t, c.Fence(ctx))
	if fenced, err := c.Fenced(ctx); !fenced || err != nil {
		b.t.Fatalf("fenced: %t, %v", fenced, err)
	}
}

// write creates znodes until stop is called, which returns those that were acknowledged. more waits for some.
func (b *bed) write() (more func(), stop func() []string) {
	ctx, cancel := context.WithCancel(b.t.Context())
	c, err := b.open(ctx, b.Addrs()...)
	must(b.t, err)
	var acknowledged []string
	var count atomic.Int64
	var wg sync.WaitGroup
	hidden := client.WithACL(client.ACL{Perms: 31, ID: client.ID{Scheme: "digest", ID: "somebody:else"}})
	wg.Go(func() {
		defer c.Close()
		for tick := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-tick {
			path, err := c.Create(ctx, "/n", []byte("data"), client.Sequential, hidden)
			if err == nil {
				acknowledged = append(acknowledged, path[1:])
				count.Add(1)
			}
		}
	})
	more = func() {
		goal := count.Load() + 30
		ensemble.Eventually(b.t, "more writes", func() bool { return count.Load() >= goal })
	}
	stop = func() []string { cancel(); wg.Wait(); return acknowledged }
	b.t.Cleanup(func() { stop() })
	return more, stop
}

// Real servers of Apache ZooKeeper go to zkctl and back under load. They cannot start while they are fenced.
func TestThereAndBack(t *testing.T) {
	for _, x := range []struct {
		line, version string
		servers       int
	}{{ensemble.Line34, "3.4.14", 3}, {"", "3.8.0", 1}, {ensemble.Line39, "3.9.7", 1}} {
		for _, servers := range []int{1, 3} {
			t.Run(fmt.Sprintf("%d of %s", servers, x.version), func(t *testing.T) {
				sample.Case(t, servers == x.servers)
				thereAndBack(t, x.line, x.version, servers)
			})
		}
	}
}

func thereAndBack(t *testing.T, line, version string, servers int) {
	b := startBed(t, line, version, servers, map[string]string{"snapCount": "100", "maxSessionTimeout": "60000", "minSessionTimeout": "60000"})
	sid := b.WaitLeader()
	more, stop := b.write()
	for _, back := range []bool{false, true} {
		if more(); back && servers == 1 {
			stop() // a standalone Apache server never answers a client that connects while it starts
			more = func() {}
		}
		b.turn(sid, back, more)
		if !back {
			b.cannotStart(sid)
		}
		b.Restart(sid)
		b.WaitAll()
		more()
		must(t, b.compare())
		if got := b.Status(sid).Version; strings.Contains(got, "zkctl") == back {
			t.Errorf("the server has version %s", got)
		}
	}
	acknowledged := stop()
	c, err := b.open(t.Context(), b.Addr(sid))
	must(t, err)
	defer c.Close()
	must(t, c.Sync(t.Context(), "/"))
	names, _, err := c.Children(t.Context(), "/")
	must(t, err)
	if lost := slices.DeleteFunc(acknowledged, func(name string) bool { return slices.Contains(names, name) }); len(lost) > 0 {
		t.Errorf("acknowledged znodes are lost: %v", lost)
	}
	if left, err := Leftovers(t.Context(), b.copies[sid].Host, b.copies[sid].Server); len(left) != 4 || err != nil {
		t.Errorf("the leftovers are %v (%v), want one in each directory", left, err)
	}
}

// cannotStart starts a fenced Apache server by hand.
func (b *bed) cannotStart(sid int) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), ensemble.Patience)
	defer cancel()
	argv := b.java(b.Dir(sid) + "/zoo.cfg").Args
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err == nil || ctx.Err() != nil {
		b.t.Fatalf("the old server has started (%v):\n%s", err, out)
	}
}

func TestCompareTreesFindsDifferences(t *testing.T) {
	b := &bed{t: t, copies: map[int]Copy{}}
	b.Ensemble = ensemble.Start(t, ensemble.Options{Servers: 3})
	other := ensemble.Start(t, ensemble.Options{})
	use := func(sid int, files *ensemble.Ensemble) {
		dir := files.Dir(sid)
		b.copies[sid] = Copy{Host: localHost(t), Server: inventory.Server{Name: fmt.Sprint("zk", sid),
			Paths: inventory.Paths{Binary: ensemble.Binary(t), ConfDir: dir, DataDir: dir + "/zkdata", DataLogDir: dir + "/zkdatalog"}}}
	}
	for sid := 1; sid <= 3; sid++ {
		use(sid, b.Ensemble)
	}
	more, _ := b.write()
	more()
	must(t, b.compare())

	// One host gets files with another znode.
	dir := t.TempDir()
	v := b.copies[2].Server
	must(t, os.CopyFS(dir+"/version-2", os.DirFS(v.Paths.DataDir+"/version-2")))
	forge(t, v, dir)
	wrong := b.copies[2]
	wrong.Server.Paths.DataDir = dir
	b.copies[2] = wrong
	var d *Difference
	if err := b.compare(); !errors.As(err, &d) || !errors.Is(err, ErrTreesDiffer) || !slices.Equal(d.Servers, []string{"zk2"}) ||
		!strings.Contains(d.What, "see /forged") || !strings.Contains(d.Remedy(), "The trees differ") {
		t.Errorf("with other files: %v", err)
	}

	// The server that differs stops after the first attempt.
	_, err := CompareTrees(t.Context(), func(_ context.Context, failure error) ([]Tree, error) {
		return slices.DeleteFunc(b.trees(), func(tree Tree) bool { return failure != nil && tree.Server.Name == "zk2" }), nil
	})
	if !errors.Is(err, ErrTreesDiffer) {
		t.Errorf("after the server stopped: %v", err)
	}

	// The files are equal, but the memory of one server has other znodes.
	use(2, b.Ensemble)
	trees := []Tree{
		{b.copies[1].Server, b.copies[1].Host, func(ctx context.Context) (*client.Client, error) { return b.open(ctx, b.Addr(1)) }},
		{b.copies[2].Server, b.copies[2].Host, func(ctx context.Context) (*client.Client, error) { return b.open(ctx, other.Addr(1)) }},
	}
	if _, err := CompareTrees(t.Context(), always(trees)); !errors.As(err, &d) || !slices.Equal(d.Servers, []string{"zk2"}) || !strings.Contains(d.What, "memory") {
		t.Errorf("with another memory: %v", err)
	}
}

// forge adds the znode /forged to the newest snapshot in a data directory.
func forge(t *testing.T, v inventory.Server, dir string) {
	t.Helper()
	files, err := filepath.Glob(dir + "/version-2/snapshot.*")
	must(t, err)
	file := files[len(files)-1]
	znodes, _, err := storage.ReadSnapshotFile(file, treeOptions(v))
	must(t, err)
	znodes.Replay(&txn.Txn{Header: txn.Header{Type: proto.OpCreate}, Body: &txn.Create{Path: "/forged", ACL: proto.WorldAnyone()}})
	_, err = storage.WriteSnapshotFile(file, znodes.Snapshot(), nil, storage.Plain)
	must(t, err)
}
