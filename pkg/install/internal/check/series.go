package check

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A seriesJudge applies the rules for the order of the plans in a series.
type seriesJudge struct {
	plan.Inputs
	plans []plan.Plan
}

func seriesRules() []func(seriesJudge) error {
	return []func(seriesJudge) error{seriesJudge.stopsFirst, seriesJudge.idOnce}
}

// Series checks each plan, and then their order. The refusal of one refuses all. in has the state before the first one.
func Series(in plan.Inputs, s plan.Series) plan.Series {
	s.Plans = lists.Map(s.Plans, func(p plan.Plan) plan.Plan { return Plan(p.On, p) })
	for _, rule := range seriesRules() {
		if in.Fail(rule(seriesJudge{in, s.Plans})) || !in.Hosts.Sure() {
			break
		}
	}
	s.Checked = in.Hosts.Sure() && !slices.ContainsFunc(s.Plans, func(p plan.Plan) bool { return !p.Checked })
	return s
}

// whileRunning calls refuse for each plan and each server that runs now, and that no plan up to this one stops.
func (j seriesJudge) whileRunning(refuse func(plan.Plan, inventory.Server) error) error {
	var stopped []string
	for _, st := range j.plans {
		stopped = append(stopped, lists.Flat(st.Hosts(), stopsOf)...)
		for i, f := range j.State.Servers {
			if !f.Runs || slices.Contains(stopped, f.Name) {
				continue
			}
			if err := refuse(st, j.Hosts.Servers[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// stopsFirst refuses to uninstall a server that still runs. A plan that is planned ahead leaves the stop to an earlier one.
func (j seriesJudge) stopsFirst() error {
	return j.whileRunning(func(st plan.Plan, v inventory.Server) error {
		if !slices.Contains(st.Job.Asks, safety.Uninstall) || !st.On.Hosts.Chosen(v) {
			return nil
		}
		return &problem.Problem{Op: "uninstall", On: v.Name, Err: errors.New("it would still run"), Do: "zkctl stop --only " + v.Name + ", and then this command again"}
	})
}

// idOnce refuses to start a server while its id still runs at another address.
func (j seriesJudge) idOnce() error {
	return j.whileRunning(func(st plan.Plan, v inventory.Server) error {
		for _, start := range st.Starts() {
			o := st.On.Hosts.Servers[st.On.Hosts.Index(start.Server)]
			if !start.Restart && o.ID == v.ID && serverid.AddressOf(o) != serverid.AddressOf(v) {
				return &problem.Problem{Op: "start", On: o.Name, Err: fmt.Errorf("its id %d would still run at %s", v.ID, v.Address),
					Do: "zkctl stop --only " + v.Name + ", and then this command again"}
			}
		}
		return nil
	})
}
