package health

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/route"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install"
)

// membersTimeout limits how long the end of a run waits for the member lists: a host may be down.
const membersTimeout = time.Second

// SurveyOf converts the status of an ensemble into the form that zkctl status shows.
func SurveyOf(ctx context.Context, run *install.Session, e fourletter.Ensemble) *Survey {
	servers := run.Servers()
	s := &Survey{Name: servers[0].Ensemble, IDs: make([]int, len(servers)), Lists: make([]string, len(servers)), Ensemble: e}
	for i := range servers {
		t := target.Target{Name: servers[i].Name, Address: install.ClientEndpoint(servers[i]), Server: &servers[i]}
		if address, conf, err := new(target.TLSFlags).Endpoint(t.Server); err == nil {
			t.Address, t.TLS = address, conf
			t.Way, _ = run.Via(servers[i]).(*route.Way)
		} else {
			t.Lacks = err
		}
		s.Targets = append(s.Targets, t)
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	s.askMembers(ctx, membersTimeout)
	if len(e.Members) > 0 {
		s.Judge(e.Statuses())
	}
	return s
}
