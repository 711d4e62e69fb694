package past

import (
	"errors"
	"flag"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

var (
	seedsFlag = flag.Int64("past.seeds", 60, "how many random histories to compare with the model")
	firstFlag = flag.Int64("past.first", 1, "the first seed")
)

// rareSeeds have histories that few others have.
var rareSeeds = []int64{
	342, // a snapshot without znodes, after transactions that changed none
	352, // a clock is set back to before a fuzzy snapshot, and then a session of release 3.4 ends
	928, // a fuzzy snapshot has a znode with a TTL that replaced an ephemeral, but its parent has not counted it
}

// seeds returns those of the flags. A run from the first seed on also has the rare ones.
func seeds() (list []int64) {
	for i := range *seedsFlag {
		list = append(list, *firstFlag+i)
	}
	for _, seed := range rareSeeds {
		if *firstFlag == 1 && *seedsFlag > 1 && seed > *seedsFlag {
			list = append(list, seed)
		}
	}
	return list
}

// TestRandomHistories lets three servers write a random history, and compares states and changes with a model.
func TestRandomHistories(t *testing.T) {
	testutil.NoRace(t)
	saw := map[string]int{}
	for _, seed := range seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			e := newEnsemble(t, seed, release(seed)%releases)
			e.saw, e.jumps = saw, seed%4 == 0
			e.commit(1)
			for range 20 + e.rnd.Intn(100) {
				e.move()
			}
			if s := e.servers[e.rnd.Intn(3)]; !s.down {
				s.proposeAlone(e.rnd.Intn(3))
			}
			defer func() {
				if t.Failed() {
					t.Logf("%v\nreplay: go test ./internal/past -run TestRandomHistories -past.first %d -past.seeds 1", e, seed)
				}
			}()
			for range 12 {
				e.checkState(e.anyPoint())
			}
			for range 4 {
				e.checkChanges()
			}
			e.checkState(Point{})
			for _, zxid := range e.lost {
				if got, err := TreeAt(t.Context(), e.hosts(), "/", AtZxid(Zxid(zxid))); err == nil {
					t.Errorf("%s has the state at %v, which was not committed", got.From, got.Zxid)
				}
			}
		})
	}
	t.Log(saw)
	for _, what := range []string{"TRUNC", "SNAP", "SNAP over proposals", "fuzzy snapshot", "torn snapshot", "purge", "state", "changes", "too early"} {
		if saw[what] == 0 && *seedsFlag >= 60 && !t.Failed() && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
			t.Errorf("no history had %q", what)
		}
	}
}

func (e *ensemble) anyPoint() Point {
	x := e.history[1+e.rnd.Intn(len(e.history)-1)]
	if e.rnd.Intn(2) == 0 {
		return Point{Time: time.UnixMilli(x.Time + e.rnd.Int63n(3) - 1)}
	}
	return AtZxid(Zxid(x.Zxid - e.rnd.Int63n(2)))
}

func (e *ensemble) anyTop() string {
	if e.rnd.Intn(2) == 0 {
		return "/"
	}
	return path.Dir(anyPath(e.rnd) + "/a")
}

// index returns the last step at or before a point.
func (e *ensemble) index(p Point) int {
	for i, x := range slices.Backward(e.history) {
		if p.IsZero() || p.Time.IsZero() && x.Zxid <= int64(p.Zxid) || !p.Time.IsZero() && x.Time <= p.Time.UnixMilli() {
			return i
		}
	}
	return 0
}

// anyWhole reports whether a server has the logs of the whole history, so that every point must be readable.
func (e *ensemble) anyWhole() bool {
	return slices.ContainsFunc(e.servers, func(s *server) bool { return s.whole && !s.down })
}

// used returns the step of the state that was read for a point. After a clock was set back, a host with a gap cannot
// know the last transaction before a time.
func (e *ensemble) used(p Point, s State) int {
	e.t.Helper()
	got := e.index(AtZxid(s.Zxid))
	if slices.Contains(e.lost, int64(s.Zxid)) {
		e.t.Fatalf("%s answers %v with %v, which was not committed", s.From, p, s.Zxid)
	}
	whole := slices.ContainsFunc(e.servers, func(v *server) bool { return v.name == s.From && v.whole && !v.down })
	if want := e.index(p); got != want && (!e.jumps || !p.isTime() || whole) {
		e.t.Fatalf("%s answers %v with %v, want %x", s.From, p, s.Zxid, e.history[want].Zxid)
	}
	return got
}

// earliest checks that an error is justified, and returns the point that it names, if any.
func (e *ensemble) earliest(asked Point, err error) Point {
	e.t.Helper()
	var early *TooEarlyError
	if !errors.As(err, &early) && !e.anyWhole() && e.release != zkctl && strings.Contains(err.Error(), "do not confirm") {
		e.saw["not confirmed"]++
		return Point{}
	}
	if !errors.As(err, &early) || e.anyWhole() || asked.IsZero() {
		e.t.Fatalf("at %v (%x): %v", asked, e.history[e.index(asked)].Zxid, err)
	}
	if e.saw["too early"]++; e.index(AtZxid(early.EarliestZxid)) < e.index(asked) && !e.jumps {
		e.t.Fatalf("the earliest point is before %x: %v", e.history[e.index(asked)].Zxid, err)
	}
	return AtZxid(early.EarliestZxid)
}

func (e *ensemble) checkState(p Point) {
	e.t.Helper()
	top, depth := e.anyTop(), []int{AllLevels, AllLevels, 0, 1}[e.rnd.Intn(4)]
	got, err := LevelsAt(e.t.Context(), e.hosts(), top, depth, p)
	if err != nil {
		if p = e.earliest(p, err); p.IsZero() {
			return
		}
		if got, err = LevelsAt(e.t.Context(), e.hosts(), top, depth, p); err != nil {
			e.t.Fatalf("at the earliest point %v: %v", p, err)
		}
	}
	e.saw["state"]++
	m := e.history[e.used(p, got.State)].state
	level := func(p string) int { return strings.Count(strings.TrimSuffix(p, "/"), "/") }
	var want, have []Znode
	add := func(list *[]Znode, z Znode) {
		if level(z.Path) < level(top) || depth >= 0 && level(z.Path) == level(top)+depth {
			z.Stat.Cversion, z.Stat.NumChildren = 0, 0
		}
		if e.release == apache34 { // a fuzzy snapshot may lack an ephemeral, whose deletion then leaves no trace
			z.Stat.Pzxid = 0
		}
		if !within(z.Path, tree.SystemPath) {
			*list = append(*list, z)
		}
	}
	var walk func(p string)
	walk = func(p string) {
		if _, ok := m[p]; ok && (depth < 0 || level(p) <= level(top)+depth) {
			add(&want, m.znode(p))
			for _, child := range m.children(p) {
				walk(child)
			}
		}
	}
	walk(top)
	for z := range got.All() {
		add(&have, z)
	}
	for up := top; up != "/"; {
		up = path.Dir(up)
		if _, ok := m[up]; ok {
			add(&want, m.znode(up))
		}
		if z, ok := got.Get(up); ok {
			add(&have, z)
		}
	}
	for i := range max(len(have), len(want)) {
		if i >= min(len(have), len(want)) || !reflect.DeepEqual(have[i], want[i]) {
			e.t.Fatalf("%s, depth %d, at %v from %s:\n got %+v\nwant %+v", top, depth, got.Zxid, got.From, have[i:min(i+1, len(have))], want[i:min(i+1, len(want))])
		}
	}
}

func (e *ensemble) checkChanges() {
	e.t.Helper()
	var since, until Point
	if e.rnd.Intn(4) > 0 {
		since = e.anyPoint()
	}
	if e.rnd.Intn(3) == 0 && e.anyWhole() {
		until = e.anyPoint()
	}
	top, recursive := e.anyTop(), e.rnd.Intn(3) > 0
	var got, want []string
	data := func(z *Znode) string {
		if z == nil {
			return ""
		}
		return string(z.Data)
	}
	r, err := Changes(e.t.Context(), e.hosts(), top, recursive, since, until, func(c Change) error {
		got = append(got, fmt.Sprintf("%v %d %d %v %v", c.Zxid, c.Time.UnixMilli(), c.Session, c.InMulti, modelChange{c.Op, c.Path, data(c.Old), data(c.New)}))
		return nil
	})
	before := since
	if since.Zxid > 0 {
		before.Zxid--
	}
	if err != nil {
		e.earliest(before, err)
		return
	}
	e.saw["changes"]++
	if since.IsZero() {
		if before = AtZxid(r.Since.Zxid); e.anyWhole() {
			before = AtZxid(0)
		}
	}
	first, last := e.used(before, r.Since), e.index(AtZxid(r.Until.Zxid))
	if last > first || e.index(until) > first && !e.jumps {
		e.used(until, r.Until)
	}
	for _, x := range e.history[first+1 : last+1] {
		for _, c := range x.changes {
			if c.path == top || recursive && strings.HasPrefix(c.path, strings.TrimSuffix(top, "/")+"/") {
				want = append(want, fmt.Sprintf("%v %d %d %v %v", Zxid(x.Zxid), x.Time, x.ClientID, x.Type.String() == "multi", c))
			}
		}
	}
	if !slices.Equal(got, want) {
		e.t.Fatalf("changes of %s from %v to %v, from %s:\n got %q\nwant %q", top, r.Since.Zxid, r.Until.Zxid, r.Until.From, got, want)
	}
}
