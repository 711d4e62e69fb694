package doctor

import (
	"fmt"
	"strings"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Data are set aside only if a quorum has those that replace them.
func TestOnlyCopyIsKept(t *testing.T) {
	alone := fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeStandalone}
	reverted := fourletter.Status{State: fourletter.NotServing, Conditions: []condition.Condition{
		{Code: condition.KeptOut, Gravity: condition.Error, Cause: condition.OlderCopy, Do: condition.StopDuplicate + " if another machine runs with its id"}}}
	for _, tc := range []struct {
		name              string
		status            fourletter.Status
		othersServe       bool
		source, has, lack string
	}{
		{"standalone beside a quorum", alone, true, "", " mv ", "zkctl recover"},
		{"standalone without one", alone, false, "", "the only copy", " mv "},
		{"source of a recovery", alone, true, "zk1", "zkctl recover -i", " mv "},
		{"one machine reverted", reverted, true, "", "--yes zkctl start -i hosts.yaml --only zk1]", "zkctl recover"},
		{"most machines reverted", reverted, false, "", "zkctl recover -i", "rejoin"},
	} {
		f := healthy()
		f.Servers[0].Status, f.Gate.RecoversFrom = tc.status, tc.source
		if !tc.othersServe {
			stopped(&f)
			f.Servers[1].Status = fourletter.Status{State: fourletter.NotServing}
		}
		if got := fmt.Sprint(Diagnose(f)); !strings.Contains(got, tc.has) || strings.Contains(got, tc.lack) {
			t.Errorf("%s: want %q and not %q in %s", tc.name, tc.has, tc.lack, got)
		}
	}
}

func TestRecoveredDataAreKept(t *testing.T) {
	for _, status := range []fourletter.Status{
		{State: fourletter.Serving, Role: fourletter.ModeStandalone},
		{State: fourletter.NotServing, Conditions: []condition.Condition{{Code: condition.KeptOut, Gravity: condition.Error, Do: "rejoin"}}},
	} {
		f := healthy()
		f.Servers[0].Status, f.Gate.Recovered = status, "zk1"
		if got := fmt.Sprint(Diagnose(f)); !strings.Contains(got, "keep the data of zk1") || strings.Contains(got, " mv ") || strings.Contains(got, "rejoin") {
			t.Errorf("%s: %s", status.State, got)
		}
	}
}
