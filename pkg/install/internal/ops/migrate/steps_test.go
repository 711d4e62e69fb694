package migrate

import (
	"context"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/migrate"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
)

// The job itself has the backup, so the rules see it.
func TestJobHasTheBackup(t *testing.T) {
	backup, serving := action.Call(func(context.Context) error { return nil }), map[string]bool{"zk1": true}
	for name, c := range map[string]struct {
		backup  action.Action
		restart bool
		serving map[string]bool
		want    int
	}{
		"a running server is replaced": {backup, true, serving, 1},
		"none is wanted":               {nil, true, serving, 0},
		"a server only starts":         {backup, false, serving, 0},
		"no server serves":             {backup, true, nil, 0},
	} {
		v, todo := inventory.Server{Name: "zk1"}, map[bool]migrate.Action{false: migrate.Start, true: migrate.Replace}[c.restart]
		mg := &Migrator{Backup: c.backup, Servers: map[string]*Migrant{"zk1": {Action: todo}}}
		p := plan.Plan{Stages: []plan.Stage{{Hosts: []plan.HostPlan{{Starts: []plan.Start{{Server: "zk1", Restart: c.restart}}}}}}}
		mg.Job().Complete(plan.Inputs{State: &facts.Ensemble{Serving: c.serving}, Hosts: &gather.Fleet{Machines: []*gather.Machine{{Servers: []inventory.Server{v}}}}}, &p)
		if len(p.Here) != c.want || !p.Migrates() {
			t.Errorf("%s: %d changes on this machine, want %d; the turns are %v", name, len(p.Here), c.want, p.First().Turns)
		}
	}
}
