package quorum

import (
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// tell sends a notification with an identity, which electionUnderTest.screen may refuse.
func (u *electionUnderTest) tell(conn net.Conn, round int64, refused bool) {
	u.t.Helper()
	p := vote(u.election.cfg.Self, round)
	p.Sender = &zab.Identity{Run: 1, NoVote: refused}
	if _, err := conn.Write(jute.AppendBuffer(nil, appendNotification(nil, p, ""))); err != nil {
		u.t.Fatal(err)
	}
}

// A refused server gets an answer, and the member with its sid keeps its connection.
func TestDuplicateEvictsNobody(t *testing.T) {
	for _, sid := range []zab.Sid{1, 3} {
		u := openElectionTest(t, 2)
		var member net.Conn
		if sid == 1 {
			l := u.listen(sid)
			u.dial(greeting{sid: 1})
			member, _ = u.accepted(l)
		} else {
			member = u.dial(greeting{sid: 3})
		}
		u.tell(member, 1, false)
		u.expectDelivered(sid, 1)
		for round := int64(2); round < 5; round++ {
			second := u.dial(greeting{int64(sid), []string{"127.0.0.1:1"}})
			u.tell(second, 50, true)
			u.expectVote(second, 99)
			u.expectClosed(second)
			u.election.send(vote(sid, round))
			u.expectVote(member, round)
			u.tell(member, round, false)
			u.expectDelivered(sid, round)
		}
	}
}

// A member that has restarted replaces its former connection with its first notification.
func TestAcceptedServerReplacesConnection(t *testing.T) {
	u := openElectionTest(t, 2)
	former := u.dial(greeting{sid: 3})
	u.tell(former, 1, false)
	u.expectDelivered(3, 1)
	fresh := u.dial(greeting{sid: 3})
	u.tell(fresh, 2, false)
	u.expectDelivered(3, 2)
	u.expectClosed(former)
	u.election.send(vote(3, 3))
	u.expectVote(fresh, 3)
}

// An identity arrives whole in each message that carries one, and leaves the rest as it is.
func TestIdentityOnTheWire(t *testing.T) {
	want := &zab.Identity{
		Roster: zab.Roster{Database: 7, Servers: map[zab.Sid]zab.Incarnation{2: {Number: zab.MakeZxid(5, 3), Run: 9, Address: "b:2888"}}},
		Run:    1 << 63, Address: "a:2888", Epoch: 5, NoVote: true, Rival: 4,
	}
	for _, database := range []uint64{0, 7} {
		p := zab.Packet{Version: 2, Database: database, Sender: want, Members: &zab.Membership{Text: "server.1=a:2888:3888\n"}}
		check := func(what string, sender *zab.Identity, number uint64, err error) {
			if err != nil || !reflect.DeepEqual(sender, want) || number != database {
				t.Errorf("%s: %+v, database %d, %v", what, sender, number, err)
			}
		}
		whole := appendNotification(nil, p, "version=0")
		got, _, err := parseNotification(whole)
		check("notification", got.Sender, got.Database, err)
		if got, _, err := parseNotification(whole[:len(whole)-sealSize-1]); err != nil || got.Sender != nil {
			t.Errorf("an identity that is cut off: %+v, %v", got.Sender, err)
		}
		p.Kind = zab.FollowerInfo
		info, err := parseLearnerInfo(fromZab(&p).data)
		check("FOLLOWERINFO", info.sender, info.database, err)
		p.Kind = zab.LeaderInfo
		got, _, err = converted(fromZab(&p))
		check("LEADERINFO", got.Sender, got.Database, err)
		if list := leadsIn(fromZab(&p).data); list != withVersion(p.Members) {
			t.Errorf("LEADERINFO has the list %q", list)
		}
		p.Kind = zab.Record
		got, _, err = converted(fromZab(&p))
		check("RECORD", got.Sender, database, err)
	}
}

// The report of a refused server names the address by which an operator can find it.
func TestDuplicateIsNamed(t *testing.T) {
	for want, d := range map[string]zab.Duplicate{
		"runs at old:2888 and is kept out (the member is at new:2888)": {Sid: 3, Address: "old:2888", Source: "10.0.0.1", Holder: "new:2888"},
		"runs at 10.0.0.2 and is kept out (the member is at zk3:2888)": {Sid: 3, Address: "zk3:2888", Source: "10.0.0.2", Holder: "zk3:2888"},
		"runs at 10.0.0.3 and is kept out":                             {Sid: 3, Address: "0.0.0.0:2888", Source: "10.0.0.3", Holder: "0.0.0.0:2888"},
		"runs at 10.0.0.4 and is kept out (the member is at new:2888)": {Sid: 3, Source: "10.0.0.4", Holder: "new:2888"},
	} {
		if text, _ := duplicateServer(zab.Status{Duplicates: []zab.Duplicate{d}}); !strings.HasSuffix(text, want) {
			t.Errorf("%q, want %q", text, want)
		}
	}
}
