package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
)

// checkClients returns a [roll.ShutOutError] if clients cannot connect to a running server.
func (pr *prober) checkClients(ctx context.Context, v inventory.Server) error {
	own := pr.hosts.connectedTo(v)
	if own == nil {
		return nil
	}
	var others []*probe.Host
	for _, m := range slices.Concat(pr.hosts.machines, pr.hosts.others) {
		if m != own && m.host != nil {
			others = append(others, m.probed())
		}
	}
	return probe.CheckClients(ctx, own.probed(), others, v)
}

// forClients returns the statuses as clients see them: a server to which they cannot connect is unreachable. It also
// returns an error for each chosen server of that kind.
func (pr *prober) forClients(ctx context.Context, statuses []fourletter.Status) ([]fourletter.Status, error) {
	out, errs := slices.Clone(statuses), make([]error, len(statuses))
	var wg sync.WaitGroup
	for i, v := range pr.hosts.servers {
		if out[i].State != fourletter.Serving {
			continue
		}
		wg.Go(func() {
			var shut *roll.ShutOutError
			if !errors.As(pr.checkClients(ctx, v), &shut) {
				return
			}
			out[i] = fourletter.Unasked(shut.Endpoint, shut)
			out[i].Address = statuses[i].Address
			if pr.hosts.chosen(v) {
				errs[i] = fmt.Errorf("%s: %w", v.Name, shut)
			}
		})
	}
	wg.Wait()
	return out, errors.Join(errs...)
}

// listensElsewhere reports whether the zoo.cfg on the host of a server has other ports or addresses for clients than the
// inventory. The server uses them until its turn.
func (es *ensembleState) listensElsewhere(v inventory.Server) bool {
	h := es.found[v.Name]
	if !h.runs || h.conf.file == "" {
		return false
	}
	key, _ := probe.ClientBinding(v)
	port, _ := v.ClientPort()
	wanted, _ := v.Config.Get(key)
	bind, _ := h.conf.settings.Get(key)
	has, _ := h.conf.settings.Get(strings.TrimSuffix(key, "Address"))
	return bind != wanted || has != strconv.Itoa(port)
}
