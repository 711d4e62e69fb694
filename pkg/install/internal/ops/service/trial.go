package service

import (
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// Trial plans the trial of a server's jobs, if the steps before it change one, or if their last change has not passed it. It must
// come before a step moves these changes into a turn.
func Trial(p *ops.Planner, v inventory.Server) {
	jobs := p.Jobs[v.Name]
	if len(jobs) == 0 {
		RemoveTrial(p, v)
		return
	}
	first := slices.IndexFunc(p.Out.Changes, func(c plan.Change) bool {
		return c.Server == v.Name && (c.Step == spec.PurgeStep || c.Step == spec.BackupStep || c.Step == spec.ServiceStep && !p.Machine.Systemd(v))
	})
	if first >= 0 {
		p.Out.Changes[first].Apply = action.All(action.MarkUntried(v), p.Out.Changes[first].Apply)
	} else if !p.Machine.AnyExists(spec.UntriedFile(v)) {
		return
	}
	p.Out.Files = append(p.Out.Files, spec.UntriedFile(v))
	what := humanize.List(lists.Map(jobs, func(j driver.Job) string { return j.What }))
	trial := p.Add(v.Name, "at the end, try "+what+" of "+v.Name+" (a trial changes no data)", action.TryJobs(v, jobs)).Is(plan.TriesJobs, "")
	trial.Late, trial.Last = true, true
}

// RemoveTrial plans to forget that the jobs of a server have not passed their trial.
func RemoveTrial(p *ops.Planner, v inventory.Server) {
	if p.Machine.AnyExists(spec.UntriedFile(v)) {
		p.Add(v.Name, "remove "+spec.UntriedFile(v), action.MarkTried(v))
	}
}
