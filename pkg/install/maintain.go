package install

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
)

// Maintenance is what a roll does on each machine while its servers are stopped. It needs Run or Reboot.
type Maintenance struct {
	Run           string        // a command for /bin/sh, which gets no input
	Reboot        bool          // after the command
	RebootTimeout time.Duration // how long a machine may be gone; 0 means 15 minutes
	StartOver     bool          // also work on the machines that an interrupted run has finished
	RunTimeout    time.Duration // after which the command is stopped; 0 means an hour
}

// PlanMaintenance plans a roll that works on one machine after another. It continues an interrupted one with the same Run and
// Reboot. It changes nothing.
func (s *Session) PlanMaintenance(ctx context.Context, m Maintenance) (Plan, error) {
	if strings.TrimSpace(m.Run) == "" && !m.Reboot {
		return Plan{}, errors.New("install: Maintenance needs Run or Reboot")
	}
	m.RebootTimeout, m.RunTimeout = cmp.Or(max(m.RebootTimeout, 0), 15*time.Minute), cmp.Or(max(m.RunTimeout, 0), time.Hour)
	return s.plan(ctx, setup.MaintenanceJob(maintain.Job(m)))
}
