package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

// planned returns an inventory of n hosts. Nothing listens on their ports.
func planned(t *testing.T, n int, extra string, change func(i int) string) *inventory.Inventory {
	t.Helper()
	return sameDir(t, "/home/ann", plannedText(n, extra, change))
}

func plannedText(n int, extra string, change func(i int) string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "name: shop\nports: {client: 1, quorum: 2, election: 3}\n%shosts:\n", extra)
	for i := 1; i <= n; i++ {
		fmt.Fprintf(&b, "  - {id: %d, name: zk%d, address: 127.0.0.%d%s}\n", i, i, i, change(i))
	}
	return b.String()
}

// TestPlans writes the plans of several operations to testdata/plans. The tests of the command print them.
func TestPlans(t *testing.T) {
	same := func(int) string { return "" }
	last := func(text string) func(int) string {
		return func(i int) string { return map[bool]string{true: text}[i == 3] }
	}
	oneMachine := func(i int) string {
		return fmt.Sprintf(", ssh: {address: box}, paths: {baseDir: '/srv/{name}', binary: /srv/zk/bin/zkctl}, ports: {client: %d, quorum: %d, election: %d}", 10*i, 10*i+1, 10*i+2)
	}
	const setting = "config: {maxClientCnxns: 100}\n"
	restart := func(s *Session, ctx context.Context) (Plan, error) { return s.PlanAction(ctx, RestartServers) }
	for _, tc := range []struct {
		name        string
		before, now *inventory.Inventory // before is nil for hosts without an installation
		plan        planFunc
	}{
		{"new", nil, planned(t, 3, "", same), (*Session).Plan},
		{"setting", planned(t, 5, "", same), planned(t, 5, setting, same), (*Session).Plan},
		{"one-differs", planned(t, 3, "", same), planned(t, 3, setting, last(", config: {snapCount: 5000}")), (*Session).Plan},
		{"new-one-differs", nil, planned(t, 3, "", last(", purge: {enabled: false}")), (*Session).Plan},
		{"one-machine", nil, planned(t, 3, "", oneMachine), (*Session).Plan},
		{"uninstall", planned(t, 3, "", same), planned(t, 3, "", same), uninstallPlan},
		{"restart", planned(t, 3, "", same), planned(t, 3, "", same), restart},
		{"tls", planned(t, 3, "", same), planned(t, 3, "tls: {managed: true}\n", same), (*Session).Plan},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFakes(t, len(tc.now.Hosts))
			if tc.name == "one-machine" {
				f["zk2"], f["zk3"] = f["zk1"], f["zk1"]
			}
			program := func(o *Options) { o.Binary.Size = 22_400_000 }
			if tc.before != nil {
				applyAll(t, f.session(t, tc.before, nil))
			}
			s := f.session(t, tc.now, program)
			plan, err := tc.plan(s, t.Context())
			must(t, err)
			text, err := json.MarshalIndent(plan, "", " ")
			must(t, err)
			golden(t, "plan-"+tc.name+".json", strings.ReplaceAll(string(text), s.EnsembleID(), "0123456789abcdef")+"\n")
		})
	}
}

// Scripts rely on the JSON format of the plan and of the checks.
func TestPlanAsJSON(t *testing.T) {
	text, err := json.Marshal(Plan{Hosts: []HostPlan{{Host: "zk1", Servers: []string{"zk1"}, Changes: []Change{{Server: "zk1", Step: "id", What: "write x", Diff: "d"}},
		Starts: []Start{{Server: "zk1", Restart: true, Why: "w"}}}}})
	want := `{"hosts":[{"host":"zk1","servers":["zk1"],"changes":[{"server":"zk1","step":"id","what":"write x","diff":"d"}],"starts":[{"server":"zk1","restart":true,"why":"w"}]}]}`
	if err != nil || string(text) != want {
		t.Errorf("%s %v\nwant %s", text, err, want)
	}
}

// A refused plan is returned so that it can be shown. It must not be carried out.
func TestRefusedPlanIsNotApplied(t *testing.T) {
	f := installedFakes(t, 3)
	for _, h := range f {
		h.write("5")
	}
	before := f["zk1"].state()
	s := f.session(t, f.inventory(t, 3), func(o *Options) { o.Only = []string{"zk1", "zk2"} })
	plan, err := s.PlanUninstall(t.Context(), true)
	if _, unsafe := errors.AsType[*UnsafeError](err); !unsafe || plan.Empty() {
		t.Fatalf("got %d changes, %v", plan.Len(), err)
	}
	if _, err := s.Apply(t.Context(), plan); err == nil || f["zk1"].state() != before {
		t.Errorf("it was applied: %v", err)
	}
}

// The packages below internal get a copy of the options.
func TestEveryOptionIsPassedOn(t *testing.T) {
	inv, names := &inventory.Inventory{}, []string{"zk1"}
	got := reflect.ValueOf(*Options{Inventory: inv, Unedited: inv, Edited: inv, Edit: &inventory.Edit{}, Binary: &Binary{}, Only: names, IgnoreData: names, InventoryFiles: names,
		Renamed: map[string]string{}, Owner: Owner{PID: 1}, Command: "c", Version: "v", Credentials: Credentials{Scheme: "digest"},
		TakeOver: true, StartEmpty: true, BreakLock: true, Lock: true, KeepFacts: true, AllowDowngrade: true, AllowLockout: true, Revert: true, SkipUnreachable: true, OnlyStops: true, CloseConnections: true}.complete())
	for field, value := range got.Fields() {
		if value.IsZero() {
			t.Errorf("%s is not passed on", field.Name)
		}
	}
}
