package past

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage"
)

// leaders is a snapshot whose leader tells no ends of epochs.
type leaders struct{ modelSnapshot }

func (leaders) EpochEnds() []int64 { return []int64{} }

func (leaders) HistoryIDs() (own, sent uint64) { return 0, 0 }

// rolled returns an ensemble whose servers were away in the given groups, and have each returned with a snapshot.
func rolled(t *testing.T, groups ...[]int) *ensemble {
	t.Helper()
	e := quiet(t, zkctl)
	for _, group := range groups {
		for _, i := range group {
			e.servers[i].down = true
		}
		e.commit(10)
		for _, i := range group {
			s := e.servers[i]
			must(t, errors.Join(s.store.KeepOrigin(storage.Origin{Database: 7}), s.store.WriteEpochs(storage.Epochs{Accepted: e.epoch, Current: e.epoch}), s.store.Close()))
			var err error
			s.store, err = storage.Open(storage.Options{DataDir: dataDir, FS: s.fs.Disk, Member: true})
			must(t, err)
			s.recover()
			must(t, s.store.Install(leaders{modelSnapshot{e.tip().Zxid, e.history[len(e.history)-1:], e.rnd}}, nil))
			s.stamp(e.tip().Zxid)
			s.down, s.have = false, len(e.history)
		}
		e.commit(3)
	}
	return e
}

func (e *ensemble) changedSince(since Point) (zxids []Zxid, r Range) {
	e.t.Helper()
	r, err := KeptChanges(e.t.Context(), e.hosts(), "/", true, since, Point{}, func(c Change) error {
		if c.Op != NotEmpty {
			zxids = append(zxids, c.Zxid)
		}
		return nil
	})
	must(e.t, err)
	return zxids, r
}

func TestChangesAfterRolls(t *testing.T) {
	e := rolled(t, []int{0}, []int{1}, []int{2}, []int{1}, []int{0})
	for from := 1; from < len(e.history); from += 7 {
		var want []Zxid
		for _, x := range e.history[from:] {
			want = append(want, slices.Repeat([]Zxid{Zxid(x.Zxid)}, len(x.changes))...)
		}
		points := []Point{AtZxid(Zxid(e.history[from].Zxid))}
		if before := e.history[from-1].Time; from == 1 {
			points = append(points, Point{})
		} else if before < e.history[from].Time {
			points = append(points, Point{Time: time.UnixMilli(before)})
		}
		for _, since := range points {
			if got, r := e.changedSince(since); !slices.Equal(got, want) || r.Short != nil {
				t.Errorf("since %v: %+v\n got %v\nwant %v", since, r, got, want)
			}
		}
	}
}

func TestGapOnAllHostsIsReported(t *testing.T) {
	e := rolled(t, []int{0}, []int{0, 1, 2}, []int{1})
	afterGap := Zxid(e.history[len(e.history)-17].Zxid)
	if got, r := e.changedSince(AtZxid(1<<32 | 1)); r.Short == nil || r.Since.Zxid < afterGap || len(got) > 0 && got[0] <= afterGap {
		t.Errorf("the gap ends with %v; read %v, %+v", afterGap, got, r)
	}
}

// Without a start, all that the hosts have is asked for. So a gap makes the answer a part, and the reason is told.
func TestGapIsReportedWithoutStart(t *testing.T) {
	e := rolled(t, []int{0, 1})
	hosts := e.hosts()
	hosts[slices.IndexFunc(hosts, func(h Host) bool { return h.Name == "zk3" })].Stream = func(context.Context, []byte, io.Writer) error { return errors.New("its disk is gone") }
	r, err := KeptChanges(t.Context(), hosts, "/", true, Point{}, Point{}, func(Change) error { return nil })
	must(t, err)
	if r.Short == nil || !strings.Contains(r.Short.Advice(), "--until") || !strings.Contains(strings.Join(r.Until.Notes, ""), "its disk is gone") {
		t.Fatalf("read %+v", r)
	}
	if r, err = KeptChanges(t.Context(), hosts, "/", true, Point{}, AtZxid(r.Short.beforeGap()), func(Change) error { return nil }); err != nil || r.Short != nil {
		t.Errorf("the part before the gap: %+v, %v", r, err)
	}
}
