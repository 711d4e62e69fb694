package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/events"
)

func TestStatusComparesWithTheLeadersList(t *testing.T) {
	list := func(hosts ...string) (text string) {
		for i, h := range hosts {
			text += fmt.Sprintf("server.%d=%s:2888:3888:participant\n", i+1, h)
		}
		return text
	}
	three, five := list("a", "b", "0.0.0.0"), list("a", "b", "c", "d", "e")
	for name, c := range map[string]struct {
		leader, third string
		synced        int64
		want          string
	}{
		"the same":                    {three, three, 2, ""},
		"during a change":             {three, list("a", "b", "d"), 2, ""},
		"another ensemble":            {three, list("x", "y", "0.0.0.0"), 2, "belongs to another ensemble"},
		"unlisted voters that follow": {five, five, 4, ""},
		"unlisted voters are down":    {five, five, 2, "only 3 of the ensemble's 5 voters serve"},
	} {
		follower := serving(fourletter.ModeFollower, 1<<32)
		s := testSurvey("orders", 3, leading(1<<32, c.synced), follower, follower)
		s.Lists = []string{c.leader, c.leader, c.third}
		s.Judge(s.Statuses())
		if got := strings.Join(s.Reasons, "; "); (s.Verdict == fourletter.Healthy) != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %s: %s", name, s.Verdict, got)
		}
	}
}

// After zkctl recover, the last election event of a standalone server is the loss of its leader.
func TestStandaloneServerMissesNoLeader(t *testing.T) {
	for state, want := range map[fourletter.State]bool{fourletter.Serving: false, fourletter.NotServing: true} {
		status := serving(fourletter.ModeStandalone, 1<<32)
		status.State, status.Events = state, []events.Event{{Time: time.Now(), Kind: events.NoLeader}}
		var out strings.Builder
		if testSurvey("orders", 1, status).writeLast(&out); strings.Contains(out.String(), "no leader since") != want {
			t.Errorf("%v: %q", state, out.String())
		}
	}
}
