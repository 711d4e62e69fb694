package install

import (
	"strings"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// waitsFor describes which of the chosen servers do not serve yet, and their state. It returns "" if all serve.
func (es *ensembleState) waitsFor(e fourletter.Ensemble) string {
	var out []string
	for i, v := range es.hosts.servers {
		if es.hosts.chosen(v) && e.Members[i].State != fourletter.Serving {
			out = append(out, v.Name+" "+es.stateOf(v, e.Members[i].Status))
		}
	}
	return strings.Join(out, ", ")
}

// stateOf describes the state of a server for which a step waits.
func (es *ensembleState) stateOf(v inventory.Server, status fourletter.Status) string {
	h, ok := es.found[v.Name]
	switch {
	case status.State == fourletter.Serving:
		return "serves"
	case status.State == fourletter.NotServing && ok && h.Data == safety.None && !es.mayFound(v):
		return "copies the data from the leader"
	case status.State == fourletter.NotServing:
		return "has no leader yet"
	case status.State == fourletter.Unreachable:
		return "does not answer"
	}
	return "is " + status.State.String()
}
