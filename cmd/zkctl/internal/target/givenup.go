package target

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Each client command with an inventory waits this long for a server that is down, and for one that hangs.
const (
	lookDial    = 300 * time.Millisecond
	lookTimeout = time.Second
)

// quickDialer connects over the network, or gives up soon.
type quickDialer struct{}

func (quickDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: lookDial}).DialContext(ctx, "tcp", address)
}

// givenUp asks the servers of an inventory whether a recovery has given up others of it, which may still serve the old data.
// The function that it returns waits for the answers, and returns the addresses of those servers. If that recovery is void, it
// returns those of the recovered ones instead.
func (s Selection) givenUp(ctx context.Context, env cmdutil.Environment) func() []string {
	asked := lists.Filter(s.Targets, func(t Target) bool {
		return len(s.Targets) > 1 && t.Server != nil && !t.Server.IsApache() && t.Lacks == nil && (t.Way == nil || !t.Way.OnlySSH)
	})
	named := make([][]givenup.Server, len(asked))
	conflicts := make([]string, len(asked))
	var void atomic.Bool
	var asking sync.WaitGroup
	asking.Go(func() {
		Each(asked, func(i int, t Target) {
			answer, _ := fourletter.Client{Timeout: lookTimeout, TLS: t.TLS, Via: quickDialer{}}.Ask(ctx, t.Address, fourletter.Envi) // any may be down
			envi, _ := fourletter.ParseEnvi(answer)
			value, _ := envi.Get(givenup.Key)
			named[i] = givenup.Parse(value)
			for _, p := range envi.Pairs {
				if c, _ := condition.Parse(p.Key, p.Value); c.Code == condition.TwoHistories && named[i] == nil {
					conflicts[i] = t.Name + " reports two-histories: " + c.Text
					key, _ := c.CausePair()
					cause, _ := envi.Get(key)
					void.CompareAndSwap(false, cause == givenup.Void)
				}
			}
		})
	})
	return sync.OnceValue(func() (addresses []string) {
		asking.Wait()
		for i, t := range asked {
			switch {
			case void.Load() && named[i] != nil:
				fmt.Fprintf(env.Stderr, "zkctl: warning: %s is not used, because its data are from a zkctl recover that was revoked or was a rehearsal\n", t.Name)
			case !void.Load() && slices.ContainsFunc(slices.Concat(named...), func(g givenup.Server) bool { return g.Is(t.Server.Address, t.Server.Ports.Election) }):
				fmt.Fprintf(env.Stderr, "zkctl: warning: %s is not used, because zkctl recover has given it up; zkctl inventory pull prints the current inventory\n", t.Name)
			default:
				continue
			}
			addresses = append(addresses, t.Address)
		}
		if conflict := cmp.Or(conflicts...); conflict != "" && addresses == nil {
			fmt.Fprintf(env.Stderr, "zkctl: warning: %s\n", ui.Printable(conflict))
		}
		return addresses
	})
}
