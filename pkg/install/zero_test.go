package install

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/need"
)

// No method panics in a session that has only an inventory and a way to its hosts.
func TestZeroOptions(t *testing.T) {
	testutil.NoRace(t)
	need.Integration(t)
	simulate(t, func(sim *simulation) {
		inv := sim.world("3", "").inventory(simSetup{"3"})
		args := map[string][]any{ // for the methods that would refuse zero arguments first
			"PlanRemove":  {"zk3", without(inv, "zk3"), Credentials{}},
			"PlanReplace": {"zk3", inv},
			"PlanRename":  {"zk3", "other", renamed(inv, "zk3", "other")},
			"PlanRecover": {"", func(_, _ []string) (*inventory.Inventory, error) { return inv, nil }},
			"PlanRestore": {Backup{File: "zero_test.go"}},
		}
		const always = "Plan PlanUpgrade PlanRemove PlanReplace PlanRename PlanRecover PlanRestore PlanMigrationEnd Past"
		for _, tc := range []struct{ setup, faults, needBinary string }{
			{"3", "", always + " Snapshot SnapshotBytes"},
			{"3 new", "", always},
			{"3", "zk2:dead zk3:dead", always},
			{"3 tls upgraded", "", always + " Snapshot SnapshotBytes"},
			{"3 apache", "", always + " Snapshot SnapshotBytes PlanMigration"},
			{"3 apache migrated", "", always + " Snapshot SnapshotBytes"},
		} {
			for m := range reflect.TypeFor[*Session]().Methods() {
				err := callInSession(sim.world(tc.setup, tc.faults), m, nil)
				if args[m.Name] != nil {
					err = callInSession(sim.world(tc.setup, tc.faults), m, args[m.Name])
				}
				if errors.Is(err, spec.ErrNoBinary) != slices.Contains(strings.Fields(tc.needBinary), m.Name) {
					sim.t.Errorf("%s | %s | %s: %v", tc.setup, tc.faults, m.Name, err)
				}
			}
		}
	})
}

// callInSession calls a method with these arguments after the context, or with zero values, and uses its result.
func callInSession(w simWorld, m reflect.Method, args []any) (err error) {
	ctx, cancel := context.WithTimeout(route.WithNetwork(w.t.Context(), w.dial), 5*time.Second) // simulated; it ends the waits for servers
	defer cancel()
	o := Options{Inventory: w.inventory(w.setup), Connect: w.connect, SkipUnreachable: true}
	if m.Name == "PlanMigration" && w.setup.has("apache") {
		o.Unedited, o.Inventory = o.Inventory, w.inventory(w.setup.migrated(simCommand{"migrate"}))
	}
	s, err := Open(ctx, o)
	must(w.t, err)
	defer func() { must(w.t, s.Close()) }()
	in := []reflect.Value{reflect.ValueOf(s)}
	for _, param := range slices.Collect(m.Type.Ins())[1:] {
		value := reflect.Zero(param)
		if param == reflect.TypeFor[context.Context]() {
			value = reflect.ValueOf(ctx)
		} else if len(args) > 0 {
			value, args = reflect.ValueOf(args[0]), args[1:]
		}
		in = append(in, value)
	}
	for _, result := range m.Func.Call(in) {
		switch r := result.Interface().(type) {
		case error:
			err = r
		case *Past:
			hosts, _ := r.Hosts(ctx)
			err = hosts[0].Stream(ctx, nil, io.Discard)
		case *HostChange:
			r.EditInventory(nil)
			if _, err := r.Apply(ctx); err == nil || r.Close() != nil {
				w.t.Errorf("%s: a refused change was applied, or cannot be closed", m.Name)
			}
		}
	}
	return err
}
