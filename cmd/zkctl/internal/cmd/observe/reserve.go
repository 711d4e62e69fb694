package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/pkg/client"
)

// ofOthers returns the reservations of other servers.
func ofOthers(all []reservation.Reservation, s *health.Survey, servers []string) []reservation.Reservation {
	return lists.Filter(all, func(r reservation.Reservation) bool { return !slices.Contains(servers, s.NameOf(r)) })
}

// withLedger calls do with the reservations, and again if another tool has changed them meanwhile.
func (o *statusOptions) withLedger(ctx context.Context, do func(context.Context, *reservation.Ledger) error) error {
	c, err := o.auth.Client(o.targets).Open(ctx, o.env, 0, nil)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	for err = reservation.ErrOvertaken; errors.Is(err, reservation.ErrOvertaken); {
		limited, cancel := context.WithTimeout(ctx, 4*o.targets.Timeout)
		var l *reservation.Ledger
		if l, err = reservation.Read(limited, c); err == nil {
			err = do(limited, l)
		}
		cancel()
	}
	if errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrLoginRequired) {
		err = fmt.Errorf("%w; name a file with credentials with --auth-file", err)
	}
	return err
}

// decide answers --may-stop, and reserves the turn with --reserve. The error has the exit status for a no. The servers are
// asked again after the reservations were read, because a host may have gone down and lost its reservation since.
func (o *statusOptions) decide(ctx context.Context, s *health.Survey, survey func(context.Context) *health.Survey, servers []string) (*health.StopReport, error) {
	report, exit := s.MayStop(servers, nil)
	if exit != nil {
		return report, exit
	}
	err := o.withLedger(ctx, func(ctx context.Context, l *reservation.Ledger) error {
		if report, exit = survey(ctx).MayStop(servers, l.Reserved); exit != nil || o.reserve == 0 {
			return nil
		}
		own := lists.Map(servers, func(name string) reservation.Reservation { return s.Reserve(name, time.Now().Add(o.reserve)) })
		return l.Write(ctx, append(ofOthers(l.Reserved, s, servers), own...))
	})
	switch {
	case err != nil && o.reserve > 0:
		report.OK, report.Text = false, "the turn could not be reserved: "+err.Error()
		return report, cmdutil.ExitError(cmdutil.ExitFailed)
	case err != nil:
		fmt.Fprintf(o.env.Stderr, "zkctl: warning: reservations do not count, because they could not be read: %v\n", err)
	case exit == nil && o.reserve > 0:
		report.Text += ". The turn is reserved for " + o.reserve.String() + ", or until --release"
	}
	return report, exit
}

// releaseTurn ends the reservations of --release, and returns a line that says so.
func (o *statusOptions) releaseTurn(ctx context.Context, s *health.Survey, chosen target.Selection) (string, error) {
	servers, err := health.OnMachinesOf(chosen.Targets, withCommas(o.release))
	if err != nil || servers == nil {
		return "", err
	}
	err = o.withLedger(ctx, func(ctx context.Context, l *reservation.Ledger) error {
		return l.Write(ctx, ofOthers(l.Reserved, s, servers))
	})
	return "no turn is reserved for " + humanize.List(servers) + " any more", err
}
