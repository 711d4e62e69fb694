package check

import (
	"errors"
	"slices"

	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// logout refuses to start a server that would be killed when zkctl logs out. A migration may have to start either engine, and
// a restore plans its starts later.
func (j judge) logout() error {
	var errs []error
	migrates, restores := j.plan.Migrates(), slices.Contains(j.plan.Job.Asks, safety.Restore)
	for _, m := range j.Hosts.Machines {
		for _, v := range m.Servers {
			starts := restores || slices.ContainsFunc(j.plan.Starts(), func(st plan.Start) bool { return st.Server == v.Name })
			inSession := (migrates || !v.IsApache()) && !m.Systemd(v) || (migrates || v.IsApache()) && m.Apache(v).StartsInSession()
			if !starts || !inSession {
				continue
			}
			if why, remedy := m.Logout().Fault(); why != "" {
				errs = append(errs, &problem.Problem{Op: "start", On: v.Name, Err: errors.New(why), Do: remedy})
			}
		}
	}
	return errors.Join(errs...)
}
