package health

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
)

// membersTimeout limits how long the end of a run waits for the member lists: a firewall
// may block the client ports.
const membersTimeout = time.Second

// SurveyOf converts the status of an ensemble into the form that zkctl status shows.
func SurveyOf(ctx context.Context, servers []inventory.Server, e fourletter.Ensemble) *Survey {
	s := &Survey{Name: servers[0].Ensemble, IDs: make([]int, len(servers)), Lists: make([]string, len(servers)), Ensemble: e}
	for i := range servers {
		t := cmdutil.Target{Name: servers[i].Name, Address: install.ClientEndpoint(servers[i]), Server: &servers[i]}
		if address, conf, err := new(cmdutil.TLSFlags).Endpoint(t.Server); err == nil {
			t.Address, t.TLS = address, conf
		} else {
			t.Lacks = err
		}
		s.Targets = append(s.Targets, t)
	}
	s.askMembers(ctx, membersTimeout)
	if len(e.Members) > 0 {
		s.Judge(e.Statuses())
	}
	return s
}
