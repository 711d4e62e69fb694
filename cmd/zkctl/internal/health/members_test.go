package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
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

func TestStatusComparesMigratedServersWithTheInventory(t *testing.T) {
	for list, want := range map[string]fourletter.Verdict{
		"server.1=zk1:2888:3888\nserver.2=zk2:2888:3888\nserver.3=zk3:2888:3888\n": fourletter.Healthy,
		"server.1=x:2888:3888\nserver.2=y:2888:3888\nserver.3=zk3:2888:3888\n":     fourletter.Degraded,
	} {
		follower := serving(fourletter.ModeFollower, 1<<32)
		s := testSurvey("orders", 3, leading(1<<32, 2), follower, follower)
		for _, target := range s.Targets {
			target.Server.Address, target.Server.Ports = target.Name, inventory.Ports{Quorum: 2888, Election: 3888}
		}
		s.Targets[0].Server.Engine = inventory.EngineApache
		wantVerdict(t, s.listing(2, list), want)
	}
}

func TestStatusSaysWhatItKnowsOfTheVotes(t *testing.T) {
	for answer, want := range map[string]string{
		fourletter.NotWhitelistedAnswer(fourletter.Conf): "conf is not in 4lw.commands.whitelist of zk1: it was not checked",
		"clientPort=2181\nserverId=1\n":                  "zk1 does not tell its member list: it was not checked",
		"serverId=1\nmembership: \nserver.1=a:2888:3888:participant\nserver.2=b:2888:3888:observer\nversion=0": "zk2 has no vote",
	} {
		address := testutil.ServeWords(t, func(string) string { return answer })
		s := testSurvey("orders", 2, leading(1<<32, 1), serving(fourletter.ModeFollower, 1<<32))
		s.Lists, s.Targets[0].Address, s.Targets[1].Address = make([]string, 2), address, address
		s.askMembers(t.Context(), time.Minute)
		s.IDs[1] = 2 // one listener plays both servers
		wantVerdict(t, s, fourletter.Healthy, want)
	}
}
