package install

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

// A plan says when clients have to wait, and what the ensemble survives less afterwards.
func TestRisks(t *testing.T) {
	const onlyTwo = "only zk1 and zk2 can vote during this change: clients wait for a moment at each restart"
	const newPassword = "the password of the servers changes"
	for _, tc := range []struct {
		name         string
		from, to     int
		otherSetting bool
		observes     bool // the last one becomes an observer
		want         []string
	}{
		{"nothing changes", 3, 3, false, false, nil},
		{"a rolling change", 3, 3, true, false, nil},
		{"one of three leaves", 3, 2, false, false, []string{onlyTwo, "afterwards, both zk1 and zk2 must run: the ensemble does not survive the failure of a server", newPassword}},
		{"two servers restart", 2, 2, true, false, []string{onlyTwo}},
		{"two of five leave", 5, 3, false, false, []string{"only zk1, zk2 and zk3 can vote during this change: clients wait for a moment at each restart",
			"afterwards, the ensemble survives the failure of 1 of its servers instead of 2", newPassword}},
		{"one of four becomes an observer", 4, 4, false, true, nil},
		{"one of three becomes an observer", 3, 3, false, true, []string{onlyTwo, "afterwards, both zk1 and zk2 must run: the ensemble does not survive the failure of a server"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := runFakes(t, tc.from)
			inv := f.inventory(t, tc.to)
			if tc.otherSetting {
				inv.Config = inv.Config.With(inventory.Config{{Key: "snapCount", Value: "20000"}})
			}
			if tc.observes {
				inv.Hosts[tc.to-1].Role = inventory.Observer
			}
			if got := mustPlan(t, f.session(t, inv, nil)).Notes; !slices.Equal(got, tc.want) {
				t.Errorf("%q, want %q", got, tc.want)
			}
		})
	}
}
