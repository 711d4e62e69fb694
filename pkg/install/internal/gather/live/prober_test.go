package live

import (
	"testing"

	"github.com/zkctl/zkctl/internal/openfiles"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// A run that raises maxCnxns must not wait for the full servers to become healthy.
func TestHealthyInItself(t *testing.T) {
	for code, want := range map[condition.Code]bool{openfiles.Code: true, condition.TwoHistories: true, condition.FilesGone: false} {
		statuses := []fourletter.Status{{
			State: fourletter.Serving, Role: fourletter.ModeStandalone,
			Conditions: []condition.Condition{{Code: code, Gravity: condition.Error}},
		}}
		if got := healthyInItself(statuses, 1); got != want {
			t.Errorf("%s: got %t, want %t", code, got, want)
		}
		if fourletter.Evaluate(statuses, 1).Verdict == fourletter.Healthy {
			t.Errorf("%s: the caller's statuses count as healthy", code)
		}
	}
}
