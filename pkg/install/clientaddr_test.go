package install

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/internal/gather"
)

// TestRecordFollowsClientPorts changes the client port of one server. The others learn it without a restart.
func TestRecordFollowsClientPorts(t *testing.T) {
	f := newFakes(t, 3)
	install := func(third string) (Plan, gather.Record) {
		t.Helper()
		s := f.session(t, planned(t, 3, "", func(i int) string { return map[int]string{3: third}[i] }), nil)
		plan := mustPlan(t, s)
		mustApply(t, s, plan)
		var rec gather.Record
		text, err := f["zk1"].ReadFile(t.Context(), "/etc/zkctl/zkctl.json")
		if err != nil || json.Unmarshal(text, &rec) != nil {
			t.Fatal(string(text), err)
		}
		return plan, rec
	}
	if _, rec := install(""); rec.Clients != nil {
		t.Errorf("equal ports are recorded: %v", rec.Clients)
	}
	plan, rec := install(", ports: {client: 9}")
	if rec.Clients[3].Port != 9 || rec.Clients[2].Host != "127.0.0.2" || plan.of.Restarts("zk1") {
		t.Errorf("%v after %q", rec.Clients, lines(plan))
	}
	if plan, _ = install(", ports: {client: 9}"); !plan.Empty() {
		t.Errorf("the second run: %q", lines(plan))
	}
	plan, rec = install("")
	if rec.Clients != nil || !slices.ContainsFunc(lines(plan), func(l string) bool { return strings.Contains(l, "record the client ports") }) {
		t.Errorf("%v after %q", rec.Clients, lines(plan))
	}
}
