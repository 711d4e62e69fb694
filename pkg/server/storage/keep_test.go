package storage

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

type leaders struct {
	Snapshotter
	ends      []int64
	own, sent uint64
}

func (l leaders) EpochEnds() []int64 { return l.ends }

func (l leaders) HistoryIDs() (own, sent uint64) { return l.own, l.sent }

const first, second, third = 1 << 32, 2 << 32, 3 << 32

func memberOn(t *testing.T, d *faultdisk.Disk) (*Store, *Recovered) {
	t.Helper()
	o := testOptions(d)
	o.Member = true
	return mustOpen(t, o)
}

// followerOn returns a member that has logged five transactions in each of two epochs.
func followerOn(t *testing.T, d *faultdisk.Disk, origin Origin) *Store {
	t.Helper()
	s, _ := memberOn(t, d)
	testutil.Must(t, errors.Join(s.KeepOrigin(origin), s.WriteEpochs(Epochs{Accepted: 3, Current: 2})))
	s.rejoin = false
	mustAppend(t, s, slices.Concat(recs(first+1, first+5), recs(second+1, second+5))...)
	return s
}

func sent(zxid int64, ends ...int64) leaders {
	empty := tree.New(tree.Options{})
	empty.SetLastZxid(zxid)
	return leaders{Snapshotter: empty.Snapshot(), ends: ends}
}

// withIDs returns the snapshot for a learner whose tree has one HistoryID, from a leader whose tree has another.
func (l leaders) withIDs(own, sent uint64) leaders {
	l.own, l.sent = own, sent
	return l
}

// lastKept returns the last transaction in the logs, or 0.
func lastKept(t *testing.T, s *Store) (last int64) {
	t.Helper()
	r, err := s.OpenHistory(first + 1)
	if errors.Is(err, ErrPurged) {
		return 0
	}
	testutil.Must(t, err)
	for rec, err := r.Next(); err == nil; rec, err = r.Next() {
		last = rec.Zxid
	}
	testutil.Must(t, r.Close())
	return last
}

func TestInstallKeepsCommittedLogs(t *testing.T) {
	same, migrated, told := Origin{Database: 7}, Origin{Database: math.MaxUint64}, sent(second+900, first+5)
	for name, c := range map[string]struct {
		origin Origin
		snap   Snapshotter
		kept   int64
	}{
		"the same epoch":                  {same, sent(second + 900), second + 5},
		"the epoch went on":               {same, sent(third+9, first+5, second+70), second + 5},
		"two proposals were abandoned":    {same, sent(third+9, first+5, second+3), second + 3},
		"the leader does not tell":        {same, sent(third + 9), first + 5},
		"the leader has less":             {same, sent(second + 4), second + 4},
		"the leader has as much":          {same, sent(second + 5), second + 5},
		"the leader lacks the last epoch": {same, sent(first + 5), first + 5},
		"several epochs have passed":      {same, sent(9<<32+1, first+5, second+4, third+8, 5<<32+2), second + 4},
		"the ensemble went back":          {same, sent(third+9, first+2), first + 2},
		"migrated, with the same tree":    {migrated, told.withIDs(7, 7), second + 5},
		"migrated, with another tree":     {migrated, told.withIDs(7, 8), 0},
		"migrated, with empty trees":      {migrated, told, 0},
		"migrated, and Apache leads":      {migrated, sent(second+900).withIDs(7, 7), 0},
		"migrated, and numbered since":    {Origin{Database: math.MaxUint64, Proposed: 7}, told.withIDs(7, 8), second + 5},
		"migrated, and restored since":    {Origin{Database: math.MaxUint64, Proposed: 9}, told.withIDs(7, 7), 0},
		"restored, and the leader is not": {Origin{Database: 9, Proposed: math.MaxUint64}, told.withIDs(7, 7), 0},
		"it was standalone":               {Origin{Database: 7, Alone: true}, told.withIDs(7, 7), 0},
		"a leader of Apache ZooKeeper":    {Origin{Database: 7, Proposed: math.MaxUint64}, sent(second + 900), 0},
		"a history without a number":      {Origin{Database: math.MaxUint64}, sent(second + 900), 0},
		"a backup, and not from a peer":   {same, struct{ Snapshotter }{sent(second + 900)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := faultdisk.New()
			s := followerOn(t, d, c.origin)
			testutil.Must(t, s.Install(c.snap, nil))
			if got := lastKept(t, s); got != c.kept {
				t.Errorf("the logs end with 0x%x, want 0x%x", got, c.kept)
			}
			mustAppend(t, s, rec(c.snap.Zxid()+1))
			_, r := memberOn(t, d.Crash(faultdisk.All))
			wantZxids(t, r, c.snap.Zxid()+1)
		})
	}
}

func TestEveryCrashPointOfInstallThatKeeps(t *testing.T) {
	for _, snap := range []Snapshotter{sent(second + 900), sent(third+9, second+3), sent(third + 9), sent(second + 4)} {
		for ops, done := 0, false; !done; ops++ {
			d := faultdisk.New()
			s := followerOn(t, d, Origin{Database: 7})
			d.StopAfter(ops)
			done = s.Install(snap, nil) == nil
			s, r := memberOn(t, d.Crash(keeping(uint64(ops%3), uint64(ops))))
			if got := lastKept(t, s); got < first+5 {
				t.Errorf("after %d operations for 0x%x: the logs end with 0x%x", ops, snap.Zxid(), got)
			}
			if old := r.LastZxid == second+5 && len(zxidsOf(r.Tree)) == 10; !(old && !done || r.LastZxid == snap.Zxid() && len(zxidsOf(r.Tree)) == 0) {
				t.Errorf("after %d operations for 0x%x: recovered 0x%x with %x", ops, snap.Zxid(), r.LastZxid, zxidsOf(r.Tree))
			}
		}
	}
}

// A server that may lead one day knows where the epochs have ended, however it has learned of them.
func TestEpochEndsAreRemembered(t *testing.T) {
	d := faultdisk.New()
	s := followerOn(t, d, Origin{Database: 7})
	want := func(when string, ends ...int64) {
		t.Helper()
		for range 3 {
			if got := s.EpochEnds(); !slices.Equal(got, ends) {
				t.Errorf("%s: the ends are %x, want %x", when, got, ends)
			}
			d = d.Crash(faultdisk.All)
			s, _ = memberOn(t, d)
			s.rejoin = false
		}
	}
	want("within a log file", first+5)
	mustAppend(t, s, recs(third+1, third+2)...)
	want("between log files", first+5, second+5)
	testutil.Must(t, s.Truncate(second+5))
	_, err := s.Recover(t.Context())
	testutil.Must(t, err)
	want("after a truncation", first+5)
	testutil.Must(t, s.Install(sent(5<<32+1, second+3, 4<<32+7), nil))
	want("after a snapshot", first+5, second+3, 4<<32+7)
	testutil.Must(t, s.Install(struct{ Snapshotter }{sent(6<<32 + 1)}, nil))
	want("in another history")
}
