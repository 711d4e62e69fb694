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
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
)

// These are error codes for which go-zk has no names.
const (
	malformed  code = "-5"  // MARSHALLINGERROR
	noQuorum   code = "-13" // NEWCONFIGNOQUORUM
	inProgress code = "-14" // RECONFIGINPROGRESS
)

type code string

func (c code) Error() string { return string(c) }

// isCode reports whether an error of go-zk has the code of want.
func isCode(err, want error) bool {
	c, ok := want.(code)
	return ok && err != nil && strings.HasSuffix(err.Error(), "unknown error: "+string(c))
}

// reconfigurable starts three servers whose membership may change, and prepares
// two more that may join. Their kinds are as for launch.
func reconfigurable(t *testing.T, of ...kind) *ensemble.Ensemble {
	t.Helper()
	return ensemble.Start(t, reconfigOptions(t, of...))
}

func reconfigOptions(t *testing.T, of ...kind) ensemble.Options {
	o := options(3)
	delete(o.Config, "fastFailover") // the default must work while the members change
	o.Direct, o.Joiners, o.Launch = true, 2, launch(t, of...)
	o.Config["reconfigEnabled"], o.Config["skipACL"], o.Config["initLimit"] = "true", "yes", "25"
	return o
}

// A reconfigurer changes the members of an ensemble through a server that
// remains a member.
type reconfigurer struct {
	*goClient
	e *ensemble.Ensemble
	n int // number of writes
}

// write creates one more znode. A server that changes its role or its leader
// may close its connections, and the current request may or may not have been
// executed.
func (r *reconfigurer) write() {
	r.t.Helper()
	r.n++
	testutil.Must(r.t, createWithRetry(r.goClient, fmt.Sprintf("/changes/%04d", r.n)))
}

// change requests that members join and leave.
func (r *reconfigurer) change(joining, leaving []string) {
	r.t.Helper()
	r.insist(fmt.Sprint("the change to ", joining, " without ", leaving), func() (*zk.Stat, error) { return r.IncrementalReconfig(joining, leaving, -1) })
}

// replace requests a complete member list.
func (r *reconfigurer) replace(whole []string) {
	r.t.Helper()
	slices.Sort(whole)
	r.insist(fmt.Sprint("the list ", whole), func() (*zk.Stat, error) { return r.Reconfig(whole, -1) })
}

// insist repeats a request while the servers are not ready for it, and then writes.
func (r *reconfigurer) insist(what string, request func() (*zk.Stat, error)) {
	r.t.Helper()
	ensemble.Eventually(r.t, what, func() bool {
		_, err := request()
		if err != nil && !notReady(err) {
			r.t.Fatalf("reconfig: %v", err)
		}
		return err == nil
	})
	r.write()
}

// notReady reports whether a change may succeed later. A leader that hands over may close its connections.
func notReady(err error) bool {
	return isCode(err, noQuorum) || isCode(err, inProgress) || errors.Is(err, zk.ErrConnectionClosed)
}

// role waits until a server has a role.
func (r *reconfigurer) role(sid int, role string) {
	r.t.Helper()
	ensemble.Eventually(r.t, fmt.Sprintf("server %d to be %s", sid, role), func() bool {
		s := r.e.Status(sid)
		return s.State == fourletter.Serving && s.Role == role
	})
}

// members waits until the configuration of the server at an address has exactly these lines beside its version.
func (r *reconfigurer) members(address string, want ...string) {
	r.t.Helper()
	c := dial(r.t, address)
	defer c.Close()
	slices.Sort(want)
	ensemble.Eventually(r.t, fmt.Sprintf("%s to list %v", address, want), func() bool {
		text, _, err := c.Get("/zookeeper/config")
		return err == nil && slices.Equal(sortedLines(cutVersion(string(text))), want)
	})
}

// whole checks that some servers have all writes.
func (r *reconfigurer) whole(sids ...int) {
	r.t.Helper()
	for _, sid := range sids {
		c := dial(r.t, r.e.Addr(sid))
		c.sync()
		children, _, err := c.Children("/changes")
		if err != nil || len(children) != r.n {
			r.t.Errorf("server %d has %d of %d writes: %v", sid, len(children), r.n, err)
		}
	}
}

func newReconfigurer(t *testing.T, e *ensemble.Ensemble, home int) *reconfigurer {
	t.Helper()
	r := &reconfigurer{goClient: dial(t, e.Addr(home)), e: e}
	if !r.exists("/changes") {
		r.create("/changes", "", 0)
	}
	return r
}

const (
	follows  = fourletter.ModeFollower
	observes = fourletter.ModeObserver
)

// TestReconfig lets servers join and leave in every role, including the leader.
// In the end, the initial servers are gone, and only the files contain the
// current members.
func TestReconfig(t *testing.T) {
	e := reconfigurable(t, ours)
	reconfigureAll(t, e)
}

func reconfigureAll(t *testing.T, e *ensemble.Ensemble) {
	leader := e.WaitLeader()
	home := leader%3 + 1 // a server that is not removed
	other := 6 - leader - home
	r := newReconfigurer(t, e, home)
	voter := func(sid int) string { return e.Member(sid, "participant") }
	observer := func(sid int) string { return e.Member(sid, "observer") }
	r.write()

	e.Restart(4)
	r.role(4, follows) // it has no vote, because no member lists it
	r.change([]string{voter(4)}, nil)
	r.role(4, follows)
	r.members(e.Addr(home), voter(1), voter(2), voter(3), voter(4))

	e.Restart(5)
	r.role(5, follows)
	r.change([]string{observer(5)}, nil)
	r.role(5, observes)
	r.members(e.Addr(5), voter(1), voter(2), voter(3), voter(4), observer(5))
	r.whole(5)

	r.change(nil, []string{fmt.Sprint(leader)})
	e.WaitLeader(leader)
	r.members(e.Addr(4), voter(home), voter(other), voter(4), observer(5))
	e.Kill(leader)
	r.write()

	r.change([]string{voter(5)}, nil)
	r.role(5, follows)
	r.change([]string{observer(other)}, nil)
	r.role(other, observes)
	r.members(e.Addr(home), voter(home), voter(4), voter(5), observer(other))
	e.Kill(other)
	r.write()

	e.KillAll()
	for _, sid := range []int{home, 4, 5, other} {
		e.Restart(sid)
	}
	again := newReconfigurer(t, e, home)
	again.n = r.n
	again.write()
	for _, sid := range []int{home, 4, 5, other} {
		again.members(e.Addr(sid), voter(home), voter(4), voter(5), observer(other))
		again.whole(sid)
	}
	again.role(other, observes)
}

// TestReconfigRefused requests invalid changes, which must not change anything.
func TestReconfigRefused(t *testing.T) {
	e := reconfigurable(t, ours)
	r := newReconfigurer(t, e, 1)
	before, _ := r.get("/zookeeper/config")
	for _, x := range []struct {
		name             string
		joining, leaving []string
		version          int64
		want             error
	}{
		{"nobody listens there", []string{e.Member(4, "participant"), e.Member(5, "participant"), "server.6=127.0.0.1:1:2;3", "server.7=127.0.0.1:4:5;6"}, nil, -1, noQuorum},
		{"another version", nil, []string{"3"}, 7, zk.ErrBadVersion},
		{"no server", []string{"server.4=1"}, nil, -1, zk.ErrBadArguments},
		{"no number", []string{"server.x=1"}, nil, -1, malformed},
		{"too few are left", nil, []string{"2", "3"}, -1, zk.ErrBadArguments},
	} {
		if _, err := r.IncrementalReconfig(x.joining, x.leaving, x.version); !errors.Is(err, x.want) && !isCode(err, x.want) {
			t.Errorf("%s: %v, want %v", x.name, err, x.want)
		}
	}
	if after, _ := r.get("/zookeeper/config"); after != before {
		t.Errorf("the configuration was\n%s\nand is\n%s", before, after)
	}
	r.write()
}

// TestReconfigMixed does the same with Apache servers in different roles.
func TestReconfigMixed(t *testing.T) {
	t.Run("one of three, and a joiner", func(t *testing.T) { reconfigureAll(t, reconfigurable(t, apache, ours, ours, ours, apache)) })
	t.Run("two of three", func(t *testing.T) { reconfigureAll(t, reconfigurable(t, ours, apache, apache, ours, ours)) })
}

// TestReconfigFiles checks the files beside zoo.cfg after changes.
func TestReconfigFiles(t *testing.T) {
	e := reconfigurable(t, ours)
	r := newReconfigurer(t, e, 1)
	r.change(nil, []string{"3"})
	r.members(e.Addr(1), e.Member(1, "participant"), e.Member(2, "participant"))
	for _, sid := range []int{1, 2} {
		ensemble.Eventually(t, fmt.Sprintf("the files of server %d", sid), func() bool {
			cfg := testutil.ReadFile(t, filepath.Join(e.Dir(sid), "zoo.cfg"))
			_, name, found := strings.Cut(string(cfg), "dynamicConfigFile=")
			if !found || strings.Contains(string(cfg), "server.") {
				return false
			}
			name, _, _ = strings.Cut(name, "\n")
			text, err := os.ReadFile(name)
			return err == nil && string(text) == e.Member(1, "participant")+"\n"+e.Member(2, "participant")
		})
	}
}
