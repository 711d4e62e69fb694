package mistakes

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

// A kind is the program of a server.
type kind string

const (
	ours   kind = "ours"
	apache kind = "Apache's"
)

// A lineup has the kinds of servers 1, 2 and 3.
type lineup [3]kind

func (l lineup) String() string { return fmt.Sprintf("%s, %s, %s", l[0], l[1], l[2]) }

// A scenario is an ensemble that is used for one mistake.
type scenario struct {
	*ensemble.Ensemble
	t     *testing.T
	who   lineup
	notes []note
}

// A note records how many of the written znodes exist at some time.
type note struct {
	when string
	kept int
}

func (n note) String() string { return fmt.Sprintf("%d of %d (%s)", n.kept, written, n.when) }

// newScenario prepares three servers, but does not start them.
func newScenario(t *testing.T, who lineup) *scenario {
	t.Helper()
	launch := map[kind]ensemble.Launcher{ours: ensemble.Zkctl(t), apache: ensemble.JavaOf(t, "")}
	return &scenario{t: t, who: who, Ensemble: ensemble.Start(t, ensemble.Options{
		Servers: 3, Idle: true, Direct: true, Launch: func(sid int) ensemble.Launcher { return launch[who[sid-1]] },
		Config: map[string]string{
			"initLimit": "25", // Apache's leader waits this long for a follower that missed the election
			"syncLimit": "50", // no server falls silent on purpose, but a new JVM may
		},
	})}
}

// list sets the members in a server's zoo.cfg. Without members, the server runs
// standalone.
func (p *scenario) list(sid int, members ...int) {
	p.t.Helper()
	path := filepath.Join(p.Dir(sid), "zoo.cfg")
	text := testutil.ReadFile(p.t, path)
	text = regexp.MustCompile(`(?m)^(server\.|clientPort).*\n`).ReplaceAll(text, nil)
	if len(members) == 0 {
		host, port, err := net.SplitHostPort(p.Addr(sid))
		testutil.Must(p.t, err)
		text = fmt.Appendf(text, "clientPort=%s\nclientPortAddress=%s\n", port, host)
	}
	for _, m := range members {
		text = fmt.Appendln(text, p.Member(m, "participant"))
	}
	testutil.Must(p.t, os.WriteFile(path, text, 0o644))
}

func (p *scenario) start(sids ...int) {
	p.t.Helper()
	for _, sid := range sids {
		p.Restart(sid)
	}
}

func (p *scenario) stop(sids ...int) {
	p.t.Helper()
	for _, sid := range sids {
		p.Stop(sid)
	}
}

// wipe gives a stopped server an empty disk that holds only its myid.
func (p *scenario) wipe(sid int) {
	p.t.Helper()
	for _, dir := range []string{"zkdata", "zkdatalog"} {
		testutil.Must(p.t, os.RemoveAll(filepath.Join(p.Dir(sid), dir, "version-2")))
	}
}

// client returns a client of a server.
func (p *scenario) client(sid int) *zk.Conn {
	p.t.Helper()
	return gozk.Client{Timeout: 10 * time.Second}.Dial(p.t, p.Addr(sid))
}

// written is the number of znodes that write creates.
const written = 20

// write creates znodes whose names start with prefix. All of them are
// acknowledged.
func (p *scenario) write(sid int, prefix string) {
	p.t.Helper()
	p.WaitServing(sid)
	c := p.client(sid)
	defer c.Close()
	for i := range written {
		gozk.Create(p.t, c, fmt.Sprintf("/%s%d", prefix, i), "", 0)
	}
}

// note counts the znodes from write on every server that serves, and records
// the lowest number.
func (p *scenario) note(when, prefix string) {
	p.t.Helper()
	kept := written
	for sid := 1; sid <= p.Len(); sid++ {
		if p.Status(sid).State == fourletter.Serving {
			kept = min(kept, p.count(sid, prefix))
		}
	}
	p.notes = append(p.notes, note{when, kept})
}

// wantAside checks that a zkctl server that has lost znodes from write still
// has them in a directory beside its data.
func (p *scenario) wantAside(sid int) {
	p.t.Helper()
	if p.who[sid-1] != ours || p.notes[len(p.notes)-1].kept == written {
		return
	}
	found, err := filepath.Glob(filepath.Join(p.Dir(sid), "zkdata", "replaced-*"))
	if err != nil || len(found) == 0 {
		p.t.Errorf("server %d has not set its history aside (%v)", sid, err)
	}
}

func (p *scenario) count(sid int, prefix string) int {
	p.t.Helper()
	c := p.client(sid)
	defer c.Close()
	if _, err := c.Sync("/"); err != nil {
		p.t.Fatal(err)
	}
	names, _, err := c.Children("/")
	testutil.Must(p.t, err)
	return len(slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }))
}

// says reports whether a zkctl server has a condition.
func (p *scenario) says(sid int, code condition.Code) bool {
	return slices.ContainsFunc(p.Status(sid).Conditions, func(c condition.Condition) bool { return c.Code == code })
}

// decide waits until there is a leader, or a zkctl server reports that it waits
// for servers that do not run.
func (p *scenario) decide() {
	p.t.Helper()
	ensemble.Eventually(p.t, "a leader, or a server that waits for the others", func() bool {
		for sid := 1; sid <= p.Len(); sid++ {
			if p.says(sid, condition.WaitsForVoters) {
				p.t.Logf("server %d waits for the others", sid)
				return true
			}
		}
		return p.Leader() != 0
	})
}

// isOut reports whether a server cannot follow the leader. An Apache server
// logs this itself, unless a zkctl leader closes the connection first. Then the
// leader logs it.
func (p *scenario) isOut(sid int) bool {
	if p.who[sid-1] == ours {
		return p.says(sid, condition.KeptOut)
	}
	if leader := p.Leader(); leader != 0 && p.who[leader-1] == ours {
		return strings.Contains(p.Log(leader), fmt.Sprintf("server %d has promised epoch", sid))
	}
	return strings.Contains(p.Log(sid), "is less than accepted epoch")
}

// settle waits until there is a leader and every other server serves or is kept
// out.
func (p *scenario) settle() {
	p.t.Helper()
	p.WaitLeader()
	for sid := 1; sid <= p.Len(); sid++ {
		ensemble.Eventually(p.t, fmt.Sprintf("server %d to serve or to be kept out", sid), func() bool {
			return p.Status(sid).State == fourletter.Serving || p.isOut(sid)
		})
	}
	p.WaitLeader()
}
