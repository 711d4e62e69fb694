package install

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/handover"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A treeCheck compares the trees of the servers during a migration. That needs zkctl on each host, so it lends the program to
// those that the run does not change.
type treeCheck struct {
	*execution
	lent    map[*machine]string // path of the program
	removes []func() error
}

// close removes the programs that were lent.
func (tc *treeCheck) close() {
	for _, remove := range tc.removes {
		if err := remove(); err != nil {
			tc.events.note(PhaseVerify, "", "warning: "+err.Error())
		}
	}
}

// compare compares the trees of the servers that serve. name is the server that was just replaced, or "".
func (tc *treeCheck) compare(ctx context.Context, name string) error {
	const what = "compare the trees"
	if len(tc.hosts.servers) < 2 {
		return nil
	}
	tc.events.report(Event{Phase: PhaseVerify, Host: name, Kind: Begin, What: what})
	summary, err := handover.CompareTrees(ctx, func(ctx context.Context, failure error) ([]handover.Tree, error) {
		if failure != nil {
			reason, _, _ := strings.Cut(failure.Error(), "\n")
			tc.events.note(PhaseVerify, name, "trying again after: "+reason)
		}
		servers, err := tc.serving(ctx, name)
		trees := make([]handover.Tree, len(servers))
		for i := 0; i < len(servers) && err == nil; i++ {
			trees[i], err = tc.tree(ctx, servers[i])
		}
		return trees, err
	})
	if err != nil {
		tc.events.reportFailure(PhaseVerify, name, what, err)
		return err
	}
	tc.events.report(Event{Phase: PhaseVerify, Host: name, Kind: Done, What: summary})
	return nil
}

// serving returns the servers that serve. It waits for the one with that name, and for those that served before and still
// run, because they may have lost their leader.
func (tc *treeCheck) serving(ctx context.Context, name string) (out []inventory.Server, err error) {
	ctx, cancel := context.WithTimeout(ctx, tc.prober.timeout)
	defer cancel()
	missing := ""
	err = tc.prober.until(ctx, func() bool {
		out = nil
		servers, statuses := tc.prober.statuses(ctx)
		for i, v := range servers {
			if statuses[i].State == fourletter.Serving {
				out = append(out, v)
			} else if v.Name == name || tc.state.serving[v.Name] && statuses[i].State != fourletter.Unreachable {
				missing = v.Name
				return false
			}
		}
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("%s does not serve: %w", missing, err)
	}
	return out, nil
}

// tree describes a server to package handover.
func (tc *treeCheck) tree(ctx context.Context, v inventory.Server) (handover.Tree, error) {
	pr, creds := tc.prober, tc.opts.Credentials
	t := handover.Tree{Server: v, Connect: func(ctx context.Context) (c *client.Client, err error) {
		logins, err := pr.logins(ctx, v, creds)
		for _, sasl := range logins {
			if c, err = pr.openAs(ctx, v, creds, sasl); !errors.Is(err, proto.ErrAuthFailed) {
				break
			}
		}
		return c, err
	}}
	m := tc.hosts.connectedTo(v)
	if m == nil {
		return t, nil
	}
	t.Host = m.on()
	if installed, err := hostfile.Stat(ctx, m.host, v.Paths.Binary); err != nil || installed != nil {
		return t, err
	}
	if tc.lent[m] == "" {
		file, remove, err := lendProgram(ctx, m.on(), v, tc.opts.Binary.Path)
		if remove != nil {
			tc.removes = append(tc.removes, remove)
		}
		if err != nil {
			return t, err
		}
		tc.lent[m] = file
	}
	t.Server.Paths.Binary = tc.lent[m]
	return t, nil
}
