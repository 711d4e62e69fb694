package risk

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

func TestOutage(t *testing.T) {
	for _, tc := range []struct{ name, cutOff, stopped, started, want string }{
		{"nothing stops", "a b", "", "", ""},
		{"one voter and the observer", "", "a o", "", ""},
		{"two voters", "", "b c", "", "after this plan (voters that stay: 1 of 3; a quorum needs 2)"},
		{"one voter while another is cut off", "a", "b", "", "after this plan (voters that stay: 1 of 3;"},
		{"the voter that is cut off", "a", "a", "", ""},
		{"all start again", "", "a b c o", "a b c o", "during this plan (voters that stay: 0 of 3;"},
		{"too few start again", "", "a b c o", "a o", "after this plan"},
	} {
		var facts []safety.Server
		for i, name := range []string{"a", "b", "c", "o"} {
			facts = append(facts, safety.Server{Name: name, ID: i + 1, Runs: true, Serves: !strings.Contains(tc.cutOff, name), Members: []int{1, 2, 3}})
		}
		facts[3].Role = inventory.Observer
		if got := Outage(facts, Stops{Stopped: strings.Fields(tc.stopped), Started: strings.Fields(tc.started)}); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
