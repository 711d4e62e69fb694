package install

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// A removal stops a server whose data directory was deleted, and the pid file with it. An installation restarts it.
func TestUninstallWithoutDataDirectory(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	inv, _, _ := installLocal(t, 1)
	s := session(t, inv, nil)
	v := s.Servers()[0]
	must(t, errors.Join(os.RemoveAll(v.Paths.DataDir), os.RemoveAll(v.Paths.DataLogDir)))
	if changes := lines(mustPlan(t, s)); !slices.Contains(changes, "restart server zk1 (changed: its data directory was deleted)") {
		t.Errorf("an installation would %q", changes)
	}
	plan, err := s.PlanUninstall(t.Context(), false)
	if err != nil || !slices.Contains(lines(plan), "stop server zk1") {
		t.Fatalf("the plan is %q, %v", lines(plan), err)
	}
	mustApply(t, s, plan)
	if st, err := s.hosts.Machines[0].Zkctl(v).Process(t.Context()); err != nil || st.PID != 0 {
		t.Errorf("process %d still runs, %v", st.PID, err)
	}
	if _, err := os.Stat(v.ConfigFile()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("zoo.cfg: %v", err)
	}
}
