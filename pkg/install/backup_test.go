package install

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/turn"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// orderedWriter creates /w1, /w2 and so on, one after another.
type orderedWriter struct {
	acked atomic.Int64
	stop  func()
}

func startOrderedWriter(t *testing.T, v inventory.Server) *orderedWriter {
	t.Helper()
	c, err := openClient(t.Context(), spec.LocalEndpoint(v), nil, Credentials{})
	must(t, err)
	w, done := &orderedWriter{}, make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer close(done)
		for n := int64(1); ctx.Err() == nil; n++ {
			if _, err := c.Create(t.Context(), fmt.Sprintf("/w%d", n), nil); err != nil {
				t.Errorf("write %d: %v", n, err)
				return
			}
			w.acked.Store(n)
		}
	}()
	w.stop = func() { cancel(); <-done; _ = c.Close() }
	return w
}

// backedUp takes a backup and returns its path, and how many of the writer's znodes it has.
func backedUp(t *testing.T, s *Session) (file string, written int) {
	t.Helper()
	work := t.TempDir()
	snap, err := s.Snapshot(t.Context(), work)
	must(t, err)
	_, err = inspect.DumpSnapshot(t.Context(), snap.File, inspect.DumpOptions{}, func(z *inspect.Znode) error {
		if strings.HasPrefix(z.Path, "/w") {
			written++
		}
		return nil
	})
	must(t, err)
	file, m, err := backup.Write(t.Context(), t.TempDir(), snap.File, backup.Manifest{Ensemble: "test", Time: snap.Time, Server: snap.Server})
	must(t, err)
	t.Logf("%d znodes at %v from %s", m.Znodes, m.Zxid, snap.Server)
	return file, written
}

func restoreOf(t *testing.T, file string) Backup {
	t.Helper()
	m, err := backup.Read(file)
	must(t, err)
	text := testutil.ReadFile(t, file)
	return Backup{File: file, Bytes: m.Bytes(), SHA256: spec.Digest(text)}
}

func mustRestore(t *testing.T, inv *inventory.Inventory, b Backup) {
	t.Helper()
	s := session(t, inv, nil)
	plan, err := s.PlanRestore(t.Context(), b)
	must(t, err)
	must(t, errOf(s.Restore(t.Context(), plan)))
	must(t, errOf(s.Verify(t.Context())))
}

// A backup has every write that was acknowledged before it began, and only committed ones. It can be restored into the
// ensemble, and into a new one. An interrupted restore leaves servers that do not serve a mixture, and is finished by the
// next one.
func TestBackupAndRestore(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	inv, _, _ := installLocal(t, 3)
	servers := session(t, inv, nil).Servers()

	w := startOrderedWriter(t, servers[0])
	var file string
	for _, name := range []string{"", "zk1", "zk2", "zk3"} { // one of them leads
		before := int(w.acked.Load())
		s := session(t, inv, func(o *Options) {
			if name != "" {
				o.Only = []string{name}
			}
		})
		var written int
		file, written = backedUp(t, s)
		if after := int(w.acked.Load()) + 1; written < before || written > after {
			t.Errorf("%d writes were acknowledged before the backup from %q and %d after it, and it has %d", before, name, after, written)
		}
	}
	w.stop()
	for _, v := range servers {
		if left, err := filepath.Glob(filepath.Join(v.Paths.DataDir, spec.WorkPrefix+"*")); err != nil || len(left) > 0 {
			t.Errorf("left on the host: %v, %v", left, err)
		}
	}
	b := restoreOf(t, file)
	must(t, createZnode(t, servers[0], "/later"))

	t.Run("interrupted", func(t *testing.T) { testPartOfRestore(t, inv, b) })
	mustRestore(t, inv, b)
	for _, v := range servers {
		mustHaveZnode(t, v, "/w1")
	}
	if hasZnode(t, servers[0], "/later") {
		t.Error("a write after the backup is still there")
	}

	t.Run("new ensemble", func(t *testing.T) {
		s := session(t, inv, nil)
		plan, err := s.PlanUninstall(t.Context(), true)
		must(t, err)
		mustApply(t, s, plan)
		install(t, inv, nil)
		mustRestore(t, inv, b)
		mustHaveZnode(t, servers[2], "/w1")
		mustBeHealthy(t, inv)
	})
}

// cutRestore begins a restore and interrupts it after the change that begins with done.
func cutRestore(t *testing.T, inv *inventory.Inventory, b Backup, done string) {
	t.Helper()
	connect, cut := cutAfter(1<<30, Connector{}.Connect)
	s := session(t, inv, func(o *Options) {
		o.Connect, o.Owner.PID = connect, gonePID
		o.Reporter = &events{hook: func(e Event) {
			if e.Kind == Done && strings.HasPrefix(e.What, done) {
				cut(0)
			}
		}}
	})
	plan, err := s.PlanRestore(t.Context(), b)
	must(t, err)
	if _, err := s.Restore(t.Context(), plan); !errors.Is(err, errCut) {
		t.Fatalf("not interrupted after %q: %v", done, err)
	}
}

// testPartOfRestore interrupts a restore after the first of three servers, and starts them all as after a power loss. The
// other two must serve the former data.
func testPartOfRestore(t *testing.T, inv *inventory.Inventory, b Backup) {
	cutRestore(t, inv, b, "restore the backup on zk1")
	after := session(t, inv, nil)
	must(t, after.gate.Admit(t.Context(), spec.Intent{}))
	for _, v := range after.Servers() {
		must(t, turn.StartServer(t.Context(), (plan.Launch{Machine: after.hosts.MachineOf(v.Name), Server: v})))
	}
	for _, v := range after.Servers()[1:] {
		waitServing(t, v)
		mustHaveZnode(t, v, "/later")
	}
	if st := after.prober.Status(t.Context(), after.Servers()[0]); st.Role != "" {
		t.Errorf("zk1, which has the backup, serves as %s beside the others", st.Role)
	}
}

// A restore can be interrupted after any step, and the next run completes it.
func TestInterruptedRestore(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	inv, _, _ := installLocal(t, 1)
	v := session(t, inv, nil).Servers()[0]
	must(t, createZnode(t, v, "/kept"))
	file, _ := backedUp(t, session(t, inv, nil))
	for i, done := range []string{"copy the backup", "stop server", "restore the backup"} {
		later := fmt.Sprintf("/later%d", i)
		must(t, createZnode(t, v, later))
		cutRestore(t, inv, restoreOf(t, file), done)
		mustRestore(t, inv, restoreOf(t, file))
		if !hasZnode(t, v, "/kept") || hasZnode(t, v, later) {
			t.Errorf("cut after %q: the data is not that of the backup", done)
		}
	}
}

// With Absent, a session works on the hosts that can be reached. They need room for a copy.
func TestAbsentHosts(t *testing.T) {
	inv := parse(t, "name: test\nhosts: [{name: zk1, id: 1, address: 127.0.0.1}, {name: zk2, id: 2, address: 127.0.0.2}, {name: zk3, id: 3, address: 127.0.0.3}]\npaths: {baseDir: "+t.TempDir()+"}\n")
	noRoute := errors.New("no route to host")
	open := func(reachable ...string) (*Session, error) {
		return Open(t.Context(), Options{Inventory: inv, SkipUnreachable: true, Connect: func(_ context.Context, v inventory.Server, name string) (transport.Host, error) {
			if !slices.Contains(reachable, v.Name) {
				return nil, noRoute
			}
			return transport.Local(name, nil), nil
		}})
	}
	s, err := open("zk1", "zk3")
	must(t, err)
	defer s.Close()
	if got := s.hosts.ChosenNames(); !slices.Equal(got, []string{"zk1", "zk3"}) {
		t.Errorf("works on %v", got)
	}
	top := inventory.Server{Name: "zk1", Paths: inventory.Paths{DataDir: "/"}}
	if err := s.hosts.Machines[0].Look(t.Context(), func(m *gather.Machine) { m.NeedSpace(top, 0); m.NeedSpace(top, 1<<60) }); err == nil || !strings.Contains(err.Error(), "iB free, and the copy may need 1048576TiB") {
		t.Errorf("no error about the free space: %v", err)
	}
	if _, err := open(); !errors.Is(err, noRoute) {
		t.Errorf("without any host: %v", err)
	}
}
