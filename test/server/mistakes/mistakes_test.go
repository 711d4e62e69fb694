package mistakes

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// A mistake is repeated with Apache's servers alone and with mixed line-ups.
type mistake struct {
	name string
	make func(*scenario)
	safe []lineup // these keep everything, even if Apache's servers alone do not
	same []lineup // these keep at least as much as Apache's servers alone
}

func mistakes() []mistake {
	return []mistake{
		{
			"server 1 has data, and the empty ones start first", func(p *scenario) { grow(p, 2, 3, 1) },
			[]lineup{{apache, ours, ours}, {apache, ours, apache}, {ours, apache, ours}},
			[]lineup{{ours, apache, apache}},
		},
		{
			"server 1 has data and starts first", func(p *scenario) { grow(p, 1, 2, 3) },
			[]lineup{{apache, ours, ours}, {ours, apache, apache}},
			nil,
		},
		{
			"server 2 is emptied while server 3 lacks writes", empty,
			[]lineup{{apache, ours, apache}, {ours, ours, apache}},
			[]lineup{{apache, apache, ours}, {ours, apache, apache}},
		},
		{
			"servers 1 and 2 start a new ensemble without server 3", newEnsemble,
			nil,
			[]lineup{{ours, ours, apache}, {apache, apache, ours}, {ours, apache, apache}},
		},
		{
			"server 2 lists one voter less", func(p *scenario) { wrongList(p, 2, 3) },
			[]lineup{{apache, ours, apache}},
			nil,
		},
		{
			"server 2 lists one voter more", func(p *scenario) { wrongList(p, 1, 2, 3, 4) },
			[]lineup{{ours, apache, ours}},
			nil,
		},
	}
}

// TestMistakes: in the end, a mixed ensemble serves, and it never keeps less
// than Apache's servers alone.
func TestMistakes(t *testing.T) {
	for _, m := range mistakes() {
		t.Run(m.name, func(t *testing.T) {
			sample.Case(t, len(m.safe) > 0 && len(m.same) > 0) // these can lose data with Apache's servers
			m.compare(t)
		})
	}
}

func (m mistake) compare(t *testing.T) {
	t.Parallel()
	same := m.same[:sample.Or(min(len(m.same), 1), len(m.same))]
	all := slices.Concat(same, m.safe)
	if len(same) > 0 || sample.All() { // the safe ones need no comparison
		all = slices.Insert(all, 0, lineup{apache, apache, apache})
	}
	notes := make([][]note, len(all))
	t.Cleanup(func() { // runs after all mistakes
		if t.Failed() || t.Skipped() {
			return
		}
		for i, who := range all {
			t.Logf("%s: %v", who, notes[i])
			m.judge(t, who, notes[i], notes[0])
		}
	})
	for i, who := range all {
		t.Run(who.String(), func(t *testing.T) {
			t.Parallel()
			p := newScenario(t, who)
			m.make(p)
			notes[i] = p.notes
		})
	}
}

// judge compares what a line-up keeps with what Apache's servers alone keep.
func (m mistake) judge(t *testing.T, who lineup, notes, alone []note) {
	t.Helper()
	for i, n := range notes {
		if slices.Contains(m.safe, who) && n.kept < written {
			t.Errorf("%s keep %s, want all", who, n)
		} else if slices.Contains(m.same, who) && n.kept < alone[i].kept {
			t.Errorf("%s keep %s; Apache's servers alone keep %d", who, n, alone[i].kept)
		}
	}
}

// grow adds two empty servers to server 1, which ran standalone and has data.
func grow(p *scenario, order ...int) {
	p.list(1)
	p.start(1)
	p.write(1, "n")
	p.stop(1)
	p.list(1, 1, 2, 3)
	p.start(order[0])
	if order[0] == 1 {
		ensemble.Eventually(p.t, "server 1 to look for the others", func() bool { return p.Status(1).State == fourletter.NotServing })
	}
	p.start(order[1])
	p.decide()
	p.start(order[2])
	p.settle()
	p.note("all three run", "n")
	p.wantAside(1)
}

// empty gives server 2 an empty disk, and starts it together with server 3,
// which was down while the others acknowledged writes. Server 1 starts last.
func empty(p *scenario) {
	p.start(1, 2, 3)
	p.WaitAll()
	p.stop(3)
	p.write(p.WaitLeader(), "n")
	p.stop(1, 2)
	p.wipe(2)
	p.start(2, 3)
	p.decide()
	p.start(1)
	p.settle()
	p.note("all three run", "n")
	p.wantAside(1)
}

// newEnsemble creates a new ensemble with servers 1 and 2. Server 3 comes back
// with data of the old ensemble, which has a later epoch. Then the leader is
// lost. TestSameEpochTwice in test/ensemble has equal epochs.
func newEnsemble(p *scenario) {
	p.start(1, 2, 3)
	p.WaitAll()
	p.KillAll()
	for sid := 1; sid <= p.Len(); sid++ { // so far ahead that no extra election of the new ensemble gets there
		testutil.Must(p.t, os.WriteFile(filepath.Join(p.Dir(sid), "zkdata", "version-2", "acceptedEpoch"), []byte("100"), 0o644))
	}
	p.RestartAll()
	p.write(p.WaitLeader(), "old")
	p.WaitLevel()
	p.stop(1, 2, 3)
	for _, sid := range []int{1, 2} {
		p.wipe(sid)
		testutil.Must(p.t, os.WriteFile(filepath.Join(p.Dir(sid), "zkdata", "initialize"), nil, 0o644))
	}
	p.start(1, 2)
	p.write(p.WaitLeader(), "new")
	p.start(3)
	p.settle()
	p.note("server 3 is back", "new")
	leader := p.WaitLeader()
	p.Kill(leader)
	p.WaitLeader(leader)
	p.start(leader)
	p.settle()
	p.note("the leader was lost", "new")
}

// wrongList starts all servers while server 3 lacks writes, and the zoo.cfg of
// server 2 has a different list of members than the others. Then it corrects
// the list.
func wrongList(p *scenario, members ...int) {
	p.start(1, 2, 3)
	p.WaitAll()
	p.stop(3)
	p.write(p.WaitLeader(), "n")
	p.stop(1, 2)
	p.list(2, members...)
	p.start(2, 3, 1)
	p.WaitLeader()
	p.note("with the wrong list", "n")
	p.write(p.WaitLeader(), "more")
	p.stop(2)
	p.list(2, 1, 2, 3)
	p.start(2)
	p.settle()
	p.note("with the right list", "n")
	p.note("with the right list", "more")
}
