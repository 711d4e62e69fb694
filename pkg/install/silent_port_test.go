package install

import (
	"slices"
	"strings"
	"testing"
)

// A busy host can use up the time of one attempt to connect. Only a port that stays silent counts as blocked.
func TestSilentPortIsTriedAgain(t *testing.T) {
	for _, tc := range []struct {
		knock    string
		silences int
		blocked  bool
	}{{"open", 1, false}, {"refused", 1, false}, {"open", 2, true}} {
		f := newFakes(t, 2)
		f["zk1"].knock, f["zk1"].silences = tc.knock, tc.silences
		found, err := f.session(t, f.inventory(t, 2), nil).Preflight(offline(t))
		must(t, err)
		if says(found, "no answer within 3s") != tc.blocked || f["zk1"].silences > 0 {
			t.Errorf("%+v: %d attempts are missing, and the checks found %+v", tc, f["zk1"].silences, found)
		}
	}
}

// One silent attempt does not hide a former server that still runs.
func TestSilentFormerServerIsTriedAgain(t *testing.T) {
	f := runFakes(t, 3)
	s := f.session(t, f.inventory(t, 2), nil)
	must(t, errOf(s.look(t.Context(), nil)))
	f["zk1"].knock, f["zk1"].silences = "open", 1
	found, err := s.preflightOnly(t, 0, "former servers")
	must(t, err)
	if !says(found, "still runs") {
		t.Errorf("the checks found %+v", found)
	}
}

func says(found []Finding, text string) bool {
	return slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.Detail, text) })
}
