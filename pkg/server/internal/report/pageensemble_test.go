package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// reporterOf returns the reporter of a server whose members and addresses are those of its configuration.
func reporterOf(c *config.Config) *Reporter {
	return New(Parts{
		Config: c, Members: c.Membership,
		ClientAddress: func() (string, int) { return c.ClientPortAddress, c.ClientPort },
		SecureAddress: func() (string, int) { return c.SecureClientPortAddress, c.SecureClientPort },
	})
}

func TestPageEvents(t *testing.T) {
	at := func(s int) time.Time { return time.Date(2026, 1, 31, 3, 0, s, 0, time.UTC) }
	x := &surveyed{members: []member{{id: 1, address: "a:2181", here: true}, {id: 2, address: "b:2181"}, {id: 3, address: "c:2181"}}, statuses: make([]fourletter.Status, 3)}
	own := []events.Event{
		{Time: at(0), Kind: events.Start, Text: "started"},
		{Time: at(10), Kind: events.NoLeader, Former: 3, Epoch: 4, Text: "lost the leader, server 3", Cause: "the connection ended"},
		{Time: at(12), Kind: events.Leader, Leader: 2, Former: 3, Epoch: 5, Millis: 2000, Text: "follows server 2", Cause: "the connection ended"},
	}
	x.statuses[1].Events = []events.Event{{Time: at(11), Kind: events.Leader, Leader: 2, Former: 3, Epoch: 5, Millis: 1500, Text: "leads the ensemble", Cause: "server 3 stopped"}}
	x.statuses[2].Events = []events.Event{{Time: at(13), Kind: events.Start, Text: "started"}, {Time: at(14), Kind: events.Leader, Leader: 2, Epoch: 5, Text: "follows server 2", Cause: "started"}}
	var got []string
	for _, e := range x.events(own) {
		got = append(got, fmt.Sprintf("%s %s %s %s: %s", e.Time.Format("05"), e.Kind, strings.Join(e.Servers, ","), e.Text, e.Cause))
	}
	want := []string{
		"13 start c:2181 started: ",
		"11 leader a:2181,b:2181,c:2181 b:2181 leads the ensemble, after 1.5s without a leader: c:2181 stopped",
		"10 no-leader a:2181 lost the leader, c:2181: the connection ended",
		"00 start a:2181 started: ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestMembersToAsk checks where the page asks the servers, whether the member list has their ports for clients or not.
func TestMembersToAsk(t *testing.T) {
	for _, test := range []struct{ cfg, want string }{
		{"clientPort=2181\nclientPortAddress=127.0.0.1\n", "127.0.0.1:2181 here"},
		{"server.1=a:1:2;10.0.0.1:2181\nserver.2=b:1:2;2182\nserver.3=c:1:2:observer;2183\n", "10.0.0.1:2181 here, b:2182, c:2183"},
		{"clientPort=2184\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=[::1]:1:2\n", "a:2184 here, b:2184, [::1]:2184"},
		{"clientPort=2184\nclientPortAddress=10.0.0.1\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n", "10.0.0.1:2184 here, b:2184, c:2184"},
		{"secureClientPort=2281\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n", "a:2281 TLS here, b:2281 TLS, c:2281 TLS"},
		{"clientPort=2184\nserver.1=a:1:2\nserver.2=a:3:4\nserver.3=c:1:2\n", "a:2184 here, a (server 2), c:2184"},
		{"clientPort=2184\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\n", "b:2184, c:2184, d:2184, :2184 here"}, // not a member yet
	} {
		cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("dataDir=/nowhere\n"+test.cfg))
		if cfg == nil {
			t.Fatal(err)
		}
		cfg.MyID = 1
		var got []string
		for _, m := range reporterOf(cfg).toAsk() {
			text := m.address
			if m.tls {
				text += " TLS"
			}
			if m.here {
				text += " here"
			}
			got = append(got, text)
		}
		if list := strings.Join(got, ", "); list != test.want {
			t.Errorf("%s: %s, want %s", test.cfg, list, test.want)
		}
	}
}

// TestMembersWithoutPortAreNoFault checks the verdict of a page that knows only the client port of its own server.
func TestMembersWithoutPortAreNoFault(t *testing.T) {
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("dataDir=/nowhere\nclientPort=2181\nserver.1=a:1:2\nserver.2=a:3:4\nserver.3=a:5:6\n"))
	if cfg == nil {
		t.Fatal(err)
	}
	cfg.MyID = 1
	s := reporterOf(cfg)
	for state, want := range map[fourletter.State]string{fourletter.Serving: "serving", fourletter.NotServing: "down"} {
		own, unasked := fourletter.Unasked("a:2181", nil), fourletter.Status{State: fourletter.Mute, Err: errNoPort}
		own.State, own.Role = state, fourletter.ModeFollower
		x := &surveyed{members: s.toAsk(), statuses: []fourletter.Status{own, unasked, unasked}}
		x.judge(s, nil)
		if e := x.ensemble; e.Verdict != want || len(e.Servers) != 3 || e.Servers[2].State != "unknown" || want == "serving" && len(e.Findings) > 0 {
			t.Errorf("%v: %+v", state, e)
		}
	}
}

func TestPageCountsWeights(t *testing.T) {
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader("dataDir=/nowhere\nserver.1=a:1:2;7\nserver.2=a:3:4;8\nserver.3=a:5:6;9\ngroup.1=1:2:3\nweight.1=5\n"))
	if cfg == nil {
		t.Fatal(err)
	}
	cfg.MyID = 1
	s := reporterOf(cfg)
	own, stopped := fourletter.Unasked("a:7", nil), fourletter.Status{State: fourletter.NotServing}
	own.State, own.Role = fourletter.Serving, fourletter.ModeLeader
	x := &surveyed{members: s.toAsk(), statuses: []fourletter.Status{own, stopped, stopped}}
	if x.judge(s, nil); x.ensemble.Verdict != "degraded" {
		t.Errorf("a leader with most of the weight: %+v", x.ensemble)
	}
}
