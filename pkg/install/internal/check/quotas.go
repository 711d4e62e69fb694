package check

import (
	"fmt"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// quotas refuses the default enforceQuota while an application has reached a hard limit that had no effect so far.
func (j judge) quotas() error {
	if !j.plan.Job.Has(spec.ConfigurationStep) || len(j.State.Serving) == 0 || !j.State.BeginsToEnforceQuotas() {
		return nil
	}
	reached, _ := j.Prober.ReachedQuotas() // an ensemble that gives no session must still get its installation
	if len(reached) == 0 {
		return nil
	}
	return &problem.Problem{
		Op: "enforce the hard quotas", Err: fmt.Errorf("writes below %s would be refused from now on", humanize.List(reached)),
		Do: "remove such a limit with zkctl znode delquota -N -B PATH, and set a higher one afterwards; or set enforceQuota to true or false under config",
	}
}
