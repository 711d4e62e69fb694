package install

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// An ensemble starts with a snapshot that was restored on two of its three servers, as described in docs/backup.md.
func TestRestoreOnMajority(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	inv, _, _ := installLocal(t, 3)
	must(t, createZnode(t, serverOf(t, inv, "zk1"), "/kept"))
	act := func(a Action, names ...string) {
		t.Helper()
		s := session(t, inv, only(names...))
		plan := mustPlanAction(t, s, a)
		mustApply(t, s, plan)
	}
	act(StopServers)

	backup := t.TempDir()
	v := serverOf(t, inv, "zk1")
	exe := ensemble.Binary(t)
	testutil.RunIn(t, "", exe, "snapshot", "create", "--to", backup, v.Paths.DataDir, v.Paths.DataLogDir)
	for _, v := range session(t, inv, nil).Servers() {
		for _, d := range datadir.Of(v) {
			must(t, os.Rename(filepath.Join(d, "version-2"), filepath.Join(d, "version-2.aside")))
		}
		if v.Name != "zk3" {
			must(t, os.CopyFS(filepath.Join(v.Paths.DataDir, "version-2"), os.DirFS(backup)))
		}
	}

	act(StartServers, "zk1", "zk2") // a majority can serve without zk3
	for _, name := range []string{"zk1", "zk2"} {
		waitServing(t, serverOf(t, inv, name))
		mustHaveZnode(t, serverOf(t, inv, name), "/kept")
	}
	act(StartServers)
	waitServing(t, serverOf(t, inv, "zk3"))
	mustHaveZnode(t, serverOf(t, inv, "zk3"), "/kept")
	mustBeHealthy(t, inv)
}

func waitServing(t *testing.T, v inventory.Server) {
	t.Helper()
	wait.Until(t, v.Name+" serves", func() bool {
		return new(fourletter.Client).Status(t.Context(), spec.LocalEndpoint(v)).State == fourletter.Serving
	})
}

// After an interrupted restore, the verdict names the server that a start would refuse.
func TestVerdictAfterPartOfRestore(t *testing.T) {
	f := installedFakes(t, 3)
	for name, history := range map[string]string{"zk1": "7", "zk2": "5", "zk3": "5"} {
		f[name].write("100000001")
		f[name].files[fakeData+"/version-2/zkctl.origin"] = &fakeFile{data: "database " + history + "\n"}
		clear(f[name].running)
	}
	v, err := Judge(t.Context(), Options{Inventory: f.inventory(t, 3), Connect: f.connect})
	if err != nil || len(v.OtherHistory) != 1 || v.OtherHistory["zk1"] == "" {
		t.Errorf("got %+v, %v", v, err)
	}
	// The same while a host is down.
	_, err = Judge(t.Context(), Options{Inventory: f.inventory(t, 3), Connect: func(ctx context.Context, v inventory.Server, why string) (transport.Host, error) {
		if v.Name == "zk3" {
			return nil, errors.New("not connected")
		}
		return f.connect(ctx, v, why)
	}})
	if err != nil {
		t.Error(err)
	}
}
