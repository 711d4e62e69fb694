package interop

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// A place is the ports and the role of a server.
type place struct {
	sid, quorum, election, client int
	role                          string
}

// home returns the initial place of a server.
func home(sid int) place { return place{sid, 2888, 3888, 2181, "participant"} }

// line returns the server's line in a member list.
func (p place) line(e *ensemble.Ensemble) string {
	h := hostOf(e.Addr(p.sid))
	return fmt.Sprintf("server.%d=%s:%d:%d:%s;%s:%d", p.sid, h, p.quorum, p.election, p.role, h, p.client)
}

// address returns the server's address for clients.
func (p place) address(e *ensemble.Ensemble) string {
	return fmt.Sprintf("%s:%d", hostOf(e.Addr(p.sid)), p.client)
}

// A mover changes the places of an ensemble's servers one by one.
type mover struct {
	*reconfigurer
	at map[int]place
}

// newMover changes places through one server. The servers 1 to n are at their initial places.
func newMover(t *testing.T, e *ensemble.Ensemble, through, n int) *mover {
	t.Helper()
	m := &mover{newReconfigurer(t, e, through), map[int]place{}}
	for sid := 1; sid <= n; sid++ {
		m.at[sid] = home(sid)
	}
	return m
}

// lines returns the lines of all servers at their current places, and some more.
func (m *mover) lines(more ...string) []string {
	all := slices.Clone(more)
	for _, p := range m.at {
		all = append(all, p.line(m.e))
	}
	return all
}

// lists waits until every server lists these lines.
func (m *mover) lists(more ...string) {
	m.t.Helper()
	for _, p := range m.at {
		m.members(p.address(m.e), m.lines(more...)...)
	}
}

// move changes one server's place and waits until all servers know it.
func (m *mover) move(p place) {
	m.t.Helper()
	m.at[p.sid] = p
	m.change([]string{p.line(m.e)}, nil)
	m.lists()
}

// mixtures are ensembles of three servers in which either kind leads.
var mixtures = []struct {
	name    string
	of      []kind
	leaders []int
}{
	{"ours", []kind{ours}, []int{1, 2, 3}},
	{"ours lead", []kind{apache, ours}, []int{2, 3}},
	{"theirs lead", []kind{apache, ours, apache, ours}, []int{1, 3}},
}

// eachMixture runs a test with each of the mixtures.
func eachMixture(t *testing.T, test func(t *testing.T, e *ensemble.Ensemble, leader int)) {
	for _, x := range mixtures {
		t.Run(x.name, func(t *testing.T) {
			sample.Case(t, t.Name() != "TestReconfigMoves/theirs_lead" && t.Name() != "TestReconfigRoles/ours_lead")
			e := reconfigurable(t, x.of...)
			test(t, e, lead(t, e, x.leaders...))
		})
	}
}

// TestReconfigMoves changes the ports of a follower and of the leader while a
// client stays connected to each of them. Then all servers are killed, and they
// have to find each other with the addresses in their files.
func TestReconfigMoves(t *testing.T) {
	eachMixture(t, func(t *testing.T, e *ensemble.Ensemble, leader int) {
		follower := leader%3 + 1
		m := newMover(t, e, 6-leader-follower, 3)
		guest := dial(t, e.Addr(follower))
		guest.create("/guest", "", zk.FlagEphemeral)
		session := guest.SessionID()

		p := home(follower)
		p.client = 2182
		m.move(p)
		if got := guest.SessionID(); got != session || !guest.exists("/guest") {
			t.Errorf("the session was %x and is %x", session, got)
		}
		p.election = 3889
		m.move(p)
		p.quorum = 2889
		m.move(p)

		p = home(leader)
		p.client = 2182
		m.move(p)
		p.election = 3889
		m.move(p)
		p.quorum = 2889 // the leader hands over to another server
		m.move(p)

		e.KillAll()
		for sid := 1; sid <= 3; sid++ {
			e.Restart(sid)
		}
		m.write()
		m.lists()
		m.move(home(follower))
		m.move(home(leader))
		m.whole(1, 2, 3)
	})
}

// TestReconfigRoles makes the leader an observer while clients of each server
// watch the configuration.
func TestReconfigRoles(t *testing.T) {
	eachMixture(t, func(t *testing.T, e *ensemble.Ensemble, leader int) {
		watching := make(map[int]*goClient)
		events := make(map[int]<-chan zk.Event)
		for sid := 1; sid <= 3; sid++ {
			c := dial(t, e.Addr(sid))
			_, _, ch, err := c.GetW("/zookeeper/config")
			wantErr(t, "watch", err, nil)
			watching[sid], events[sid] = c, ch
		}
		m := newMover(t, e, leader%3+1, 3)
		p := home(leader)
		p.role = "observer"
		m.move(p)
		m.role(leader, observes)
		for sid, c := range watching {
			c.expect(events[sid], zk.EventNodeDataChanged, "/zookeeper/config")
		}
		m.move(home(leader))
		m.role(leader, follows)
		m.whole(1, 2, 3)
	})
}

// TestReconfigGroups starts with groups in zoo.cfg, then adds two servers and
// two groups. The ensemble must serve as long as enough groups have a quorum,
// also after all servers were killed.
func TestReconfigGroups(t *testing.T) {
	for _, x := range mixtures {
		t.Run(x.name, func(t *testing.T) {
			sample.Case(t, x.name != "theirs lead")
			o := reconfigOptions(t, x.of...)
			o.Config["group.1"], o.Config["weight.3"] = "1:2:3", "2"
			e := ensemble.Start(t, o)
			lead(t, e, x.leaders...)
			groups(t, e)
		})
	}
}

func groups(t *testing.T, e *ensemble.Ensemble) {
	m := newMover(t, e, 1, 3)
	m.lists("group.1=1:2:3", "weight.1=1", "weight.2=1", "weight.3=2")
	for _, sid := range []int{4, 5} {
		e.Restart(sid)
		m.role(sid, follows)
		m.at[sid] = home(sid)
	}
	m.replace(m.lines("group.1=2:1", "group.2=3:4", "group.3=5", "weight.4=3"))
	text := []string{"group.1=1:2", "group.2=3:4", "group.3=5", "weight.1=1", "weight.2=1", "weight.3=1", "weight.4=3", "weight.5=1"}
	m.lists(text...)
	if _, err := m.IncrementalReconfig(nil, []string{"5"}, -1); !errors.Is(err, zk.ErrBadArguments) {
		t.Errorf("one by one: %v", err)
	}

	e.Kill(5)
	e.Kill(3) // servers 1, 2 and 4 have a quorum in two of the three groups
	e.WaitLeader()
	m.write()
	e.KillAll()
	for sid := 1; sid <= 5; sid++ {
		e.Restart(sid)
	}
	m.write()
	m.lists(text...)
	delete(m.at, 4)
	delete(m.at, 5)
	m.replace(m.lines())
	m.lists()
	m.whole(1, 2, 3)
	m.move(home(3)) // incremental changes work again
}

// TestReconfigOneToThree grows an ensemble from one server to three and shrinks
// it again. The joining servers list only the first server and themselves.
func TestReconfigOneToThree(t *testing.T) {
	for _, x := range []struct {
		name string
		of   []kind
	}{{"ours", []kind{ours}}, {"ours first", []kind{ours, apache, ours}}, {"theirs first", []kind{apache, ours}}} {
		t.Run(x.name, func(t *testing.T) {
			sample.Case(t, x.name != "theirs first")
			o := reconfigOptions(t, x.of...)
			o.Servers, o.Config["standaloneEnabled"] = 1, "false"
			e := ensemble.Start(t, o)
			m := newMover(t, e, 1, 1)
			m.write()
			for _, sid := range []int{2, 3} {
				e.Restart(sid)
				m.role(sid, follows)
				m.move(home(sid))
			}
			e.Kill(1)
			e.WaitLeader(1)
			e.Restart(1)
			m.write()
			for _, sid := range []int{2, 3} {
				m.whole(sid)
				delete(m.at, sid)
				m.change(nil, []string{fmt.Sprint(sid)})
				m.lists()
			}
			e.Kill(2)
			e.Kill(3)
			m.write()
			m.whole(1)
		})
	}
}

// TestReconfigAccess: a client without write permission on the configuration's
// znode cannot change members.
func TestReconfigAccess(t *testing.T) {
	const super = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=" // super:test
	o := reconfigOptions(t, ours)
	o.Servers = 2
	delete(o.Config, "skipACL")
	o.Config["DigestAuthenticationProvider.superDigest"] = super
	e := ensemble.Start(t, o)
	client := func() *goClient { return dial(t, e.Addr(1)) }
	anybody := client()
	change := []string{home(2).line(e)}
	if _, err := anybody.IncrementalReconfig(change, nil, -1); err != zk.ErrNoAuth {
		t.Errorf("anybody: %v", err)
	}
	root := client()
	wantErr(t, "auth", root.AddAuth("digest", []byte("super:test")), nil)
	_, err := root.IncrementalReconfig(change, nil, -1)
	wantErr(t, "the super user", err, nil)
	_, err = root.SetACL("/zookeeper/config", zk.DigestACL(zk.PermRead|zk.PermWrite, "joe", "x"), -1)
	wantErr(t, "set the ACL", err, nil)
	joe := client()
	wantErr(t, "auth", joe.AddAuth("digest", []byte("joe:x")), nil)
	_, err = joe.IncrementalReconfig(change, nil, -1)
	wantErr(t, "joe", err, nil)
	if _, _, err := anybody.Get("/zookeeper/config"); err != zk.ErrNoAuth {
		t.Errorf("anybody reads: %v", err)
	}
}

// TestReconfigFilesAsApache: after a change, the files beside zoo.cfg are the
// same as with Apache's server, including those that existed before.
func TestReconfigFilesAsApache(t *testing.T) {
	left := func(of kind) (all []string) {
		o := reconfigOptions(t, of)
		o.Servers, o.Joiners, o.Idle = 2, 0, true
		e := ensemble.Start(t, o)
		for sid := 1; sid <= 2; sid++ { // left by a server that was interrupted
			for name, text := range map[string]string{"next": home(1).line(e) + "\nversion=77", "5": "old"} {
				wantErr(t, "write", os.WriteFile(filepath.Join(e.Dir(sid), "zoo.cfg.dynamic."+name), []byte(text), 0o644), nil)
			}
			e.Restart(sid)
		}
		e.WaitAll()
		m := newMover(t, e, 1, 2)
		m.move(home(2))
		_, now := m.get("/zookeeper/config")
		for sid := 1; sid <= 2; sid++ {
			for _, file := range testutil.Glob(t, filepath.Join(e.Dir(sid), "zoo.cfg*"), 1) { // the version differs between ensembles
				all = append(all, strings.TrimSuffix(filepath.Base(file), fmt.Sprintf(".%x", now.Mzxid)))
			}
		}
		return all
	}
	want, got := left(apache), left(ours)
	if !slices.Equal(got, want) {
		t.Errorf("there are %q, where Apache's have %q", got, want)
	}
}
