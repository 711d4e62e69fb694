package check

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// emptied refuses to wait for servers that all run without data, as after a boot with empty disks. They never get a leader.
func (j judge) emptied() error {
	hasData := func(s safety.Server) bool {
		return !s.Reached || s.Serves || s.InMemory || s.Data != safety.None || s.Founding
	}
	if !j.plan.Empty() || !j.plan.Job.Has(spec.StepStart) || slices.ContainsFunc(j.State.Servers, hasData) {
		return nil
	}
	return checkStep(j.State.Servers, safety.Start, j.Hosts.ChosenNames())
}
