package past

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

func dirHost(applied Zxid, dirs ...string) HostList {
	return HostList{{Name: "zk1", Serving: true, Applied: applied, Stream: func(ctx context.Context, request []byte, w io.Writer) error {
		return Send(ctx, w, request, dirs...)
	}}}
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Fatalf("got %v, want an error with %q", err, part)
		}
	}
}

// sameAs compares the znodes of an earlier state with those of a whole tree.
func sameAs(t *testing.T, got *Tree, want *tree.Tree) {
	t.Helper()
	count := 0
	want.Snapshot().Walk(func(path string, n *tree.Node) bool {
		if got.scope.relate(path) == inside {
			count++
			if z, _ := got.Get(path); path != tree.ConfigPath && !reflect.DeepEqual(z, znodeOf(path, n)) {
				t.Errorf("at %v:\n got %+v\nwant %+v", got.Zxid, z, znodeOf(path, n))
			}
		}
		return true
	})
	if n := len(slices.Collect(got.All())); n != count {
		t.Errorf("at %v: %d znodes, want %d", got.Zxid, n, count)
	}
}

// Every state in the files that servers of Apache ZooKeeper wrote equals that of a replay of their whole log.
func TestFilesOfApache(t *testing.T) {
	dirs := testutil.Glob(t, "../../pkg/server/storage/testdata/apache-*", 5)
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			files, err := inspect.Find(storage.KindLog, dir)
			must(t, err)
			var history []*txn.Txn
			for _, path := range files.Logs {
				l, err := storage.OpenLog(path)
				must(t, err)
				for rec, err := l.Next(); !errors.Is(err, io.EOF); rec, err = l.Next() {
					must(t, err)
					x, err := txn.Decode(rec.Data)
					must(t, err)
					history = append(history, x)
				}
				must(t, l.Close())
			}
			want, src := tree.New(treeOptions()), dirHost(Zxid(history[len(history)-1].Zxid), dir)
			for _, x := range history {
				want.Apply(x)
				got, err := TreeAt(t.Context(), src, "/", AtZxid(Zxid(x.Zxid)))
				must(t, err)
				sameAs(t, got, want)
			}
		})
	}
}

// quiet returns an ensemble with three epochs, and a snapshot in the second.
func quiet(t *testing.T, r release) *ensemble {
	e := newEnsemble(t, 1, r)
	e.commit(20)
	e.elect()
	e.commit(10)
	for _, s := range e.servers {
		if s.snapshot(); s.writing != 0 {
			s.snapshot()
		}
	}
	e.commit(10)
	e.elect()
	e.commit(10)
	return e
}

func TestNoServerServes(t *testing.T) {
	for r := range releases {
		e := quiet(t, r)
		for _, s := range e.servers {
			s.crash()
		}
		for _, p := range []Point{{}, AtZxid(3<<32 | 1), {Time: time.UnixMilli(e.clock)}} {
			_, err := TreeAt(t.Context(), e.hosts(), "/", p)
			wantError(t, err, "no server serves", "after 0x200000014")
		}
		e.checkState(AtZxid(2<<32 | 20))
	}
}

func TestPointsThatDoNotExist(t *testing.T) {
	e := quiet(t, zkctl)
	_, err := TreeAt(t.Context(), e.hosts(), "/", AtZxid(3<<32|11))
	wantError(t, err, "0x30000000b is not committed: the last transaction is 0x30000000a")
	_, err = TreeAt(t.Context(), e.hosts(), "/", AtZxid(1<<32|21))
	wantError(t, err, "no committed transaction 0x100000015")
	if n := strings.Count(err.Error(), "\n"); n != 0 {
		t.Errorf("the error is repeated for each host: %v", err)
	}
	_, err = TreeAt(t.Context(), e.hosts(), "/a/", Point{})
	wantError(t, err, "not the path")
}

// The time in the error can be used as it is printed.
func TestEarliestTime(t *testing.T) {
	e := quiet(t, zkctl)
	for _, s := range e.servers {
		must(t, errors.Join(s.fs.Remove(versionDir+"/snapshot.0"+[]string{"", ".snappy"}[strings.Count(s.name, "3")]), s.fs.Remove(versionDir+"/log.100000001")))
	}
	_, err := TreeAt(t.Context(), e.hosts(), "/", Point{Time: time.UnixMilli(e.history[3].Time).UTC()})
	wantError(t, err, "the earliest possible time is ", "(zxid 0x20000000a)")
	_, text, _ := strings.Cut(err.Error(), "time is ")
	p, err := ParsePoint(strings.Fields(text)[0], time.Now(), time.UTC)
	must(t, err)
	_, err = TreeAt(t.Context(), e.hosts(), "/", p)
	must(t, err)
}

func TestDamagedFiles(t *testing.T) {
	for r := range releases {
		e := quiet(t, r)
		first, at := e.servers[0], AtZxid(2<<32|15)
		hosts := HostList{first.host(), e.servers[1].host()}
		from := func(host, note string) {
			t.Helper()
			got, err := TreeAt(t.Context(), hosts, "/", at)
			must(t, err)
			if got.From != host || !strings.Contains(strings.Join(got.Notes, "\n"), note) {
				t.Errorf("from %s with the notes %q, want %s and %q", got.From, got.Notes, host, note)
			}
		}
		first.fs.Flip(versionDir+"/snapshot.20000000a", 40, 1)
		from("zk1", "snapshot.20000000a")
		first.fs.Flip(versionDir+"/log.100000001", 100, 1)
		from("zk2", "log.100000001")
	}
}

// The files stay readable when a purge deletes them while they are sent.
func TestPurgeMeanwhile(t *testing.T) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("../../pkg/server/storage/testdata/apache-3.9")))
	f, err := holdFiles(disk.OS{}, []string{dir})
	must(t, err)
	defer f.Close()
	must(t, os.RemoveAll(filepath.Join(dir, storage.VersionDir)))
	p, err := newTimeline(f, request{Serving: true, Applied: 9, Newest: 9}).plan(t.Context())
	if err != nil || p.At.Zxid != 9 || p.Base != 4 {
		t.Errorf("%+v, %v", p, err)
	}
}

// cutWriter fails after some bytes.
type cutWriter struct {
	w    io.Writer
	left int
}

func (c *cutWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b[:min(len(b), c.left)])
	if c.left -= n; err == nil && n < len(b) {
		err = errors.New("connection lost")
	}
	return n, err
}

// Wherever a stream ends, the next host goes on, and each change appears once.
func TestHostFailsMeanwhile(t *testing.T) {
	e := quiet(t, zkctl)
	read := func(hosts ...Host) (changes []string, from string) {
		r, err := Changes(t.Context(), HostList(hosts), "/", true, Point{}, Point{}, func(c Change) error {
			changes = append(changes, fmt.Sprint(c.Zxid, c.Op, c.Path))
			return nil
		})
		if err != nil || r.Since.Zxid != 0 {
			t.Fatal(r, err)
		}
		return changes, r.Until.From
	}
	want, _ := read(e.servers[1].host())
	for size, from := 0, ""; from != "zk1"; size += 97 {
		failing := e.servers[0].host()
		failing.Stream = func(ctx context.Context, request []byte, w io.Writer) error {
			err := e.servers[0].host().Stream(ctx, request, &cutWriter{w, size})
			if size%2 == 0 {
				return nil // it only ends early
			}
			return err
		}
		var got []string
		if got, from = read(failing, e.servers[1].host()); !slices.Equal(got, want) || len(want) < 20 {
			t.Fatalf("after %d bytes:\n got %q\nwant %q", size, got, want)
		}
	}
	stop, calls := errors.New("enough"), 0
	if _, err := Changes(t.Context(), e.hosts(), "/", true, Point{}, Point{}, func(Change) error { calls++; return stop }); !errors.Is(err, stop) || calls != 1 {
		t.Errorf("%v after %d calls", err, calls)
	}
}

// listHook calls a function before it lists a directory.
type listHook struct {
	timedDisk
	hook func()
}

func (d listHook) ReadDir(dir string) ([]disk.Info, error) {
	d.hook()
	return d.timedDisk.ReadDir(dir)
}

// A follower may report a transaction that it has not written yet.
func TestLogIsBehind(t *testing.T) {
	e := quiet(t, apache39)
	s := e.servers[0]
	s.down = true
	e.commit(1)
	s.down = false
	host, lists := s.host(), 0
	host.Stream = func(ctx context.Context, request []byte, w io.Writer) error {
		return SendFrom(ctx, listHook{s.fs, func() {
			if lists++; lists == 2 {
				s.catchUp()
			}
		}}, w, request, dataDir)
	}
	if got, err := TreeAt(t.Context(), HostList{host}, "/", Point{}); err != nil || int64(got.Zxid) != e.tip().Zxid {
		t.Error(got, err)
	}
}

func TestOtherVersion(t *testing.T) {
	wantError(t, Send(t.Context(), io.Discard, []byte(`{"version":2,"at":7}`), t.TempDir()), "format 1, but format 2 is needed")
	wantError(t, Send(t.Context(), io.Discard, []byte(`nonsense`), t.TempDir()), "not a request")
	_, err := TreeAt(t.Context(), dirHost(1, t.TempDir()), "/", Point{})
	wantError(t, err, "zk1: there is no snapshot and no log")
}

// writeBackup returns a backup of a tree with a quota.
func writeBackup(t *testing.T, taken time.Time) (string, *tree.Tree) {
	want := tree.New(treeOptions())
	for i, path := range []string{"/app", "/app/a", "/apple", "/zookeeper/quota/app", "/zookeeper/quota/app/zookeeper_limits", "/zookeeper/quota/app/zookeeper_stats"} {
		create := &txn.Create{Path: path, Data: []byte("count=9,bytes=-1"), ACL: proto.WorldAnyone(), ParentCVersion: -1}
		want.Apply(&txn.Txn{Header: txn.Header{Zxid: int64(i + 1), Type: proto.OpCreate}, Body: create})
	}
	snapshot := filepath.Join(t.TempDir(), storage.SnapshotName(want.LastZxid()))
	_, err := storage.WriteSnapshotFile(snapshot, want.Snapshot(), new(want.Digest()), storage.Plain)
	must(t, err)
	file, _, err := backup.Write(t.Context(), t.TempDir(), snapshot, backup.Manifest{Ensemble: "test", Time: taken})
	must(t, err)
	return file, want
}

func TestBackup(t *testing.T) {
	taken := time.Date(2026, 1, 31, 3, 0, 0, 0, time.UTC)
	file, want := writeBackup(t, taken)
	for _, path := range []string{"/", "/app", "/none", "/zookeeper/quota/app"} {
		for _, p := range []Point{{}, AtZxid(6), {Time: taken}, {Time: taken.Add(time.Hour)}} {
			got, err := TreeAt(t.Context(), Backup(file), path, p)
			must(t, err)
			if sameAs(t, got, want); got.Zxid != 6 || !got.Time.Equal(taken) || len(got.Notes) > 0 != p.Time.After(taken) {
				t.Errorf("at %v: %+v", p, got.State)
			}
		}
	}
	_, err := TreeAt(t.Context(), Backup(file), "/", Point{Time: taken.Add(-time.Second)})
	wantError(t, err, "the earliest possible time is 2026-01-31T03:00:00Z (zxid 0x6)")
	_, err = TreeAt(t.Context(), Backup(file), "/", AtZxid(7))
	wantError(t, err, "has only the state at 0x6")
	_, err = Changes(t.Context(), Backup(file), "/", true, Point{}, Point{}, func(Change) error { return nil })
	wantError(t, err, "no changes")
	whole := testutil.ReadFile(t, file)
	for _, size := range []int{len(whole) - 1, len(whole) - 60, 20} {
		must(t, os.WriteFile(file, whole[:size], 0o600))
		if _, err := TreeAt(t.Context(), Backup(file), "/app", Point{}); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("%d of %d bytes: %v", size, len(whole), err)
		}
	}
}

// The filter accepts what a tree can be read from, and keeps all of it for the root.
func FuzzFilterSnapshot(f *testing.F) {
	var seed bytes.Buffer
	_, err := tree.New(treeOptions()).Snapshot().WriteTo(&seed)
	must(f, err)
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		var out bytes.Buffer
		w := bufio.NewWriter(&out)
		err := errors.Join(filterSnapshot(t.Context(), bufio.NewReader(bytes.NewReader(b)), scope{"/", AllLevels}, w), w.Flush())
		if want, invalid := tree.Read(bytes.NewReader(b), treeOptions()); invalid == nil {
			must(t, err)
			if got, err := tree.Read(&out, treeOptions()); err != nil || got.Digest() != want.Digest() {
				t.Error("the tree differs:", err)
			}
		}
	})
}

// No answer of a host crashes the caller.
func FuzzStream(f *testing.F) {
	var seed bytes.Buffer
	must(f, Send(f.Context(), &seed, []byte(`{"version":1,"serving":true,"applied":9,"newest":9,"scope":{"path":"/","depth":-1},"at":{"zxid":"0x1"},"until":{}}`), "../../pkg/server/storage/testdata/apache-3.9"))
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		src := HostList{{Name: "zk1", Stream: func(_ context.Context, _ []byte, w io.Writer) error {
			_, err := w.Write(b)
			return err
		}}}
		_, err := Changes(t.Context(), src, "/", true, AtZxid(2), Point{}, func(Change) error { return nil })
		if err != nil && bytes.Equal(b, seed.Bytes()) {
			t.Error(err)
		}
	})
}

// A server has logged a proposal that changes no znode, and then got a snapshot. Its end of the epoch does not count
// against that of a host with the whole history.
func TestHarmlessProposal(t *testing.T) {
	e := newEnsemble(t, 1, apache39)
	e.commit(10)
	whole, other := e.servers[0], e.servers[1]
	x := txn.Txn{Header: txn.Header{Zxid: e.tip().Zxid + 1, Time: e.clock, Type: proto.OpError}, Body: &txn.Error{Code: proto.ErrNoNode}}
	other.append(step{Header: x.Header, record: x.Encode(0)})
	other.crash()
	e.elect()
	other.install(e.position(), 0)
	e.commit(10)
	r, err := Changes(t.Context(), HostList{other.host(), whole.host()}, "/", true, Point{}, Point{}, func(Change) error { return nil })
	if err != nil || r.Since.Zxid != 0 || r.Until.From != whole.name {
		t.Error(r, err)
	}
}

// A follower that is cut off serves for some seconds more. It has missed the end of its epoch, and the next one has no
// transaction yet. A follower that has missed nothing may report the old epoch too.
func TestFollowerInOldEpoch(t *testing.T) {
	for r := range releases {
		for _, missed := range []int{0, 3} {
			e := newEnsemble(t, 1, r)
			e.commit(10)
			follower := e.servers[0].host()
			e.servers[0].down = true
			e.commit(missed)
			e.elect()
			for _, p := range []Point{{}, {Time: time.UnixMilli(e.clock)}, AtZxid(2 << 32)} {
				got, err := TreeAt(t.Context(), HostList{follower, e.servers[1].host()}, "/", p)
				must(t, err)
				if e.used(p, got.State); missed == 0 && got.From != follower.Name {
					t.Errorf("the follower was skipped at %v: %q", p, got.Notes)
				}
			}
		}
	}
}
