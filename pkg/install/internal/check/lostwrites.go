package check

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// lostWrites refuses to end an Apache server whose files may lack writes that it has in memory. A stop counts too: nothing would
// show the gap at the next start.
func (j judge) lostWrites() error {
	for i, v := range j.Hosts.Servers {
		stops := slices.ContainsFunc(j.plan.Hosts(), func(h plan.HostPlan) bool { return slices.Contains(h.Stops, v.Name) })
		if !j.State.Found[v.Name].Apache || !stops && !j.plan.Restarts(v.Name) {
			continue
		}
		if statuses := j.Prober.StatusesNow(); statuses != nil {
			if why := apache.LostWrites(v.Name, statuses[i].Mntr.Int); why != "" && !j.onlyLostLeaders(v, statuses[i]) {
				return &problem.Problem{Op: "stop", On: v.Name, Err: &UnsafeError{Kind: safety.Stop, Why: why}, Do: j.copyFromOthers(i, statuses)}
			}
		}
	}
	return nil
}

// onlyLostLeaders reports whether a server's log shows that none of its unrecoverable errors was a failed write. In some
// releases, a thread dies at many changes of the leader, when it acknowledges what it has logged.
func (j judge) onlyLostLeaders(v inventory.Server, st fourletter.Status) bool {
	count, _ := st.Mntr.Int(apache.FatalErrorsKey)
	m := j.Hosts.ConnectedTo(v)
	logged := gather.Ask(m, "fatal errors of "+v.Name, m.Apache(v).FatalErrors)
	first := len(logged) - int(count) // those before are of earlier runs
	return first >= 0 && !slices.ContainsFunc(logged[first:], func(line string) bool { return !strings.Contains(line, "NullPointerException") })
}

// copyFromOthers returns the steps after which the files of a server have all writes.
func (j judge) copyFromOthers(at int, statuses []fourletter.Status) string {
	v := j.Hosts.Servers[at]
	stop := advice.On(advice.Shell(v), j.stopByHand(v))
	voters := lists.Filter(j.Hosts.Servers, func(o inventory.Server) bool { return o.Role != inventory.Observer && o.Name != v.Name })
	if len(voters) == 0 {
		return "no other server has the data, so stop the writers and save the tree: zkctl znode export / tree.json; then " + stop +
			"; then zkctl start, and import that file if znodes differ"
	}
	steps := []string{stop}
	for _, dir := range lists.Unique([]string{v.Apache.DataDir, cmp.Or(v.Apache.DataLogDir, v.Apache.DataDir)}) {
		from := path.Join(dir, "version-2")
		aside := from + time.Now().UTC().Format(".gap-20060102T150405Z")
		steps = append(steps, advice.On(advice.Shell(v), "mv "+shellquote.Word(from)+" "+shellquote.Word(aside)))
	}
	do := "let it copy the leader's data: " + strings.Join(steps, " && ") + "; then zkctl start --only " + v.Name
	for i, o := range j.Hosts.Servers {
		if i != at && o.Role != inventory.Observer && statuses[i].State != fourletter.Serving {
			return "first make " + o.Name + " serve, which may need the data of " + v.Name + "; then " + do
		}
	}
	return do
}

// stopByHand returns the command that ends an Apache server on its host.
func (j judge) stopByHand(v inventory.Server) string {
	switch a := v.Apache; {
	case a.Control != "":
		return strings.ReplaceAll(a.Control, "{action}", "stop")
	case a.Unit != "":
		return "systemctl stop " + shellquote.Word(a.Unit)
	}
	return fmt.Sprintf("kill -KILL %d", j.Hosts.ConnectedTo(v).Process(v).PID)
}
