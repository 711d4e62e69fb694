package install

import (
	"context"
	"sync"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// sharedEpoch is the epoch that all servers of one run get. It is chosen when the first of them needs it.
type sharedEpoch struct {
	hosts *fleet
	known int64

	once sync.Once
	next int64
	err  error
}

func (e *sharedEpoch) get(ctx context.Context) (int64, error) {
	e.once.Do(func() { e.next, e.err = e.nextEpoch(ctx, e.known) })
	return e.next, e.err
}

// nextEpoch returns an epoch above known and above those on all connected hosts. Call it when the servers are stopped.
func (e *sharedEpoch) nextEpoch(ctx context.Context, known int64) (int64, error) {
	for _, v := range e.hosts.servers {
		m := e.hosts.machineOf(v.Name)
		if m == nil {
			continue
		}
		highest, err := datadir.HighestEpoch(ctx, m.host, m.installed(v))
		known = max(known, highest)
		if err != nil {
			return 0, &problem.Problem{Op: "read the epoch of", On: v.Name, Err: err}
		}
	}
	return epoch.Next(ctx, known)
}
