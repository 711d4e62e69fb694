package quorum

//lint:file-ignore SA1019 These tests are about the deprecated fields.

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func oldMember(sid zab.Sid, quorum, election string) Member {
	return Member{Sid: sid, Quorum: strings.Fields(quorum), Election: strings.Fields(election)}
}

func TestDeprecatedFields(t *testing.T) {
	one, two := oldMember(1, "a:1 [::1]:3", "a:2 [::1]:4"), oldMember(2, "b:1", "b:2")
	list := &Membership{Members: []Member{two}}
	given := &Reconfig{Version: 9, Self: two, InForce: list, Next: list}
	c, err := Config{
		Members: []Member{two, one}, Groups: map[zab.Sid]int64{1: 8, 2: 5}, Weights: map[zab.Sid]int64{2: 3},
		Text: "server.2=b:1:2;2181\nversion=0", Served: list, ServedNext: list, Reconfig: given,
	}.withoutDeprecated()
	want := "server.1=a:1:2|[0:0:0:0:0:0:0:1]:3:4:participant\nserver.2=b:1:2:participant;0.0.0.0:2181\n" +
		"group.5=2\ngroup.8=1\nweight.1=1\nweight.2=3\nversion=9"
	if got := c.Membership.Text(); err != nil || got != want {
		t.Errorf("%v\n%s\nwant:\n%s", err, got, want)
	}
	for i, m := range []*Membership{c.Served, c.ServedNext, c.Reconfig.InForce, c.Reconfig.Next, {Servers: []Member{c.Reconfig.Self}}} {
		if got := m.Lines(); got != "server.2=b:1:2:participant\n" {
			t.Errorf("list %d is %q", i, got)
		}
	}
	if list.Servers != nil || given.InForce != list || given.Self.Addresses != nil {
		t.Errorf("the values of the caller changed: %+v, %+v", list, given)
	}
	if z := list.Zab(); !z.IsVoter(2) || z.Addresses[2] != "b:1" {
		t.Errorf("for the state machine, the list is %+v", z)
	}
}

func TestDeprecatedFieldsWithMistakes(t *testing.T) {
	good := []Member{oldMember(1, "a:1", "a:2")}
	for want, c := range map[string]Config{
		"server 1 has no address":     {Members: []Member{oldMember(1, "", "")}},
		"1 quorum and 0 election":     {Members: []Member{oldMember(1, "a:1", "")}},
		`"a" must be host:port`:       {Members: []Member{oldMember(1, "a", "a:2")}},
		"use one host for both":       {Members: []Member{oldMember(1, "a:1", "b:2")}},
		"both Members and Membership": {Members: good, Membership: Membership{Members: good}},
		"the member list in Text":     {Members: good, Text: "server.1=a"},
	} {
		c.Self, c.TickTime, c.InitLimit, c.SyncLimit = 1, time.Second, 1, 1
		m := newMemory(1)
		if _, err := NewPeer(c, m, m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDeprecatedParse(t *testing.T) {
	const text = "server.1=a:1:2\nversion=5"
	other := func(string) (Membership, error) {
		return Membership{Members: []Member{oldMember(7, "c:1", "c:2")}, Version: 5}, nil
	}
	if m, err := (&Reconfig{Parse: other}).Read(text, 0); err != nil || m.Text != "server.7=c:1:2:participant\n" {
		t.Errorf("Reconfig.Parse: %+v, %v", m, err)
	}
	if by := (&election{cfg: Config{Parse: other}}).leadsBy(zab.Leading, text); !by.IsVoter(7) {
		t.Errorf("Config.Parse: %+v", by)
	}
	refuse := func(string) (Membership, error) { return Membership{}, config.ErrMalformed }
	if _, err := (&Reconfig{Parse: refuse}).Read(text, 0); !errors.Is(err, config.ErrMalformed) {
		t.Errorf("got %v, want the error of Parse", err)
	}
}
