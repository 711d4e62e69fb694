package observe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/health"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/client"
)

// reservedPath is the znode with the reservations. Its version lets only one of two tools that ask at once get a yes.
const reservedPath = "/zookeeper/zkctl-reserved"

const ledgerFormat = 1

// A Ledger has the reservations that have not expired, as they were read.
type Ledger struct {
	Format   int                  `json:"format"`
	Reserved []health.Reservation `json:"reserved"`

	client  *client.Client
	version int32 // -1 without the znode
}

func readLedger(ctx context.Context, c *client.Client) (*Ledger, error) {
	l := &Ledger{client: c, version: -1}
	if err := c.Sync(ctx, "/"); err != nil {
		return nil, err
	}
	data, stat, err := c.Get(ctx, reservedPath)
	if errors.Is(err, client.ErrNoNode) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(data, l) != nil {
		return nil, fmt.Errorf("%s has no reservations of zkctl; delete it with zkctl znode delete", reservedPath)
	}
	if l.Format > ledgerFormat {
		return nil, fmt.Errorf("%s has format %d, which this zkctl cannot read; use a newer one", reservedPath, l.Format)
	}
	l.version, l.Reserved = stat.Version, lists.Filter(l.Reserved, func(r health.Reservation) bool { return r.Until.After(time.Now()) })
	return l, nil
}

// without returns the reservations of other servers.
func (l *Ledger) without(s *health.Survey, servers []string) []health.Reservation {
	return lists.Filter(l.Reserved, func(r health.Reservation) bool { return !slices.Contains(servers, s.NameOf(r)) })
}

// errOvertaken means that the reservations have changed since they were read.
var errOvertaken = errors.New("another reservation came first")

// write gives some servers a reservation of this length, or removes theirs if it is 0.
func (l *Ledger) write(ctx context.Context, s *health.Survey, servers []string, length time.Duration) error {
	l.Format, l.Reserved = ledgerFormat, l.without(s, servers)
	for _, name := range lists.Filter(servers, func(string) bool { return length > 0 }) {
		l.Reserved = append(l.Reserved, s.Reserve(name, time.Now().Add(length)))
	}
	data, err := json.Marshal(l)
	switch {
	case err != nil:
	case l.version >= 0:
		_, err = l.client.Set(ctx, reservedPath, data, l.version)
	case length > 0:
		_, err = l.client.Create(ctx, reservedPath, data, client.Inherit(client.PermRead|client.PermWrite))
	}
	if errors.Is(err, client.ErrBadVersion) || errors.Is(err, client.ErrNodeExists) || errors.Is(err, client.ErrNoNode) {
		return errOvertaken
	}
	return err
}

// withLedger calls do with the reservations, and again if another tool has changed them meanwhile.
func (o *statusOptions) withLedger(ctx context.Context, do func(context.Context, *Ledger) error) error {
	c, err := o.auth.Client(o.targets).Open(ctx, o.env, 0, nil)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	for err = errOvertaken; errors.Is(err, errOvertaken); {
		limited, cancel := context.WithTimeout(ctx, 4*o.targets.Timeout)
		var l *Ledger
		if l, err = readLedger(limited, c); err == nil {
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
	err := o.withLedger(ctx, func(ctx context.Context, l *Ledger) error {
		if report, exit = survey(ctx).MayStop(servers, l.without(s, servers)); exit != nil || o.reserve == 0 {
			return nil
		}
		return l.write(ctx, s, servers, o.reserve)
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
	err = o.withLedger(ctx, func(ctx context.Context, l *Ledger) error { return l.write(ctx, s, servers, 0) })
	return "no turn is reserved for " + humanize.List(servers) + " any more", err
}
