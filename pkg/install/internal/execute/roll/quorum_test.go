package roll

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// After a restore on one of three servers, or zkctl server force-new-ensemble, no leader is possible before the empty
// servers run: there is nothing to wait for.
func TestMayElectWithoutEmptyServers(t *testing.T) {
	r := &Roll{Servers: []inventory.Server{
		{Name: "zk1", ID: 1, Role: inventory.Participant}, {Name: "zk2", ID: 2, Role: inventory.Participant},
		{Name: "zk3", ID: 3, Role: inventory.Participant}, {Name: "far", ID: 4, Role: inventory.Observer},
	}}
	for _, c := range []struct {
		empty []string
		want  bool
	}{
		{nil, true},
		{[]string{"zk3"}, true},
		{[]string{"zk3", "far"}, true},
		{[]string{"zk2", "zk3"}, false},
	} {
		var empty []*Turn
		for _, v := range r.Servers {
			if slices.Contains(c.empty, v.Name) {
				empty = append(empty, &Turn{Servers: []inventory.Server{v}, Empty: true})
			}
		}
		if got := r.mayElect(empty); got != c.want {
			t.Errorf("without %v: %v", c.empty, got)
		}
	}
}

// A restart waits for a quorum of the list that the leader uses, too.
func TestQuorumOfBothLists(t *testing.T) {
	servers, statuses := []inventory.Server{}, []fourletter.Status{}
	for i, name := range []string{"zk1", "zk2", "zk3", "zk4"} {
		servers = append(servers, inventory.Server{Name: name, ID: i + 1, Role: inventory.Participant})
		statuses = append(statuses, fourletter.Status{State: fourletter.Serving, Role: fourletter.ModeFollower})
	}
	servers[3].Role = inventory.Observer
	for _, tc := range []struct {
		name            string
		leader          string
		down            []string
		pending         []string // zk4 becomes an observer when it restarts
		restart         string
		serving, quorum int
	}{
		{"all serve", "zk3", nil, []string{"zk1", "zk2", "zk3", "zk4"}, "zk1", 3, 3},
		{"the future observer is down", "zk3", []string{"zk4"}, []string{"zk1", "zk2", "zk3", "zk4"}, "zk1", 2, 3},
		{"the leader is down", "", []string{"zk3"}, []string{"zk1", "zk2", "zk4"}, "zk1", 2, 3},
		{"the leader has the new list", "zk3", []string{"zk4"}, []string{"zk1", "zk2", "zk4"}, "zk1", 2, 2},
		{"the future observer leads", "zk4", []string{"zk1"}, []string{"zk4"}, "zk4", 2, 3},
		{"the future observer follows", "zk3", []string{"zk1"}, []string{"zk4"}, "zk4", 2, 2},
		{"no voter leaves", "zk3", nil, []string{"zk1", "zk2", "zk3"}, "zk1", 2, 2},
	} {
		r := &Roll{Servers: servers, Base: servers[:3]}
		for _, name := range tc.pending {
			st := &Turn{Servers: []inventory.Server{{Name: name}}}
			if name == "zk4" {
				st.Demoted = []int{1, 2, 3, 4}
			}
			r.pending = append(r.pending, st)
		}
		now := slices.Clone(statuses)
		for i, v := range servers {
			if v.Name == tc.leader {
				now[i].Role = fourletter.ModeLeader
			}
			if slices.Contains(tc.down, v.Name) {
				now[i] = fourletter.Status{State: fourletter.Unreachable}
			}
		}
		got := r.lackWithout(now, serves, tc.restart)
		if want := fmt.Sprintf("%s does not answer, and a quorum needs %d", strings.Join(tc.down, ""), tc.quorum); tc.serving < tc.quorum && got != want || tc.serving >= tc.quorum && got != "" {
			t.Errorf("%s: %q", tc.name, got)
		}
	}
}
