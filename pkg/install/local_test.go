package install

import (
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/need"
)

// filesBelow returns the modes and modification times of all files below dir, except those that running servers write.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := make(map[string]string)
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Name() == "version-2" || d.Name() == "log" {
			return fs.SkipDir
		}
		info, err := d.Info()
		if err == nil {
			out[p] = info.Mode().String() + " " + info.ModTime().String()
		}
		return err
	})
	must(t, err)
	return out
}

func same(a, b map[string]string) []string {
	var out []string
	for p := range a {
		if a[p] != b[p] {
			out = append(out, p+": "+a[p]+" -> "+b[p])
		}
	}
	for p := range b {
		if a[p] == "" {
			out = append(out, p+" is new")
		}
	}
	return out
}

// This installs, changes and removes an ensemble on this machine with the real program.
func TestInstallChangeUninstall(t *testing.T) {
	dir, ports := t.TempDir(), freePorts(t, 9)
	inv := localInventory(t, dir, 3, ports, "")
	uninstallAtEnd(t, inv)

	s := session(t, inv, nil)
	findings, err := s.Preflight(t.Context())
	must(t, errors.Join(err, FailedChecks(findings)))
	before := filesBelow(t, dir)
	mustPlan(t, s)
	if diff := same(before, filesBelow(t, dir)); len(diff) > 0 {
		t.Fatalf("planning changed %s", diff)
	}
	install(t, inv, nil)

	t.Run("second run", func(t *testing.T) {
		before := filesBelow(t, dir)
		s := session(t, inv, nil)
		plan := mustPlan(t, s)
		mustApply(t, s, plan)
		if !plan.Empty() {
			t.Errorf("a second run would %s", lines(plan))
		}
		if diff := same(before, filesBelow(t, dir)); len(diff) > 0 {
			t.Errorf("a second run changed %s", diff)
		}
		findings, err := s.Preflight(t.Context())
		if err := errors.Join(err, FailedChecks(findings)); err != nil {
			t.Errorf("checks of what runs: %v", err)
		}
	})
	t.Run("change", func(t *testing.T) { testRolling(t, localInventory(t, dir, 3, ports, "  maxClientCnxns: 77\n")) })
	t.Run("uninstall", func(t *testing.T) { testUninstall(t, dir, localInventory(t, dir, 3, ports, "")) })
}

// testRolling changes the configuration of a running ensemble. It checks at each restart that the other servers serve.
func testRolling(t *testing.T, inv *inventory.Inventory) {
	s := session(t, inv, nil)
	leader := ""
	e := s.Status(t.Context())
	for i, v := range s.Servers() {
		if e.Members[i].Leader {
			leader = v.Name
		}
	}
	var order []string
	watch := &events{hook: func(ev Event) {
		if ev.Phase != PhaseStart || ev.Kind != Begin || !strings.HasPrefix(ev.What, "restart") {
			return
		}
		order = append(order, ev.Host)
		statuses := s.prober.Statuses(t.Context())
		for i, v := range s.Servers() {
			if v.Name != ev.Host && statuses[i].State != fourletter.Serving {
				t.Errorf("%s restarts while %s is %s", ev.Host, v.Name, statuses[i].State)
			}
		}
	}}
	plan := install(t, inv, func(o *Options) { o.Reporter = watch })
	if n := plan.Len(); n != 6 { // zoo.cfg and a restart for each server
		t.Errorf("%d changes: %s", n, lines(plan))
	}
	if len(order) != 3 || order[2] != leader {
		t.Errorf("restarted in the order %s, but %s led and comes last", order, leader)
	}
	mustBeInstalled(t, session(t, inv, nil))
}

func testUninstall(t *testing.T, dir string, inv *inventory.Inventory) {
	for _, deleteData := range []bool{false, true} {
		s := session(t, inv, nil)
		must(t, os.WriteFile(filepath.Join(dir, "zk1", "zkdata", "mine.txt"), []byte("x"), 0o600))
		plan, err := s.PlanUninstall(t.Context(), deleteData)
		must(t, err)
		mustApply(t, s, plan)
		if plan, err = s.PlanUninstall(t.Context(), deleteData); err != nil || !plan.Empty() {
			t.Errorf("a second removal would %s (%v)", lines(plan), err)
		}
		for _, v := range s.Servers() {
			_, err := os.Stat(filepath.Join(v.Paths.DataDir, "version-2"))
			if gone := errors.Is(err, fs.ErrNotExist); gone != deleteData {
				t.Errorf("delete data %v: data of %s gone: %v", deleteData, v.Name, gone)
			}
		}
	}
	// zk2 and zk3 still have the record of the changes.
	if left := slices.Sorted(maps.Keys(filesBelow(t, dir))); len(left) != 7 || filepath.Base(left[4]) != "mine.txt" {
		t.Errorf("what is left: %s", left)
	}
}

// If a run is interrupted while it writes a file, the next run removes the temporary file.
func TestHalfWrittenFiles(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	_, dir, ports := installLocal(t, 1)
	planted := 0
	for p := range filesBelow(t, dir) {
		if info, err := os.Stat(p); err != nil || !info.Mode().IsRegular() || !slices.Contains([]string{"zoo.cfg", "myid", "zkctl", ".zkctl"}, filepath.Base(p)) {
			continue
		}
		planted++
		must(t, os.WriteFile(filepath.Join(filepath.Dir(p), "."+filepath.Base(p)+transport.TemporaryTag+"0123"), []byte("ha"), 0o600))
	}
	if planted < 4 {
		t.Fatalf("only %d files were found", planted)
	}
	must(t, os.Remove(filepath.Join(dir, "bin", "zkctl"))) // as after an interrupted upload
	install(t, localInventory(t, dir, 1, ports, "  maxClientCnxns: 100\n"), nil)
	for p := range filesBelow(t, dir) {
		if transport.IsTemporary(filepath.Base(p)) {
			t.Errorf("%s is left", p)
		}
	}
}

// A server without an id in the inventory keeps the id on its host.
func TestInstalledIDsStay(t *testing.T) {
	dir, ports := t.TempDir(), freePorts(t, 9)
	two := localInventory(t, dir, 2, ports, "")
	s := session(t, two, nil)
	v := s.Servers()[0]
	must(t, os.MkdirAll(v.Paths.DataDir, 0o750))
	must(t, os.WriteFile(filepath.Join(v.Paths.DataDir, "myid"), []byte("2\n"), 0o600))
	var ids []int
	for _, v := range session(t, two, nil).Servers() {
		ids = append(ids, v.ID)
	}
	if !slices.Equal(ids, []int{2, 1}) {
		t.Errorf("ids %v, want 2 and 1", ids)
	}
}

// The checks report directories and ports that belong to others.
func TestPreflight(t *testing.T) {
	write := func(t *testing.T, path, text string) { testutil.WriteFile(t, path, text, 0o600) }
	for _, tc := range []struct {
		name, want string
		prepare    func(t *testing.T, dir string, ports []int)
	}{
		{"foreign data", "holds ZooKeeper data of the server with id 7 that zkctl did not install: myid, version-2", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/zkdata/myid"), "7\n")
			write(t, filepath.Join(dir, "zk1/zkdata/version-2/snapshot.0"), "")
		}},
		{"other files", "is not empty: photo.jpg", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/zkdatalog/photo.jpg"), "")
			write(t, filepath.Join(dir, "zk1/zkdatalog/..zkctl"+transport.TemporaryTag+"0123"), "") // of an interrupted run
		}},
		{"another server's data", "holds the data of another server: ensemble=test, server=zk9", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/zkdata/.zkctl"), "# Written by zkctl.\nensemble=test\nserver=zk9\n")
		}},
		{"an empty mark", ".zkctl names none", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/zkdata/.zkctl"), "")
		}},
		{"a zoo.cfg", "zkctl did not write it", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/conf/zoo.cfg"), "tickTime=1\n")
		}},
		{"a file for a folder", "zkdata is a file", func(t *testing.T, dir string, _ []int) {
			write(t, filepath.Join(dir, "zk1/zkdata"), "")
		}},
		{"a port", "election port [0-9]+ is in use by process " + strconv.Itoa(os.Getpid()), func(t *testing.T, _ string, ports []int) {
			lis, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[2])))
			must(t, err)
			t.Cleanup(func() { lis.Close() })
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir, ports := t.TempDir(), freePorts(t, 3)
			tc.prepare(t, dir, ports)
			findings := mustPreflight(t, session(t, localInventory(t, dir, 1, ports, ""), nil))
			failed := FailedChecks(findings)
			if failed == nil || !regexp.MustCompile(tc.want).MatchString(failed.Error()) {
				t.Errorf("found %v, want %s", failed, tc.want)
			}
		})
	}
}

// The data of another ensemble is found before any check.
func TestDataOfAnotherEnsemble(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "zk1", "zkdata")
	must(t, errors.Join(os.MkdirAll(data, 0o750), os.WriteFile(datadir.MarkFile(data), []byte("# Written by zkctl.\nensemble=other\nserver=zk9\n"), 0o600)))
	_, err := Open(t.Context(), Options{Inventory: localInventory(t, dir, 1, freePorts(t, 3), ""), Connect: Connector{}.Connect})
	if !errors.Is(err, ErrMismatch) || !strings.Contains(err.Error(), "belongs to server zk9 of ensemble other") {
		t.Error(err)
	}
}
