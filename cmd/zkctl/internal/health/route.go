package health

import (
	"context"
	"slices"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// JudgeRoutes says whether servers were asked through SSH. It degrades the verdict if that is the only way to one of them.
func (s *Survey) JudgeRoutes(ctx context.Context) {
	if !s.tunneled() {
		return
	}
	s.moreNotes = append(s.moreNotes, "the servers were asked on their hosts, because this machine does not connect as a client")
	for i, shut := range target.ShutOut(ctx, s.Targets) {
		if m := s.Members[i]; shut && m.State == fourletter.Serving {
			s.Verdict = max(s.Verdict, fourletter.Degraded)
			s.Reasons = append(s.Reasons, m.Address+" answers only on its own host: the other hosts cannot connect to it")
			s.routeTry = []string{"open the client port in the firewall for applications and the other hosts, and check clientPortAddress"}
		}
	}
}

func (s *Survey) tunneled() bool {
	return slices.ContainsFunc(s.Targets, func(t target.Target) bool { return t.Way.Tunneled() })
}
