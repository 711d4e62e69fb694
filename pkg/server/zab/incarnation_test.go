package zab

import (
	"errors"
	"reflect"
	"testing"
)

// rosterOf returns a roster of history 7 with one incarnation of server 2.
func rosterOf(in Incarnation) Roster { return Roster{Database: 7}.with(2, in) }

func TestRetires(t *testing.T) {
	holder := Incarnation{Number: MakeZxid(5, 3), Run: 10, Rival: 11, Address: "b:2888"}
	numbered := func(epoch int64, counter uint32) Roster {
		return rosterOf(Incarnation{Number: MakeZxid(epoch, counter)})
	}
	none := Roster{Database: 7}
	for name, c := range map[string]struct {
		sender Identity
		want   bool
	}{
		"the holder, in a packet from before its number": {Identity{Roster: numbered(5, 1), Run: 10, Epoch: 5}, false},
		"the holder after a restart":                     {Identity{Roster: numbered(5, 3), Run: 20, Epoch: 5}, false},
		"a number that we have not seen":                 {Identity{Roster: numbered(6, 1), Run: 20, Epoch: 6}, false},
		"an earlier number":                              {Identity{Roster: numbered(5, 2), Run: 20, Epoch: 5}, true},
		"an earlier number and a later epoch":            {Identity{Roster: numbered(4, 9), Run: 20, Epoch: 8}, true},
		"an empty server":                                {Identity{Run: 20, NoVote: true}, false},
		"an empty server that met the holder":            {Identity{Run: 11, NoVote: true}, true},
		"the file is lost":                               {Identity{Roster: none, Run: 20, Epoch: 5, Address: "b:2888"}, false},
		"no number, and another address":                 {Identity{Roster: none, Run: 20, Epoch: 5, Address: "c:2888"}, true},
		"no number, and an earlier epoch":                {Identity{Roster: none, Run: 20, Epoch: 4, Address: "b:2888"}, true},
		"it joined while an earlier release led":         {Identity{Roster: none, Run: 20, Epoch: 6, Address: "c:2888"}, false},
		"another history":                                {Identity{Roster: Roster{Database: 8}, Run: 20, Epoch: 1}, false},
	} {
		if got := rosterOf(holder).retires(2, &c.sender); got != c.want {
			t.Errorf("%s: retired %t", name, got)
		}
	}
}

// TestScreenWithoutIdentity: servers of Apache ZooKeeper and of earlier releases are refused only
// if their epoch is from before the number of their id.
func TestScreenWithoutIdentity(t *testing.T) {
	vote := func(leader Sid, epoch int64) Packet {
		return Packet{Kind: Notification, From: 2, Vote: Vote{Leader: leader, PeerEpoch: epoch}}
	}
	for name, c := range map[string]struct {
		in      Packet
		refused bool
	}{
		"the holder after a rollback":  {vote(2, 5), false},
		"an empty server":              {vote(2, 0), false},
		"a vote for a server far back": {vote(3, 4), false},
		"a replaced server":            {vote(2, 4), true},
		"the holder registers":         {Packet{Kind: FollowerInfo, From: 2, Epoch: 5}, false},
		"a replaced server registers":  {Packet{Kind: FollowerInfo, From: 2, Epoch: 4}, true},
	} {
		b := newBench(t, 1, func(c *Config) { c.Run, c.Roster = 1, rosterOf(Incarnation{Number: MakeZxid(5, 3), Run: 10}) })
		if answer, err := b.Screen(c.in); errors.Is(err, ErrDuplicate) != c.refused || answer != nil {
			t.Errorf("%s: %v, answer %v", name, err, answer)
		}
	}
}

// TestAnswersToRefusedServerEnd: a refused server answers each vote of an observer with its own, so the observer must stop.
func TestAnswersToRefusedServerEnd(t *testing.T) {
	b := newBench(t, 4, func(c *Config) { c.Run, c.Roster = 1, rosterOf(Incarnation{Number: MakeZxid(5, 3), Run: 10}) })
	vote := Packet{Kind: Notification, From: 2, Role: Looking, Sender: &Identity{Roster: rosterOf(Incarnation{Number: MakeZxid(5, 2)}), Run: 20, Epoch: 5}}
	for tick := range 2 {
		answers := 0
		for range 10 * maxAnswers {
			answer, err := b.Screen(vote)
			if !errors.Is(err, ErrDuplicate) {
				t.Fatal(err)
			}
			if answer != nil {
				answers++
			}
		}
		if answers != maxAnswers {
			t.Errorf("%d answers in tick %d", answers, tick)
		}
		b.tickIncarnations()
	}
}

// TestRosterOfFormerHistory: a server starts without the numbers that its disk had before its
// history was replaced.
func TestRosterOfFormerHistory(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		kept   bool
	}{
		"a restart":              {func(*Config) {}, true},
		"a history of no number": {func(c *Config) { c.Origin.Database = unnumbered }, true},
		"a rejoin":               {func(c *Config) { c.Rejoin, c.Epochs.Current = true, 0 }, false},
		"a restore":              {func(c *Config) { c.Origin.Database = 8 }, false},
		"it ran alone":           {func(c *Config) { c.Origin.Alone, c.Alone = true, &Membership{Ensemble: Ensemble{Voters: []Sid{2}}} }, false},
		"older epoch files":      {func(c *Config) { c.Epochs = Epochs{4, 4} }, false},
	} {
		config := fastConfig(3, 0)
		config.Self, config.Run, config.Epochs, config.Origin.Database = 2, 1, Epochs{5, 5}, 7
		config.Roster = rosterOf(Incarnation{Number: MakeZxid(5, 3)})
		c.change(&config)
		p, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		if kept, stored := len(p.identity().Servers) > 0, p.Ready().Roster; kept != c.kept || (stored == nil) != c.kept {
			t.Errorf("%s: kept %t, stored %v", name, kept, stored)
		}
	}
}

// TestUnreachableFormerServerLoses: server 3 wins the election, but our list has the address of its
// empty successor. Without another result, the successor could never be admitted.
func TestUnreachableFormerServerLoses(t *testing.T) {
	b := newBench(t, 1, func(c *Config) { c.Run, c.Addresses = 1, map[Sid]string{1: "a:2888", 2: "b:2888", 3: "new:2888"} })
	former, successor := voteOf(3, 3), voteOf(3, None)
	former.Sender, successor.Sender = &Identity{Run: 30, Address: "old:2888", Epoch: 1}, &Identity{Run: 31, Address: "new:2888", NoVote: true}
	for _, in := range []Packet{successor, former, voteOf(2, 3)} {
		b.step(in)
	}
	if b.following == nil {
		t.Fatal("server 3 is not elected")
	}
	for b.following != nil {
		b.LinkDown(3)
	}
	if _, err := b.Screen(former); !errors.Is(err, ErrDuplicate) {
		t.Errorf("the former server: %v", err)
	}
	if _, err := b.Screen(successor); err != nil {
		t.Errorf("the successor: %v", err)
	}
}

func TestRosterText(t *testing.T) {
	want := rosterOf(Incarnation{Number: MakeZxid(5, 3), Run: 1<<64 - 1, Rival: 11, Address: "[::1]:2888|b c\n:1"}).with(0, Incarnation{Number: 1})
	if got, err := ParseRoster(want.String()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v from\n%s", got, err, want)
	}
	for _, text := range []string{"", "database x", "database 7\nserver 2 number 1"} {
		if _, err := ParseRoster(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
