package hostrun

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/install"
)

// A danger is a kind of step that a user must not overlook.
type danger struct {
	tone ui.Tone
	risk install.Risk
}

// in returns the steps of this kind in one stage of a plan.
func (d danger) in(hosts []install.HostPlan) install.Plan {
	var out install.Plan
	for _, h := range hosts {
		h.Changes = slices.DeleteFunc(slices.Clone(h.Changes), func(c install.Change) bool { return c.Risk != d.risk })
		h.Starts = slices.DeleteFunc(slices.Clone(h.Starts), func(s install.Start) bool { return !s.Restart || d.risk != install.RiskDisruption })
		out.Hosts = append(out.Hosts, h)
	}
	return out
}

// writeDangers prints the outage of a plan, its dangerous steps unless it has no others, and its notes.
func writeDangers(out io.Writer, s ui.Screen, plan install.Plan) error {
	var lines []string
	steps := 0
	for _, d := range []danger{{ui.ToneBad, install.RiskLoss}, {ui.ToneWarn, install.RiskDisruption}} { // the worst first
		for _, stage := range append([]install.PlanStage{{Hosts: plan.Hosts}}, plan.Then...) {
			found := d.in(stage.Hosts)
			steps += found.Len()
			for _, g := range groupPlan(found) {
				for i := range g[0].lines {
					lines = append(lines, s.Paint(d.tone, g.names()+": "+g.what(i)))
				}
			}
		}
	}
	if steps == plan.Len() {
		lines = nil
	}
	if len(lines)+len(plan.Notes) > 0 || plan.Outage != "" {
		fmt.Fprintln(out)
	}
	if plan.Outage != "" {
		fmt.Fprintln(out, s.Paint(ui.ToneBad, "careful, "+plan.Outage))
	}
	if len(lines) > 0 {
		fmt.Fprintf(out, "%s\n  %s\n", s.Paint(ui.ToneLead, "careful, this plan has these steps:"), strings.Join(lines, "\n  "))
	}
	return PrintNotes(out, s, plan.Notes)
}
