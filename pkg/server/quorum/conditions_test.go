package quorum

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// TestConditions checks the condition and the advice for each reason that keeps a server
// out of the ensemble. A healthy ensemble has no conditions.
func TestConditions(t *testing.T) {
	foreign := map[zab.Sid]uint64{3: 7}
	leads := zab.RoleChange{Role: zab.Leading, Serving: true}
	for _, c := range []struct {
		name                    string
		s                       zab.Status
		keptOut, waits, foreign string // part of the condition's text; "" means no condition
	}{
		{name: "looks for a leader"},
		{name: "serves", s: zab.Status{RoleChange: leads}},
		{name: "serves beside another history", s: zab.Status{RoleChange: leads, Foreign: foreign, Origin: zab.Origin{Database: 8}}, foreign: "server 3 has the history of another ensemble (history 7, not 8)"},
		{name: "is kept out", s: zab.Status{Foreign: map[zab.Sid]uint64{2: 8, 1: 8}, Origin: zab.Origin{Database: 7}}, keptOut: "another ensemble than servers 1, 2 (history 7, not 8)"},
		{name: "synchronizes in the new epoch", s: zab.Status{RoleChange: zab.RoleChange{Role: zab.Following, Phase: zab.Synchronization}, Vote: zab.Vote{Leader: 2, PeerEpoch: 3}, Epochs: zab.Epochs{Accepted: 4, Current: 4}}},
		{name: "is kept out, without a number", s: zab.Status{RoleChange: zab.RoleChange{Role: zab.Following}, Vote: zab.Vote{Leader: 2, PeerEpoch: 3}, Epochs: zab.Epochs{Accepted: 5, Current: 4}}, keptOut: "epoch 4, later than epoch 3 of server 2"},
		{name: "joins", s: zab.Status{RoleChange: zab.RoleChange{Role: zab.Following}, Vote: zab.Vote{Leader: 2, PeerEpoch: 4}, Epochs: zab.Epochs{Accepted: 4, Current: 4}}},
		{name: "is empty", s: zab.Status{NoVote: true, Silent: []zab.Sid{1, 3}}, waits: "waits for servers 1, 3"},
		{name: "is empty and serves", s: zab.Status{RoleChange: leads, NoVote: true}},
		{name: "was set aside", s: zab.Status{NoVote: true}, waits: "until it has copied the data"},
		{name: "stood alone", s: zab.Status{Origin: zab.Origin{Alone: true}, Silent: []zab.Sid{3}}, waits: "waits for server 3"},
	} {
		for what, of := range map[string]struct {
			find func(zab.Status) (string, string)
			want string
		}{"kept out": {keptOut, c.keptOut}, "waits": {waitsForVoters, c.waits}, "foreign": {foreignServer, c.foreign}} {
			text, do := of.find(c.s)
			if !strings.Contains(text, of.want) || (text == "") != (of.want == "") || (do == "") != (text == "") {
				t.Errorf("%s: %s: %q, do %q; want %q", c.name, what, text, do, of.want)
			}
		}
	}
}
