package install

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/config"
)

func TestPlanPromisesNoVoteBeforeReconfig(t *testing.T) {
	es := &ensembleState{members: membership{from: "zk1", list: config.Membership{Servers: []config.Server{{ID: 1}}}}}
	for id, want := range map[int]string{1: "before it votes", 4: "until zkctl reconfig adds it"} {
		v := inventory.Server{ID: id, Config: inventory.Config{{Key: "reconfigEnabled", Value: "true"}}}
		if got := (Start{Empty: true, unlisted: es.awaitsReconfig(v)}).What(); !strings.Contains(got, want) {
			t.Errorf("server %d: %s", id, got)
		}
	}
}
