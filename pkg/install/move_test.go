package install

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// createZnode creates a znode through a server of the inventory.
func createZnode(t *testing.T, v inventory.Server, path string) error {
	t.Helper()
	c, err := openClient(t.Context(), spec.LocalEndpoint(v), nil, Credentials{})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_, err = c.Create(t.Context(), path, nil)
	return err
}

// hasZnode reports whether a server has a znode. It tries to create it and expects an error if it exists.
func hasZnode(t *testing.T, v inventory.Server, path string) bool {
	t.Helper()
	err := createZnode(t, v, path)
	if err != nil && !errors.Is(err, proto.ErrNodeExists) {
		t.Fatal(err)
	}
	return err != nil
}

// elsewhere returns the inventory with other data directories.
func elsewhere(inv *inventory.Inventory, dataDir, dataLogDir string) *inventory.Inventory {
	moved := *inv
	moved.Hosts = slices.Clone(inv.Hosts)
	for i := range moved.Hosts {
		moved.Hosts[i].Paths = inventory.Paths{DataDir: dataDir, DataLogDir: dataLogDir}
	}
	return &moved
}

// The data moves when the inventory has other directories. Snapshots and logs may be separated or combined, and moved
// back. A move may be interrupted at any point, and the next run completes it.
func TestDataMove(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	inv, dir, _ := installLocal(t, 1)
	v := serverOf(t, inv, "zk1")
	must(t, createZnode(t, v, "/kept"))
	record, err := os.ReadFile(filepath.Join(v.Paths.DataDir, serverevents.FileName))
	if err != nil || len(record) == 0 {
		t.Fatalf("the server has no record of events: %v", err)
	}
	at := func(names ...string) *inventory.Inventory {
		return elsewhere(inv, filepath.Join(dir, names[0]), filepath.Join(dir, names[1]))
	}
	findings, err := session(t, at("a", "b"), nil).Preflight(t.Context())
	if err = errors.Join(err, FailedChecks(findings)); err != nil || !slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Detail, "there is room for the logs") }) {
		t.Errorf("before the first move: %v, %+v", err, findings)
	}
	for _, tc := range []struct {
		name string
		to   *inventory.Inventory
		cut  bool // interrupt the move after each change first
	}{
		{"both", at("a", "b"), true}, {"together", at("c", "c"), false}, {"apart, one stays", at("c", "d"), false}, {"exchanged", at("d", "c"), true}, {"back", inv, false},
	} {
		for cut := 0; tc.cut; cut++ {
			connect, _ := cutAfter(cut, Connector{}.Connect)
			s := session(t, tc.to, func(o *Options) { o.Connect, o.Owner.PID = connect, gonePID+cut })
			_, err := s.Apply(t.Context(), mustPlan(t, s))
			if err != nil && !errors.Is(err, errCut) {
				t.Fatalf("%s, cut after %d changes: %v", tc.name, cut, err)
			}
			if err == nil {
				break
			}
		}
		install(t, tc.to, nil)
		if !hasZnode(t, v, "/kept") {
			t.Fatalf("%s: the data are lost", tc.name)
		}
		mustBeInstalled(t, session(t, tc.to, nil), tc.name)
		if b, err := os.ReadFile(filepath.Join(serverOf(t, tc.to, "zk1").Paths.DataDir, serverevents.FileName)); err != nil || !bytes.HasPrefix(b, record) {
			t.Errorf("%s: the record of events did not move: %v\n%s", tc.name, err, b)
		}
		for _, d := range datadir.Of(serverOf(t, tc.to, "zk1")) {
			if left, err := filepath.Glob(filepath.Join(d, "version-2", ".moving.*")); err != nil || len(left) > 0 {
				t.Errorf("%s: left: %s", tc.name, left)
			}
		}
	}
	asides, err := filepath.Glob(filepath.Join(dir, "*", "version-2.moved-*", "*"))
	if err != nil || len(asides) < 4 {
		t.Errorf("the former files are gone: %s (%v)", asides, err)
	}
}

// A move never overwrites other data.
func TestDataMoveKeepsOtherData(t *testing.T) {
	f := installedFakes(t, 1)
	f["zk1"].write("5")
	f["zk1"].mkdir("/srv/zk/version-2")
	f["zk1"].files["/srv/zk/version-2/log.7"] = &fakeFile{}
	_, err := f.session(t, elsewhere(f.inventory(t, 1), "/srv/zk", "/srv/zk"), nil).Plan(t.Context())
	mustFail(t, err, "/srv/zk has other data")
}

// If the data cannot be copied, the server continues with the old directories.
func TestDataMoveFails(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	inv, dir, _ := installLocal(t, 1)
	v := serverOf(t, inv, "zk1")
	must(t, createZnode(t, v, "/kept"))
	to := filepath.Join(dir, "new")
	must(t, os.MkdirAll(to, 0o755))
	must(t, os.WriteFile(filepath.Join(to, "version-2"), nil, 0o600)) // a file where the directory must be created
	s := session(t, elsewhere(inv, to, to), nil)
	_, err := s.Apply(t.Context(), mustPlan(t, s))
	if err == nil || !strings.Contains(err.Error(), "move the data of zk1") {
		t.Fatalf("got %v", err)
	}
	if err := s.prober.WaitServing(t.Context(), v, time.Minute); err != nil || !hasZnode(t, v, "/kept") {
		t.Errorf("the server does not go on as it was: %v", err)
	}
}

// If the run ends before a server is restarted, because another host failed, the server still uses its directories.
func TestDataOfRunningServerStays(t *testing.T) {
	inv, dir, _ := installLocal(t, 1)
	v := serverOf(t, inv, "zk1")
	s := session(t, elsewhere(inv, filepath.Join(dir, "a"), filepath.Join(dir, "b")), nil)
	plan := mustPlan(t, s)
	if len(plan.Hosts[0].Starts) != 1 || plan.Hosts[0].Starts[0].Moves == "" {
		t.Fatalf("no data moves: %s", lines(plan))
	}
	r := &execute.Roller{Execution: s.execution(), Results: make([]execute.HostResult, 1)}
	r.FinishMoves(t.Context(), plan.of.Hosts()[0].Starts)
	for _, d := range datadir.Of(v) {
		if _, err := os.Stat(filepath.Join(d, "version-2")); err != nil {
			t.Errorf("the running server has lost its data: %v", err)
		}
	}
}

// withoutService returns the inventory of a server that only the host's record knows of, with all files below dir.
func withoutService(t *testing.T, dir string, n int, ports []int) *inventory.Inventory {
	return parse(t, localText(dir, n, ports, "")+"purge: {enabled: false}\nservice: {manager: builtin, atBoot: false, profile: false}\n")
}

// TestOtherPaths changes the paths of one installation in several ways, and returns to the first ones each time.
func TestOtherPaths(t *testing.T) {
	sample.Omit(t)
	ports := freePorts(t, 3)
	first, second, bad := withoutService(t, t.TempDir(), 1, ports), withoutService(t, t.TempDir(), 1, ports), withoutService(t, t.TempDir(), 1, ports)
	second.Paths.Binary = first.Paths.Binary
	bad.Config = bad.Config.With(inventory.Config{{Key: "clientPortAddress", Value: "127.0.0.2"}})
	dir := t.TempDir()
	uninstallAtEnd(t, first)
	uninstallAtEnd(t, second) // in case that the test fails while the server is there
	install(t, first, nil)
	t.Run("baseDir", func(t *testing.T) { baseDirMoves(t, first, second) })
	t.Run("logDir", func(t *testing.T) {
		moved := *first
		moved.Paths.LogDir = t.TempDir()
		for _, inv := range []*inventory.Inventory{&moved, first} {
			install(t, inv, nil)
			v := serverOf(t, inv, "zk1")
			if p, err := session(t, inv, nil).hosts.Machines[0].Zkctl(v).Process(t.Context()); err != nil || !slices.Contains(p.Argv, driver.LogFile(v)) {
				t.Fatal(p, err)
			}
		}
	})
	t.Run("put back", func(t *testing.T) { putBackWithFormerPaths(t, first, bad) })
	t.Run("unfinished move", func(t *testing.T) { unfinishedMoveIsTakenBack(t, first, dir) })
}

// A server keeps its data when its zoo.cfg moves too, whether it runs or not.
func baseDirMoves(t *testing.T, first, second *inventory.Inventory) {
	v := serverOf(t, first, "zk1")
	must(t, createZnode(t, v, "/kept"))
	s := session(t, first, nil)
	stop := mustPlanAction(t, s, StopServers)
	mustApply(t, s, stop)
	for _, inv := range []*inventory.Inventory{second, first} {
		findings, err := session(t, inv, nil).Preflight(t.Context())
		if err = errors.Join(err, FailedChecks(findings)); err != nil {
			t.Fatal(err)
		}
		plan := install(t, inv, nil)
		now := session(t, inv, nil)
		if !hasZnode(t, v, "/kept") || now.EnsembleID() != s.EnsembleID() {
			t.Fatalf("it is another ensemble after %q", lines(plan))
		}
		mustBeInstalled(t, now)
	}
}

// A server that fails in its turn starts again with the command line that it had, also in a second attempt.
func putBackWithFormerPaths(t *testing.T, inv, bad *inventory.Inventory) {
	v, m := serverOf(t, inv, "zk1"), session(t, inv, nil).hosts.Machines[0]
	before, err := m.Zkctl(v).Process(t.Context())
	if err != nil || !slices.Contains(before.Argv, driver.LogFile(v)) {
		t.Fatal(before, err)
	}
	for range 2 {
		s := session(t, bad, func(o *Options) { o.Timeout = 5 * time.Second })
		if _, err := s.Apply(t.Context(), mustPlan(t, s)); err == nil || !strings.Contains(err.Error(), "started again") {
			t.Fatalf("got %v", err)
		}
		if now, err := m.Zkctl(v).Process(t.Context()); err != nil || !slices.Equal(now.Argv, before.Argv) {
			t.Fatalf("it runs as %q, and ran as %q (%v)", now.Argv, before.Argv, err)
		}
	}
}

// A move can be taken back before the directories of the former data were renamed. They are an older copy, and no other data.
func unfinishedMoveIsTakenBack(t *testing.T, inv *inventory.Inventory, dir string) {
	v := serverOf(t, inv, "zk1")
	s := session(t, elsewhere(inv, filepath.Join(dir, "a"), filepath.Join(dir, "b")), nil)
	plan := mustPlan(t, s)
	plan.of.Hosts()[0].Starts[0].Do.Update.Failed = true // the former files stay, as after an interruption
	mustApply(t, s, plan)
	must(t, errOf(os.Stat(filepath.Join(v.Paths.DataDir, "version-2"))))
	must(t, createZnode(t, v, "/later"))
	install(t, inv, nil)
	mustHaveZnode(t, v, "/later")
}

func mustHaveZnode(t *testing.T, v inventory.Server, path string, when ...any) {
	t.Helper()
	if !hasZnode(t, v, path) {
		t.Errorf("%v: %s has lost %s", when, v.Name, path)
	}
}
