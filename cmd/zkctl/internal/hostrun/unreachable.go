package hostrun

import (
	"context"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// settled waits until the servers serve, and returns their status. It does not wait if too few voters run to elect a
// leader.
func (s *Session) settled(ctx context.Context) (fourletter.Ensemble, error) {
	if s.CanServe() {
		return s.Verify(ctx)
	}
	e := s.Status(ctx)
	if !IsDown(e) {
		return e, nil
	}
	s.Console.Say("not waiting for a leader: too few servers run to elect one\n")
	return e, cmdutil.ExitError(cmdutil.ExitNotServing)
}

// ReportUnreachable names the hosts that a successful run continued without, and returns the exit status for them.
func (s *Session) ReportUnreachable() error {
	away := s.Unreachable()
	for _, u := range away {
		s.Console.Say("%s could not be reached, and nothing was done there; its server may still run\n", u.Host)
	}
	if len(away) == 0 {
		return nil
	}
	return cmdutil.ExitError(cmdutil.ExitDegraded)
}
