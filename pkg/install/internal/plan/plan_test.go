package plan

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/server/config"
)

func TestPlanPromisesNoVoteBeforeReconfig(t *testing.T) {
	es := &facts.Ensemble{Members: facts.Membership{From: "zk1", List: config.Membership{Servers: []config.Server{{ID: 1}}}}}
	for id, want := range map[int]string{1: "before it votes", 4: "until zkctl reconfig adds it"} {
		v := inventory.Server{ID: id, Config: inventory.Config{{Key: "reconfigEnabled", Value: "true"}}}
		if got := (Start{Empty: true, Unlisted: es.AwaitsReconfig(v)}).What(); !strings.Contains(got, want) {
			t.Errorf("server %d: %s", id, got)
		}
	}
}
