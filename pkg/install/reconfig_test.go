package install

import (
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/sample"
)

// superUser returns the setting for a super user with the given password.
func superUser(password string) string {
	sum := sha1.Sum([]byte("super:" + password))
	return "super:" + base64.StdEncoding.EncodeToString(sum[:])
}

// without returns the inventory without one of its hosts. The other hosts keep their ids.
func without(inv *inventory.Inventory, name string) *inventory.Inventory {
	fewer := *inv
	fewer.Hosts = slices.DeleteFunc(slices.Clone(inv.Hosts), func(h inventory.Host) bool { return h.Name == name })
	return &fewer
}

// This changes the membership of an ensemble with reconfigEnabled to that of the inventory. Servers are added and
// removed, including the leader. A new installation afterwards has nothing to do.
func TestReconfig(t *testing.T) {
	sample.Omit(t)
	dir, ports := t.TempDir(), freePorts(t, 15)
	settings := fmt.Sprintf("  reconfigEnabled: true\n  DigestAuthenticationProvider.superDigest: %q\n", superUser("pw"))
	three, five := localInventory(t, dir, 3, ports, settings), localInventory(t, dir, 5, ports, settings)
	five.Hosts[4].Role = inventory.Observer
	who := Credentials{Scheme: "digest", Secret: []byte("super:pw")}
	uninstallAtEnd(t, five)

	install(t, three, revert)
	mustBeDone(t, three, 0)

	t.Run("servers come", func(t *testing.T) {
		r, err := session(t, five, revert).PlanReconfig(t.Context(), who)
		if err == nil || !strings.Contains(err.Error(), "add zk4: it does not serve") || len(r.Joining) != 2 {
			t.Fatalf("before they run: %+v, %v", r, err)
		}
		install(t, five, revert)
		mustBeDone(t, five, 2)
		for name, want := range map[string]string{"zk4": "4", "zk5": "5"} { // the two new servers must not be able to elect each other
			text := testutil.ReadFile(t, serverOf(t, five, name).ConfigFile()+".bak")
			if n := strings.Count(string(text), "\nserver."); n != 4 || !strings.Contains(string(text), "\nserver."+want+"=") {
				t.Errorf("%s was started with\n%s", name, text)
			}
		}
		restart(t, five, "zk4") // it has no vote yet and is in no member list
		mustBeDone(t, five, 2)
		err = reconfigure(t, five, Credentials{})
		if !errors.Is(err, proto.ErrNoAuth) || !strings.Contains(problem.Remedy(err), "--auth-file") {
			t.Fatalf("without credentials: %v", err)
		}
		must(t, reconfigure(t, five, who))
		mustBeDone(t, five, 0)
		if st := roleOf(t, five, "zk5"); st != fourletter.ModeObserver {
			t.Errorf("zk5 is %s", st)
		}
	})

	t.Run("the leader goes", func(t *testing.T) {
		leader := ""
		for _, v := range []string{"zk1", "zk2", "zk3", "zk4"} {
			if roleOf(t, five, v) == fourletter.ModeLeader {
				leader = v
			}
		}
		fewer := without(five, leader)
		mustBeDone(t, fewer, 1)
		must(t, reconfigure(t, fewer, who))
		s := session(t, fewer, nil)
		must(t, errOf(s.Verify(t.Context())))
		mustBeDone(t, fewer, 0)

		// A removed server continues without a vote, even after a restart. If it is installed again while it is down,
		// it is treated as a new server that has not joined yet.
		restart(t, five, leader)
		s = session(t, five, func(o *Options) { o.Only, o.Revert = []string{leader}, true })
		stop := mustPlanAction(t, s, StopServers)
		mustApply(t, s, stop)
		install(t, five, revert)
		mustBeDone(t, five, 1)
		must(t, reconfigure(t, five, who))
		mustBeDone(t, five, 0)
	})

	t.Run("a member list is gone", func(t *testing.T) {
		v := serverOf(t, five, "zk5")
		text := testutil.ReadFile(t, v.ConfigFile())
		name, _ := config.DynamicFile(text)
		must(t, os.Rename(name, name+".away"))
		_, err := session(t, five, revert).Plan(t.Context())
		if err == nil || !strings.Contains(err.Error(), "zk5: "+name) || problem.Remedy(err) == "" {
			t.Errorf("plan: %v", err)
		}
		must(t, os.Rename(name+".away", name))
	})
}

// restart stops a server and starts it again.
func restart(t *testing.T, inv *inventory.Inventory, name string) {
	t.Helper()
	for _, action := range []Action{StopServers, StartServers} {
		s := session(t, inv, func(o *Options) { o.Only, o.Revert = []string{name}, true })
		plan := mustPlanAction(t, s, action)
		if plan.Empty() {
			t.Fatalf("there is nothing to do for action %d on %s", action, name)
		}
		mustApply(t, s, plan)
	}
	s := session(t, inv, revert)
	must(t, s.prober.WaitServing(t.Context(), serverOf(t, inv, name), time.Minute))
}

// TestReinstallWithNewAddresses changes the members of an ensemble, uninstalls it and installs it again with other
// addresses and the same data. The servers must continue to use the new addresses.
func TestReinstallWithNewAddresses(t *testing.T) {
	testutil.Repeating(t)
	sample.Omit(t)
	dir, settings := t.TempDir(), "  reconfigEnabled: true\n  skipACL: \"yes\"\n"
	ports := freePorts(t, 18)
	three, two := localInventory(t, dir, 3, ports, settings), localInventory(t, dir, 2, ports, settings)
	moved := localInventory(t, dir, 3, ports[9:], settings)
	uninstallAtEnd(t, moved)
	uninstallAtEnd(t, three)
	install(t, three, revert)
	mustBeDone(t, three, 0)
	for _, inv := range []*inventory.Inventory{two, three} { // this adds two changes to the log
		must(t, reconfigure(t, inv, Credentials{}))
	}
	s := session(t, three, revert)
	plan, err := s.PlanUninstall(t.Context(), false)
	must(t, err)
	mustApply(t, s, plan)

	install(t, moved, revert)
	mustBeDone(t, moved, 0)
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		restart(t, moved, name)
	}
	mustBeDone(t, moved, 0)
}

func serverOf(t *testing.T, inv *inventory.Inventory, name string) inventory.Server {
	t.Helper()
	servers := mustResolve(t, inv)
	return servers[slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Name == name })]
}

func roleOf(t *testing.T, inv *inventory.Inventory, name string) string {
	t.Helper()
	s := session(t, inv, revert)
	var st fourletter.Status
	wait.Until(t, name+" serves", func() bool {
		st = s.prober.Status(t.Context(), serverOf(t, inv, name))
		return st.State == fourletter.Serving
	})
	return st.Role
}

func reconfigure(t *testing.T, inv *inventory.Inventory, creds Credentials) error {
	t.Helper()
	s := session(t, inv, revert)
	r, err := s.PlanReconfig(t.Context(), creds)
	must(t, err)
	return s.ApplyReconfig(t.Context(), r, creds)
}

// mustBeDone checks that there is nothing to install after the servers have written their member lists, and that the
// member list and the inventory have the given number of differences.
func mustBeDone(t *testing.T, inv *inventory.Inventory, differ int) {
	t.Helper()
	s := session(t, inv, revert)
	wait.NoError(t, "the servers have written their lists", func() error {
		plan := mustPlan(t, s)
		if diff := MembershipDiff(s.state.Members.List, s.hosts.Servers); !plan.Empty() || s.state.Members.From == "" || len(diff) != differ {
			return fmt.Errorf("%q; the list differs in %q", lines(plan), diff)
		}
		return nil
	})
	findings := mustPreflight(t, s)
	warned := slices.ContainsFunc(findings, func(f Finding) bool { return f.Check == "membership" && f.Outcome == Warn })
	if warned != (differ > 0) {
		t.Errorf("it warns of the membership: %v, %d differ", warned, differ)
	}
}

// TestReconfigAnswerLost covers a change whose response was lost. The member list shows whether it was made, and only
// if it was not, the change is requested again.
func TestReconfigAnswerLost(t *testing.T) {
	asked := Reconfig{version: 5, Joining: []string{"server.4"}}
	done, undone, other := Reconfig{version: 6}, asked, Reconfig{version: 6, Leaving: []string{"9"}}
	away := errors.New("no server serves")
	for _, x := range []struct {
		name    string
		answers []error // response to each request
		looks   []any   // results of reading the member list
		want    error
	}{
		{"done at once", []error{nil}, nil, nil},
		{"refused", []error{proto.ErrNoAuth}, nil, proto.ErrNoAuth},
		{"the answer is lost", []error{io.EOF}, []any{away, away, done}, nil},
		{"the request is lost", []error{io.EOF, nil}, []any{undone}, nil},
		{"it was under way", []error{io.EOF, proto.ErrReconfigInProgress, proto.ErrBadVersion}, []any{undone, undone, done}, nil},
		{"somebody else was faster", []error{io.EOF}, []any{other}, io.EOF},
	} {
		err := asked.apply(t.Context(), func() error {
			answer := x.answers[0]
			x.answers = x.answers[1:]
			return answer
		}, func() (Reconfig, error) {
			now := x.looks[0]
			x.looks = x.looks[1:]
			if err, ok := now.(error); ok {
				return Reconfig{}, err
			}
			return now.(Reconfig), nil
		})
		if !errors.Is(err, x.want) || len(x.answers)+len(x.looks) > 0 {
			t.Errorf("%s: %v, %d requests and %d looks were left", x.name, err, len(x.answers), len(x.looks))
		}
	}
}

// Servers that have just started may not follow the leader yet.
func TestReconfigWaitsForFollowers(t *testing.T) {
	few := fmt.Errorf("refused: %w", proto.ErrNewConfigNoQuorum)
	for name, x := range map[string]struct {
		answers  []error
		patience time.Duration
		want     error
		waits    int
	}{
		"they follow":         {[]error{nil}, time.Hour, nil, 0},
		"they follow soon":    {[]error{few, few, nil}, time.Hour, nil, 1},
		"they do not follow":  {[]error{few}, time.Nanosecond, proto.ErrNewConfigNoQuorum, 1},
		"another reason":      {[]error{proto.ErrNoAuth}, time.Hour, proto.ErrNoAuth, 0},
		"another reason then": {[]error{few, proto.ErrBadVersion}, time.Hour, proto.ErrBadVersion, 1},
	} {
		waits := 0
		err := untilFollowed(t.Context(), x.patience, func() error {
			answer := x.answers[0]
			x.answers = x.answers[1:]
			return answer
		}, func() { waits++ })
		if !errors.Is(err, x.want) || len(x.answers) > 0 || waits != x.waits {
			t.Errorf("%s: %v, %d answers are left, it said %d times that it waits", name, err, len(x.answers), waits)
		}
	}
}

func TestMembershipDiff(t *testing.T) {
	inv := localInventory(t, "/x", 3, []int{1, 2, 3, 4, 5, 6, 7, 8, 9}, "")
	servers := mustResolve(t, inv)
	for _, tc := range []struct{ name, list, differ, joining, leaving string }{
		{"equal", "server.1=127.0.0.1:2:3\nserver.2=127.0.0.1:5:6:participant;4\nserver.3=127.0.0.1:8:9", "", "", ""},
		{"one is missing", "server.1=127.0.0.1:2:3\nserver.3=127.0.0.1:8:9", "server 2 (zk2) is not in it", "server.2=127.0.0.1:5:6:participant;127.0.0.1:4", ""},
		{"one is too much", "server.1=127.0.0.1:2:3\nserver.2=127.0.0.1:5:6\nserver.3=127.0.0.1:8:9\nserver.9=h:1:2",
			"server 9 (h:1:2:participant) is in it, but not in the inventory", "", "9"},
		{"a port for TLS that the inventory lacks", "server.1=127.0.0.1:2:3;1;11\nserver.2=127.0.0.1:5:6;;14\nserver.3=127.0.0.1:8:9",
			"server 1 (zk1) has secure client port 11, not 0|server 2 (zk2) has secure client port 14, not 0",
			"server.1=127.0.0.1:2:3:participant;0.0.0.0:1 server.2=127.0.0.1:5:6:participant;0.0.0.0:4", ""},
		{"role and port", "server.1=127.0.0.1:2:3:observer;1\nserver.2=127.0.0.1:5:7\nserver.3=127.0.0.1:8:9;10.0.0.1:8",
			"server 1 (zk1) is 127.0.0.1:2:3:observer, not 127.0.0.1:2:3:participant|server 2 (zk2) is 127.0.0.1:5:7:participant, not 127.0.0.1:5:6:participant|server 3 (zk3) has client port 8, not 7",
			"server.1=127.0.0.1:2:3:participant;0.0.0.0:1 server.2=127.0.0.1:5:6:participant server.3=127.0.0.1:8:9:participant;10.0.0.1:7", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			list, err := config.ParseMembership(tc.list)
			must(t, err)
			r := reconfigOf(list, servers)
			if got := strings.Join(r.Changes, "|"); got != tc.differ {
				t.Errorf("differs:\n%s\nwant\n%s", got, tc.differ)
			}
			if got := strings.Join(r.Joining, " "); got != tc.joining {
				t.Errorf("joining %s, want %s", got, tc.joining)
			}
			if got := strings.Join(r.Leaving, " "); got != tc.leaving || r.Empty() != (tc.differ == "") {
				t.Errorf("leaving %s, want %s", got, tc.leaving)
			}
			if len(r.members) != len(servers) {
				t.Errorf("the new list is %q", r.members)
			}
		})
	}
}

// A change of the members says what the ensemble survives less afterwards.
func TestReconfigNotes(t *testing.T) {
	inv := localInventory(t, "/x", 3, []int{1, 2, 3, 4, 5, 6, 7, 8, 9}, "")
	servers := mustResolve(t, inv)
	var list config.Membership
	for _, v := range servers {
		list.Servers = append(list.Servers, Member(v))
	}
	if notes := reconfigOf(list, servers).Notes; notes != nil {
		t.Errorf("without a change: %q", notes)
	}
	if notes := reconfigOf(list, servers[:2]).Notes; len(notes) != 1 || !strings.HasPrefix(notes[0], "afterwards, both zk1 and zk2 must run") {
		t.Errorf("one of three leaves: %q", notes)
	}
}
