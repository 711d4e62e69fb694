package interop

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/sample"
)

// A lineup describes the servers of an ensemble, and the order and way in which
// they become leader.
type lineup struct {
	voters, observers []kind
	steps             []step
}

// A step makes a server of a kind the leader after the loss of the current
// leader.
type step struct {
	to  kind
	how loss
}

func (l lineup) String() string {
	short := func(list []kind) string {
		var words []string
		for _, k := range list {
			word := k.version()
			if word == "" {
				word = "ours"
			}
			words = append(words, word)
		}
		return strings.Join(words, ",")
	}
	if len(l.observers) == 0 {
		return short(l.voters)
	}
	return short(l.voters) + " observed by " + short(l.observers)
}

// sampleLineups covers the following cases: each Apache release line leads and follows
// zkctl servers, and each way to lose a leader occurs in both directions.
// TestLearnersOfOtherKind has observers of both kinds.
func sampleLineups() []lineup {
	how := losses()
	there := func(to kind, l loss) []step { return []step{{to, l}, {ours, l}} }
	return []lineup{
		{voters: []kind{ours, apache39, ours}, steps: slices.Concat(there(apache39, how[3]), there(apache39, how[2]))},
		{voters: []kind{apache, ours, apache34}, steps: slices.Concat(there(apache, how[0]), there(apache34, how[1]))},
	}
}

// wholeMatrix returns every combination of three and of five voters with at
// least one zkctl and one Apache server, and every combination of three voters
// with two observers, one zkctl and one Apache server. With three voters, each
// way to lose a leader is tested with every release line; with five, the lines
// alternate.
func wholeMatrix() []lineup {
	var all []lineup
	for _, n := range []int{3, 5} {
		for i, voters := range multisets(n) {
			all = append(all, lineup{voters: voters, steps: leaderSteps(voters, i, n == 3)})
		}
	}
	lines := []kind{apache34, apache, apache39}
	for i, voters := range append(multisets(3), []kind{ours, ours, ours}) {
		all = append(all, lineup{voters: voters, observers: []kind{ours, lines[i%3]}, steps: leaderSteps(voters, i, false)})
	}
	return all
}

// multisets returns all combinations of n kinds with at least one zkctl and one
// other server. The order is rotated from one combination to the next, so that
// the sids vary.
func multisets(n int) [][]kind {
	var all [][]kind
	var extend func(some []kind, from int)
	kinds := []kind{ours, apache34, apache, apache39}
	extend = func(some []kind, from int) {
		if len(some) == n {
			turn := len(all) % n
			all = append(all, slices.Concat(some[turn:], some[:turn]))
			return
		}
		for i := from; i < len(kinds); i++ {
			extend(append(slices.Clip(some), kinds[i]), i)
		}
	}
	for i := 1; i < len(kinds); i++ { // the required Apache server
		extend([]kind{ours, kinds[i]}, 0)
	}
	return distinct(all)
}

// distinct removes lists that have the same elements as an earlier one.
func distinct(all [][]kind) [][]kind {
	var out [][]kind
	seen := make(map[string]bool)
	for _, list := range all {
		name := fmt.Sprint(slices.Sorted(slices.Values(list)))
		if !seen[name] {
			seen[name] = true
			out = append(out, list)
		}
	}
	return out
}

// leaderSteps returns steps in which Apache servers and zkctl servers lead in
// turn, for every way to lose a leader. If each is set, every way is used with
// every release line; otherwise with only one, and the lines alternate,
// starting with number i.
func leaderSteps(voters []kind, i int, each bool) []step {
	var lines []kind
	for _, k := range voters {
		if k != ours && !slices.Contains(lines, k) {
			lines = append(lines, k)
		}
	}
	if len(lines) == 0 {
		lines = []kind{ours}
	}
	var steps []step
	for turn, how := range losses() {
		now := lines
		if !each {
			now = []kind{lines[(i+turn)%len(lines)]}
		}
		for _, line := range now {
			steps = append(steps, step{line, how}, step{ours, how})
		}
	}
	return steps
}

// Servers of all kinds form an ensemble, and servers of each kind lead it,
// while clients write.
func TestMixedEnsembles(t *testing.T) {
	for i, l := range sampleLineups() {
		t.Run(l.String(), func(t *testing.T) {
			sample.Case(t, i == 0)
			l.play(t)
		})
	}
	for i, l := range wholeMatrix() {
		t.Run("matrix "+l.String(), func(t *testing.T) {
			sample.Long(t) // it needs a quiet machine
			sample.Rotate(t, i, 9)
			l.play(t)
		})
	}
}

func (l lineup) play(t *testing.T) {
	silence := slices.ContainsFunc(l.steps, func(s step) bool { return s.how.name == "paused" || s.how.name == "cut off" })
	k := newKinds(t, slices.Concat(l.voters, l.observers))
	m := newMixture(t, k, k.startRelayed(t, len(l.observers), silence))
	m.ws.pace.Hurry(time.Hour) // writes must arrive during each synchronization
	steps := l.steps
	if m.k.of(m.e.WaitLeader()) != ours { // the first step has to start with a zkctl leader, too
		steps = slices.Concat([]step{{ours, losses()[0]}}, steps)
	}
	for round, s := range steps {
		before, sid := m.e.WaitLeader(), m.nextLeader(s.to)
		if sid == 0 {
			t.Fatalf("server %d leads and there is no other of kind %s", before, s.to)
		}
		for try := 1; !m.makeLeader(sid, s.how, fmt.Sprintf("/round-%d-%d", round, try)); try++ {
			if try == 3 {
				t.Fatalf("server %d has met ZOOKEEPER-4685 in %d tries", sid, try)
			}
			t.Attr("flaky", "a round was repeated because of ZOOKEEPER-4685 between Apache's servers")
			m.look()
			before = m.e.WaitLeader()
		}
		t.Logf("round %d: server %d, %s, was %s, and %d, %s, leads", round, before, m.k.of(before), s.how.name, sid, m.k.of(sid))
		m.look()
	}
	m.settle()
}

// look moves every client through all servers, and checks that the observers
// observe.
func (m *mixture) look() {
	m.t.Helper()
	m.ws.home()
	for home, r := range m.movingClients {
		r.whole()
		r.visitAll(m.e, home)
		r.moveTo(m.e, home)
	}
	for sid := m.e.Voters() + 1; sid <= m.e.Len(); sid++ {
		if role := m.e.Status(sid).Role; role != fourletter.ModeObserver {
			m.t.Errorf("server %d, %s, is %s, not an observer", sid, m.k.of(sid), role)
		}
	}
	checkDigests(m.t, m.e)
}

// settle ends the writes, and checks the data.
func (m *mixture) settle() {
	m.t.Helper()
	m.ws.end(m.t)
	for _, r := range m.movingClients {
		r.whole()
	}
	last := dial(m.t, m.e.Addr(1))
	for _, r := range m.movingClients {
		r.Close()
		last.sync()
		if last.stays(r.ephemeral) {
			m.t.Errorf("%s outlives its session, which was closed", r.ephemeral)
		}
	}
	m.ws.check(m.t, sameTrees(m.t, m.e))
	checkDigests(m.t, m.e)
}

// The matrix is complete, and the sample covers all kinds and all ways to lose
// a leader.
func TestMatrixIsComplete(t *testing.T) {
	if three, five := len(multisets(3)), len(multisets(5)); three != 9 || five != 34 {
		t.Errorf("%d mixtures of three and %d of five, want 9 and 34", three, five)
	}
	for name, list := range map[string][]lineup{"sample": sampleLineups(), "matrix": wholeMatrix()} {
		done := make(map[string]bool)
		for _, l := range list {
			for _, s := range l.steps {
				if !slices.Contains(l.voters, s.to) {
					t.Errorf("%s: %s: no %s is there to lead", name, l, s.to)
				}
				done[string(s.to)], done[s.how.name] = true, true
			}
		}
		if len(done) != 4+len(losses()) {
			t.Errorf("%s: leaders and ways are %v", name, done)
		}
	}
}
