package fourletter

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/condition"
)

// A server that reports the cause may use any words.
func TestReportedCause(t *testing.T) {
	want := condition.Condition{Code: condition.KeptOut, Gravity: condition.Error, Text: "new words", Cause: condition.SameID}
	var a EnviAnswer
	for _, pair := range []func() (string, string){want.Pair, want.CausePair} {
		key, value := pair()
		a.Pairs = append(a.Pairs, Pair{Key: key, Value: value})
	}
	var s Status
	if s.takeEnvi(a); len(s.Conditions) != 1 || s.Conditions[0] != want {
		t.Errorf("got %+v, want %+v", s.Conditions, want)
	}
}
