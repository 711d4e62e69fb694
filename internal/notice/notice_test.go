package notice

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// The tests count minutes from this time.
func minute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

func conditions() *condition.Registry { return condition.New(slog.New(slog.DiscardHandler)) }

// servedUntil returns the outages after a restart of a server that has served without a pause from minute 0 on, in epoch 1.
func servedUntil(t *testing.T, end int, epoch int64) *Outages {
	t.Helper()
	path := filepath.Join(t.TempDir(), OutagesName)
	o := LoadOutages(path, 1)
	for now := minute(0); !now.After(minute(end)); now = now.Add(LookEvery) {
		o.Serves(now, 1)
	}
	testutil.Must(t, o.Save(true))
	return LoadOutages(path, epoch)
}

func lastZxid() int64 { return 1<<32 | 9 }

// reloaded returns the outages after a change and another restart.
func reloaded(t *testing.T, epoch int64, change func(*Outages)) *Outages {
	t.Helper()
	o := servedUntil(t, 10, 1)
	change(o)
	testutil.Must(t, errors.Join(o.TakeRevocation(), o.Save(true)))
	return LoadOutages(o.path, epoch)
}

func joined(o *Outages) { o.Joins(3) }

func heardSource(at int) func(*Outages) {
	return func(o *Outages) {
		o.Heard(1, minute(at))
		o.Joins(2)
	}
}

func revoked(t *testing.T, at int) func(*Outages) {
	t.Helper()
	return func(o *Outages) {
		o.GiveUp(7, givenup.Stop{})
		file := testutil.WriteFile(t, filepath.Join(filepath.Dir(o.path), givenup.RevokeName), "", 0o600)
		testutil.Must(t, os.Chtimes(file, minute(at), minute(at)))
	}
}

func TestHear(t *testing.T) {
	recovered := func(at int) Notice {
		return Notice{Ensemble: "e", History: 7, ID: 2, Age: minute(30).Sub(minute(at)), Stop: true, Source: new(1)}
	}
	with := func(edit func(*Notice)) Notice { n := recovered(15); edit(&n); return n }
	servesAgain := servedUntil(t, 10, 1)
	servesAgain.Serves(minute(20), 2)
	servesAgain.Serves(minute(30), 2)
	for name, c := range map[string]struct {
		outages *Outages
		notice  Notice
		want    Answer
		stops   bool
	}{
		"it was down":               {servedUntil(t, 10, 1), recovered(15), WasDown, true},
		"it has served since":       {servesAgain, recovered(15), WasDown, true},
		"it is only asked":          {servedUntil(t, 10, 1), with(func(n *Notice) { n.Stop = false }), WasDown, false},
		"a rehearsal":               {servedUntil(t, 20, 1), recovered(15), Served, false},
		"an earlier release served": {servedUntil(t, 10, 2), recovered(15), Served, false},
		"lost while it joined":      {reloaded(t, 3, joined), recovered(15), WasDown, true},
		"lost in a second election": {reloaded(t, 2, joined), recovered(15), WasDown, true},
		"then an earlier release":   {reloaded(t, 4, joined), recovered(15), Served, false},
		"the source voted before":   {reloaded(t, 1, heardSource(14)), recovered(15), WasDown, true},
		"the source voted since":    {reloaded(t, 1, heardSource(16)), recovered(15), Served, false},
		"revoked":                   {reloaded(t, 1, revoked(t, 20)), recovered(15), Served, false},
		"an earlier one is revoked": {reloaded(t, 1, revoked(t, 12)), recovered(15), WasDown, true},
		"no record":                 {LoadOutages(filepath.Join(t.TempDir(), OutagesName), 1), recovered(15), Served, false},
		"another ensemble":          {servedUntil(t, 10, 1), with(func(n *Notice) { n.Ensemble = "f" }), Stranger, false},
		"it has the recovered data": {servedUntil(t, 10, 1), with(func(n *Notice) { n.History = 6 }), Stranger, false},
		"another server's address":  {servedUntil(t, 10, 1), with(func(n *Notice) { n.ID = 3 }), Stranger, false},
	} {
		stopped := false
		r := &Receiver{ID: 2, Identity: func() Identity { return Identity{"e", 7} }, Zxid: lastZxid, Outages: c.outages, Conditions: conditions(), Stop: func() { stopped = true }}
		n, _ := Parse[Notice](Frame(c.notice))
		got := r.Hear(n, "zk1", minute(30))
		_, conflict := r.Conditions.Get(condition.TwoHistories)
		if got != c.want || stopped != c.stops || c.outages.GivenUp(7) != c.stops || conflict != (c.want == Served) {
			t.Errorf("%s: answer %d, stopped %t, conflict %t", name, got, stopped, conflict)
		}
		if r.Expire(minute(40)); len(r.Conditions.List()) > 0 {
			t.Errorf("%s: the conflict outlasts the notices", name)
		}
	}
}

// These files are as their first release wrote them.
const (
	firstOutages  = `{"epoch":3,"outages":[{"from":"2026-01-01T00:10:00Z","to":"2026-01-01T00:20:00Z"}],"givenUp":"18239251438445555554"}`
	firstRecovery = `{"note": "Written by zkctl recover.", "listen": "zk1:3888", "givenUp": [
{"name": "zk2", "id": 2, "host": "zk2", "electionPort": 3888, "client": "zk2:2181", "ensemble": "e", "history": "7", "at": "2026-01-01T00:15:00Z"},
{"name": "zk3", "id": 3, "host": "zk3", "electionPort": 3888, "client": "zk3:2181", "ensemble": "e", "history": "7", "at": "2026-01-01T00:15:00Z"}]}`
)

func TestReleasedOutages(t *testing.T) {
	path := testutil.TempFile(t, OutagesName, firstOutages)
	testutil.Must(t, os.Chtimes(path, minute(30), minute(30)))
	o := LoadOutages(path, 3)
	for at, want := range map[int]bool{5: false, 15: true, 25: false, 35: true} {
		if o.Cover(minute(at), minute(40)) != want {
			t.Errorf("an outage in minute %d: want %t", at, want)
		}
	}
	if !o.GivenUp(18239251438445555554) || o.GivenUp(1) {
		t.Error("another history is given up")
	}
}

func TestRound(t *testing.T) {
	file, err := givenup.ParseFile([]byte(firstRecovery))
	testutil.Must(t, err)
	for name, c := range map[string]struct {
		zk2, zk3       Answer
		history        uint64
		member         string
		stops, reports string
	}{
		"both were down":             {WasDown, WasDown, 8, "", "zk2:3888 zk3:3888 ", ""},
		"one is off":                 {Silent, WasDown, 8, "", "zk3:3888 ", ""},
		"one has served":             {WasDown, Served, 8, "", "", "zk2 at zk2 does not stop"},
		"an earlier release":         {Ignores, Stranger, 8, "", "", "its release does not know"},
		"the recovery has not begun": {WasDown, WasDown, 7, "", "", ""},
		"one is a member again":      {Served, WasDown, 8, "zk2", "zk3:3888 ", ""},
	} {
		s := &Sender{Entries: file.GivenUp, Conditions: conditions(), Zxid: lastZxid, Identity: func() Identity { return Identity{"e", c.history} },
			Members: func() []config.Server {
				return []config.Server{{Addresses: []config.Address{{Host: c.member, ElectionPort: 3888}}}}
			}}
		stops := ""
		s.Round(func(address string, n Notice) Answer {
			if n.Stop {
				stops += address + " "
			}
			return map[int]Answer{2: c.zk2, 3: c.zk3}[n.ID]
		})
		got, set := s.Conditions.Get(condition.TwoHistories)
		if stops != c.stops || set != (c.reports != "") || !strings.Contains(got.Text, c.reports) {
			t.Errorf("%s: it stops %q, and reports %q", name, stops, got.Text)
		}
		if s.Round(func(string, Notice) Answer { return Silent }); len(s.Conditions.List()) > 0 {
			t.Errorf("%s: the conflict outlasts the servers", name)
		}
	}
}

func TestReleasedOutagesAreReadWhole(t *testing.T) {
	for _, file := range testutil.Glob(t, "../../test/released/testdata/files/*/operated/"+OutagesName, 1) {
		read, err := json.Marshal(LoadOutages(file, 0).state)
		testutil.Must(t, err)
		testutil.Contains(t, string(read), strings.Trim(string(testutil.ReadFile(t, file)), "{}\n"))
	}
}
