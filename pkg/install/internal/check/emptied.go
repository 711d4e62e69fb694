package check

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// emptied refuses to wait for servers that all run without data, as after a boot with empty disks. They never get a leader.
func (j judge) emptied() error {
	hasData := func(s safety.Server) bool {
		return !s.Reached || s.InMemory || s.Data != safety.None || s.Founding
	}
	switch {
	case !j.plan.Empty() || !j.plan.Job.Has(spec.StepStart) || slices.ContainsFunc(j.State.Servers, func(s safety.Server) bool { return s.Serves }):
	case j.Opts.StartEmpty && !j.State.IsNew:
		return checkStep(j.State.Servers, safety.Found, j.Hosts.ChosenNames())
	case !slices.ContainsFunc(j.State.Servers, hasData):
		return checkStep(j.State.Servers, safety.Start, j.Hosts.ChosenNames())
	}
	return nil
}
