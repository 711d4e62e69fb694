package action

import (
	"context"
	"errors"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// MarkUntried writes [spec.UntriedFile]. Its directory has the lock of the run, so it exists.
func MarkUntried(v inventory.Server) Action {
	const text = "Written by zkctl. The jobs of this server have changed, and have not passed their trial. zkctl install tries them.\n"
	return Write(spec.UntriedFile(v), []byte(text), transport.FileMeta{Mode: 0o644})
}

// MarkTried removes [spec.UntriedFile].
func MarkTried(v inventory.Server) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		if v.IsApache() && !m.LockDirs.Has(v.Paths.ConfDir) { // an earlier run may have left the directory for this file alone
			m.LockDirs.Add(v, "")
		}
		return Remove(spec.UntriedFile(v))(ctx, m)
	}
}

// TryJobs tries the jobs of a server, all at once. If one fails, or cannot be tried now, the next installation tries them again.
func TryJobs(v inventory.Server, jobs []driver.Job) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		warnings := make([]string, len(jobs))
		errs := parallel.Map(jobs, func(i int, j driver.Job) (err error) {
			warnings[i], err = m.On().Try(ctx, j)
			return err
		})
		again := false
		for i, j := range jobs {
			if errors.Is(errs[i], driver.ErrRunning) {
				warnings[i], errs[i], again = j.What+" was not tried, because it is running; the next zkctl install tries it", nil, true
			}
			if warnings[i] != "" {
				m.Events.Note(spec.PhaseApply, v.Name, "warning: "+warnings[i])
			}
		}
		if err := errors.Join(errs...); err != nil || again {
			return err
		}
		return MarkTried(v)(ctx, m)
	}
}
